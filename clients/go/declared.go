package ftqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"ftqueue/api"
)

// Declare stores all that the worker would store at its start, and runs no job. It is the deploy step for workers with NoDeclare.
// Only this call turns off the failure handler of a task, or takes back the attempts that it no longer asks for.
// It warns for the last time of a task that seems renamed, or has moved.
// With [Config.App], it also deletes the schedules of its queues that any worker once declared, and this one does not.
func (w *Worker) Declare(ctx context.Context) error {
	mode := api.ModeStore
	if w.client.config.App != "" {
		mode = api.ModePrune
	}
	_, err := w.declareOnce(ctx, mode)
	return err
}

// Drift returns one line for each difference between the worker's declarations and the cluster. It changes nothing.
// It covers settings and their overrides, schedules, subscriptions, failure handlers, the attempts of tasks, and renamed or moved tasks.
// A schedule that was set by hand, as by [Client.Schedule], gets no line. It needs the permission read on the worker's queues.
func (w *Worker) Drift(ctx context.Context) (lines []string, _ error) {
	response, err := w.declareOnce(ctx, api.ModeCheck)
	if err != nil {
		return nil, err
	}
	for _, difference := range response.Differences {
		// Such schedules are data, and can be many. Only the text tells them from undeclared subscriptions.
		if difference.Kind != api.KindUndeclared || !strings.HasSuffix(difference.Text, ": it was set by hand") {
			lines = append(lines, difference.Text)
		}
	}
	return lines, nil
}

func (w *Worker) declareOnce(ctx context.Context, mode api.Mode) (*api.DeclareResponse, error) {
	request, err := w.declarations(mode)
	if err != nil {
		return nil, err
	}
	return w.declare(ctx, request)
}

// declare makes the call, and logs its notices. The cluster has all rules of deploys.
func (w *Worker) declare(ctx context.Context, request api.DeclareRequest) (*api.DeclareResponse, error) {
	response, err := w.client.API.Declare(ctx, request)
	for _, notice := range value(response).Notices {
		w.config.Logger.Log(ctx, levelOf(notice), notice.Text)
	}
	return response, err
}

func levelOf(notice api.Notice) slog.Level {
	switch notice.Level {
	case api.LevelInfo:
		return slog.LevelInfo
	case api.LevelError:
		return slog.LevelError
	}
	return slog.LevelWarn
}

// declarations returns the worker's request of Declare.
func (w *Worker) declarations(mode api.Mode) (api.DeclareRequest, error) {
	request := api.DeclareRequest{App: w.client.config.App, Language: "go", Mode: mode, Tasks: w.declaredTasks(), Serves: w.served()}
	for name, h := range w.handlers {
		// Nobody would run the handlers of its jobs, which would hold their keys and their parents.
		if h.defaults.OnFailure && w.handlers[name+handlerSuffix] == nil {
			return request, fmt.Errorf("ftqueue: the task %q has the option HasFailureHandler: call its OnFailure for this worker", name)
		}
	}
	// Such a worker stores nothing, so it needs no name for its schedules and topics.
	if mode == api.ModeWatch {
		return request, nil
	}
	request.Queues, request.Schedules = slices.Collect(maps.Values(w.settings)), w.schedules
	for _, h := range w.handlers {
		for _, pattern := range h.topics {
			request.Subscriptions = append(request.Subscriptions, api.Subscription{Queue: h.defaults.Queue, Pattern: pattern})
		}
	}
	// The cluster refuses this too, but cannot name the field.
	if request.App == "" && len(request.Schedules)+len(request.Subscriptions) > 0 {
		return request, errors.New("ftqueue: an app with schedules or topics needs a name, so that a deploy removes old ones: set Config.App")
	}
	return request, nil
}

// declaredTasks returns the tasks that the worker runs, and those that it knows only by a schedule or a failure handler.
func (w *Worker) declaredTasks() []api.DeclaredTask {
	tasks := map[string]api.DeclaredTask{}
	for _, schedule := range w.schedules {
		if name := schedule.Item.Headers[taskHeader]; name != "" {
			tasks[name] = api.DeclaredTask{Name: name, Queue: schedule.Queue, OnlySent: true}
		}
	}
	for name, h := range w.handlers {
		if h.isOnFailure {
			name = strings.TrimSuffix(name, handlerSuffix)
			if w.handlers[name] == nil {
				tasks[name] = api.DeclaredTask{Name: name, Queue: h.defaults.Queue, OnFailure: true, OnlySent: true, Undoes: h.undoes}
			}
			continue
		}
		onFailure := value(w.handlers[name+handlerSuffix])
		tasks[name] = api.DeclaredTask{
			Name:          name,
			Queue:         h.defaults.Queue,
			OnFailure:     onFailure.isOnFailure,
			Undoes:        cmp.Or(onFailure.undoes, h.undoes),
			MaxAttempts:   h.maxAttempts,
			HandlesEvents: len(h.topics) > 0,
		}
	}
	return slices.Collect(maps.Values(tasks))
}

// served returns the queues that the worker takes jobs from.
func (w *Worker) served() []string {
	queues := slices.Clone(w.config.Queues)
	for _, h := range w.handlers {
		if len(w.config.Queues) == 0 && !slices.Contains(queues, h.defaults.Queue) {
			queues = append(queues, h.defaults.Queue)
		}
	}
	return queues
}
