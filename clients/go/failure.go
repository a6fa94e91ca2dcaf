package ftqueue

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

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
// It needs FTQueue 0.6.0. It panics if the task has a handler already, or a name of more than 89 bytes.
//
// The cluster adds one job of the task NAME.on_failure for each death, also by a crash, a cancel or an expiry.
// That job has default retries, and can use steps and follow-ups. No worker turns a handler off: ftqueue set --no-on-failure does.
func (t Task[A]) OnFailure(worker *Worker, function func(context.Context, *Job, Failure[A]) error) {
	if len(t.Name()) > longestHandled {
		panic(fmt.Sprintf("ftqueue: the name %q is too long for a task with a failure handler", t.Name()))
	}
	h := &handler{spec: spec{defaults: NewJob{Task: t.Name() + handlerSuffix, Queue: t.spec.defaults.Queue}}, place: placeOf(function), isOnFailure: true}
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
		err = json.Unmarshal(job.Body, &body)
	} else if len(bytes.TrimSpace(job.Body)) > 0 {
		err = json.Unmarshal(job.Body, &body.Arguments)
	}
	if err != nil {
		return none, err
	}
	return body.Arguments, nil
}

// declareHandlers returns once the worker's first jobs would get their handlers, or the cluster has refused that.
// The function that it returns does the rest, beside the jobs.
func (w *Worker) declareHandlers(queues []string) (rest func()) {
	// By queue. A worker turns none off, because it can be of an older deploy.
	wanted := map[string][]string{}
	for name, h := range w.handlers {
		if h.isOnFailure && !w.config.NoDeclare {
			for _, queue := range append(slices.Clip(queues), h.defaults.Queue) {
				wanted[queue] = append(wanted[queue], strings.TrimSuffix(name, handlerSuffix))
			}
		}
	}
	// By queue, the last failure. The log has each only once.
	failures := map[string]string{}
	try := func() {
		for queue, tasks := range wanted {
			err := w.setHandlers(queue, tasks)
			switch last := failures[queue]; {
			case w.accepting.Err() != nil:
			case err == nil && last != "":
				delete(failures, queue)
				w.config.Logger.Info("now in force", "declaration", "the failure handlers of "+queue)
			case err != nil && last != err.Error():
				failures[queue] = err.Error()
				w.config.Logger.Error("cannot declare failure handlers (on_failure); trying again later", "queue", queue, "error", err)
			}
			// Each further queue would take a whole timeout too.
			if errors.Is(err, ErrUnavailable) {
				return
			}
		}
	}
	try()
	return func() {
		// It goes on checking: a queue can be deleted, or another release declared.
		for pause := time.Second; len(wanted) > 0 && sleep(w.accepting, pause); pause = min(2*pause+time.Second, 30*time.Second) {
			try()
		}
	}
}

// setHandlers changes only what differs, so a worker that has nothing to change needs no permission for that.
func (w *Worker) setHandlers(queue string, tasks []string) error {
	changes := func(listed []string) map[string]bool {
		rest := map[string]bool{}
		for _, task := range tasks {
			if !slices.Contains(listed, task) {
				rest[task] = true
			}
		}
		return rest
	}
	// A queue that is missing, or cannot be read, lists none.
	present, _ := call(w.accepting, w, w.client.API.GetQueue, api.GetQueueRequest{Queue: queue})
	request := api.SetQueueRequest{Queue: queue, OnFailure: changes(value(present).Queue.OnFailure)}
	if len(request.OnFailure) == 0 || w.accepting.Err() != nil {
		return nil
	}
	response, err := w.client.API.SetQueue(w.accepting, request)
	if err == nil && len(changes(response.Queue.OnFailure)) > 0 {
		return errors.New("the replica is older than 0.6.0: finish the upgrade")
	}
	return err
}
