// Package ftqueuetest gives each test a real replica whose clock the test moves. The real client and worker run on it.
//
// It needs the program ftqueue: the one that the variable FTQUEUE_BINARY names, or else the one in PATH.
package ftqueuetest

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/internal/wire"
)

// A Fake is a process of `ftqueue test-server`, which stops when its test ends. It has every call of a cluster.
// Its clock moves only with [Fake.Advance] and [Fake.RunFor]. Its leases never end, and it checks no permissions.
type Fake struct {
	// Client calls the fake. For one with other settings, use the fake as Config.Caller.
	Client *ftqueue.Client

	t      testing.TB
	server server
	// Calls take turns, so that the fields below agree with the server.
	mu sync.Mutex
	// The responses to the workers' polls. The clock stands still, so only another call can change them.
	// In a bubble of testing/synctest, a minute would otherwise cost thousands of calls.
	polls map[string][]byte
	// The job of each lease, and what the workers have last reported of each job.
	leased  map[uint64]api.JobID
	reports map[api.JobID]report
	// Since when a full queue has refused reports, while no job began or ended.
	fullSince time.Time
}

// New returns an empty fake.
func New(t testing.TB) *Fake {
	t.Helper()
	return NewWith(t, ftqueue.Config{})
}

// NewWith returns an empty fake whose Client has the application's App and OnSend. A worker with schedules or topics needs that App.
func NewWith(t testing.TB, config ftqueue.Config) *Fake {
	t.Helper()
	f := &Fake{t: t, polls: map[string][]byte{}, leased: map[uint64]api.JobID{}, reports: map[api.JobID]report{}}
	var err error
	if f.server, err = start(t); err != nil {
		t.Fatalf("ftqueuetest: cannot start a test server: %v\nTo get one, %s.", err, install)
	}
	config.Caller = f
	f.Client, err = ftqueue.NewClient(config)
	f.check(err)
	return f
}

func (f *Fake) check(err error) {
	if f.t.Helper(); err != nil {
		f.t.Fatal(err)
	}
}

// Call implements [api.Caller]. A Receive waits for 5 ms at most, and a GetJob not at all.
func (f *Fake) Call(ctx context.Context, call api.Call, response any) error {
	// A call that has begun goes on, because the leases of a lost response would never end.
	if err := ctx.Err(); err != nil {
		return err
	}
	_, isPoll := call.Request.(*api.CheckLeasesRequest)
	if receive, ok := call.Request.(*api.ReceiveRequest); ok && (receive.Wait == nil || *receive.Wait > 0) {
		// A wait in the server would hold up the other calls, and without any an idle worker would spin.
		time.Sleep(5 * time.Millisecond)
		receive.Wait, isPoll = new(time.Duration), len(receive.Acks) == 0
	}
	if look, ok := call.Request.(*api.GetJobRequest); ok {
		look.Wait = nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	key := call.Path + string(wire.Marshal(call.Request))
	if same, ok := f.polls[key]; ok && isPoll {
		return wire.Unmarshal(same, response)
	}
	err := f.server.call(call.Path, call.Request, response)
	if received, ok := response.(*api.ReceiveResponse); isPoll && err == nil && (!ok || len(received.Items) == 0) {
		f.polls[key] = wire.Marshal(response)
	} else {
		clear(f.polls)
	}
	f.observe(ctx, call.Request, response, err)
	return err
}

// Advance moves the clock, for delays, retries, rates, sleeps, timeouts of waits and all that expires. It runs no job: see [Fake.RunFor].
// A schedule that fires sends a job for each of its times meanwhile, up to the last 100. So does one that is declared later.
func (f *Fake) Advance(duration time.Duration) {
	f.t.Helper()
	f.advance(duration, nil)
}

func (f *Fake) advance(by time.Duration, untilReady []string) (passed time.Duration) {
	f.t.Helper()
	var response advanceResponse
	f.check(f.Call(context.Background(), api.Call{Path: "/ftqueue.v1.Testing/Advance", Request: &advanceRequest{&by, untilReady}}, &response))
	return response.Passed
}

// Jobs returns the jobs that are in a queue now, in all states.
func (f *Fake) Jobs(queue string) (items []api.Item) {
	f.t.Helper()
	for request := (api.ListItemsRequest{Queue: queue, PageSize: 1000}); ; {
		page, err := f.Client.API.ListItems(context.Background(), request)
		if errors.Is(err, ftqueue.ErrNotFound) {
			return nil
		}
		f.check(err)
		if items, request.PageToken = append(items, page.Items...), page.NextPageToken; page.NextPageToken == "" {
			return items
		}
	}
}

// Sent returns the arguments of all jobs of a task that were ever stored, in order.
func Sent[A any](f *Fake, task interface {
	With(A, ...ftqueue.Option) ftqueue.NewJob
	Name() string
}) (sent []A) {
	f.t.Helper()
	jobs, err := f.server.listJobs()
	f.check(err)
	for _, job := range jobs {
		// The server lists a job again in each queue to which it moves.
		hasMoved := job.Source != nil || !job.MoveTime.IsZero()
		if job.Task != task.Name() || hasMoved || job.End == published || strings.HasPrefix(job.Queue, "ftqueue.results.") {
			continue
		}
		var batch struct{ Arguments A }
		var target any = &batch.Arguments
		if job.Headers["ftqueue-batch"] != "" {
			target = &batch
		}
		f.check(json.Unmarshal(job.Body, target))
		sent = append(sent, batch.Arguments)
	}
	return sent
}
