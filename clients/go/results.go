package ftqueue

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ftqueue/api"
)

// longestWait is that of one call for a result. Proxies end calls that are silent for much longer.
const longestWait = 20 * time.Second

// ErrNoResult means that there is neither the job nor its result. One was removed, the job's worker kept no result,
// or the job has a new id because it was moved.
var ErrNoResult = errors.New("ftqueue: there is neither the job nor its result. " +
	"A job that was moved has a new id: ask by key, or follow it with `ftqueue events QUEUE --id ID`")

// JobFailedError means that the job is dead. Item.LastError says why.
type JobFailedError struct{ Item api.Item }

func (e *JobFailedError) Error() string {
	return fmt.Sprintf("ftqueue: job %d of queue %q is dead: %s", e.Item.ID, e.Item.Queue, e.Item.LastError)
}

// Status says how far a job is.
type Status struct {
	// State is "ready", "running", "delayed", "waiting" for children or a signal, or "dead". A job that sleeps is delayed.
	// Afterwards it is "done" if the job has a kept result. Otherwise it is "gone": the job has succeeded or was removed.
	State string
	// Done and Total are from [Job.Progress]. While the job waits for children, they count those. A job that is done keeps them.
	// A dead or removed child is done only once a join has let it pass.
	Done, Total uint64
	Children    api.Children
	// Error is that of the last attempt. It is empty while the job waits or sleeps.
	Error string
	// Signal is the name of the signal that it waits for. Until is when that wait or its sleep ends, if it has a limit.
	Signal string
	Until  time.Time
}

// Fraction is for a progress bar: 0 to 1.
func (s Status) Fraction() float64 {
	if s.State == "done" {
		return 1
	}
	return float64(min(s.Done, s.Total)) / float64(max(s.Total, 1))
}

// Status reads the state and the progress of a job in the task's queue.
func (t Task[A]) Status(ctx context.Context, client *Client, id uint64) (Status, error) {
	return statusOf(t.lookUp(ctx, client, id, "", 0))
}

// StatusByKey is [Task.Status] for the newest job with this deduplication key.
func (t Task[A]) StatusByKey(ctx context.Context, client *Client, key string) (Status, error) {
	return statusOf(t.lookUp(ctx, client, 0, key, 0))
}

func statusOf(found *api.GetJobResponse, err error) (Status, error) {
	if err != nil {
		return Status{}, err
	}
	item, progress := value(found.Item), value(found.Progress)
	saved := value(item.Saved)
	status := Status{State: found.State.String(), Done: progress.Done, Total: progress.Total, Children: value(saved.Children), Error: found.Error}
	if wait := value(saved.WaitFor); item.State == api.StateDelayed && wait.State == api.WaitStateWaiting {
		status.Signal, status.Until = wait.Name, wait.EndTime
	}
	return status, nil
}

// Result waits for a job in the task's queue, also through an outage, until ctx ends. The task needs [KeepResult].
// It returns the job's value, a [JobFailedError] or [ErrNoResult]. Any number of callers can wait for one job.
func (t ResultTask[A, R]) Result(ctx context.Context, client *Client, id uint64) (R, error) {
	return t.wait(ctx, client, id, "")
}

// ResultByKey is [ResultTask.Result] for the newest job with this deduplication key. Use it if a send can be skipped or replaced.
func (t ResultTask[A, R]) ResultByKey(ctx context.Context, client *Client, key string) (R, error) {
	return t.wait(ctx, client, 0, key)
}

func (t ResultTask[A, R]) wait(ctx context.Context, client *Client, id uint64, key string) (none R, _ error) {
	if t.spec.keepResult == 0 {
		return none, invalid("a result of %s needs the option KeepResult", t.Name())
	}
	for began := time.Now(); ; {
		asked, wait := time.Now(), longestWait
		if deadline, has := ctx.Deadline(); has {
			// A call that the deadline cuts off would look like an outage.
			wait = max(min(wait, time.Until(deadline)-shortestTry), 0)
		}
		found, err := t.lookUp(ctx, client, id, key, wait)
		switch {
		case errors.Is(err, ErrUnavailable) || (err != nil && ctx.Err() != nil):
		case err != nil:
			return none, err
		case found.State == api.JobStateGone || value(found.Result).Lost:
			return none, ErrNoResult
		case found.State == api.JobStateDone:
			var result struct{ Value R }
			err := unmarshal([]byte(value(found.Result).JSON), &result)
			return result.Value, err
		case found.State == api.JobStateDead:
			return none, &JobFailedError{value(found.Item)}
		default:
			// Otherwise it would never end for a key that is sent again and again.
			id = found.ID
		}
		// The cluster can end a wait early.
		if pause := min(max(time.Since(began)/5, 10*time.Millisecond), time.Second); !sleep(ctx, pause-time.Since(asked)) || ctx.Err() != nil {
			if ctx.Err() == context.Canceled {
				return none, ctx.Err()
			}
			return none, errors.Join(ctx.Err(), err)
		}
	}
}

// lookUp asks what has become of a job. The cluster waits for its end for at most that time.
func (t Task[A]) lookUp(ctx context.Context, client *Client, id uint64, key string, wait time.Duration) (*api.GetJobResponse, error) {
	if id == 0 && key == "" {
		return nil, invalid("no job has the id 0 or an empty key: if its send was skipped, use ResultByKey or use StatusByKey, with that send's key")
	}
	job := t.ByKey(key)
	return client.API.GetJob(ctx, api.GetJobRequest{
		Queue: job.Queue, ID: id, Key: shortened(key), KeyScope: shortened(job.Scope), Task: t.Name(), Topics: job.Topics, Wait: &wait,
	})
}
