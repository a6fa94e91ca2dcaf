package ftqueue

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ftqueue/api"
)

// ErrWaiting is what [Spawn], [Join], [Fold], [Signal.Wait] and [Sleep] return if the job must wait. Return it like any other error.
// The worker then frees the slot, and the function runs again from the top later.
var ErrWaiting = errors.New("the job waits for its children, a signal or a time")

// waiting has the signal that a job waits for, or else how many children can still be live when it runs again.
type waiting struct {
	children uint64
	signal   *api.SignalWait
}

func (waiting) Error() string { return ErrWaiting.Error() }
func (waiting) Unwrap() error { return ErrWaiting }

// A checkpoint has an entry for each call of a flow. docs/reference/task-convention.md explains the fields and the rules.
type checkpoint struct {
	Flow     int     `json:"flow"`
	Code     string  `json:"code,omitzero"`
	Mismatch int64   `json:"mismatch,omitzero"`
	Log      []entry `json:"log"`
	// The steps that followed a join which was then judged again.
	Kept []entry `json:"kept,omitempty"`
}

type entry struct {
	Call    string          `json:"call"`
	Name    string          `json:"name"`
	Value   json.RawMessage `json:"value,omitzero"`
	Sent    int             `json:"sent,omitzero"`
	Checked int             `json:"checked,omitzero"`
	// Only an entry of 0.6.0 or earlier has it: see checksOnlyCount.
	Head []byte `json:"head,omitzero"`
	// The hashes of the first Checked inputs, and those of the last one sent if it is not among them.
	HeadFields fields `json:"head_fields,omitempty"`
	LastFields fields `json:"last_fields,omitempty"`
	Ended      bool   `json:"ended,omitzero"`
	Through    uint64 `json:"through,omitzero"`
	Got        int    `json:"got,omitzero"`
	Lost       int    `json:"lost,omitzero"`
	Bad        int    `json:"bad,omitzero"`
	Skipped    *int   `json:"skipped,omitzero"`
	Failed     *int   `json:"failed,omitzero"`
	Excused    int    `json:"excused,omitzero"`
	Sender     string `json:"sender,omitzero"`
	TimedOut   bool   `json:"timed_out,omitzero"`
	// The end of a wait that the cluster has forgotten.
	Until time.Time `json:"until,omitzero"`
}

// failures leaves out the children without a result that were excused. Failed includes them, because any further gap is a lost result.
func (e *entry) failures() int { return value(e.Failed) - e.Excused }

// flow is one run's way through the checkpoint. Only the call that has set busy uses the fields below it.
type flow struct {
	load      sync.Once
	replaying atomic.Bool
	busy      atomic.Bool
	// Whether this run has finished a new step, which makes its attempt the first.
	advanced atomic.Bool
	// How long it has waited for the saves of its steps.
	saving stopwatch

	checkpoint
	cursor     int
	failedStep string
	stepError  error
	// The next label, and the first one that no join covers.
	label, firstLabel int
	// The latest join or fold, how many of its children were skipped, and the positions without a result.
	joined  entry
	skipped int
	missing []int
	// Whether a spawn has followed it, and whether later runs need the results of a join.
	unjoined, keepsResults bool
	// The numbers of the signals that this run has read, and the sender of the latest wait's.
	read         []uint64
	sender       string
	hasMadeSpace bool
	// Whether this run has read a long number, or a due time with a zone.
	readsOtherwise bool
	// When the run began, or finished its latest new step.
	since time.Time
}

// A stopwatch adds up periods that do not overlap.
type stopwatch struct {
	mu    sync.Mutex
	sum   time.Duration
	since time.Time
}

func (s *stopwatch) start() (stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.since = time.Now()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.sum, s.since = s.sum+time.Since(s.since), time.Time{}
	}
}

func (s *stopwatch) total() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since.IsZero() {
		return s.sum
	}
	return s.sum + time.Since(s.since)
}

// isReplaying reports whether the checkpoint has calls that this run has not reached yet.
func (j *Job) isReplaying() bool {
	f := &j.flow
	f.load.Do(func() {
		if saved := value(j.Saved).Checkpoint; len(saved) > 0 && (json.Unmarshal(saved, &f.checkpoint) != nil || f.Flow != 1) {
			// It cannot take a note of the first mismatch.
			f.checkpoint = checkpoint{}
			_ = j.decide(j.awaitOtherCode(j.PushTime, errors.New("code changed: the checkpoint has another format")))
		}
		f.Flow, f.Log = 1, append([]entry{}, f.Log...)
		// A retry waits again. With the saved timeout, the job would only die again, and fire its failure handler twice.
		if last := len(f.Log) - 1; last >= 0 && j.hasDiedOf(f.Log[last]) {
			f.Log = f.Log[:last]
		}
		f.replaying.Store(len(f.Log) > 0)
	})
	return f.replaying.Load()
}

