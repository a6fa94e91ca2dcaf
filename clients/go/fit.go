package ftqueue

import (
	"log/slog"
	"reflect"
)

// A reader is a task with the type of its arguments.
type reader struct {
	name, queue string
	args        reflect.Type
}

// checkFit reads a job as this program's workers would. One that does not fit would hold up its group for a day,
// and the worker cannot shorten that: a deploy can bring code that reads it.
// Inside a job this only warns, because a refusal could kill that job during such a deploy.
// It also only warns of a task that no worker of this client handles. Another language may read that.
//
// OnSend can complete the arguments, or wrap them for a middleware. So they must fit either before or after it.
func (c *Client) checkFit(before, after NewJob, inJob bool) error {
	if _, err := c.misfit(before); err == nil {
		return nil
	}
	task, err := c.misfit(after)
	if err == nil {
		return nil
	}
	if _, isHandled := c.handled.Load([2]string{task.queue, task.name}); isHandled && !inJob {
		return invalid("the task %s cannot read the arguments from their JSON: %v", task.name, err)
	}
	if _, isTold := c.unfit.LoadOrStore(task.name, true); !isTold {
		slog.Warn("ftqueue: a task cannot read the arguments from their JSON, so in Go its job waits up to a day for other code", "task", task.name, "error", err)
	}
	return nil
}

func (c *Client) misfit(job NewJob) (task reader, _ error) {
	// In a worker, the panic of an UnmarshalJSON fails the attempt, and causes no wait.
	defer func() { _ = recover() }()
	if batch, ok := job.Args.(newBatch); ok {
		for _, child := range batch.children {
			if task, err := c.misfit(child); err != nil {
				return task, err
			}
		}
		job.Args = batch.args
	}
	for _, r := range c.readersOf(job) {
		if body, err := marshal(addressable(job.Args)); err == nil && string(body) != "null" {
			if err := decodeArgs(body, job.Topic != "", "", reflect.New(r.args).Interface()); err != nil {
				return r, err
			}
		}
	}
	return reader{}, nil
}

// readersOf knows the task that made the job, or else those that the client's workers handle.
func (c *Client) readersOf(job NewJob) (readers []reader) {
	if job.reader.args != nil && job.reader.name == job.Task {
		return []reader{{job.Task, job.Queue, job.reader.args}}
	}
	for _, stored := range c.handled.Range {
		s := stored.(spec)
		if (job.Topic != "" && s.matches(job.Topic)) || (job.Topic == "" && s.defaults.Task == job.Task && s.defaults.Queue == job.Queue) {
			readers = append(readers, reader{s.defaults.Task, s.defaults.Queue, s.defaults.reader.args})
		}
	}
	return readers
}
