package ftqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

const defaultAttempts, mostAttempts = 20, 1_000_000

// taskRules is what the cluster must know about the tasks of a queue: which have failure handlers, and how many attempts they ask for.
// A worker turns no handler off and lowers no number, because it can be of an older deploy. It applies a lower number itself.
type taskRules struct {
	handled  []string
	attempts map[string]uint32
	// Whether numbers are lowered and removed too, as by [Worker.Declare].
	isExact bool
}

// taskRules returns them by queue. A job of any task can be sent to any queue that the worker serves.
func (w *Worker) taskRules(isExact bool) map[string]taskRules {
	all, served := map[string]taskRules{}, w.served()
	for _, name := range slices.Sorted(maps.Keys(w.handlers)) {
		h := w.handlers[name]
		var attempts uint32
		if h.maxAttempts > defaultAttempts {
			attempts = min(h.maxAttempts, mostAttempts)
		}
		hasAttempts := (attempts > 0 || isExact) && len(name) <= longestHandled
		if !h.isOnFailure && !hasAttempts {
			continue
		}
		for _, queue := range append(slices.Clip(served), h.defaults.Queue) {
			rules := all[queue]
			if task := strings.TrimSuffix(name, handlerSuffix); h.isOnFailure && !slices.Contains(rules.handled, task) {
				rules.handled = append(rules.handled, task)
			}
			if rules.attempts == nil {
				rules.attempts, rules.isExact = map[string]uint32{}, isExact
			}
			if all[queue] = rules; hasAttempts {
				rules.attempts[name] = attempts
			}
		}
	}
	return all
}

// lacking returns the request that gives a queue the rest of the rules.
func (t taskRules) lacking(q api.Queue) (r api.SetQueueRequest, isNeeded bool) {
	r.OnFailure, r.TaskAttempts = map[string]bool{}, map[string]uint32{}
	for _, task := range t.handled {
		if !slices.Contains(q.OnFailure, task) {
			r.OnFailure[task] = true
		}
	}
	for task, attempts := range t.attempts {
		if present := q.TaskAttempts[task]; present < attempts || (t.isExact && present > attempts) {
			r.TaskAttempts[task] = attempts
		}
	}
	return r, len(r.OnFailure)+len(r.TaskAttempts) > 0
}

func (t taskRules) drift(q api.Queue) (lines []string) {
	r, _ := t.lacking(q)
	for _, task := range slices.Sorted(maps.Keys(r.OnFailure)) {
		lines = append(lines, fmt.Sprintf("the failure handler of %q is off", task))
	}
	for _, task := range slices.Sorted(maps.Keys(r.TaskAttempts)) {
		lines = append(lines, fmt.Sprintf("the task %q has %d attempts, but the code declares %d", task, cmp.Or(q.TaskAttempts[task], defaultAttempts), cmp.Or(r.TaskAttempts[task], defaultAttempts)))
	}
	return lines
}

// declareTaskRules returns once the worker's first jobs would get their handlers and attempts, or the cluster has refused that.
// The function that it returns does the rest, beside the jobs.
func (w *Worker) declareTaskRules() (rest func()) {
	if w.config.NoDeclare {
		return func() {}
	}
	// By queue, the last failure. The log has each only once.
	wanted, failures := w.taskRules(false), map[string]string{}
	try := func() {
		for queue, rules := range wanted {
			what := "failure handlers (on_failure)"
			if len(rules.handled) == 0 {
				what = "the attempts of tasks"
			}
			present, _ := call(w.accepting, w, w.client.API.GetQueue, api.GetQueueRequest{Queue: queue})
			err := w.setTaskRules(w.accepting, queue, rules, present)
			switch last := failures[queue]; {
			case w.accepting.Err() != nil:
			case err == nil && last != "":
				delete(failures, queue)
				w.config.Logger.Info("now in force", "declaration", what, "queue", queue)
			case err != nil && last != err.Error():
				failures[queue] = err.Error()
				w.config.Logger.Error("cannot declare "+what+"; trying again later", "queue", queue, "error", err)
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

// setTaskRules changes only what differs, so a worker that has nothing to change needs no permission for that.
// A queue that is missing, or cannot be read, is nil and has no rules.
func (w *Worker) setTaskRules(ctx context.Context, queue string, rules taskRules, present *api.GetQueueResponse) error {
	request, isNeeded := rules.lacking(value(present).Queue)
	if request.Queue = queue; !isNeeded {
		return nil
	}
	_, err := w.client.API.SetQueue(ctx, request)
	return err
}

// warnOfCaps names the tasks that get fewer attempts than they ask for.
func (w *Worker) warnOfCaps() {
	served, queues := w.served(), map[string]*api.GetQueueResponse{}
	for _, name := range slices.Sorted(maps.Keys(w.handlers)) {
		h, queue := w.handlers[name], w.handlers[name].defaults.Queue
		if h.maxAttempts < 2 || !slices.Contains(served, queue) {
			continue
		}
		if _, isRead := queues[queue]; !isRead {
			queues[queue], _ = call(w.accepting, w, w.client.API.GetQueue, api.GetQueueRequest{Queue: queue})
		}
		q := value(queues[queue]).Queue
		// The cluster finds a task's own limit by the job's header, and events have none.
		if q.MaxAttempts > 0 && q.MaxAttempts < h.maxAttempts && (!q.DefaultAttempts || len(name) > longestHandled || len(h.topics) > 0) {
			w.config.Logger.Warn("the queue's max attempts cap those of a task: raise them where they are declared, or with ftqueue set --max-attempts",
				"task", name, "wanted", h.maxAttempts, "queue", queue, "max_attempts", q.MaxAttempts)
		}
	}
}
