package ftqueue

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"ftqueue/api"
)

// A JobRef names a stored job by its ID or by its deduplication Key. [Task.ByID] and [Task.ByKey] make one.
// It finds the job also as a dead letter.
type JobRef struct {
	Queue string
	ID    uint64
	Key   string
	// Scope is the task or topic that has the Key. If empty, any can have it.
	Scope string
	// Topics are the patterns of the task. Events that match them count too, whatever their scope.
	Topics []string
	// Task is the task that has the ID. A job of another task is not found. If empty, any can have it.
	Task string
}

// ByID names a job of this task in its queue.
func (t Task[A]) ByID(id uint64) JobRef {
	return JobRef{Queue: t.spec.defaults.Queue, ID: id, Task: t.Name()}
}

// ByKey names a job in the task's queue by its deduplication key.
func (t Task[A]) ByKey(key string) JobRef {
	return JobRef{Queue: t.spec.defaults.Queue, Key: key, Scope: cmp.Or(t.spec.defaults.KeyScope, t.Name()), Topics: slices.Clone(t.spec.topics)}
}

func (r JobRef) target() (id *uint64, key *string, err error) {
	switch {
	case (r.ID == 0) == (r.Key == ""):
		return nil, nil, invalid("name a job either by a key, or by an id other than 0, which a skipped send returns")
	case r.ID != 0:
		return &r.ID, nil, nil
	}
	return nil, new(shortened(r.Key)), nil
}

// A FlowChange counts what a call has done to a flow. If the call fails, it has the counts so far.
type FlowChange struct {
	// Jobs is how many of the named jobs have changed, and Descendants how many of their descendants change with them.
	Jobs, Descendants uint64
	// The retry of a live job leaves Unreached descendants, in queues that the caller cannot manage. Gone ones were removed.
	Unreached, Gone uint64
	// Skipped jobs stay dead. A [LeftDeadError] says why.
	Skipped uint64
}

// LeftDeadError means that a retry has left jobs dead. Each reason's Message names the cure.
type LeftDeadError struct{ Reasons []api.LeftDead }

func (e *LeftDeadError) Error() string {
	var messages []string
	for _, reason := range e.Reasons {
		messages = append(messages, reason.Message)
	}
	return "ftqueue: " + strings.Join(messages, "; ")
}

// Cancel is [Client.CancelFlow], but only reports whether there was a job to cancel.
func (c *Client) Cancel(ctx context.Context, job JobRef) (cancelled bool, err error) {
	change, err := c.CancelFlow(ctx, job)
	if errors.Is(err, ErrNotFound) {
		err = nil
	}
	return change.Jobs > 0, err
}

// CancelFlow makes a job dead, and stops it if it runs. Its live descendants end with it. By key, it cancels all jobs with that key.
// A job that has failed becomes cancelled too, also as a dead letter.
// It needs the permission manage on the queue that has the job. It fails with [ErrNotFound] if there is no such job.
func (c *Client) CancelFlow(ctx context.Context, job JobRef) (FlowChange, error) {
	return c.changeFlow(ctx, job, api.FlowActionCancel)
}

// RetryFlow retries a dead job with its whole flow. Of a live job, it retries the descendants that have failed. By key, it takes the newest job.
// Finished steps and children do not run again, unless a failure handler has undone them: see [Undoes].
//
// The job is delayed until its failure handlers have ended, and no other job with its key runs. A dead letter moves back, and gets a new ID.
// If a job stays dead, the error is a [LeftDeadError]. Otherwise it is like [Client.CancelFlow].
func (c *Client) RetryFlow(ctx context.Context, job JobRef) (FlowChange, error) {
	return c.changeFlow(ctx, job, api.FlowActionRetry)
}

// ResumeFlow is [Client.RetryFlow], but keeps the finished steps and children where [Undoes] cannot decide.
func (c *Client) ResumeFlow(ctx context.Context, job JobRef) (FlowChange, error) {
	return c.changeFlow(ctx, job, api.FlowActionResume)
}

// RestartFlow is [Client.RetryFlow] from the start, for a dead job: it first removes its descendants, steps, results and signals.
func (c *Client) RestartFlow(ctx context.Context, job JobRef) (FlowChange, error) {
	return c.changeFlow(ctx, job, api.FlowActionRestart)
}

func (c *Client) changeFlow(ctx context.Context, job JobRef, action api.FlowAction) (sum FlowChange, err error) {
	request := api.ChangeFlowRequest{Queue: job.Queue, Action: action, Task: job.Task, KeyScope: shortened(job.Scope), Topics: job.Topics}
	if request.ID, request.Key, err = job.target(); err != nil {
		return sum, err
	}
	var left []api.LeftDead
	for more := true; more; more = request.PageToken != "" {
		page, err := c.API.ChangeFlow(ctx, request)
		if err != nil {
			return sum, err
		}
		sum = FlowChange{
			sum.Jobs + page.Jobs, sum.Descendants + page.Descendants,
			sum.Unreached + page.Unreached, sum.Gone + page.Gone, sum.Skipped + page.Skipped,
		}
		left, request.PageToken = append(left, value(page.LeftDead)...), page.NextPageToken
	}
	if len(left) > 0 {
		return sum, &LeftDeadError{left}
	}
	return sum, nil
}
