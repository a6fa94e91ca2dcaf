package ftqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

// How long a function has to return after its context has ended.
const grace = 5 * time.Second

// jobKey marks the context of a running job.
type jobKey struct{}

// newJob holds the item's lease from now on, and returns the job's context.
func (w *Worker) newJob(item api.Item) (context.Context, *Job) {
	job := &Job{Item: item, worker: w, handler: w.handlerOf(&item), ended: make(chan struct{})}
	job.Task = cmp.Or(job.handler.defaults.Task, shortened(item.Headers[taskHeader]))
	job.saver.version = value(item.Saved).Version
	job.saver.children.Store(value(item.Saved).Children)
	job.saver.open, job.saver.end = context.WithCancel(context.Background())
	if zone := zoneOf(item); zone != nil && !item.DueTime.IsZero() {
		job.DueTime, job.flow.readsOtherwise = item.DueTime.In(zone), true
	}
	job.saver.size = len(value(item.Saved).Checkpoint)
	ctx, stop := context.WithCancelCause(context.WithValue(w.working, jobKey{}, true))
	job.untimed, job.stop = ctx, stop
	job.prepareFlow()
	w.keeper.hold(job)
	return ctx, job
}

func (w *Worker) handlerOf(item *api.Item) *handler {
	// The permission to publish must not let a caller choose among the subscriber's tasks.
	if name, ok := item.Headers[taskHeader]; ok && item.Topic == "" {
		return cmp.Or(w.handlers[name], &unknownTask)
	}
	var found []*handler
	for _, h := range w.handlers {
		if h.defaults.Queue == item.Queue && !h.isOnFailure && (item.Topic == "" || h.matches(item.Topic)) {
			found = append(found, h)
		}
	}
	if len(found) != 1 {
		return &unknownTask
	}
	return found[0]
}

// isSpent is true if the task's last attempt ended without a release, as in a crash. The cluster knows only the queue's limit.
func (h *handler) isSpent(attempt uint32) bool { return h.maxAttempts > 0 && attempt > h.maxAttempts }

var unknownTask = handler{run: func(_ context.Context, job *Job) (any, error) {
	if job.Topic != "" {
		return nil, misfit("this worker has no task for the topic %q: deploy one that has, or unsubscribe the queue", job.Topic)
	}
	return nil, misfit("this worker has no task %q: deploy one that handles it, and keep an old name until its jobs are done", job.Task)
}}

// start takes a slot, runs the job, and reports how it ended.
func (w *Worker) start(ctx context.Context, job *Job) {
	w.update(func() { w.running++; w.held++ })
	go func() {
		defer w.update(func() { w.held--; w.settled++ })
		defer w.keeper.drop(job)
		defer job.stop(nil)
		// Two attempts must not overlap. The earlier one is stopped, so this takes its grace period at most.
		if job.earlier != nil {
			<-job.earlier
		}
		err := job.supervise(ctx)
		w.update(func() { job.hasEnded = true })
		close(job.ended)
		w.settle(ctx, job, err)
	}()
}

func (j *Job) timeLimit() time.Duration {
	return cmp.Or(j.handler.timeLimit, j.worker.config.TimeLimit)
}

// supervise waits for the function, but not for ever once its context has ended.
func (j *Job) supervise(ctx context.Context) (err error) {
	w := j.worker
	if limit := j.timeLimit(); limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w of %v", ErrTimeLimit, limit))
		defer cancel()
	}
	ended := make(chan error, 1)
	go j.guard(func() error {
		if j.earlier != nil && cmp.Or(ctx.Err(), w.accepting.Err(), w.whyStuck()) != nil {
			return &ending{error: cmp.Or(context.Cause(ctx), ErrStopped), untried: true, notBegun: true, silent: true}
		}
		if j.handler.isSpent(j.Attempts) {
			// The cluster counts the delivery of each job that a worker rejects, so the error must explain that number.
			last := cmp.Or(j.LastError, "no attempt is left")
			return Reject(fmt.Errorf("%s; attempt %d did not begin, because the task allows only %d", last, j.Attempts, j.handler.maxAttempts))
		}
		err := j.runMiddleware(ctx)
		// The methods of an error are the job's code too. Those of a nil pointer often panic.
		IsFailure(err)
		return err
	}, func(err error) {
		// The slot is free before the report is confirmed, so the next jobs do not wait for that.
		w.update(func() {
			if hung := slices.Index(w.hung, j); hung >= 0 {
				w.hung = slices.Delete(w.hung, hung, hung+1)
			} else {
				w.running--
			}
			w.pace(j, err)
			j.hasReturned = true
		})
		ended <- err
	})
	select {
	case err = <-ended:
	case <-ctx.Done():
		err = j.awaitReturn(ctx, ended)
	}
	return j.explain(ctx, err)
}

