package ftqueue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ftqueue/api"
)

// ErrWaiting is what a call of a flow returns if the job must wait. Return it like any other error.
// The worker then frees the slot, and the function runs again from the top later.
// A wait is no outcome: later calls of this run do nothing, and whatever the function returns is ignored.
//
// No context lasts through a wait. So a call that must wait refuses a context whose deadline the function has set, as by
// [context.WithTimeout], unless the call's own timeout comes first. The job then waits for other code.
var ErrWaiting = errors.New("the job waits for its children, a signal or a time")

// waiting has the signal that a job waits for, or else how many children can still be live when it runs again.
type waiting struct {
	children uint64
	signal   *api.SignalWait
}

func (waiting) Error() string { return ErrWaiting.Error() }
func (waiting) Unwrap() error { return ErrWaiting }

// flow is one run's way through its log. Only the call that has set busy uses the fields below it.
type flow struct {
	load      func() error
	replaying atomic.Bool
	// Whether this run has finished a new step, which makes its attempt the first.
	advanced atomic.Bool
	// Whether it waits for the save of a step.
	isSaving atomic.Bool
	// That of the context which the function got.
	deadline time.Time
	busy     atomic.Bool

	entries
	cursor int
	// The entries that the cursor has passed over.
	passed map[callID]bool
	// How often this run has asked Added for a name, and without a kind, how often it has used a name that must be unique.
	uses map[callID]int
	// The previous call, if that was a step that has failed, or if it has panicked.
	failed *callFailure
	family
	// The numbers of the signals that this run has read, and the sender of the latest wait's.
	read         []uint64
	sender       string
	hasMadeSpace bool
	// Whether this run has read a long number, or a due time with a zone.
	readsOtherwise bool
}

// prepareFlow lets the first call of load read the log.
func (j *Job) prepareFlow() {
	f, saved := &j.flow, value(j.Saved)
	f.passed, f.uses = map[callID]bool{}, map[callID]int{}
	f.replaying.Store(len(saved.Checkpoint) > 0)
	f.load = sync.OnceValue(func() error {
		archive, err := j.readArchive(j.untimed, saved.ArchiveBytes, false)
		if err != nil {
			return err
		}
		if err := f.parse(archive, saved.Checkpoint); err != nil {
			return misfit("%w", err)
		}
		// A retry waits again. With the saved timeout, the job would only die again, and fire its failure handler twice.
		if last := len(f.log) - 1; last >= 0 && j.hasDiedOf(f.log[last]) {
			f.takeBack(last)
		}
		f.replaying.Store(len(f.log) > 0)
		return nil
	})
}

// mistake makes the job dead, unless its run has ended already.
func (j *Job) mistake(format string, args ...any) error {
	return j.decide(Reject(fmt.Errorf(format, args...)))
}

// alone runs one call of a flow, unless the run has ended. An error of the body ends the run.
func (j *Job) alone(id callID, body func() error) error {
	f := &j.flow
	if !f.busy.CompareAndSwap(false, true) {
		return j.mistake("%v began during another call: make the calls of a flow one at a time", id)
	}
	defer f.busy.Store(false)
	defer func() { f.replaying.Store(f.cursor < len(f.log)) }()
	if verdict := j.decide(f.load()); verdict != nil {
		if IsFailure(verdict) {
			j.log(slog.LevelWarn, fmt.Sprintf("skips %v, because the attempt has failed. %s", id, useOnFailure))
		}
		return verdict
	}
	if f.failed != nil && f.failed.id() != id {
		if err := j.followFailure(id); err != nil {
			return j.decide(err)
		}
	}
	return j.decide(body())
}

const useOnFailure = "To act on the death of a job, use OnFailure (on_failure)"