// mistake makes the job dead, also if it has begun to wait.
func (j *Job) mistake(format string, args ...any) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.verdict == nil || errors.Is(j.verdict, ErrWaiting) {
		j.verdict = Reject(fmt.Errorf(format, args...))
	}
	return j.verdict
}

// logged runs one call of a flow, with its entry. If that succeeds, the cursor moves on.
func (j *Job) logged(ctx context.Context, call, name string, body func(*entry) error) error {
	f, this := &j.flow, fmt.Sprintf("%s %q", call, name)
	if !f.busy.CompareAndSwap(false, true) {
		return j.mistake("%s began during another call: make the calls of a flow one at a time", this)
	}
	defer f.busy.Store(false)
	e := entry{Call: call, Name: name}
	if j.isReplaying() {
		e = f.Log[f.cursor]
	}
	switch verdict := j.decide(nil); {
	case errors.Is(verdict, ErrWaiting):
		return j.mistake("its code caught the wait, and went on to %s", this)
	case verdict != nil:
		j.exitIfLeaving(verdict)
		if IsFailure(verdict) {
			j.log(slog.LevelWarn, "skips "+this+", because the attempt has failed. "+useOnFailure)
		}
		return verdict
	case f.failedStep != "" && f.failedStep != this:
		why := fmt.Errorf("%s follows %s, which failed: handle that error inside the step. %s", this, f.failedStep, useOnFailure)
		if !strings.HasPrefix(f.failedStep, "step ") {
			return j.mistake("%w", why)
		}
		j.log(slog.LevelWarn, "skips a call: "+why.Error())
		return j.decide(&afterFailure{why, f.stepError})
	case isNamed(call) && slices.ContainsFunc(f.Log[:f.cursor], func(e entry) bool { return e.Name == name && isNamed(e.Call) }):
		return j.mistake("the name %q is used twice: give each step and spawn its own, such as one with the index of its loop", name)
	case e.Call != call || e.Name != name:
		return j.mismatch(ctx, "code changed: this run has %s where an earlier one had %s %q", this, e.Call, e.Name)
	}
	j.reopen(&e)
	f.replaying.Store(f.cursor+1 < len(f.Log))
	f.failedStep, f.stepError = this, nil
	if f.stepError = body(&e); f.stepError != nil {
		return f.stepError
	}
	f.cursor, f.failedStep = f.cursor+1, ""
	return nil
}

// afterFailure refuses a call after a failed step, whose error ends the attempt. A loop could retry that error itself for ever.
type afterFailure struct {
	error
	// It is nil after a panic.
	stepError error
}

const useOnFailure = "To act on the death of a job, use OnFailure (on_failure)"

func isNamed(call string) bool { return call == "step" || call == "spawn" || call == "fold" }

// spawned is a child, and the entry once it is sent.
type spawned struct {
	job   NewJob
	entry entry
}

// with sets the entry of the current call, and returns the checkpoint.
func (f *flow) with(e entry) []byte {
	f.Log, f.Code, f.Mismatch = append(f.Log[:f.cursor], e), codeVersion(), 0
	return f.encode()
}

// encode gives up the checks of inputs, the oldest first, before the checkpoint grows too large for their sake.
func (f *flow) encode() []byte {
	encoded, _ := marshal(f.checkpoint)
	for i := 0; len(encoded) > maxSaved && i < len(f.Log); i++ {
		if e := &f.Log[i]; e.HeadFields != nil {
			e.HeadFields, e.LastFields = nil, nil
			encoded, _ = marshal(f.checkpoint)
		}
	}
	return encoded
}

// record saves the entry of the current call, together with the rest of the request, which has these children.
func (j *Job) record(ctx context.Context, e *entry, request api.SaveRequest, children ...spawned) error {
	// After a mistake inside a step, a retry must run the step again.
	if verdict := j.decide(nil); verdict != nil {
		return verdict
	}
	encoded := j.flow.with(*e)
	if len(encoded) > maxSaved {
		return j.mistake("with %s %q, the checkpoint has %d bytes, but can have only 64 KiB: make fewer steps, let them return ids, or use Spawn", e.Call, e.Name, len(encoded))
	}
	if request.FinishedStep {
		j.flow.since = time.Now()
	}
	request.Checkpoint, request.FinishedStep = &encoded, request.FinishedStep && !j.hasSingleAttempt()
	err := j.decide(j.save(ctx, request, func(request *api.SaveRequest) {
		children = children[:len(children)/2]
		var half bundle
		for _, child := range children {
			half.add(child.job, false)
		}
		request.Children, request.Checkpoint = half.batches, nil
		if len(children) > 0 {
			request.Checkpoint = new(j.flow.with(children[len(children)-1].entry))
		}
	}))
	if err == nil && request.FinishedStep {
		j.flow.advanced.Store(true)
	}
	return err
}

