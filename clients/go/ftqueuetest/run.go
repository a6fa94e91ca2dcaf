package ftqueuetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ftqueue"
	"ftqueue/api"
)

// How long jobs wait for room while nothing else happens. Another goroutine of the test can still make some.
const patience = 3 * time.Second

// A report is the last news of a job. Its state in the server does not tell a snooze from a failure.
type report int

const (
	undelivered report = iota
	delivered
	failed
	foundNoRoom
)

// A run is one call of RunUntilEmpty. The worker's calls carry it in their contexts.
type run struct {
	giveUp     context.CancelCauseFunc
	queues     map[string]bool
	hasFailure bool
}

type runKey struct{}

// Run runs the worker until no job is ready. The test fails if a job is left with an error, other than a snooze or a cancel.
// It also fails if a job waits for room in a queue that no job frees. To test failures, call [ftqueue.Worker.RunUntilEmpty] instead.
func (f *Fake) Run(worker *ftqueue.Worker) {
	f.t.Helper()
	f.RunFor(worker, 0)
}

// RunFor is [Fake.Run], and also moves the clock by the duration. Each job runs at its time, so a flow that sleeps for 3, 4 and 5 days
// ends within 12 days. A failed attempt fails the test only if the job dies, or if no retry has gone well by the end.
func (f *Fake) RunFor(worker *ftqueue.Worker, duration time.Duration) {
	f.t.Helper()
	for {
		ctx, stop := context.WithCancelCause(f.t.Context())
		r := &run{giveUp: stop, queues: map[string]bool{}}
		err := worker.RunUntilEmpty(context.WithValue(ctx, runKey{}, r))
		err = cmp.Or(context.Cause(ctx), err)
		stop(nil)
		// A dead job can be gone by the end.
		if err == nil && (duration == 0 || r.hasFailure) {
			err = f.findFailure(duration == 0)
		}
		if f.check(err); err != nil || duration == 0 {
			return
		}
		// The server rounds up to milliseconds.
		duration = max(duration-f.advance(duration, slices.Collect(maps.Keys(r.queues))), 0)
	}
}

// findFailure returns the error of a job that has died. At the end, one that waits for a retry counts too.
func (f *Fake) findFailure(isEnd bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	jobs, err := f.server.listJobs()
	for _, job := range jobs {
		last := f.reports[job.id()]
		isDead := job.State == api.StateDead || (job.Source != nil && last == undelivered)
		isCancelled := job.LastError == "cancelled" || strings.HasPrefix(job.LastError, "cancelled; last error: ")
		wasRevived := job.State == api.StateReady && job.Attempts == 0
		if job.End == stillThere && !isCancelled && (isDead || (isEnd && last == failed && !wasRevived)) {
			return fmt.Errorf("job %d of task %s failed: %s", job.ID, job.Task, job.LastError)
		}
	}
	return err
}

// observe notes what a call says about the jobs and the run. It needs the mutex.
func (f *Fake) observe(ctx context.Context, request, response any, err error) {
	r, ok := ctx.Value(runKey{}).(*run)
	if !ok {
		r = &run{giveUp: func(error) {}, queues: map[string]bool{}}
	}
	var leases []uint64
	news := delivered
	switch request := request.(type) {
	case *api.ReceiveRequest:
		leases = slices.Clone(request.Acks)
		// A job's own Receive has no worker's name.
		if request.Worker != "" {
			for _, queue := range request.Queues {
				r.queues[queue] = true
			}
		}
		for _, item := range response.(*api.ReceiveResponse).Items {
			f.leased[item.Lease], leases = api.JobID{Queue: item.Queue, ID: item.ID}, append(leases, item.Lease)
		}
	case *api.ReleaseRequest:
		if leases = request.Leases; request.Error != "" && !request.Snooze && request.Misfit != api.MisfitRoom {
			news, r.hasFailure = failed, true
		}
	case *api.AckRequest:
		leases = request.Leases
	case *api.CommitRequest:
		leases = request.Acks
	case *api.SaveRequest:
		leases = []uint64{request.Lease}
	}
	if errors.Is(err, ftqueue.ErrFull) {
		news = foundNoRoom
	} else if err != nil {
		return
	}
	for _, lease := range leases {
		f.reports[f.leased[lease]] = news
	}
	switch {
	case len(leases) == 0:
	case news != foundNoRoom:
		f.fullSince = time.Time{}
	case f.fullSince.IsZero():
		f.fullSince = time.Now()
	case time.Since(f.fullSince) > patience:
		jobs, _ := f.server.listJobs()
		if f.fullSince = time.Now(); !slices.ContainsFunc(jobs, f.runs) {
			r.giveUp(err)
		}
	}
}

// runs reports whether a job is running, and so can still make room.
func (f *Fake) runs(job listedJob) bool {
	return job.End == stillThere && job.State == api.StateLeased && f.reports[job.id()] != foundNoRoom
}

func (j listedJob) id() api.JobID { return api.JobID{Queue: j.Queue, ID: j.ID} }
