package ftqueue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ftqueue/api"
)

// It marks the job of a declared schedule, so that [Worker.Declare] spares those that others have set.
const declaredHeader = "declared-in-code"

// Schedule declares a schedule in the job's queue, which the worker stores when it starts. [Client.Schedule] explains cron.
// With [Config.App], a deploy that renames or drops it deletes the old one.
//
// Call it before the worker runs. It panics if the queue has one with this name already, or if the job cannot be encoded.
func (w *Worker) Schedule(name, cron string, job NewJob) {
	// The schedule gives the time, so a task's default must not.
	job.Delay, job.DueTime = nil, time.Time{}
	Headers(map[string]string{declaredHeader: "1"})(&job)
	schedule, err := w.client.newSchedule(name, cron, job)
	if err != nil {
		panic(err)
	}
	if slices.Contains(w.scheduleNames(job.Queue), name) {
		panic(fmt.Sprintf("ftqueue: queue %q has a schedule %q already: give this one another name", job.Queue, name))
	}
	for _, other := range w.schedules[job.Queue] {
		if old, item := other.Item, schedule.Item; item.Key != "" && old.Key == item.Key && old.KeyScope == item.KeyScope && !slices.Equal(old.Body, item.Body) {
			w.config.Logger.Warn("two schedules share a key, so one can skip the other: give each its own", "schedule", name, "other", other.Name, "key", item.Key)
			break
		}
	}
	w.schedules[job.Queue] = append(w.schedules[job.Queue], schedule)
}

func (w *Worker) scheduleNames(queue string) []string {
	names := []string{}
	for _, schedule := range w.schedules[queue] {
		names = append(names, schedule.Name)
	}
	return names
}

func (w *Worker) scheduleDeclarations(queue string, schedules []api.Schedule) (all []declaration) {
	var stored map[string]api.Schedule
	for _, declared := range schedules {
		all = append(all, declaration{queue: queue, what: fmt.Sprintf("the schedule %s of %s", declared.Name, queue), store: func(ctx context.Context) error {
			schedule := declared
			if stored == nil && schedule.Item.Key != "" {
				// Without the permission read, the schedule keeps its key.
				stored, _ = w.storedSchedules(ctx, queue)
			}
			if old := w.formerHolder(ctx, schedule, stored); old != "" {
				schedule.Item = withSpareKey(*schedule.Item)
				w.config.Logger.Warn("a task that this worker lacks holds a schedule's key, so the schedule has another key until the next start",
					"schedule", schedule.Name, "queue", queue, "holder", old, "key", schedule.Item.Key)
			}
			_, err := w.client.API.SetSchedule(ctx, api.SetScheduleRequest{Schedule: &schedule})
			return err
		}})
	}
	return all
}

// keyedSchedules are stored again once old schedules are deleted, which may have had their keys.
func (w *Worker) keyedSchedules(queue string) []declaration {
	return w.scheduleDeclarations(queue, where(w.schedules[queue], func(s api.Schedule) bool { return s.Item.Key != "" }))
}

// formerHolder returns a task that has the schedule's key, and that the code no longer has.
// After a rename, its job waits a day for a worker, and each firing would be skipped meanwhile.
func (w *Worker) formerHolder(ctx context.Context, s api.Schedule, stored map[string]api.Schedule) string {
	if s.Item.Key == "" {
		return ""
	}
	var holders []string
	found, err := w.client.API.GetItem(ctx, api.GetItemRequest{Queue: s.Queue, Key: &s.Item.Key, KeyScope: s.Item.KeyScope})
	if err == nil && found.Item.State != api.StateDead && found.Item.Topic == "" {
		holders = append(holders, found.Item.Headers[taskHeader])
	}
	for name, other := range stored {
		if item := value(other.Item); name != s.Name && item.Key == s.Item.Key && inScope(api.Item{KeyScope: item.KeyScope}, s.Item.KeyScope) {
			holders = append(holders, item.Headers[taskHeader])
		}
	}
	for _, task := range holders {
		if w.lacks(s.Queue, task) {
			return task
		}
	}
	return ""
}

// lacks is true for a task that the code neither handles nor schedules in this queue.
func (w *Worker) lacks(queue, task string) bool {
	sendsIt := func(own api.Schedule) bool { return own.Item.Headers[taskHeader] == task }
	return task != "" && w.handlers[task] == nil && !slices.ContainsFunc(w.schedules[queue], sendsIt)
}

func withSpareKey(item api.NewItem) *api.NewItem {
	item.Key = shortened(item.Headers[taskHeader] + ":" + item.Key)
	return &item
}

func (w *Worker) storedSchedules(ctx context.Context, queue string) (map[string]api.Schedule, error) {
	stored, request := map[string]api.Schedule{}, api.ListSchedulesRequest{Queue: queue, PageSize: 1000}
	for more := true; more; more = request.PageToken != "" {
		page, err := w.client.API.ListSchedules(ctx, request)
		if err != nil {
			return nil, unless(err, ErrNotFound)
		}
		for _, schedule := range page.Schedules {
			stored[schedule.Name] = schedule
		}
		request.PageToken = page.NextPageToken
	}
	return stored, nil
}

func (w *Worker) prune(ctx context.Context, queue string) error {
	stored, err := w.storedSchedules(ctx, queue)
	names := where(slices.Sorted(maps.Keys(stored)), func(name string) bool { return w.isLeftOver(stored[name]) })
	if err == nil && w.client.config.App != "" {
		err = w.noteOrphans(ctx, queue, names, stored)
	}
	for _, name := range names {
		if err == nil {
			_, err = w.client.API.DeleteSchedule(ctx, api.DeleteScheduleRequest{Queue: queue, Name: name})
		}
	}
	return err
}

func (w *Worker) isLeftOver(s api.Schedule) bool {
	return value(s.Item).Headers[declaredHeader] != "" && !slices.Contains(w.scheduleNames(s.Queue), s.Name)
}
