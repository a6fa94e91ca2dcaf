package ftqueue

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	maxProbes, maxProbeBytes = 16, 8 << 10
	probeTimeout             = 5 * time.Second
)

// serveHealth answers the probes at the address of the configuration, until stop is called.
func (w *Worker) serveHealth() (stop func(), err error) {
	if w.config.Health == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", w.config.Health)
	if err != nil {
		return nil, fmt.Errorf("ftqueue: cannot serve the health probe at %s: %w", w.config.Health, err)
	}
	var connections atomic.Int32
	server := &http.Server{
		Handler: http.HandlerFunc(w.answerProbe), ReadTimeout: probeTimeout, WriteTimeout: probeTimeout, MaxHeaderBytes: maxProbeBytes,
		ConnState: func(connection net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				connections.Add(-1)
			} else if state == http.StateNew && connections.Add(1) > maxProbes {
				_ = connection.Close()
			}
		},
	}
	server.SetKeepAlivesEnabled(false)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			w.config.Logger.Error("the health probe has failed", "error", err)
		}
	}()
	w.config.Logger.Info("health probe at http://" + listener.Addr().String())
	return func() {
		_ = server.Close()
		<-ended
	}, nil
}

func (w *Worker) answerProbe(response http.ResponseWriter, request *http.Request) {
	var problem string
	switch request.URL.Path {
	case "/livez":
		// A worker that cannot work ends by itself. A restart before that would stop its healthy jobs.
	case "/readyz":
		problem = w.whyNotReady()
	default:
		http.Error(response, "use /livez or /readyz", http.StatusNotFound)
		return
	}
	if problem != "" {
		http.Error(response, problem, http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(response, "ok")
}

func (w *Worker) whyNotReady() string {
	switch {
	case w.accepting.Err() != nil:
		return "it is stopping"
	case w.isShutOut.Load():
		return "the cluster refuses it"
	case w.isCutOff.Load():
		return "no replica answers"
	case !w.hasStarted.Load():
		return "it is starting"
	case w.whyStuck() != nil:
		return "too many jobs hang: it ends once its running jobs are done"
	}
	return ""
}

// isOutage includes a refusal of a worker that has worked: a callers file or a token file can be wrong for a while.
// A worker also waits for the end of an upgrade.
func (w *Worker) isOutage(err error) bool {
	return errors.Is(err, ErrUnavailable) || reason(err) == tooOld || (w.hasStarted.Load() && shutsOut(err))
}

// heard notes for the probe and the next Receive how the worker's latest call has ended.
func (w *Worker) heard(err error) {
	isOutage := w.isOutage(err)
	w.isShutOut.Store(isOutage && (shutsOut(err) || reason(err) == tooOld))
	w.isCutOff.Store(isOutage)
	if isOutage {
		w.keeper.mayHaveEnded.Store(true)
	}
}
