// Package ftqueuetest has a cluster in memory, for unit tests. The real client and worker run on it.
package ftqueuetest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

// A Fake has every option of a job and every setting of a queue, and refuses the values that a cluster refuses.
// Its clock moves only with [Fake.Advance]. Its leases never end, and it checks no permissions.
// Calls that it lacks fail with [ftqueue.ErrUnsupported].
type Fake struct {
	// Client calls the fake. For one with other settings, use the fake as Config.Caller.
	Client *ftqueue.Client

	t         testing.TB
	mu        sync.Mutex
	now       time.Time
	advanced  time.Duration
	lastLease uint64
	lastPlace int
	queues    map[string]*queue
	leased    map[uint64]*job
	cancelled map[uint64]bool
	sent      []api.Item
	named     map[api.RequestName]exchange
	// usedIDs is the highest id of a deleted queue. New queues begin above it, so no id is used twice.
	usedIDs uint64
	// onFull gets each refusal of a worker's report because a queue is full.
	onFull func(err error, leases []uint64)
}

// New returns an empty fake.
func New(t testing.TB) *Fake { return NewWith(t, ftqueue.Config{}) }

// NewWith returns an empty fake whose Client has the application's App and OnSend. A worker with schedules or topics needs that App.
func NewWith(t testing.TB, config ftqueue.Config) *Fake {
	f := &Fake{
		t: t, now: time.Now(), queues: map[string]*queue{}, leased: map[uint64]*job{}, cancelled: map[uint64]bool{},
		named: map[api.RequestName]exchange{}, onFull: func(error, []uint64) {},
	}
	var err error
	config.Caller = f
	if f.Client, err = ftqueue.NewClient(config); err != nil {
		t.Fatal(err)
	}
	return f
}

// Run runs the worker until no job is ready. The test fails if a job is left with an error, other than a snooze or a cancel.
// It also fails if a job waits for room in a queue that no job frees. To test failures, call [ftqueue.Worker.RunUntilEmpty] instead.
func (f *Fake) Run(worker *ftqueue.Worker) {
	f.t.Helper()
	ctx, stop := context.WithCancelCause(f.t.Context())
	defer stop(nil)
	f.watchFull(stop)
	err := worker.RunUntilEmpty(ctx)
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		f.t.Fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, q := range byName(f.queues) {
		for _, j := range filter(q.jobs, func(j *job) bool { return j.hasFailed }) {
			f.t.Fatalf("job %d of task %s failed: %s", j.ID, j.Task, j.LastError)
		}
	}
}

// watchFull gives up when reports have been refused for a while, and no job ran meanwhile. Otherwise the test would hang.
func (f *Fake) watchFull(giveUp func(error)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var since time.Time
	var lastLease uint64
	waiting := map[uint64]bool{}
	f.onFull = func(err error, leases []uint64) {
		f.each(leases, func(j *job) { waiting[j.Lease] = true })
		maps.DeleteFunc(waiting, func(lease uint64, _ bool) bool { return f.leased[lease] == nil })
		if lastLease != f.lastLease || len(waiting) < len(f.leased) {
			since, lastLease = time.Now(), f.lastLease
		} else if time.Since(since) > 3*time.Second {
			giveUp(err)
		}
	}
}

func (f *Fake) noteFull(err error, leases ...uint64) error {
	if errors.Is(err, ftqueue.ErrFull) && leases != nil {
		f.onFull(err, leases)
	}
	return err
}

// Advance moves the clock, for delays, retries, rates, sleeps, timeouts of waits and all that expires.
// A schedule that fires sends a job for each of its times meanwhile, up to the last 100. Run the worker once before, so that it declares its schedules.
func (f *Fake) Advance(duration time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	end := f.now.Add(duration)
	for _, one := range f.firingsUntil(end) {
		f.moveTo(one.time)
		f.fire(one)
	}
	f.moveTo(end)
}

func (f *Fake) moveTo(now time.Time) {
	f.now, f.advanced = now, f.advanced+now.Sub(f.now)
	f.sweep()
}

// Jobs returns the jobs that are in a queue now, in all states.
func (f *Fake) Jobs(queue string) (items []api.Item) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, j := range value(f.queues[queue]).jobs {
		items = append(items, f.view(j))
	}
	return items
}

// Sent returns the arguments of all jobs of a task that were ever stored, in order.
func Sent[A any](f *Fake, task interface {
	With(A, ...ftqueue.Option) ftqueue.NewJob
	Name() string
}) (sent []A) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, item := range f.sent {
		if item.Task != task.Name() || strings.HasPrefix(item.Queue, "ftqueue.results.") {
			continue
		}
		var batch struct{ Arguments A }
		var target any = &batch.Arguments
		if item.Headers["ftqueue-batch"] != "" {
			target = &batch
		}
		if err := json.Unmarshal(item.Body, target); err != nil {
			f.t.Fatal(err)
		}
		sent = append(sent, batch.Arguments)
	}
	return sent
}
