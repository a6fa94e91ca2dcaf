package ftqueue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ftqueue/api"
)

const (
	// How long a job waits for space in its slot if leaving would repeat its work.
	spacePatience = time.Minute
	// How long any other job does.
	spaceBlip = 2 * time.Second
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

	children atomic.Pointer[api.Children]
	// The latest progress of this run, and the same while it is not saved yet.
	reported, progress atomic.Pointer[api.Progress]
	// The goroutine that saves the progress begins once, and ends with open.
	begin sync.Once
	open  context.Context
	end   context.CancelFunc
}

// Progress reports how far the job is; total is 0 if unknown. It never blocks. The latest numbers are saved once a second.
func (j *Job) Progress(done, total int) {
	if j.flow.replaying.Load() {
		return
	}
	progress := &api.Progress{Done: uint64(max(done, 0)), Total: uint64(max(total, 0))}
	j.saver.reported.Store(progress)
	j.saver.progress.Store(progress)
	j.saver.begin.Do(func() { go j.saveProgress(j.saver.open) })
}

func (j *Job) saveProgress(ctx context.Context) {
	s := &j.saver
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
}

func (s *saver) counts() api.Children { return value(s.children.Load()) }

// next gives a request its version and the progress.
func (s *saver) next(request api.SaveRequest) *api.SaveRequest {
	request.Version, request.Progress = s.version+1, s.progress.Swap(nil)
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
		s.children.Store(response.Children)
	}
	return err
}

// save goes on through an outage. If there is no space, it soon frees the slot: other jobs may have to run to make some.
//
// If the request's children do not fit, it sends those that do. A late try of any of these
// requests can be the one that counts, so the run then ends.
func (j *Job) save(ctx context.Context, request api.SaveRequest, children ...spawned) error {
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
			isFirst := refusal == nil
			refusal, _ = errors.AsType[*Error](err)
			if fits, _ := strconv.Atoi(refusal.Metadata["fits"]); isFirst && fits > 0 {
				j.flow.keepFirst(s.pending, fits, children)
				continue
			}
			s.pending = &api.SaveRequest{Version: s.pending.Version, Progress: s.pending.Progress}
			// Only a wait needs to know which try has counted. And a first save, even an empty one, takes memory that is scarce.
			if s.counts().Live == 0 {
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
			size := cmp.Or(len(value(request.Checkpoint))+len(request.Archive), s.size)
			return noRoom("%s%d bytes: %v", noSpace, size, err)
		case (j.worker.isOutage(err) || reason(err) == "OVERLOADED") && j.worker.pause(ctx, err):
		default:
			return j.failed("save", err)
		}
	}
}

// keepFirst leaves the request with the first children that fit, and their checkpoint.
// The cluster counts them queue by queue, but a checkpoint can only note a prefix of the input.
func (f *flow) keepFirst(request *api.SaveRequest, fits int, children []spawned) {
	room := map[string]int{}
	for _, batch := range request.Children {
		room[batch.Queue], fits = fits, fits-len(batch.Items)
	}
	var part bundle
	for _, child := range children {
		if room[child.job.Queue]--; room[child.job.Queue] < 0 && part.count > 0 {
			break
		}
		part.add(child.job, false)
		f.tail[len(f.tail)-1] = child.entry
	}
	request.Children, request.Checkpoint = part.batches, f.encode()
}

// makeWay frees the worker, which may be the one that must empty the children's queue.
func (j *Job) makeWay(refusal *Error, children api.Batch) error {
	if live := j.saver.counts().Live; live > 0 {
		return waiting{children: live / 2}
	}
	return noRoom("no child fits into %q: %v", cmp.Or(refusal.Metadata["queue"], children.Queue, children.Topic), refusal)
}

// makeSpace gets the space that an earlier run lacked, so that a step does not run again until its value fits.
func (j *Job) makeSpace(ctx context.Context) error {
	f, size := &j.flow, 0
	_, rest, _ := strings.Cut(j.LastError, noSpace)
	if _, err := fmt.Sscanf(rest, "%d bytes", &size); err != nil || f.hasMadeSpace {
		return nil
	}
	f.hasMadeSpace = true
	encoded := *f.encode()
	padding := bytes.Repeat([]byte(" "), max(min(max(size, 0), maxSaved)-len(encoded), 0))
	return j.save(ctx, api.SaveRequest{Checkpoint: new(append(encoded, padding...))})
}

// beginWait ends the lease of a job whose function has returned.
func (j *Job) beginWait(ctx context.Context, wait waiting) error {
	if wait.signal == nil {
		return j.save(ctx, api.SaveRequest{Wait: &wait.children})
	}
	return j.save(ctx, api.SaveRequest{WaitFor: wait.signal})
}

// failed is the error of a flow's call that the cluster refused.
func (j *Job) failed(what string, err error) error {
	if errors.Is(err, ErrLeaseLost) {
		j.stop(ErrLeaseLost)
	}
	return refused(fmt.Errorf("cannot %s: %w", what, err))
}
