package ftqueue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"ftqueue/api"
)

const (
	// How long a job waits for space in its slot if leaving would repeat its work.
	spacePatience = time.Minute
	// How long any other job does, and how soon it comes back at the latest.
	spaceBlip, spaceSnooze = 2 * time.Second, 10 * time.Second
)

// In a job's last error, this tells the next run how much space to get before it repeats a step.
const noSpace = "no space for a checkpoint of "

// saver makes the Save calls of one attempt.
type saver struct {
	// One call is in flight at a time.
	sending sync.Mutex
	version uint64
	// It may have been executed, so it is repeated before any other.
	pending *api.SaveRequest
	// The size of the stored checkpoint.
	size int

	mu       sync.Mutex
	children api.Children
	// The latest progress of this run.
	reported *api.Progress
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
	s.reported = s.progress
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

func (s *saver) lastProgress() *api.Progress {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reported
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
		if s.pending.Checkpoint != nil {
			s.size = len(*s.pending.Checkpoint)
		}
		s.version, s.pending = s.pending.Version, nil
		s.setCounts(response.Children)
	}
	return err
}

// save goes on through an outage. If there is no space, it soon frees the slot: other jobs may have to run to make some.
//
// While children do not fit, halve takes some out of the request. A late try of any of these
// requests can be the one that counts, so the run then ends.
func (j *Job) save(ctx context.Context, request api.SaveRequest, halve func(*api.SaveRequest)) error {
	var refusal *Error
	s := &j.saver
	s.sending.Lock()
	defer s.sending.Unlock()
	patience := spaceBlip
	if j.hasSingleAttempt() {
		patience = spacePatience
	}
	for isQueued := false; ; {
		err := j.flush(ctx)
		isFull := errors.Is(err, ErrFull) && reason(err) != "OVERLOADED"
		switch {
		case isFull && isQueued && len(s.pending.Children) > 0:
			refusal, _ = errors.AsType[*Error](err)
			halve(s.pending)
			// It is not this parent's turn, so fewer children would be refused too.
			for refusal.Metadata["setting"] == "flows" && len(s.pending.Children) > 0 {
				halve(s.pending)
			}
			// Only a wait needs to know which try has counted. And a first save, even an empty one, takes memory that is scarce.
			if len(s.pending.Children) == 0 && s.counts().Live == 0 && !isOwnLimit(refusal) {
				s.pending = nil
			}
		case err == nil && refusal != nil:
			return j.makeWay(refusal, request.Children[0])
		case err == nil && isQueued:
			return nil
		case err == nil:
			s.pending, isQueued = s.next(request), true
		case isFull && patience > 0 && j.worker.pause(ctx, err):
			patience -= poll
		case isFull && !j.hasSingleAttempt():
			size := cmp.Or(len(value(request.Checkpoint)), s.size)
			delay, _ := j.nextOffer()
			return Snooze(min(delay, spaceSnooze), fmt.Sprintf("%s%d bytes: %v", noSpace, size, err))
		case (j.worker.isOutage(err) || reason(err) == "OVERLOADED") && j.worker.pause(ctx, err):
		default:
			return j.failed("save", err)
		}
	}
}

// isOwnLimit tells a queue's max_items or max_bytes from a lack of space in the cluster.
func isOwnLimit(refusal *Error) bool {
	return refusal.Reason == "QUEUE_AT_LIMIT" && refusal.Metadata["setting"] != "flows"
}

// makeWay frees the worker, which may be the one that must empty the children's queue.
func (j *Job) makeWay(refusal *Error, children api.Batch) error {
	if live := j.saver.counts().Live; live > 0 {
		return waiting{children: live / 2}
	}
	err := fmt.Errorf("no child fits into %q: %w", cmp.Or(refusal.Metadata["queue"], children.Queue, children.Topic), refusal)
	delay, ok := j.nextOffer()
	// A backlog of flows can take any time to drain.
	if !isOwnLimit(refusal) {
		delay, ok = max(min(delay, spaceSnooze), j.worker.turns.delay(j.flow.since)), true
	}
	if ok {
		return Snooze(delay, err.Error())
	}
	return err
}

// turns keeps refused parents to a fifth of a worker's time. Each run builds its children again,
// so a backlog of parents that returned every few seconds would keep all children from running.
type turns struct {
	mu sync.Mutex
	// When the latest one left, and when it returns.
	left, returns time.Time
}

// delay is the least one for a parent that has achieved nothing since then. Time in which runs overlap counts once.
func (t *turns) delay(since time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	delay := min(max(t.returns.Sub(now), 0)+5*min(now.Sub(since), now.Sub(t.left)), 5*time.Minute)
	t.left, t.returns = now, now.Add(delay)
	return delay
}

// makeSpace gets the space that an earlier run lacked, so that a step does not run again until its value fits.
func (j *Job) makeSpace(ctx context.Context) error {
	f, size := &j.flow, 0
	_, rest, _ := strings.Cut(j.LastError, noSpace)
	if _, err := fmt.Sscanf(rest, "%d bytes", &size); err != nil || f.hasMadeSpace {
		return nil
	}
	f.hasMadeSpace = true
	encoded := f.encode()
	padding := bytes.Repeat([]byte(" "), max(min(max(size, 0), maxSaved)-len(encoded), 0))
	return j.save(ctx, api.SaveRequest{Checkpoint: new(append(encoded, padding...))}, nil)
}

// beginWait ends the lease of a job whose function has returned.
func (j *Job) beginWait(ctx context.Context, wait waiting) error {
	if wait.signal == nil {
		return j.save(ctx, api.SaveRequest{Wait: &wait.children}, nil)
	}
	return j.save(ctx, api.SaveRequest{WaitFor: wait.signal}, nil)
}

// failed is the error of a flow's call that the cluster refused.
func (j *Job) failed(what string, err error) error {
	if errors.Is(err, ErrLeaseLost) {
		j.stop(ErrLeaseLost)
	}
	return refused(fmt.Errorf("cannot %s: %w", what, err))
}
