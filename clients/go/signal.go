package ftqueue

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

// ErrNoSignal matches the error of [Signal.Wait] after its timeout. The function can go on with further calls.
// If it returns that error, the job is dead. A retry then waits again.
var ErrNoSignal = errors.New("the wait for a signal has timed out")

// NoTimeout lets [Signal.Wait] wait for ever.
const NoTimeout = forever

// A Signal is what a sender and a waiting job share: a name, and the type T of the value.
type Signal[T any] struct{ name string }

// NewSignal defines a signal. Its name can have 1 to 100 bytes.
func NewSignal[T any](name string) Signal[T] { return Signal[T]{name} }

// Send gives a value to one job, and reports whether that has ended its wait. Otherwise the job keeps it for a later wait.
// The value can have 16 KiB as JSON. The only option is [IdempotencyKey].
// By key, it goes to the oldest live job. A job that has failed takes it too, and keeps it for a retry that resumes.
//
// It fails with [ErrNotFound] if there is no such job, and with [ErrFull] if the job has too many unread signals.
// Any other dead job refuses it with the reason JOB_DEAD.
func (s Signal[T]) Send(ctx context.Context, client *Client, job JobRef, value T, options ...Option) (endedWait bool, err error) {
	given := NewJob{}.with(nil, options)
	if !reflect.DeepEqual(given, NewJob{once: given.once}) {
		return false, invalid("the only option of a signal is IdempotencyKey")
	}
	if len(given.once) > 64 {
		given.once = fmt.Sprintf("%x", sha256.Sum256([]byte(given.once)))
	}
	request := api.SendSignalRequest{Queue: job.Queue, Task: job.Task, Name: s.name, OneTimeName: cmp.Or(given.once, rand.Text())}
	if request.Body, err = marshalValue(value); err != nil {
		return false, invalid("cannot encode the signal %q: %v", s.name, err)
	}
	if request.ID, request.Key, err = job.target(); err != nil {
		return false, err
	}
	request.KeyScope, request.Topics = job.scope(), job.Topics
	response, err := client.API.SendSignal(ctx, request)
	return err == nil && response.EndedWait, err
}

// Wait returns the value of the job's next signal with this name, also of one that came earlier. See [Job.SignalSender].
// Until then it returns [ErrWaiting], and the job takes no slot. After the timeout it returns [ErrNoSignal].
// The timeout is up to 366 days, or [NoTimeout]. A value that is no T waits up to an hour for a worker with other code,
// and the job's last error says why. Then it is dropped. So is a signal without a value, unless T can be nil or is an empty struct.
func (s Signal[T]) Wait(ctx context.Context, job *Job, timeout time.Duration) (result T, err error) {
	if s.name == "" {
		return result, job.mistake("a signal needs a name")
	}
	var timedOut bool
	err = job.logged(ctx, "wait", s.name, func(e *entry) error {
		if err := job.await(ctx, e, timeout, fitsInto[T]); err != nil {
			return err
		}
		if timedOut, job.flow.sender = e.TimedOut, e.Sender; !timedOut {
			result, err = readValue[T](ctx, job, e)
		}
		return err
	})
	if timedOut {
		return result, Reject(tooLate(s.name))
	}
	return result, err
}

func tooLate(name string) error { return fmt.Errorf("%w: %q", ErrNoSignal, name) }

// hasDiedOf reports whether the job was retried after this wait's timeout. The error of a join can quote that of a child.
func (j *Job) hasDiedOf(wait entry) bool {
	return wait.TimedOut && j.Attempts == 1 &&
		strings.Contains(j.LastError, tooLate(wait.Name).Error()) && !strings.Contains(j.LastError, joinFailed)
}

// fitsInto is stricter than JSON, which reads null as any zero value. A missing answer must not pass for "false".
func fitsInto[T any](encoded []byte) error {
	if t := reflect.TypeFor[T](); string(encoded) == "null" && t.Size() > 0 {
		if zero, _ := marshal(*new(T)); string(zero) != "null" {
			return fmt.Errorf("it has no value, but needs one of the type %v", t)
		}
	}
	return json.Unmarshal(encoded, new(T))
}

// SignalSender returns the name of the caller that sent the signal of the latest [Signal.Wait]. It is empty without a callers file.
func (j *Job) SignalSender() string { return j.flow.sender }

