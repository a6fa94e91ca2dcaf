package ftqueue

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ftqueue/api"
)

// How long a job of a flow waits for space. Parents and results can hold the very space that their children need.
const spacePatience = time.Minute

// saver makes the Save calls of one attempt.
type saver struct {
	// One call is in flight at a time.
	sending sync.Mutex
	version uint64
	// It may have been executed, so it is repeated before any other.
	pending *api.SaveRequest

	mu       sync.Mutex
	children api.Children
	// The progress that is not saved yet, and what ends the goroutine that saves it.
	progress *api.Progress
	cancel   context.CancelFunc
}

// Progress reports how far the job is; total is 0 if unknown. It never blocks. The latest numbers are saved once a second.
func (j *Job) Progress(done, total int) {
	if j.isReplaying() {
		return
	}
	s := &j.saver
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = &api.Progress{Done: uint64(max(done, 0)), Total: uint64(max(total, 0))}
	if s.cancel == nil {
		var ctx context.Context
		ctx, s.cancel = context.WithCancel(context.Background())
		go func() {
			for ok := true; ok; ok = sleep(ctx, time.Second) {
				s.sending.Lock()
				if ctx.Err() == nil && j.flush(ctx) == nil {
					if request := s.next(api.SaveRequest{}); request.Progress != nil {
						s.pending = request
						_ = j.flush(ctx)
					}
				}
				s.sending.Unlock()
			}
		}()
	}
}

// end stops the saving of progress.
func (s *saver) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cancel != nil {
		s.cancel()
	}
	s.cancel = func() {}
}

func (s *saver) counts() api.Children {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.children
}

func (s *saver) setCounts(children *api.Children) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.children = value(children)
}

// next gives a request its version and the progress.
func (s *saver) next(request api.SaveRequest) *api.SaveRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	request.Version, request.Progress, s.progress = s.version+1, s.progress, nil
	return &request
}

// flush sends the pending request, if there is one.
func (j *Job) flush(ctx context.Context) error {
	s := &j.saver
	if s.pending == nil {
		return nil
	}
	s.pending.Lease = j.Lease
	response, err := j.Client().API.Save(ctx, *s.pending)
	if err == nil {
		s.version, s.pending = s.pending.Version, nil
		s.setCounts(response.Children)
	}
	return err
}

// save goes on through an outage, and for a minute while there is no space.
//
// While the children's queue is at its limit, halve takes children out of the request. A late try of any of these
// requests can be the one that counts, so the run then ends.
func (j *Job) save(ctx context.Context, request api.SaveRequest, halve func(*api.SaveRequest)) error {
	var atLimit *Error
	s := &j.saver
	s.sending.Lock()
	defer s.sending.Unlock()
	for isQueued, pauses := false, time.Duration(0); ; {
		switch err := j.flush(ctx); {
		case reason(err) == "QUEUE_AT_LIMIT" && isQueued && len(s.pending.Children) > 0:
			atLimit, _ = errors.AsType[*Error](err)
			halve(s.pending)
		case err == nil && atLimit != nil:
			return j.makeWay(atLimit)
		case err == nil && isQueued:
			return nil
		case err == nil:
			s.pending, isQueued = s.next(request), true
		case errors.Is(err, ErrUnavailable) && reason(err) != "UPGRADE_UNDER_WAY" && j.worker.pause(ctx, err):
		case errors.Is(err, ErrFull) && pauses < spacePatience && j.worker.pause(ctx, err):
			pauses += poll
		default:
			return j.failed("save", err)
		}
	}
}

// makeWay frees the worker, which may be the one that must empty the children's queue.
func (j *Job) makeWay(refusal *Error) error {
	if live := j.saver.counts().Live; live > 0 {
		return waiting(live / 2)
	}
	err := fmt.Errorf("no child fits into %q: %w", refusal.Metadata["queue"], refusal)
	if delay, ok := j.nextOffer(); ok {
		return Snooze(delay, err.Error())
	}
	return err
}

// failed is the error of a flow's call that the cluster refused.
func (j *Job) failed(what string, err error) error {
	if errors.Is(err, ErrLeaseLost) {
		j.stop(ErrLeaseLost)
	}
	return refused(fmt.Errorf("cannot %s: %w", what, err))
}
