// Package ftqueuetest has a cluster in memory, for unit tests. The real client and worker run on it.
package ftqueuetest

import (
	"encoding/json"
	"sync"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

// A Fake has jobs with all their options, retries, results, topics and flows. Its clock moves only with [Fake.Advance].
// Its leases never end, and its schedules never fire. Calls and settings that it lacks fail with [ftqueue.ErrUnsupported].
type Fake struct {
	// Client calls the fake. For one with other settings, use the fake as Config.Caller.
	Client *ftqueue.Client

	t             testing.TB
	mu            sync.Mutex
	now           time.Time
	lastLease     uint64
	jobs          []*job
	sent          []api.Item
	maxAttempts   map[string]uint32
	named         map[api.RequestName]any
	subscriptions []api.Subscription
	schedules     []api.Schedule
}

// New returns an empty fake.
func New(t testing.TB) *Fake {
	f := &Fake{t: t, now: time.Now(), maxAttempts: map[string]uint32{}, named: map[api.RequestName]any{}}
	f.Client, _ = ftqueue.NewClient(ftqueue.Config{Caller: f})
	return f
}

// Run runs the worker until no job is ready. The test fails if a job is left with an error, other than a snooze.
// To test failures, call [ftqueue.Worker.RunUntilEmpty] instead.
func (f *Fake) Run(worker *ftqueue.Worker) {
	f.t.Helper()
	if err := worker.RunUntilEmpty(f.t.Context()); err != nil {
		f.t.Fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, j := range f.jobs {
		if j.hasFailed {
			f.t.Fatalf("job %d of task %s failed: %s", j.ID, j.Task, j.LastError)
		}
	}
}

// Advance moves the clock, so that delayed jobs and retries become due.
func (f *Fake) Advance(duration time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.now = f.now.Add(duration)
}

// Jobs returns the jobs that are in a queue now, in all states.
func (f *Fake) Jobs(queue string) (items []api.Item) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, j := range f.jobs {
		if j.Queue == queue {
			items = append(items, f.view(j))
		}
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
		if item.Task != task.Name() || isForResults(item.Queue) {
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
