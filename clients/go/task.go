package ftqueue

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"
)

// A Task is what senders and workers share: a name, and the type A of the arguments. A is a struct or a map.
type Task[A any] struct{ spec spec }

// A ResultTask is a task whose function returns an R: to its parent, and with [KeepResult] to any caller.
type ResultTask[A, R any] struct{ Task[A] }

type spec struct {
	defaults                  NewJob
	timeLimit, keepResult     time.Duration
	retryDelay, maxRetryDelay time.Duration
	maxAttempts               uint32
	topics, batchQueues       []string
	undoes                    *bool
}

// A TaskOption is a setting of a task. Each [Option] is one too.
type TaskOption interface{ apply(*spec) }

type taskOption func(*spec)

func (o taskOption) apply(s *spec) { o(s) }
func (o Option) apply(s *spec)     { o(&s.defaults) }

// TimeLimit ends the context of each attempt after this time. The default is that of the [WorkerConfig].
func TimeLimit(limit time.Duration) TaskOption {
	return taskOption(func(s *spec) { s.timeLimit = limit })
}

// MaxAttempts makes a job dead after this many attempts. A limit that somebody has set on the queue applies too, but its default of 20 does not.
func MaxAttempts(attempts uint32) TaskOption {
	return taskOption(func(s *spec) { s.maxAttempts = attempts })
}

// RetryDelay is the delay after a job's first failed attempt: 1 s to 12 h, or else it panics. It doubles with each further one.
// With it or [MaxRetryDelay], the task ignores its queue's delays and jitter, except after a crash. The default is then 1 s.
func RetryDelay(delay time.Duration) TaskOption {
	return taskOption(func(s *spec) { s.retryDelay = checkedDelay(delay) })
}

// MaxRetryDelay is where the doubling of [RetryDelay] stops: 1 s to 12 h, or else it panics. The default is 10 min.
func MaxRetryDelay(delay time.Duration) TaskOption {
	return taskOption(func(s *spec) { s.maxRetryDelay = checkedDelay(delay) })
}

func checkedDelay(delay time.Duration) time.Duration {
	if delay < time.Second || delay > 12*time.Hour {
		panic(fmt.Sprintf("ftqueue: a retry delay must be 1 s to 12 h, not %v: for a longer one, return Retry", delay))
	}
	return delay
}

// backoff is nil if the queue chooses the delay after this attempt.
func (s *spec) backoff(attempt uint32) *time.Duration {
	if s.retryDelay+s.maxRetryDelay == 0 {
		return nil
	}
	// 16 doublings exceed 12 h. As in a queue, a long first delay holds also above the maximum.
	first := cmp.Or(s.retryDelay, time.Second)
	return new(max(min(first<<min(attempt-1, 16), cmp.Or(s.maxRetryDelay, 10*time.Minute)), first))
}

// KeepResult stores each return value for this time: 1 s to 366 days. See [ResultTask.Result].
func KeepResult(duration time.Duration) TaskOption {
	return taskOption(func(s *spec) { s.keepResult = duration })
}

// KeepKeys also takes a job's [Key] while the job runs, and for this long after it has succeeded: up to 366 days.
// Each job carries it, so it holds before any worker has started. A queue's own KeepKeys or KeyWindow wins over it.
func KeepKeys(duration time.Duration) TaskOption {
	return taskOption(func(s *spec) { s.defaults.KeepKey = unlessZero(duration) })
}

// KeyWindow takes a job's [Key] for this long after its send, whatever becomes of the job: up to 366 days.
// It wins over [KeepKeys], and is otherwise like that.
func KeyWindow(duration time.Duration) TaskOption {
	return taskOption(func(s *spec) { s.defaults.KeyWindow = unlessZero(duration) })
}

func unlessZero(duration time.Duration) *time.Duration {
	if duration == 0 {
		return nil
	}
	return &duration
}

// Topics lets the task handle events. A pattern is a topic, or a prefix and "*". A worker subscribes when it starts.
func Topics(patterns ...string) TaskOption {
	return taskOption(func(s *spec) { s.topics = slices.Concat(s.topics, patterns) })
}

// BatchQueues names queues in which the task's batches can start any job, with the worker's permissions. See [Task.After].
func BatchQueues(queues ...string) TaskOption {
	return taskOption(func(s *spec) { s.batchQueues = slices.Concat(s.batchQueues, queues) })
}

// NewTask defines a task. Stored jobs have its name, so keep that stable.
// Without [Task.Handle], it declares the task of another program: it sends its jobs, and no worker of this one takes them.
func NewTask[A any](name string, options ...TaskOption) Task[A] {
	return Task[A]{spec{defaults: NewJob{Task: name, Queue: "default", reader: reader{name: name, args: reflect.TypeFor[A]()}}}}.Using(options...)
}

// NewResultTask defines a task that returns a value.
func NewResultTask[A, R any](name string, options ...TaskOption) ResultTask[A, R] {
	return ResultTask[A, R]{NewTask[A](name, options...)}
}

// Name returns the task's name.
func (t Task[A]) Name() string { return t.spec.defaults.Task }

// Using returns a copy with further options. Ids are unique only in a queue, so use it to ask about a job in another one.
func (t Task[A]) Using(options ...TaskOption) Task[A] {
	for _, option := range options {
		option.apply(&t.spec)
	}
	return t
}

