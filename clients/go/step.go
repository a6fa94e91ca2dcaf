package ftqueue

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ftqueue/api"
)

// Step calls the function and saves its value: up to 1 MiB as JSON. Later runs of the job skip the function. All get the value as read from JSON.
// The function runs again if it fails, or if the worker dies before the save.
// It does not begin once ctx has ended. But neither ctx nor the time limit interrupts the save.
//
// Step returns the function's error at once. Another call runs after it only if it is final: a [Reject], or an error of the last attempt.
// The job then saves the error and runs again from the top, and Step returns a [StepFailed].
// After any other error, the next call ends the attempt with that error, unless it is the same step.
//
// A finished step resets the job's attempts. In a graceful shutdown, a job that has one leaves before its next step,
// and another worker goes on. Neither holds for a job with a single attempt. A job that expires within an hour stays too.
// To leave, Step returns an error that matches [ErrStopped], and for which [IsFailure] is false. Like [ErrWaiting], it is no outcome.
func Step[T any](ctx context.Context, job *Job, name string, function func() (T, error)) (result T, err error) {
	f := &job.flow
	var failure error
	err = job.logged(ctx, callID{"step", name}, func(e *entry) (err error) {
		if e.Value == nil {
			err = job.runStep(ctx, e, func() (any, error) { return function() })
		} else if e.Call == "failed" {
			var saved savedError
			saved, err = readValue[savedError](job, e)
			f.failed = &callFailure{entry: *e, err: Reject(&StepFailed{name, saved.Message, saved.Causes}), isSaved: true}
		}
		if failure = value(f.failed).err; failure == nil && err == nil {
			result, err = readValue[T](job, e)
		}
		return err
	})
	if err != nil {
		return *new(T), err
	}
	return result, failure
}

// StepFailed is the saved final error of a [Step]. If the function returns it, the job is dead at once.
// It has only the texts of the original error and its causes. So [errors.Is] finds those by type and text, but [errors.As] does not.
type StepFailed struct {
	// Message is that of the original error, with up to 1,000 bytes.
	Step, Message string
	causes        []string
}

func (e *StepFailed) Error() string { return fmt.Sprintf("step %q failed: %s", e.Step, e.Message) }

// Is reports whether the original error was, or wrapped, one with the target's type and text.
func (e *StepFailed) Is(target error) bool { return slices.Contains(e.causes, describe(target)) }

func describe(err error) string { return abridged(fmt.Sprintf("%T: %v", err, err)) }

type savedError struct {
	Class   string   `json:"class"`
	Message string   `json:"message"`
	Causes  []string `json:"causes"`
}

// A callFailure has the error of a step, or none after a panic. A final one has its entry too.
type callFailure struct {
	entry
	err     error
	isSaved bool
}

// afterFailure refuses a call after a failed step, whose error ends the attempt. A loop could retry that error itself for ever.
type afterFailure struct {
	error
	stepError error
}

// These end a run, and the job goes on at once. Without notBegun, it would wait for a second delivery of its rate.
var (
	errLeaves   error = &ending{error: ErrStopped, untried: true, notBegun: true, silent: true}
	errRecovers error = &ending{error: errors.New("the job runs again from the top, with its step's error saved"), untried: true, notBegun: true, silent: true}
)

// runStep notes the function's own error in flow.failed, because that does not end the run.
func (j *Job) runStep(ctx context.Context, e *entry, function func() (any, error)) error {
	f := &j.flow
	// It could be dead before another worker gets it.
	expiresSoon := !j.ExpireTime.IsZero() && time.Until(j.ExpireTime) < time.Hour
	if j.worker.accepting.Err() != nil && !j.hasSingleAttempt() && !expiresSoon && slices.ContainsFunc(f.log, func(e entry) bool { return e.Call == "step" }) {
		return errLeaves
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err := j.makeSpace(ctx); err != nil {
		return err
	}
	fresh, err := function()
	if f.failed.err = err; err != nil {
		if j.isFinal(err) {
			f.failed.Call, f.failed.Value = "failed", encodeError(err)
		}
		return nil
	}
	if err := j.setValue(e, fresh); err != nil {
		return err
	}
	return j.finishStep(e, api.SaveRequest{})
}

// finishStep outlasts the time limit, because a context's deadline cannot move. Otherwise an outage would lose the finished step.
func (j *Job) finishStep(e *entry, request api.SaveRequest) error {
	j.flow.isSaving.Store(true)
	defer j.flow.isSaving.Store(false)
	request.FinishedStep = true
	return j.record(j.untimed, e, request)
}

// isFinal is false for an error that a stop has caused. Another worker may well finish the step.
func (j *Job) isFinal(err error) bool {
	isStopped := j.untimed.Err() != nil || (!j.flow.deadline.IsZero() && time.Until(j.flow.deadline) <= 0)
	return (isRejection(err) || j.IsLastAttempt()) && !isStopped && IsFailure(j.unlessSignalled(err))
}

func encodeError(err error) json.RawMessage {
	saved := savedError{Class: fmt.Sprintf("%T", err), Message: abridged(fmt.Sprint(err))}
	for rest := []error{err}; len(rest) > 0 && len(saved.Causes) < mostCauses; rest = append(rest[1:], causesOf(rest[0])...) {
		saved.Causes = append(saved.Causes, describe(rest[0]))
	}
	encoded, _ := marshal(saved)
	return encoded
}

// followFailure ends the run, unless the error of the previous step is saved.
func (j *Job) followFailure(next callID) error {
	switch failed := j.flow.failed; {
	case failed.isSaved:
		j.flow.failed = nil
		return nil
	case failed.Call == "failed":
		return cmp.Or(j.finishStep(&failed.entry, api.SaveRequest{Recovers: true}), errRecovers)
	default:
		why := fmt.Errorf("%v follows %v, whose error is not final: return a Reject from the step to go on before the last attempt", next, failed.callID)
		j.log(slog.LevelWarn, "skips a call: "+why.Error())
		return &afterFailure{why, failed.err}
	}
}

// Send is a step that sends a job: exactly once, and now. That job is no child, so it does not fail this job, and does not end with it.
// It returns [ErrWaiting], or another error that ends the run at no cost, while the job's queue is full.
func (j *Job) Send(ctx context.Context, name string, job NewJob) error {
	return j.logged(ctx, callID{"send", name}, func(e *entry) error {
		if e.Value != nil {
			return nil
		}
		if err := j.Client().prepare(ctx, &job, true); err != nil {
			return refusedSend(err)
		}
		var part bundle
		part.add(job, false)
		e.Value = []byte("null")
		return j.record(ctx, e, api.SaveRequest{Children: part.batches, Detached: true, FinishedStep: true}, spawned{job, *e})
	})
}
