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

// Name returns the signal's name.
func (s Signal[T]) Name() string { return s.name }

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
	request.KeyScope, request.Topics = shortened(job.Scope), job.Topics
	response, err := client.API.SendSignal(ctx, request)
	return err == nil && response.EndedWait, err
}

// Wait returns the value of the job's next signal with this name, also of one that came earlier. See [Job.SignalSender].
// Until then it returns [ErrWaiting], and the job takes no slot. After the timeout it returns [ErrNoSignal].
// The timeout is up to 366 days, or [NoTimeout]. A value that is no T waits up to an hour for a worker with other code,
// and the job's last error says why. Then it is dropped. So is a signal without a value, unless T can be nil or is an empty struct.
func (s Signal[T]) Wait(ctx context.Context, job *Job, timeout time.Duration) (result T, err error) {
	_, got, err := job.waitFor(ctx, "wait", timeout, []AnySignal{s})
	// This also gives the nil of an interface type.
	result, _ = got.(T)
	return result, err
}

// AnySignal is a [Signal] of any type.
type AnySignal interface {
	Name() string
	decode(job *Job, encoded []byte) (any, error)
}

// WaitForAny is [Signal.Wait] for the first of 1 to 8 signals. It returns that signal's name, and its value, which has that signal's type.
// The others stay for later waits. A job knows this call by its first signal, so a deploy must keep that one first.
func WaitForAny(ctx context.Context, job *Job, timeout time.Duration, signals ...AnySignal) (name string, value any, err error) {
	return job.waitFor(ctx, "any", timeout, signals)
}

// chosen is the value of the entry of WaitForAny.
type chosen struct {
	Signal string          `json:"signal"`
	Value  json.RawMessage `json:"value"`
}

func (j *Job) waitFor(ctx context.Context, call string, timeout time.Duration, signals []AnySignal) (name string, result any, err error) {
	var names []string
	for _, signal := range signals {
		names = append(names, signal.Name())
	}
	if len(names) == 0 || len(names) > 8 || slices.Contains(names, "") {
		return "", nil, j.mistake("a wait needs 1 to 8 signals, each with a name")
	}
	wait := api.SignalWait{Name: names[0], OtherNames: names[1:]}
	if timeout != NoTimeout {
		wait.Timeout = &timeout
	}
	read := func(name string, encoded []byte) (any, error) {
		if at := slices.Index(names, name); at >= 0 {
			return signals[at].decode(j, encoded)
		}
		return nil, fmt.Errorf("it has read the signal %q, which it no longer waits for", name)
	}
	err = j.logged(ctx, callID{call, names[0]}, func(e *entry) (err error) {
		if err = j.await(ctx, e, wait, read); err != nil {
			return err
		}
		if j.flow.sender = e.Sender; e.TimedOut {
			return nil
		}
		got := chosen{e.Name, e.Value}
		if call == "any" {
			// The decoder would write into the entry's own bytes.
			got.Value = nil
			err = json.Unmarshal(e.Value, &got)
		}
		if err == nil {
			result, err = read(got.Signal, got.Value)
		}
		if name = got.Signal; err != nil {
			return misfit("the saved value of %v does not fit: %w", e.callID, err)
		}
		return nil
	})
	if err == nil && name != "" {
		return name, result, nil
	}
	return "", nil, cmp.Or(err, Reject(tooLate(names[0])))
}

func tooLate(name string) error { return fmt.Errorf("%w: %q", ErrNoSignal, name) }

// hasDiedOf reports whether the job was retried after this wait's timeout. The error of a join can quote that of a child.
func (j *Job) hasDiedOf(wait entry) bool {
	return wait.TimedOut && j.Attempts == 1 &&
		strings.Contains(j.LastError, tooLate(wait.Name).Error()) && !strings.Contains(j.LastError, joinFailed)
}