// Using is [Task.Using].
func (t ResultTask[A, R]) Using(options ...TaskOption) ResultTask[A, R] {
	return ResultTask[A, R]{t.Task.Using(options...)}
}

// With returns a job of this task, without sending it.
func (t Task[A]) With(args A, options ...Option) NewJob { return t.spec.defaults.with(args, options) }

// Each returns one job for each element, without sending any.
func (t Task[A]) Each(args []A, options ...Option) iter.Seq[NewJob] {
	return list(func(yield func(NewJob) bool) {
		job := t.spec.defaults.with(nil, options)
		for _, job.Args = range args {
			if !yield(job) {
				return
			}
		}
	}).all
}

// A list is an input that costs nothing to read again. All of its method values have the same code, by which isList knows them.
type list iter.Seq[NewJob]

func (l list) all(yield func(NewJob) bool) { l(yield) }

func isList(jobs iter.Seq[NewJob]) bool {
	return reflect.ValueOf(jobs).Pointer() == reflect.ValueOf(list(nil).all).Pointer()
}

// Send stores a job durably. It returns its id, or 0 if its deduplication key was taken.
func (t Task[A]) Send(ctx context.Context, client *Client, args A, options ...Option) (uint64, error) {
	ids, err := client.Send(ctx, t.With(args, options...))
	if err != nil {
		return 0, err
	}
	return ids[0], nil
}

// SendMany stores one job for each element, as [Client.Send] does.
func (t Task[A]) SendMany(ctx context.Context, client *Client, args []A, options ...Option) ([]uint64, error) {
	return client.Send(ctx, slices.Collect(t.Each(args, options...))...)
}

// Handle gives the worker the task's function. Call it before the worker runs.
// It panics if the worker has this task already, or another one for the same topic and queue.
// It also panics for a task with [Topics] and a [Key], a [Group] or [Replace]: only the publisher can give those to an event.
// The same goes for [KeepKeys] and [KeyWindow], which an event gets only from its queue.
func (t Task[A]) Handle(worker *Worker, function func(context.Context, *Job, A) error) {
	t.handle(worker, function, func(ctx context.Context, job *Job, args A) (any, error) { return nil, function(ctx, job, args) })
}

// Handle is [Task.Handle] for a function that returns a value.
func (t ResultTask[A, R]) Handle(worker *Worker, function func(context.Context, *Job, A) (R, error)) {
	t.handle(worker, function, func(ctx context.Context, job *Job, args A) (any, error) { return function(ctx, job, args) })
}

// A handler is a task with its function.
type handler struct {
	spec
	// The function's file and line. Go's errors have no place of their own.
	place       string
	run         func(context.Context, *Job) (any, error)
	isOnFailure bool
}

func placeOf(function any) string {
	entry := reflect.ValueOf(function).Pointer()
	file, line := runtime.FuncForPC(entry).FileLine(entry)
	if file == "<autogenerated>" {
		// A method value has no file.
		return strings.TrimSuffix(runtime.FuncForPC(entry).Name(), "-fm")
	}
	return fmt.Sprintf("%s:%d", file, line)
}

func (t Task[A]) handle(worker *Worker, original any, function func(context.Context, *Job, A) (any, error)) {
	h := &handler{spec: t.spec, place: placeOf(original)}
	h.run = func(ctx context.Context, job *Job) (_ any, err error) {
		var args A
		// The permission to publish must not let a caller start jobs with the worker's permissions.
		if job.Headers[batchHeader] != "" && job.Topic == "" {
			err = job.runBatch(ctx, &args)
		} else {
			err = job.decode(job.Body, &args)
		}
		if err != nil {
			return nil, err
		}
		return function(ctx, job, args)
	}
	worker.register(h)
	worker.client.handled.Store([2]string{t.spec.defaults.Queue, t.Name()}, t.spec)
}

func (w *Worker) register(h *handler) {
	if w.handlers[h.defaults.Task] != nil {
		panic(fmt.Sprintf("ftqueue: the worker has a task %q already: give this one another name", h.defaults.Task))
	}
	for name, other := range w.handlers {
		if other.defaults.Queue == h.defaults.Queue && (slices.ContainsFunc(h.topics, other.matches) || slices.ContainsFunc(other.topics, h.matches)) {
			panic(fmt.Sprintf("ftqueue: the tasks %q and %q handle the same events, but a queue gets each once: give one of them another Queue", name, h.defaults.Task))
		}
	}
	if len(h.topics) > 0 && (h.defaults.Key != "" || h.defaults.Group != "" || h.defaults.Replace) {
		panic(fmt.Sprintf("ftqueue: the Key, Group and Replace of the task %q would not hold for its events: give them to Publish, or to each Send", h.defaults.Task))
	}
	if len(h.topics) > 0 && cmp.Or(h.defaults.KeepKey, h.defaults.KeyWindow) != nil {
		panic(fmt.Sprintf("ftqueue: the KeepKeys and KeyWindow of the task %q would not hold for its events: give them to its queue, with SetQueue", h.defaults.Task))
	}
	w.handlers[h.defaults.Task] = h
}

func (s *spec) matches(topic string) bool {
	return slices.ContainsFunc(s.topics, func(pattern string) bool {
		prefix, wild := strings.CutSuffix(pattern, "*")
		return topic == pattern || (wild && strings.HasPrefix(topic, prefix))
	})
}
