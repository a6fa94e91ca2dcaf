package ftqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"ftqueue/api"
)

// A Job is one attempt of a stored job. Do not change its fields, or use it after the function has returned.
type Job struct {
	// Item has the job's ID, Queue, Task, Attempts, Headers and more.
	api.Item

	worker  *Worker
	handler *handler
	stop    context.CancelCauseFunc
	// The job's context without its time limit.
	untimed context.Context
	flow    flow
	saver   saver
	// Whether the function has returned or was given up. The worker's mutex guards it.
	hasEnded bool
	// Whether the function has returned. The same mutex guards it.
	hasReturned bool
	// ended is closed when hasEnded is set. earlier is that of the job's previous attempt, if this worker still held it.
	ended, earlier chan struct{}

	mu sync.Mutex
	// How the run ends, whatever the function returns.
	verdict   error
	followUps bundle
	siblings  int
	// What the parent gets.
	result []byte
	// What the cluster keeps for other callers.
	kept *api.NewResult
}

// Client returns the worker's client. What it sends is sent at every attempt: see [Job.Then].
func (j *Job) Client() *Client { return j.worker.client }

// Logger returns the worker's logger, with the job's task, queue, id and attempt.
func (j *Job) Logger() *slog.Logger {
	// The lines of a job's own code bypass the queue, so none is dropped.
	return j.named(slog.New(j.worker.logs.handler))
}

func (j *Job) named(logger *slog.Logger) *slog.Logger {
	return logger.With("task", j.Task, "queue", j.Queue, "id", j.ID, "attempt", j.attempt())
}

// attempt is Attempts, until the run finishes a step.
func (j *Job) attempt() uint32 {
	if j.flow.advanced.Load() {
		return 1
	}
	return j.Attempts
}

func (j *Job) hasSingleAttempt() bool { return j.handler.maxAttempts == 1 || value(j.MaxAttempts) == 1 }

// IsLastAttempt reports whether the job is dead if this attempt fails.
func (j *Job) IsLastAttempt() bool {
	return j.reaches(j.handler.maxAttempts) || j.reaches(value(j.MaxAttempts))
}

func (j *Job) reaches(limit uint32) bool { return limit > 0 && j.attempt() >= limit }

// Then adds follow-ups. They are stored together with this job's ack: exactly once, and only if it succeeds.
// There can be 100, with 1 MiB, for 8 queues and topics. If one cannot be added, this job fails.
// If one would be lost, as with a template in its [Key], this job waits for a deploy that mends that.
func (j *Job) Then(ctx context.Context, jobs ...NewJob) { j.follow(ctx, jobs, false) }

// Sibling adds follow-ups that become children of this job's parent. The parent must have spawned with [AllowSiblings].
func (j *Job) Sibling(ctx context.Context, jobs ...NewJob) { j.follow(ctx, jobs, true) }

func (j *Job) follow(ctx context.Context, jobs []NewJob, sibling bool) {
	if j.flow.busy.Load() {
		_ = j.mistake("a later run would skip the step and lose its follow-up: add that outside the step")
	}
	for _, job := range jobs {
		if err := j.Client().prepare(ctx, &job, true); err != nil {
			end := refusedSend
			if j.hasSingleAttempt() {
				// Its work must not repeat.
				end = refused
			}
			_ = j.decide(end(err))
			return
		}
		if label := j.label(); sibling && label != "" {
			job.Headers[childHeader] = strings.TrimSuffix(label, "+") + "+"
		}
		j.add(job, sibling)
	}
}

func (j *Job) add(job NewJob, sibling bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.followUps.add(job, sibling) && j.verdict == nil {
		j.verdict = Reject(errors.New("its follow-ups exceed 100 jobs, 8 queues or 1 MiB: use Spawn for more"))
	}
	if sibling {
		j.siblings++
	}
}

func (j *Job) hasFollowUps() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.followUps.count > 0
}

// label is empty unless a parent wants this job's result.
func (j *Job) label() string {
	if !j.Child {
		return ""
	}
	return j.Headers[childHeader]
}

// decide makes err the verdict, unless there is one already. It returns the verdict.
func (j *Job) decide(err error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.verdict = cmp.Or(j.verdict, err)
	return j.verdict
}

const storeElsewhere = "put large data into a database or object storage, and pass its name"

// returned prepares the results that are stored with the ack.
func (j *Job) returned(result any) error {
	if j.label() == "" && j.handler.keepResult == 0 {
		return nil
	}
	encoded, err := marshalValue(result)
	if err != nil {
		return Reject(fmt.Errorf("its result is not JSON: %w", err))
	}
	if j.label() != "" {
		if j.result, _ = marshal(childResult{j.label(), encoded, j.siblings}); len(j.result) > maxSaved {
			return Reject(fmt.Errorf("its result has %d bytes, but a child can return only 64 KiB: "+storeElsewhere, len(j.result)))
		}
	}
	if j.handler.keepResult > 0 {
		if len(encoded)+len(`{"value":}`) > maxBytes {
			return Reject(fmt.Errorf("its result has %d bytes, but can have only 1 MiB: "+storeElsewhere, len(encoded)))
		}
		j.kept = &api.NewResult{JSON: `{"value":` + string(encoded) + "}", Task: j.Task, Keep: new(max(j.handler.keepResult, time.Second)), Progress: j.saver.reported.Load()}
	}
	return j.decide(nil)
}
