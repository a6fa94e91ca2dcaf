package ftqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ftqueue/api"
)

// WorkerConfig has the settings of a [Worker].
type WorkerConfig struct {
	// Concurrency is how many jobs run at once. Functions that hang do not count: see [ErrStuck]. Default: 8.
	Concurrency int
	// Queues are the only ones that it serves, earlier ones first. Default: those of its tasks, in turns.
	Queues []string
	// Lease is how soon another worker takes over if this one dies: 1 s to 12 h. Default: the queue's setting.
	Lease time.Duration
	// TimeLimit applies to tasks that have none. Default: no limit.
	TimeLimit time.Duration
	// MaxBackoff slows the worker down while all its jobs fail, by up to this pause before each. Default: no pause.
	MaxBackoff time.Duration
	// Name is how operators see the worker: up to 100 bytes. Default: HOST:PID.
	Name string
	// Logger is slog.Default() by default. If it blocks for 1 s, the worker goes on: 1,000 of its lines wait, and later ones are dropped.
	Logger *slog.Logger
	// Middleware wraps each attempt. The first one is outermost.
	Middleware []Middleware
	// NoDeclare leaves its settings, schedules, subscriptions and failure handlers to an operator, or to [Worker.Declare].
	NoDeclare bool
	// ShutdownTimeout is how long jobs have to finish in a graceful shutdown. Then the worker stops them, as [Worker.Abort] does.
	// Default: no limit.
	ShutdownTimeout time.Duration
	// Health is the HOST:PORT at which the worker answers /livez and /readyz over HTTP. By default it does not listen.
	Health string
}

// Middleware calls next once, and returns its error. It gets a panic as a [PanicError]. See also [IsFailure].
type Middleware func(ctx context.Context, job *Job, next func(context.Context) error) error

// A Worker runs jobs, renews their leases, and reports how they end. Give it functions with [Task.Handle].
type Worker struct {
	client   *Client
	config   WorkerConfig
	handlers map[string]*handler
	// What config.Logger writes to.
	logs *logQueue
	// What it declares. The settings are by queue.
	settings   map[string]api.SetQueueRequest
	schedules  []api.Schedule
	tracebacks tracebacks
	keeper     keeper
	// It wakes sendAcks.
	ackAdded chan struct{}
	// The cancel function of working, while the worker runs.
	abort  atomic.Pointer[context.CancelCauseFunc]
	warned atomic.Int64
	// When a Receive last found no place to wait. Only the goroutine of Run uses it.
	crowded time.Time
	// For the probe.
	hasStarted, isCutOff, isShutOut atomic.Bool
	// At a stop, these end in this order.
	accepting, receiving, working, reporting context.Context

	mu      sync.Mutex
	changed chan struct{}
	// How many slots are taken, how many jobs are not reported yet, and how many have been.
	running, held, settled int
	// The finished jobs that wait for a call to share: the next Receive, or else one of sendAcks.
	acks []ack
	// The attempts that are over, but whose functions still run. They take no slots.
	hung []*Job
	// The latest suspect that has begun.
	suspect *Job
	// By queue, how many held jobs wait for space for their follow-ups.
	blocked map[string]int
	// The queues whose declared limits are not in force.
	withheld []string
	// The different jobs that have failed in a row, and until when the worker pauses for that.
	failing []api.JobID
	rest    time.Time
}

// NewWorker returns a worker without tasks.
func NewWorker(client *Client, config WorkerConfig) *Worker {
	host, _ := os.Hostname()
	config.Name = cmp.Or(config.Name, fmt.Sprintf("%.80s:%d", host, os.Getpid()))
	config.Concurrency, config.Logger = cmp.Or(config.Concurrency, 8), cmp.Or(config.Logger, slog.Default())
	logs := &logQueue{handler: config.Logger.Handler()}
	config.Logger = slog.New(queuedHandler{logs.handler, logs})
	return &Worker{
		client: client, config: config, logs: logs, handlers: map[string]*handler{}, blocked: map[string]int{}, changed: make(chan struct{}, 1),
		settings:   map[string]api.SetQueueRequest{},
		tracebacks: tracebacks{waiting: map[traceback][]uint64{}, sent: map[traceback]time.Time{}, added: make(chan struct{}, 1)},
		keeper:     keeper{leases: map[uint64]*lease{}, latest: map[api.JobID]*Job{}},
		ackAdded:   make(chan struct{}, 1),
	}
}

// Run works until ctx ends. Then it lets its jobs finish, and returns nil. Jobs get the values of ctx, but do not end with it.
// It waits through outages, and returns an error if the cluster refuses the worker from its start. See also [ErrStuck].
func (w *Worker) Run(ctx context.Context) error { return w.run(ctx, false) }

// RunUntilEmpty is [Worker.Run], but also returns once no job runs and none is ready.
func (w *Worker) RunUntilEmpty(ctx context.Context) error { return w.run(ctx, true) }

// A wrapper, such as a task runner, passes on a signal that its whole process group got. So one Ctrl-C can arrive twice.
const echo = time.Second

