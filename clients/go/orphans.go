package ftqueue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

// noteOrphans is for schedules that are about to be deleted, once the worker's own are stored. Orphans are their jobs, if the code
// lacks the task. Old workers can still finish those, and can outlast this one. So a note keeps what is needed.
func (w *Worker) noteOrphans(ctx context.Context, queue string, names []string, stored map[string]api.Schedule) error {
	all := slices.Collect(maps.Values(stored))
	for _, old := range where(all, func(s api.Schedule) bool { return slices.Contains(names, s.Name) }) {
		item := value(old.Item)
		n := note{Queue: queue, Task: item.Headers[taskHeader], Group: item.Group, JobKey: item.Key, Fired: max(old.LastTime.UnixMilli(), 0)}
		if !w.lacks(queue, n.Task) || (n.Fired == 0 && n.Group == "") {
			continue
		}
		alike := where(all, func(s api.Schedule) bool { return shapeOf(s) == shapeOf(old) })
		fresh := where(alike, func(s api.Schedule) bool {
			return s.LastTime.IsZero() && slices.Contains(w.scheduleNames(queue), s.Name)
		})
		if len(fresh) == 1 && len(where(alike, func(s api.Schedule) bool { return slices.Contains(names, s.Name) })) == 1 {
			n.Successor = fresh[0].Name
		}
		if err := newRegister(w.client).write(ctx, n.item(fmt.Sprintf("deleted/%s/%s/%d", queue, old.Name, n.Fired), false)); err != nil {
			return w.warnOfOrphans(queue, err)
		}
	}
	return nil
}

// shapeOf returns what a rename keeps. A spare key counts as the declared one.
func shapeOf(s api.Schedule) [5]string {
	item := value(s.Item)
	return [...]string{s.Cron, s.TimeZone, string(item.Body), item.Group, strings.TrimPrefix(item.Key, item.Headers[taskHeader]+":")}
}

// warnOfOrphans returns the error only if another try can help.
func (w *Worker) warnOfOrphans(queue string, err error) error {
	if err != nil && unless(err, ErrDenied, ErrFull, ErrInvalidRequest) == nil {
		w.config.Logger.Warn("old jobs of a deleted schedule can stay, and hold up their group", "queue", queue, "error", err)
		return nil
	}
	return unless(err, ErrNotFound)
}

// settleOrphans does nothing while a worker with other declarations serves the queue. That one could have the task.
func (r *release) settleOrphans(ctx context.Context, queue string, notes []note) error {
	for _, n := range where(notes, func(n note) bool { return n.Queue == queue && !slices.Contains(r.shared, queue) }) {
		isDone, err := r.settle(ctx, n)
		if isDone || err != nil {
			if err = r.warnOfOrphans(queue, err); err == nil {
				err = r.remove(ctx, []note{n})
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// settle cancels the job that it makes up, and those that hold up the group. It reports whether none is left.
func (r *release) settle(ctx context.Context, n note) (bool, error) {
	if !r.lacks(n.Queue, n.Task) {
		// A deploy step writes the note before the new workers start.
		return time.Since(n.time) > 24*time.Hour, nil
	}
	waiting := []api.State{api.StateReady, api.StateDelayed}
	filter := api.ItemFilter{States: append(slices.Clip(waiting), api.StateLeased), Task: n.Task, Group: n.Group}
	if n.Group == "" {
		filter.SinceTime = time.UnixMilli(n.Fired)
	}
	var jobs []api.Item
	search := api.FindItemsRequest{Queue: n.Queue, Filter: &filter}
	for more := true; more; more = search.PageToken != "" {
		page, err := r.api.FindItems(ctx, search)
		if err != nil {
			return false, err
		}
		jobs, search.PageToken = append(jobs, page.Items...), page.NextPageToken
	}
	log := r.config.Logger.With("queue", n.Queue, "task", n.Task)
	var unwanted []uint64
	last := slices.IndexFunc(jobs, func(job api.Item) bool { return job.DueTime.UnixMilli() == n.Fired })
	for i, job := range jobs {
		isMadeUp := false
		if i == last {
			if job.State == api.StateLeased {
				return false, nil
			}
			var err error
			if isMadeUp, err = r.makeUp(ctx, n, job); unless(err, ErrDenied, ErrFull) != nil {
				return false, err
			} else if !isMadeUp {
				log.Warn("no schedule makes up the last firing of a missing task", "job", job.ID, "state", job.State)
			}
		}
		if isMadeUp || (n.Group != "" && (n.JobKey == "" || n.JobKey == job.Key)) {
			unwanted = append(unwanted, job.ID)
		}
	}
	count := 0
	for ids := range slices.Chunk(unwanted, 1000) {
		response, err := r.api.ChangeItems(ctx, api.ChangeItemsRequest{Queue: n.Queue, Action: api.ActionCancel, IDs: ids, States: waiting})
		if err != nil {
			return false, err
		}
		count += int(response.Changed)
	}
	if count > 0 {
		log.Warn("cancelled jobs: the app no longer has their task", "jobs", count)
	}
	return count == len(unwanted), nil
}

func (r *release) makeUp(ctx context.Context, n note, job api.Item) (bool, error) {
	stored, err := r.storedSchedules(ctx, n.Queue)
	item := stored[n.Successor].Item
	// A new job would repeat the steps that this one has saved.
	if item == nil || !slices.Contains(r.scheduleNames(n.Queue), n.Successor) || job.Saved != nil {
		return false, err
	}
	// As at a firing, the key that an earlier one has kept must not skip it.
	if item.Key != "" {
		_, err := r.api.FreeKey(ctx, api.FreeKeyRequest{Queue: n.Queue, Key: item.Key, KeyScope: item.KeyScope})
		if unless(err, ErrDenied) != nil {
			return false, err
		}
	}
	// All workers of the release do this, and the name makes it count once.
	once := chosenName(fmt.Sprintf("firing/%s/%s/%d", n.Queue, n.Successor, n.Fired), 0)
	item.DueTime = job.DueTime
	if _, err := r.client.store(ctx, api.Batch{Queue: n.Queue, Items: []api.NewItem{*item}}, once); err != nil {
		return false, err
	}
	r.config.Logger.Info("a schedule makes up the last firing of another", "queue", n.Queue, "schedule", n.Successor, "job", job.ID)
	return true, nil
}