// decode is stricter than JSON, which reads null as any zero value. A missing answer must not pass for "false".
func (Signal[T]) decode(job *Job, encoded []byte) (any, error) {
	var result T
	if t := reflect.TypeFor[T](); string(encoded) == "null" && t.Size() > 0 {
		if zero, _ := marshal(result); string(zero) != "null" {
			return nil, fmt.Errorf("it has no value, but needs one of the type %v", t)
		}
	}
	err := job.unmarshal(encoded, &result)
	return result, err
}

// SignalSender returns the name of the caller that sent the signal of the latest wait. It is empty without a callers file.
func (j *Job) SignalSender() string { return j.flow.sender }

// Sleep returns [ErrWaiting] until the time has passed: up to 366 days. The job takes no slot meanwhile.
func Sleep(ctx context.Context, job *Job, duration time.Duration) error {
	return job.sleep(ctx, api.SignalWait{Timeout: &duration})
}

// SleepUntil is [Sleep] until a time of the cluster's clock: up to 366 days ahead. A past time means now.
func SleepUntil(ctx context.Context, job *Job, end time.Time) error {
	if end.Unix() < 1 {
		end = time.Unix(1, 0)
	}
	return job.sleep(ctx, api.SignalWait{EndTime: end})
}

func (j *Job) sleep(ctx context.Context, wait api.SignalWait) error {
	return j.logged(ctx, callID{Call: "sleep"}, func(e *entry) error { return j.await(ctx, e, wait, nil) })
}

// await gives the entry an outcome, or ends the run. read fails for a signal that does not fit.
func (j *Job) await(ctx context.Context, e *entry, wait api.SignalWait, read func(name string, encoded []byte) (any, error)) error {
	f, begun := &j.flow, value(j.Saved).WaitFor
	isNew := f.cursor == len(f.log)
	switch {
	case e.Value != nil || e.TimedOut:
		return nil
	case !isNew && value(begun).Name == e.Name && value(begun).State == api.WaitStateTimedOut:
		e.TimedOut = true
		return j.record(ctx, e, api.SaveRequest{FinishedStep: true})
	}
	var misfits []unfitSignal
	for _, signal := range value(j.Saved).Signals {
		if (signal.Name != e.Name && !slices.Contains(wait.OtherNames, signal.Name)) || slices.Contains(f.read, signal.Number) {
			continue
		}
		encoded := signalValue(signal.Body)
		if _, err := read(signal.Name, encoded); err != nil {
			misfits = append(misfits, unfitSignal{signal, err})
			continue
		}
		if e.Call == "any" {
			encoded, _ = marshal(chosen{signal.Name, encoded})
		}
		f.read, e.Value, e.Sender = append(f.read, signal.Number), encoded, signal.Sender
		return j.record(ctx, e, api.SaveRequest{FinishedStep: true, ReadSignal: signal.Number})
	}
	if !e.Until.IsZero() {
		wait.Timeout, wait.EndTime = nil, e.Until
	} else if wait.Timeout != nil {
		wait.Timeout = new(max(*wait.Timeout, 0))
	}
	var err error
	// The wait must begin first, so that it has a deadline. A misfit then wakes the job at once.
	if isNew {
		err = j.record(ctx, e, api.SaveRequest{})
	} else if begun != nil {
		err = j.holdOrDrop(ctx, misfits, begun.EndTime)
	}
	return cmp.Or[error](err, waiting{signal: &wait})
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
		if time.Since(signal.SendTime) < signalPatience && (deadline.IsZero() || time.Until(deadline) > 0) {
			which := strings.TrimSuffix(fmt.Sprintf("%q from %s", signal.Name, signal.Sender), " from ")
			held = misfit("the signal %s does not fit: %w", which, signal.why)
			continue
		}
		j.log(slog.LevelWarn, "drops a signal whose value does not fit", "signal", signal.Name, "sender", signal.Sender, "error", signal.why)
		// Without a checkpoint, the wait keeps its deadline.
		if err := j.save(ctx, api.SaveRequest{ReadSignal: signal.Number}); err != nil {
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