// logged runs one call of a flow with its entry, which is new at the end of the log.
func (j *Job) logged(ctx context.Context, id callID, body func(*entry) error) error {
	return j.alone(id, func() error {
		f := &j.flow
		if id.isUnique() && f.failed == nil {
			if f.uses[callID{Name: id.Name}]++; f.uses[callID{Name: id.Name}] > 1 {
				return j.mistake("the name %q is used twice: give each step and spawn its own, such as one with the index of its loop", id.Name)
			}
		}
		e := entry{callID: id}
		switch kept, isKept := f.kept[id]; {
		case f.failed != nil && f.failed.isSaved:
			return body(&f.failed.entry)
		case f.seek(func(e *entry) bool { return e.id() == id }):
			e = j.reopened(f.log[f.cursor])
		case isKept:
			return body(&kept)
		case f.passed[id] && id.Name != "":
			return misfit("%v comes later than in an earlier run: keep the old order under `else` of `if job.Added(NAME)`", id)
		case f.cursor < len(f.log):
			next := f.log[f.cursor].id()
			cure := fmt.Sprintf("put a new call under `if job.Added(%q)`, or a removed one under `if !job.Added(%q)`", cmp.Or(id.Name, id.Call), "without "+cmp.Or(next.Name, next.Call))
			if next.Call == "added" {
				cure = "deploy code that has this guard again"
			}
			return misfit("this run calls %v where an earlier run called %v: %s", id, next, cure)
		}
		f.replaying.Store(f.cursor+1 < len(f.log))
		// This stays after a panic, so that no deferred call takes the place of this one.
		f.failed = &callFailure{entry: entry{callID: id}}
		err := body(&e)
		if f.failed.err == nil {
			f.failed = nil
		}
		if wait, waits := errors.AsType[waiting](err); waits && id.Call != "send" && f.cutsShort(ctx, wait) {
			return misfit("%v must wait, so the deadline of its context cannot hold: pass the job's context, and give a timeout only to Wait or WaitForAny", id)
		}
		// A step that has failed has no entry.
		f.cursor = min(f.cursor+1, len(f.log))
		return err
	})
}

// cutsShort reports whether the function has given the context a deadline that can come before the end of the wait.
func (f *flow) cutsShort(ctx context.Context, wait waiting) bool {
	deadline, has := ctx.Deadline()
	end := value(wait.signal).EndTime
	if timeout := value(wait.signal).Timeout; timeout != nil {
		// A context with the same timeout has begun a little earlier.
		end = time.Now().Add(*timeout - time.Second)
	}
	return has && !deadline.Equal(f.deadline) && (end.IsZero() || deadline.Before(end))
}

// seek moves the cursor to the next entry that is wanted, if there is one.
func (f *flow) seek(isWanted func(*entry) bool) bool {
	for at := f.cursor; at < len(f.log); at++ {
		if isWanted(&f.log[at]) {
			f.passOver(at)
			return true
		}
	}
	return false
}

func (f *flow) passOver(end int) {
	for ; f.cursor < end; f.cursor++ {
		f.passed[f.log[f.cursor].id()] = true
		f.skip(&f.log[f.cursor])
	}
}

// Added guards calls that a deploy adds to a flow. It is false for exactly the jobs that were past this point before.
// A job gets the same answer in each run. A name can repeat, as in a loop.
// It is also false once the run has ended, as by [ErrWaiting]. No later call runs then.
func (j *Job) Added(name string) (isAdded bool) {
	f, id := &j.flow, callID{"added", name}
	_ = j.alone(id, func() error {
		f.uses[id]++
		number := []byte(strconv.Itoa(f.uses[id]))
		if f.cursor == len(f.log) {
			f.add(entry{callID: id, Value: number})
		}
		if isAdded = f.seek(func(e *entry) bool { return e.callID == id && bytes.Equal(e.Value, number) }); isAdded {
			f.cursor++
		}
		// Code without the guard can have run the call that it is named after.
		isAdded = isAdded || slices.ContainsFunc(f.log[f.cursor:], func(e entry) bool { return e.Name == name && e.id().isUnique() })
		return nil
	})
	return isAdded
}

// endFlow follows a function that has succeeded.
func (j *Job) endFlow(ctx context.Context) error {
	if j.flow.busy.Load() {
		return j.mistake("its function returned during a call: make the calls of a flow one at a time")
	}
	// The log of a dead letter can be another task's.
	if f := &j.flow; f.cursor > 0 || j.Source == nil {
		isSignalled := value(value(j.Saved).WaitFor).State == api.WaitStateSignalled
		for _, e := range f.log[f.cursor:] {
			if (e.Call == "wait" || e.Call == "any") && (e.Value != nil || isSignalled && !e.TimedOut) {
				return j.decide(misfit("this run returns before %v, which has got a signal: restore that call, with its guard or under `if !job.Added(%q)`", e.callID, "without "+e.Name))
			}
		}
	}
	if j.flow.unjoined.spans != nil {
		return j.joinAtEnd(ctx)
	}
	return nil
}