func (j *Job) setValue(e *entry, value any) (err error) {
	if e.Value, err = marshalValue(value); err != nil {
		return j.mistake("the value of %s %q is not JSON: %w", e.Call, e.Name, err)
	}
	return nil
}

func readValue[T any](ctx context.Context, job *Job, e *entry) (value T, err error) {
	if err := job.unmarshal(e.Value, &value); err != nil {
		return value, job.mismatch(ctx, "code changed: the saved value of %s %q does not fit: %w", e.Call, e.Name, err)
	}
	return value, nil
}

// Step calls the function and saves its value. Later runs of the job skip the function. All get the value as read from JSON.
// The function runs again if it fails, or if the worker dies before the save. All values of a job can have 64 KiB together.
// The function does not begin once ctx has ended. But neither ctx nor the time limit interrupts the save.
//
// A finished step resets the job's attempts. In a graceful shutdown, a job that has one leaves before its next step,
// and another worker goes on. Neither holds for a job with a single attempt. A job that expires within an hour stays too.
//
// To leave, Step ends its goroutine with [runtime.Goexit]: only deferred calls run. Middleware gets [ErrStopped], for which
// [IsFailure] is false. In a goroutine that the job has started, Step also ends the job's context with that cause.
func Step[T any](ctx context.Context, job *Job, name string, function func() (T, error)) (result T, err error) {
	err = job.logged(ctx, "step", name, func(e *entry) error {
		if e.Value == nil {
			if err := job.runStep(ctx, e, func() (any, error) { return function() }); err != nil {
				return err
			}
		}
		result, err = readValue[T](ctx, job, e)
		return err
	})
	return result, err
}

// errLeaves ends a run between two steps. Without notBegun, the job would wait for a second delivery of its rate.
var errLeaves error = &ending{error: ErrStopped, untried: true, notBegun: true, silent: true}

// exitIfLeaving does not return an error, because the function would take it for a failed step, and undo the earlier ones.
func (j *Job) exitIfLeaving(verdict error) {
	if verdict != errLeaves {
		return
	}
	// The function may be waiting for another goroutine. But if this is its own, its deferred calls may need the context.
	if !bytes.Contains(debug.Stack(), []byte(".(*Job).guard(")) {
		j.stop(errLeaves)
	}
	runtime.Goexit()
}

func (j *Job) runStep(ctx context.Context, e *entry, function func() (any, error)) error {
	f := &j.flow
	if i := slices.IndexFunc(f.Kept, func(kept entry) bool { return kept.Name == e.Name }); i >= 0 {
		*e, f.Kept = f.Kept[i], slices.Concat(f.Kept[:i], f.Kept[i+1:])
		return j.record(ctx, e, api.SaveRequest{})
	}
	hasStep := slices.ContainsFunc(f.Log, func(e entry) bool { return e.Call == "step" })
	// It could be dead before another worker gets it.
	expiresSoon := !j.ExpireTime.IsZero() && time.Until(j.ExpireTime) < time.Hour
	if j.worker.accepting.Err() != nil && hasStep && !j.hasSingleAttempt() && !expiresSoon {
		verdict := j.decide(errLeaves)
		j.exitIfLeaving(verdict)
		return verdict
	}
	if ctx.Err() != nil {
		return j.decide(ctx.Err())
	}
	if err := j.makeSpace(ctx); err != nil {
		return j.decide(err)
	}
	fresh, err := function()
	if err != nil {
		return err
	}
	if err := j.setValue(e, fresh); err != nil {
		return err
	}
	// A context's deadline cannot move, so the save outlasts it. Otherwise an outage would lose the finished step.
	defer f.saving.start()()
	return j.record(j.untimed, e, api.SaveRequest{FinishedStep: true})
}

// endFlow follows a function that has succeeded.
func (j *Job) endFlow(ctx context.Context) error {
	f := &j.flow
	if f.busy.Load() {
		return j.mistake("its function returned during a call: make the calls of a flow one at a time")
	}
	// A dead letter brings its checkpoint along, and its handler need not resume that.
	if j.Source != nil && f.cursor == 0 {
		return j.decide(nil)
	}
	if f.unjoined {
		if err := j.joinAtEnd(ctx); err != nil {
			return err
		}
	}
	if j.isReplaying() {
		return j.mismatch(ctx, "code changed: this run returned where an earlier one had %s %q", f.Log[f.cursor].Call, f.Log[f.cursor].Name)
	}
	return j.decide(nil)
}
