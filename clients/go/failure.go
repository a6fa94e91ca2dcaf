package ftqueue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"ftqueue/api"
)

const handlerSuffix, longestHandled = ".on_failure", 89

// Undoes says whether the task's failure handler undoes the saved steps and the children of its job, as a refund does.
// Once that handler has begun, a retry starts such a job again if this is true, and resumes it if this is false.
// Without it, the job stays dead until an operator chooses: see [Client.ResumeFlow] and [Client.RestartFlow].
func Undoes(undoes bool) TaskOption { return taskOption(func(s *spec) { s.undoes = &undoes }) }

// HasFailureHandler tells a program that only sends the task that its workers call [Task.OnFailure].
// A job then gets the handler also if it dies before the first worker has started. A worker that has the task without its handler does not start.
func HasFailureHandler() TaskOption { return taskOption(func(s *spec) { s.defaults.OnFailure = true }) }

// A Failure is the death of a job whose arguments have the type A.
type Failure[A any] struct {
	// The dead job's ID, Queue, Task and Key, the Cause, its last Error and its Attempts. [SavedStep] reads its Checkpoint.
	api.Failure
	// Args are those of the dead job; for a batch, those of its last task.
	Args A
	// ArgsError is set if they do not fit A. Args is then zero, and the Body of the handler's job has them.
	ArgsError error
	// The dead job's log, read once: a handler can ask for thousands of steps.
	steps *savedSteps
}

type savedSteps struct {
	entries
	// The checkpoint that it was read from, and why that has failed.
	checkpoint *[]byte
	err        error
}

// readSteps puts all steps into kept.
func readSteps(archive []byte, checkpoint *[]byte, err error) *savedSteps {
	steps := &savedSteps{checkpoint: checkpoint}
	if steps.err = cmp.Or(err, steps.parse(archive, value(checkpoint))); steps.err == nil {
		steps.takeBack(0)
	}
	return steps
}

// SavedStep returns the value of the dead job's [Step] with this name, and whether the job has saved that step.
// A step that is not saved can still have had its effect: it can have failed, or its worker can have died before the save.
// It fails if the value is no T, or if the saved steps cannot be read.
func SavedStep[T, A any](failure Failure[A], name string) (result T, isSaved bool, err error) {
	steps := failure.steps
	// A test can make a Failure itself.
	if steps == nil || steps.checkpoint != failure.Checkpoint {
		steps = readSteps(nil, failure.Checkpoint, nil)
	}
	if steps.err != nil {
		return result, false, fmt.Errorf("cannot read the step %q: %w", name, steps.err)
	}
	e, isSaved := steps.kept[callID{"step", name}]
	if !isSaved {
		return result, false, nil
	}
	if err := unmarshal(e.Value, &result); err != nil {
		return *new(T), true, fmt.Errorf("the saved value of the step %q does not fit: %w", name, err)
	}
	return result, true, nil
}

// OnFailure gives the worker the task's failure handler. Call it before the worker runs, for each worker that has the task.
// It panics if the task has a handler already, a name of more than 89 bytes, or [Topics]: events name no task, so they fire no handler.
//
// The cluster adds one job of the task NAME.on_failure for each death, also by a crash, a cancel or an expiry. The handlers of children run first.
// That job has default retries and the task's time limit, and can use steps and follow-ups. See also [Undoes] and [HasFailureHandler].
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
	h.timeLimit, h.undoes = t.spec.timeLimit, t.spec.undoes
	h.run = func(ctx context.Context, job *Job) (any, error) {
		if job.Failure == nil {
			return nil, Reject(errors.New("no job has died: only the cluster can start a failure handler"))
		}
		// A handler that reads no step must run also without them.
		archive, err := job.readArchive(ctx, job.Failure.ArchiveBytes, true)
		failure := Failure[A]{Failure: *job.Failure, steps: readSteps(archive, job.Failure.Checkpoint, err)}
		failure.Args, failure.ArgsError = argsOfDead[A](job)
		return nil, function(ctx, job, failure)
	}
	worker.register(h)
	for _, queue := range append([]string{h.defaults.Queue}, worker.config.Queues...) {
		worker.client.onFailure.Store([2]string{queue, t.Name()}, true)
	}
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
