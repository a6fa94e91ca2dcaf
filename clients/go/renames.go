package ftqueue

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"ftqueue/api"
)

// For how many seconds a task is remembered after its warning. Old workers would store its rules again.
const taskMemory = 86_400

// A taskNote lets a worker notice a task that was renamed. Its keys and its jobs go by its name, so they would silently stop counting.
//
// A rename is a task that goes while a new one comes. A task that returns, as in a rollback, counts as new only if the queue
// keeps keys. The worker only warns, because the two can be unrelated.
type taskNote struct {
	Tasks []string `json:"tasks"`
	// The tasks that have gone at some time, and the Unix time at which the warning of each ends.
	Gone map[string]int64 `json:"gone"`
}

// notedQueues is empty without a name, because only that tells the app's earlier tasks from those of another app.
func (w *Worker) notedQueues() []string {
	if w.client.config.App == "" {
		return nil
	}
	queues := w.served()
	for _, h := range w.handlers {
		queues = append(queues, h.defaults.Queue)
	}
	slices.Sort(queues)
	return slices.Compact(queues)
}

// noteRenames warns, and notes the tasks. With accept, these warnings are the last.
// It returns no error, because jobs must run, and a deploy step needs no permission on the register.
func (w *Worker) noteRenames(ctx context.Context, accept bool) {
	for queue, declared := range w.settings {
		keepsKeys := func(setting string) bool { return declared[setting] != "" && declared[setting] != "0" }
		if w.client.config.App == "" && (keepsKeys("keep_keys") || keepsKeys("key_window")) {
			w.config.Logger.Warn("the queue keeps keys, and a renamed task would lose them unnoticed: set Config.App", "queue", queue)
		}
	}
	if w.noteMoves(ctx, accept) != nil {
		return
	}
	for _, name := range w.notedQueues() {
		now := time.Now().Unix()
		queue, next, warnings, err := w.surveyTasks(ctx, name, now)
		if err != nil {
			return
		}
		for _, line := range warnings {
			w.config.Logger.Warn(line)
		}
		for task, end := range next.Gone {
			if end+taskMemory < now && (w.handlers[task] != nil || w.dropRules(ctx, queue, task)) {
				delete(next.Gone, task)
			} else if accept {
				next.Gone[task] = min(end, now)
			}
		}
		if newRegister(w.client).write(ctx, noteItem(next, "tasks/"+name, true)) != nil {
			return
		}
	}
}

// surveyTasks only reads.
func (w *Worker) surveyTasks(ctx context.Context, name string, now int64) (queue api.Queue, next taskNote, warnings []string, _ error) {
	present, err := w.client.API.GetQueue(ctx, api.GetQueueRequest{Queue: name})
	if unless(err, ErrNotFound) != nil {
		return queue, next, nil, err
	}
	stored, err := w.client.API.GetItem(ctx, api.GetItemRequest{Queue: newRegister(w.client).queue, Key: new(shortened("tasks/" + name))})
	if unless(err, ErrNotFound) != nil {
		return queue, next, nil, err
	}
	var before taskNote
	if json.Unmarshal(value(stored).Item.Body, &before) != nil {
		before = taskNote{}
	}
	queue, next = value(present).Queue, taskNote{[]string{}, map[string]int64{}}
	maps.Copy(next.Gone, before.Gone)

	hasNew, kept := false, time.Duration(0)
	for _, task := range slices.Sorted(maps.Keys(w.handlers)) {
		h, isNoted := w.handlers[task], slices.Contains(before.Tasks, task)
		// Events go by their topic, and a failure handler goes with its task.
		isOwn := h.defaults.Queue == name && len(h.topics) == 0 && !h.isOnFailure
		if _, returns := before.Gone[task]; isOwn && !isNoted {
			hasNew, kept = hasNew || !returns, keysKeptBy(queue)
		}
		// A queue can also have rules for the tasks of other queues.
		if isOwn || isNoted || hasRules(queue, task) {
			next.Tasks = append(next.Tasks, task)
		}
	}
	lost := where(before.Tasks, func(task string) bool { return w.handlers[task] == nil })
	for _, task := range lost {
		next.Gone[task] = max(next.Gone[task], now+int64(kept.Seconds()))
	}
	for _, task := range slices.Sorted(maps.Keys(next.Gone)) {
		if w.handlers[task] == nil && (next.Gone[task] > now || (hasNew && slices.Contains(lost, task))) {
			warnings = append(warnings, fmt.Sprintf("queue %q: the app has lost the task %q, and has gained another. If that is a rename or its rollback, "+
				"its keys no longer count and its jobs find no worker: keep the name %[2]q. To accept the change, call Worker.Declare once", name, task))
		}
	}
	return queue, next, warnings, nil
}

func keysKeptBy(q api.Queue) time.Duration {
	return max(value(value(q.Policy).KeepKeys), value(value(q.Policy).KeyWindow))
}

func hasRules(q api.Queue, task string) bool {
	return slices.Contains(q.OnFailure, task) || q.TaskAttempts[task] > 0
}

// dropRules reports whether none is left. They stay while the task has jobs, because another app can have taken it over.
func (w *Worker) dropRules(ctx context.Context, q api.Queue, task string) bool {
	if !hasRules(q, task) {
		return true
	}
	page, err := w.client.API.FindItems(ctx, api.FindItemsRequest{Queue: q.Name, Filter: &api.ItemFilter{Task: task}, PageSize: 1})
	if err != nil || len(page.Items) > 0 || page.NextPageToken != "" {
		return false
	}
	_, err = w.client.API.SetQueue(ctx, api.SetQueueRequest{Queue: q.Name, OnFailure: map[string]bool{task: false}, TaskAttempts: map[string]uint32{task: 0}})
	return err == nil
}
