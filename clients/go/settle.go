package ftqueue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ftqueue/api"
)

// settle reports how a job ended. It goes on through an outage, so that a finished job does not run again.
func (w *Worker) settle(ctx context.Context, job *Job, err error) {
	job.saver.end()
	if cause := context.Cause(ctx); errors.Is(cause, ErrCancelled) || errors.Is(cause, ErrLeaseLost) {
		job.log(slog.LevelWarn, cause.Error())
		w.confirmStop(job)
		return
	}
	wait, waits := errors.AsType[waiting](err)
	if err == nil || waits {
		if !waits {
			err = w.succeed(job)
		}
		// Such a follow-up can be the very request for the signal.
		if name := value(wait.signal).Name; name != "" && job.hasFollowUps() {
			job.log(slog.LevelWarn, "waits, and sends its follow-ups only when it is done: to send a job now, use Job.Send", "signal", name)
		}
		// This refusal means that a dead child was retried after the last join.
		if waits || reason(err) == "CHILDREN_LIVE" {
			w.awaitLastReceive()
			err = job.beginWait(w.reporting, wait)
		}
		if errors.Is(err, ErrLeaseLost) || (err != nil && w.reporting.Err() != nil) {
			job.log(slog.LevelWarn, "ended, but the cluster has not confirmed that: it may run again", "error", err)
			if errors.Is(err, ErrLeaseLost) {
				w.confirmStop(job)
			}
			return
		}
	}
	if err != nil {
		release := job.judge(err)
		w.awaitLastReceive()
		w.release(release)
		if IsFailure(err) {
			w.tracebacks.add(job.Queue, job.Lease, tracebackOf(err, job.handler.place))
		}
	}
}

// confirmStop settles a cancelled job, for which its parent, its key and its failure handler would otherwise wait 10 s.
// A refused Save or Commit does not say whether a cancel has ended the lease, and the release of any other lost one does nothing.
func (w *Worker) confirmStop(job *Job) {
	var hasReturned bool
	if w.update(func() { hasReturned = job.hasReturned }); hasReturned {
		_, _ = w.client.API.Release(w.reporting, api.ReleaseRequest{Leases: []uint64{job.Lease}})
	}
}

// awaitLastReceive keeps the Receive of a stopping worker from getting a job just as it is cancelled, which costs an attempt.
func (w *Worker) awaitLastReceive() {
	if w.accepting.Err() != nil || w.working.Err() != nil {
		<-w.receiving.Done()
	}
}

func (w *Worker) release(request api.ReleaseRequest) {
	if _, err := call(w.reporting, w, w.client.API.Release, request); err != nil {
		w.config.Logger.Error("cannot release jobs: they return when their leases end", "leases", request.Leases, "error", err)
	}
}

func (w *Worker) succeed(job *Job) error {
	own := ack{job.Lease, job.result, make(chan bool, 1)}
	if job.followUps.count == 0 && job.kept == nil && job.saver.counts() == (api.Children{}) {
		w.addAcks(own)
		select {
		case isAcked := <-own.done:
			// Otherwise a call of its own tells why not. The refusal of a shared one can be another job's.
			if isAcked {
				return nil
			}
		case <-w.reporting.Done():
			return notSent()
		}
	}
	request := commitOf([]ack{own})
	request.Pushes = job.followUps.batches
	if kept := job.kept; kept != nil {
		kept.Lease, kept.Body = job.Lease, job.result
		request.Results = []api.NewResult{*kept}
	}
	// After a call that was executed the lease is gone, so another one cannot push again.
	_, err := call(w.reporting, w, w.client.API.Commit, request)
	if errors.Is(err, ErrFull) {
		w.update(func() { w.blocked[job.Queue]++ })
		defer w.update(func() { w.blocked[job.Queue]-- })
	}
	for since := time.Now(); errors.Is(err, ErrFull); _, err = call(w.reporting, w, w.client.API.Commit, request) {
		// A flow can hold the very space that it waits for. A full queue of ordinary follow-ups is only backpressure.
		canDeadlock := job.siblings > 0 || (job.result != nil && reason(err) != "QUEUE_AT_LIMIT")
		if request.ExceedLimits {
			return job.excused(fmt.Errorf("its result or follow-ups found no space: %w", err))
		}
		if canDeadlock && w.accepting.Err() == nil && time.Since(since) > spacePatience {
			return Reject(fmt.Errorf("its result or siblings found no space: %w", err))
		}
		// A worker that is stopping cannot wait, and the job would run again.
		request.ExceedLimits = !w.pause(w.accepting, err)
	}
	if err != nil {
		return refused(fmt.Errorf("its result or follow-ups were refused: %w", err))
	}
	return nil
}

type ack struct {
	lease  uint64
	result []byte
	// It tells whether the shared call has acked the job.
	done chan bool
}

func (w *Worker) addAcks(more ...ack) {
	w.update(func() { w.acks = append(w.acks, more...) })
	notify(w.ackAdded)
}

// takeAcks removes as many as fit into one call.
func (w *Worker) takeAcks(withResults bool) (taken []ack) {
	w.mu.Lock()
	defer w.mu.Unlock()
	size := 0
	w.acks = slices.DeleteFunc(w.acks, func(one ack) bool {
		if len(taken) == maxItems || size+len(one.result) > maxBytes || (one.result != nil && !withResults) {
			return false
		}
		taken, size = append(taken, one), size+len(one.result)
		return true
	})
	return taken
}

func (w *Worker) sendAcks() {
	for {
		select {
		case <-w.ackAdded:
			sleep(w.reporting, 2*linger)
		case <-w.reporting.Done():
			return
		}
		for batch := w.takeAcks(true); len(batch) > 0; batch = w.takeAcks(true) {
			if request := commitOf(batch); len(request.Results) > 0 {
				_, err := call(w.reporting, w, w.client.API.Commit, request)
				confirm(batch, nil, err)
			} else {
				response, err := call(w.reporting, w, w.client.API.Ack, api.AckRequest{Leases: request.Acks})
				confirm(batch, value(response).Lost, err)
			}
		}
	}
}

func commitOf(batch []ack) (request api.CommitRequest) {
	for _, one := range batch {
		if request.Acks = append(request.Acks, one.lease); one.result != nil {
			request.Results = append(request.Results, api.NewResult{Lease: one.lease, Body: one.result})
		}
	}
	return request
}

func confirm(batch []ack, lost []uint64, err error) {
	for _, one := range batch {
		one.done <- err == nil && !slices.Contains(lost, one.lease)
	}
}