var errGoexit = errors.New("its function called runtime.Goexit")

// guard reports how a function has ended, also if that ends its goroutine.
func (j *Job) guard(function func() error, report func(error)) {
	err := errGoexit
	defer func() {
		if err == errGoexit {
			err = j.conclude(err)
		}
		report(err)
	}()
	err = recovering(function)
}

// awaitReturn gives the function its grace period. The time in which a step is saved does not count.
func (j *Job) awaitReturn(ctx context.Context, ended <-chan error) error {
	for left := grace; left > 0; {
		select {
		case err := <-ended:
			return err
		case <-time.After(poll):
			if !j.flow.isSaving.Load() {
				left -= poll
			}
		}
	}
	err := j.abandon()
	j.log(slog.LevelError, err.Error(), "cause", context.Cause(ctx))
	return err
}

// explain adds why the context has ended, and what that costs. Middleware can change the error, so it applies before and after that.
func (j *Job) explain(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if cause == nil {
		return j.unlessSignalled(err)
	}
	// A time limit costs the attempt, even if the function then snoozes.
	if end, _ := errors.AsType[*ending](err); value(end).snooze && errors.Is(cause, ErrTimeLimit) {
		err = errors.New(end.Error())
	}
	if !IsFailure(err) {
		return err
	}
	if !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	if errors.Is(cause, ErrStopped) {
		return j.excused(err)
	}
	return err
}

func (j *Job) runMiddleware(ctx context.Context) error {
	j.flow.deadline, _ = ctx.Deadline()
	next := func(inner context.Context) error { return j.explain(ctx, j.run(inner)) }
	for _, middleware := range slices.Backward(j.worker.config.Middleware) {
		inner := next
		next = func(ctx context.Context) error {
			return recovering(func() error { return middleware(ctx, j, inner) })
		}
	}
	return j.conclude(next(ctx))
}

func (j *Job) run(ctx context.Context) error {
	return j.conclude(recovering(func() error {
		j.flow.deadline, _ = ctx.Deadline()
		// A function must not begin with a log that it cannot read. But the handler of a dead letter need not resume that.
		if j.Source == nil && j.handler != &unknownTask {
			if err := j.flow.load(); err != nil {
				return err
			}
		}
		result, err := j.handler.run(ctx, j)
		// Many functions return nil once their context has ended, although they have not done their work.
		// Nothing tells those from one that has finished late, and a retry is safer than a lost job.
		cause := context.Cause(ctx)
		if err == nil && (errors.Is(cause, ErrStopped) || errors.Is(cause, ErrTimeLimit)) {
			err = cause
		}
		if err = j.conclude(err); err == nil {
			err = j.endFlow(ctx)
		}
		if err != nil {
			return err
		}
		return j.returned(result)
	}))
}

// conclude puts the verdict in the place of what a function has returned.
func (j *Job) conclude(err error) error {
	verdict := j.decide(nil)
	if verdict == nil {
		return err
	}
	if after, ok := errors.AsType[*afterFailure](verdict); ok {
		if isRejection(err) {
			return err
		}
		return cmp.Or(after.stepError, err, verdict)
	}
	return verdict
}

func recovering(function func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			callers := make([]uintptr, 16)
			frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
			frame, more := frames.Next()
			for more && (strings.HasPrefix(frame.Function, "runtime.") || strings.HasPrefix(frame.Function, "internal/")) {
				frame, more = frames.Next()
			}
			err = &PanicError{value, string(debug.Stack()), fmt.Sprintf("%s:%d", frame.File, frame.Line)}
		}
	}()
	return function()
}
