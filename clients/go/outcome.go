package ftqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"ftqueue/api"
)

// Why a job's context has ended, as [context.Cause] gives it. The fourth cause is [ErrLeaseLost].
var (
	ErrCancelled = errors.New("cancelled")
	ErrTimeLimit = errors.New("stopped at its time limit")
	ErrStopped   = errors.New("stopped, because its worker had to end")
)

// An ending is an error that says what becomes of its job.
type ending struct {
	error
	delay                 *time.Duration
	dead, untried, snooze bool
	// None of the job's code has run; the job keeps its last error.
	notBegun, silent bool
	// If set, the cluster chooses the rest.
	misfit api.Misfit
}

func (e *ending) Unwrap() error { return e.error }

// Retry returns an error that fails the attempt, and chooses the delay before the next one: up to 366 days. A negative one is 1 s.
func Retry(delay time.Duration, err error) error {
	return &ending{error: cmp.Or(err, errors.New("retry")), delay: delayOf(delay)}
}

// Snooze returns an error that runs the job again after up to 366 days, at no cost of an attempt.
// A negative delay is 1 s. After the time limit it is an ordinary failure.
func Snooze(delay time.Duration, reason string) error {
	return &ending{error: errors.New("snoozed: " + reason), delay: delayOf(delay), untried: true, snooze: true}
}

// delayOf keeps a job from spinning if it waits for a time that has passed, such as that of a stale Retry-After.
func delayOf(delay time.Duration) *time.Duration {
	if delay < 0 {
		delay = time.Second
	}
	return &delay
}

// Reject returns an error that makes the job dead at once.
func Reject(err error) error { return &ending{error: cmp.Or(err, errors.New("rejected")), dead: true} }

// IsFailure tells middleware, or a flow's error branch, whether an error costs an attempt. Snoozes and waits do not, also those for other code or for room.
// Nor does leaving at a shutdown, or a stop by [Worker.Abort] unless the job has a single attempt.
func IsFailure(err error) bool {
	end, _ := errors.AsType[*ending](err)
	return err != nil && !errors.Is(err, ErrWaiting) && !value(end).untried
}

// A PanicError is the error of a job that panicked.
type PanicError struct {
	Value any
	Stack string
	place string
}

func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v (at %s)", e.Value, e.place) }

// misfit leaves a job to a worker with other code.
func misfit(format string, args ...any) error {
	return &ending{error: fmt.Errorf(format, args...), untried: true, misfit: api.MisfitCode}
}

// noRoom frees the slot of a job until the cluster may have room.
func noRoom(format string, args ...any) error {
	return &ending{error: fmt.Errorf(format, args...), untried: true, misfit: api.MisfitRoom}
}

func isRejection(err error) bool {
	end, _ := errors.AsType[*ending](err)
	return value(end).dead
}

// excused ends a job that could not finish through no fault of its own. That costs no attempt, unless it has only one.
func (j *Job) excused(err error) error {
	single := j.hasSingleAttempt()
	return &ending{error: err, dead: single, untried: !single}
}

// refused rejects the job if another attempt would only repeat its work and get the same refusal.
func refused(err error) error {
	if errors.Is(err, ErrInvalidRequest) || (errors.Is(err, ErrDenied) && !shutsOut(err)) || errors.Is(err, ErrUnsupported) ||
		reason(err) == "TOO_MANY_COPIES" || reason(err) == "SIBLINGS_NOT_ALLOWED" {
		return Reject(err)
	}
	return err
}

func reason(err error) string {
	refusal, _ := errors.AsType[*Error](err)
	return value(refusal).Reason
}

// judge turns the error of an attempt into a release, and logs it.
func (j *Job) judge(err error) api.ReleaseRequest {
	// Unlike a direct call of Error, this survives a nil pointer in the interface.
	text := fmt.Sprint(err)
	var details []any
	end, chosen := errors.AsType[*ending](err)
	if panicked, ok := errors.AsType[*PanicError](err); ok {
		details = []any{"stack", panicked.Stack}
	} else if !chosen && j.handler.place != "" {
		text += " (in " + j.handler.place + ")"
	}
	if end = cmp.Or(end, &ending{}); value(end.delay) > longestDelay {
		text, end = text+"; a job cannot wait for more than 366 days", &ending{dead: true}
	}
	release := api.ReleaseRequest{Leases: []uint64{j.Lease}, Error: abridged(text), Delay: end.delay, Untried: end.untried, Snooze: end.snooze}
	if release.NotBegun = end.notBegun; end.silent {
		release.Error = ""
	}
	if end.misfit != 0 {
		release.Untried, release.Misfit = false, end.misfit
	} else if !end.untried && end.delay == nil {
		release.Delay = j.handler.backoff(j.attempt())
	}
	// The cluster applies the queue's limit, which an operator may have raised meanwhile.
	if end.dead || (!end.untried && j.reaches(j.handler.maxAttempts)) {
		release.Dead, release.Delay = true, nil
	}
	level, what := slog.LevelWarn, "failed"
	switch {
	case end.snooze || end.silent || end.misfit == api.MisfitRoom || (end.untried && strings.HasSuffix(j.LastError, release.Error)):
		level, what = slog.LevelDebug, "runs again later"
	case end.untried:
		what = "does not count"
	case end.dead || j.IsLastAttempt():
		level, what = slog.LevelError, "failed; no attempt follows"
		if j.hasFollowUps() {
			what += ", and its follow-ups are discarded. To act on a failure, use Job.Send or OnFailure"
		}
	}
	j.log(level, what, append([]any{"error", release.Error}, details...)...)
	return release
}

func (j *Job) log(level slog.Level, what string, details ...any) {
	// The name of an unknown task comes from outside, and must not pose as another line.
	task := strings.Trim(strconv.Quote(j.Task), `"`)
	message := fmt.Sprintf("task %s: job %d of %s, attempt %d: %s", task, j.ID, j.Queue, j.attempt(), what)
	j.named(j.worker.config.Logger).Log(context.Background(), level, message, details...)
}

// abridged fits an error into 1,000 bytes. It cuts the middle, because a wrapped error ends with its cause.
func abridged(text string) string { return cut(text, 400, 590) }

// cut keeps about so many bytes of the start and the end.
func cut(text string, start, end int) string {
	if len(text) > start+end+10 {
		text = text[:start] + " … " + text[len(text)-end:]
	}
	return strings.ToValidUTF8(text, "?")
}