// RunUntilSignal is [Worker.Run] for a main function. At SIGINT or SIGTERM its jobs finish.
// Another signal aborts them, unless it comes within 1 s of the first.
func (w *Worker) RunUntilSignal(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	signals, ended := make(chan os.Signal, 2), make(chan error)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	// Ctrl-C also ends the `tee` that reads the output. The next line of the log would then end the process, and all its jobs.
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	defer signal.Stop(broken)
	go func() { ended <- w.Run(ctx) }()
	for first := (time.Time{}); ; {
		select {
		case err := <-ended:
			return err
		case <-signals:
			if stop(); first.IsZero() {
				first = time.Now()
				w.config.Logger.Info("finishing the running jobs; another signal stops them")
			} else if time.Since(first) > echo {
				w.Abort()
			}
		}
	}
}

// Abort forces a running worker to stop within 7 s. It ends the contexts of its jobs, which costs them no attempt.
func (w *Worker) Abort() {
	if abort := w.abort.Load(); abort != nil {
		(*abort)(ErrStopped)
	}
}

func (w *Worker) run(ctx context.Context, untilEmpty bool) error {
	if len(w.handlers) == 0 || w.config.Concurrency < 1 {
		return errors.New("ftqueue: a worker needs a task, and a Concurrency of at least 1")
	}
	renewal, err := w.newRenewal()
	if err != nil {
		return err
	}
	defer w.logs.flush()
	values := context.WithoutCancel(ctx)
	working, abort := context.WithCancelCause(values)
	defer abort(nil)
	if !w.abort.CompareAndSwap(nil, &abort) {
		return errors.New("ftqueue: the worker runs already")
	}
	defer w.abort.Store(nil)
	accepting, drain := context.WithCancel(ctx)
	receiving, endReceives := context.WithCancel(values)
	reporting, endReports := context.WithCancel(values)
	w.accepting, w.receiving, w.working, w.reporting = accepting, receiving, working, reporting
	defer context.AfterFunc(working, func() {
		drain()
		time.AfterFunc(grace+2*time.Second, endReports)
	})()
	// A response that is on its way must arrive. Otherwise its jobs would stay leased, and lose an attempt.
	defer context.AfterFunc(accepting, func() { time.AfterFunc(time.Second, endReceives) })()
	w.hasStarted.Store(false)
	stopHealth, err := w.serveHealth()
	if err != nil {
		return err
	}
	defer stopHealth()

	var helpers sync.WaitGroup
	helpers.Go(w.limitShutdown)
	helpers.Go(w.renewLeases)
	helpers.Go(w.warnOfStaleLeases)
	helpers.Go(w.watchCancels)
	helpers.Go(w.sendAcks)
	flushTracebacks := w.sendTracebacks()
	err = w.persist(accepting, renewal.call)
	helpers.Go(renewal.keep)
	if queues := w.served(); err == nil {
		w.config.Logger.Info("worker started", "name", w.config.Name, "queues", slices.Clone(queues), "concurrency", w.config.Concurrency)
		err = w.receiveAll(queues, untilEmpty)
	}
	if accepting.Err() != nil && !errors.Is(err, ErrStuck) {
		err = nil
	}
	drain()
	endReceives()
	w.await(values, forever, func() bool { return w.held == 0 })
	flushTracebacks()
	endReports()
	helpers.Wait()
	return err
}

func (w *Worker) limitShutdown() {
	<-w.accepting.Done()
	if limit := w.config.ShutdownTimeout; limit > 0 && sleep(w.reporting, limit) {
		w.config.Logger.Warn("the shutdown timeout has passed: stopping the running jobs", "timeout", limit)
		w.Abort()
	}
}

// update changes the fields below mu, and wakes await.
func (w *Worker) update(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
	notify(w.changed)
}

// await waits for a condition on the fields below mu. Only the goroutine of Run calls it.
func (w *Worker) await(ctx context.Context, limit time.Duration, condition func() bool) {
	for timeout := time.After(limit); ; {
		w.mu.Lock()
		holds := condition()
		w.mu.Unlock()
		if holds {
			return
		}
		select {
		case <-w.changed:
		case <-timeout:
			return
		case <-ctx.Done():
			return
		}
	}
}

func notify(signal chan struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

// persist repeats a function through an outage.
func (w *Worker) persist(ctx context.Context, function func() error) error {
	for {
		err := function()
		w.heard(err)
		// After a forgotten request, the next call has a new name.
		if isTemporary := w.isOutage(err) || reason(err) == "REQUEST_FORGOTTEN"; !isTemporary || !w.pause(ctx, err) {
			return err
		}
	}
}

// call is persist for one call.
func call[Q, R any](ctx context.Context, w *Worker, method func(context.Context, Q) (*R, error), request Q) (response *R, err error) {
	err = w.persist(ctx, func() error {
		response, err = method(ctx, request)
		return err
	})
	return response, err
}

// pause comes before another try, and warns at most every 10 s. It reports whether ctx goes on.
func (w *Worker) pause(ctx context.Context, err error) bool {
	if last, now := w.warned.Load(), time.Now().Unix(); ctx.Err() == nil && now-last >= 10 && w.warned.CompareAndSwap(last, now) {
		w.config.Logger.Warn("a call failed; trying again", "error", err)
	}
	return sleep(ctx, poll)
}
