package ftqueue

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"ftqueue/api"
)

const handlerSuffix, longestHandled = ".on_failure", 89

// A Failure is the death of a job whose arguments have the type A.
type Failure[A any] struct {
	// The dead job's ID, Queue, Task and Key, the Cause, its last Error and its Attempts.
	api.Failure
	// Args are those of the dead job; for a batch, those of its last task.
	Args A
	// ArgsError is set if they do not fit A. Args is then zero, and the Body of the handler's job has them.
	ArgsError error
}

// OnFailure gives the worker the task's failure handler. Call it before the worker runs, for each worker that has the task.
// It panics if the task has a handler already, a name of more than 89 bytes, or [Topics]: events name no task, so they fire no handler.
//
// The cluster adds one job of the task NAME.on_failure for each death, also by a crash, a cancel or an expiry.
// That job has default retries and the task's time limit, and can use steps and follow-ups.
// No worker turns a handler off: [Worker.Declare] and ftqueue set --no-on-failure do.
func (t Task[A]) OnFailure(worker *Worker, function func(context.Context, *Job, Failure[A]) error) {
	if len(t.Name()) > longestHandled {
		panic(fmt.Sprintf("ftqueue: the name %q is too long for a task with a failure handler", t.Name()))
	}
	if len(t.spec.topics) > 0 {
		const cure = "check job.IsLastAttempt() in the task, or give its queue a DeadQueue"
		panic(fmt.Sprintf("ftqueue: the OnFailure of the task %q would not run for its events: %s", t.Name(), cure))
	}
	h := &handler{spec: spec{defaults: NewJob{Task: t.Name() + handlerSuffix, Queue: t.spec.defaults.Queue}}, place: placeOf(function), isOnFailure: true}
	h.timeLimit = t.spec.timeLimit
	h.run = func(ctx context.Context, job *Job) (any, error) {
		if job.Failure == nil {
			return nil, Reject(errors.New("no job has died: only the cluster can start a failure handler"))
		}
		failure := Failure[A]{Failure: *job.Failure}
		failure.Args, failure.ArgsError = argsOfDead[A](job)
		return nil, function(ctx, job, failure)
	}
	worker.register(h)
}

func argsOfDead[A any](job *Job) (none A, err error) {
	var body struct{ Arguments A }
	if job.Headers[batchHeader] != "" {
		err = job.unmarshal(job.Body, &body)
	} else if len(bytes.TrimSpace(job.Body)) > 0 {
		err = job.unmarshal(job.Body, &body.Arguments)
	}
	if err != nil {
		return none, err
	}
	return body.Arguments, nil
}