// Sleep returns [ErrWaiting] until the time has passed: up to 366 days. The job takes no slot meanwhile.
func Sleep(ctx context.Context, job *Job, duration time.Duration) error {
	return job.logged(ctx, "sleep", "", func(e *entry) error { return job.await(ctx, e, duration, nil) })
}

func (e *entry) isOpenWait() bool {
	return (e.Call == "wait" || e.Call == "sleep") && e.Value == nil && !e.TimedOut
}

// hasTimedOut is only for an entry that came with the delivery.
func (j *Job) hasTimedOut(e entry) bool {
	wait := value(value(j.Saved).WaitFor)
	return e.isOpenWait() && wait.Name == e.Name && wait.State == api.WaitStateTimedOut
}

// await gives the entry an outcome, or ends the run.
func (j *Job) await(ctx context.Context, e *entry, timeout time.Duration, fits func([]byte) error) error {
	f := &j.flow
	isNew := f.cursor == len(f.Log)
	switch {
	case !e.isOpenWait():
		return nil
	case timeout > longestDelay && (timeout != NoTimeout || e.Name == ""):
		return j.mistake("%s %q: a job cannot wait for more than 366 days", e.Call, e.Name)
	case !isNew && j.hasTimedOut(*e):
		e.TimedOut = true
		return j.record(ctx, e, api.SaveRequest{FinishedStep: true})
	}
	var misfits []unfitSignal
	for _, signal := range value(j.Saved).Signals {
		if signal.Name != e.Name || slices.Contains(f.read, signal.Number) {
			continue
		}
		encoded := signalValue(signal.Body)
		err := fits(encoded)
		if err == nil {
			f.read = append(f.read, signal.Number)
			e.Value, e.Sender = encoded, signal.Sender
			return j.record(ctx, e, api.SaveRequest{FinishedStep: true, ReadSignal: signal.Number})
		}
		misfits = append(misfits, unfitSignal{signal, err})
	}
	// The wait must begin first, so that it has a deadline. A misfit then wakes the job at once.
	if begun := value(j.Saved).WaitFor; !isNew && begun != nil {
		if err := j.holdOrDrop(ctx, misfits, begun.EndTime); err != nil {
			return j.decide(err)
		}
	}
	if isNew {
		if err := j.record(ctx, e, api.SaveRequest{}); err != nil {
			return err
		}
	}
	wait := api.SignalWait{Name: e.Name}
	if !e.Until.IsZero() {
		timeout = min(time.Until(e.Until), longestDelay)
	}
	if timeout != NoTimeout {
		wait.Timeout = new(max(timeout, 0))
	}
	return j.decide(waiting{signal: &wait})
}

// signalPatience is how long a signal waits for a worker that can read it.
const signalPatience = time.Hour

type unfitSignal struct {
	api.Signal
	why error
}

// holdOrDrop ends the run if a worker of another deploy can still come for one of these signals.
func (j *Job) holdOrDrop(ctx context.Context, misfits []unfitSignal, deadline time.Time) (held error) {
	for _, signal := range misfits {
		age, left := time.Since(signal.SendTime), signalPatience
		if !deadline.IsZero() {
			left = time.Until(deadline)
		}
		if age < signalPatience && left > 0 {
			delay, _ := offerAfter(age)
			which := strings.TrimSuffix(fmt.Sprintf("%q from %s", signal.Name, signal.Sender), " from ")
			held = forOtherCode(min(delay, left), fmt.Errorf("the signal %s does not fit: %w", which, signal.why))
			continue
		}
		j.log(slog.LevelWarn, "drops a signal whose value does not fit", "signal", signal.Name, "sender", signal.Sender, "error", signal.why)
		// Without a checkpoint, the wait keeps its deadline.
		if err := j.save(ctx, api.SaveRequest{ReadSignal: signal.Number}, nil); err != nil {
			return err
		}
	}
	return held
}

// signalValue lets a sender in a shell leave out the value, or its quotes.
func signalValue(body []byte) []byte {
	switch {
	case len(body) == 0:
		return []byte("null")
	case json.Valid(body):
		return bytes.TrimSpace(body)
	}
	encoded, _ := marshal(string(body))
	return encoded
}
