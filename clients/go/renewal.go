package ftqueue

import (
	"context"
	"crypto/rand"
	"time"

	"ftqueue/api"
)

// How long a worker that stops waits for its call in flight, and then for the call with which it leaves.
const lastCall, leaving = time.Second, 2 * time.Second

// A renewal repeats Declare while a worker runs. That keeps its release in force, as a lease does a job.
// One goroutine uses it at a time.
type renewal struct {
	worker  *Worker
	request api.DeclareRequest
	// The time until the next call; nil if the cluster needs none.
	interval *time.Duration
}

func (w *Worker) newRenewal() (*renewal, error) {
	mode := api.ModeWork
	if w.config.NoDeclare {
		mode = api.ModeWatch
	}
	request, err := w.declarations(mode)
	request.Worker = rand.Text()
	return &renewal{worker: w, request: request}, err
}

// call keeps the last token, interval and held queues if it fails.
func (r *renewal) call() error {
	w := r.worker
	// It outlasts a stop a little. A cancelled call could arrive after the leave, and count as a running worker.
	ctx, cancel := context.WithCancel(context.WithoutCancel(w.accepting))
	defer cancel()
	defer context.AfterFunc(w.accepting, func() { time.AfterFunc(lastCall, cancel) })()
	response, err := w.declare(ctx, r.request)
	if err != nil {
		return err
	}
	r.request.Renewal, r.interval = response.Renewal, response.RenewAfter
	w.update(func() { w.withheld = response.Held })
	return nil
}

// keep makes the calls after the first, until the worker stops.
func (r *renewal) keep() {
	w, warned := r.worker, map[string]bool{}
	for r.interval != nil && sleep(w.accepting, *r.interval) {
		switch err := r.call(); {
		case w.accepting.Err() != nil:
		case err == nil && len(warned) > 0:
			clear(warned)
			w.config.Logger.Info("the worker's declarations are renewed again")
		case err != nil && !warned[reason(err)]:
			warned[reason(err)] = true
			w.config.Logger.Warn("cannot renew the worker's declarations; trying again", "error", err)
		}
	}
	<-w.accepting.Done()
	r.leave()
}

// leave lets an older release take over at once. If it fails, that happens after a minute.
func (r *renewal) leave() {
	if r.request.App == "" || r.request.Mode != api.ModeWork {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.worker.accepting), leaving)
	defer cancel()
	r.request.Mode = api.ModeLeave
	_, _ = r.worker.declare(ctx, r.request)
}
