package ftqueue

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"ftqueue/api"
)

// makeUp repeats the last firing of a schedule that no running worker has, if that job is still there and the code lacks its task.
// That happens if a deploy or a rollback renames a cron task. The successor has the same times and arguments, and has not fired yet.
func (w *Worker) makeUp(ctx context.Context, last api.Schedule, stored map[string]api.Schedule) error {
	task := value(last.Item).Headers[taskHeader]
	if last.LastTime.IsZero() || !w.lacks(last.Queue, task) {
		return nil
	}
	for _, name := range w.scheduleNames(last.Queue) {
		own := stored[name]
		item := value(own.Item)
		if !own.LastTime.IsZero() || own.Cron != last.Cron || own.TimeZone != last.TimeZone || !bytes.Equal(item.Body, last.Item.Body) {
			continue
		}
		if waits, err := w.hasJobOf(ctx, last); !waits {
			return err
		}
		// All workers of the release do this, and the name makes it count once.
		once := chosenName(fmt.Sprintf("firing/%s/%s/%d", last.Queue, name, last.LastTime.UnixMilli()), 0)
		item.DueTime = last.LastTime
		// As at a firing, the key that an earlier one has kept must not skip it.
		if item.Key != "" {
			_, err := w.client.API.FreeKey(ctx, api.FreeKeyRequest{Queue: last.Queue, Key: item.Key, KeyScope: item.KeyScope})
			if unless(err, ErrDenied, ErrUnsupported) != nil {
				return err
			}
		}
		if _, err := w.client.store(ctx, api.Batch{Queue: last.Queue, Items: []api.NewItem{item}}, once); err != nil {
			return err
		}
		w.config.Logger.Info("a schedule makes up the last firing of another", "queue", last.Queue, "schedule", name, "other", last.Name)
	}
	return nil
}

// hasJobOf reports whether the job of a schedule's last firing is still there.
func (w *Worker) hasJobOf(ctx context.Context, s api.Schedule) (bool, error) {
	live := []api.State{api.StateReady, api.StateDelayed, api.StateLeased}
	search := api.FindItemsRequest{Queue: s.Queue, Filter: &api.ItemFilter{States: live, Task: s.Item.Headers[taskHeader], SinceTime: s.LastTime}}
	for more := true; more; more = search.PageToken != "" {
		page, err := w.client.API.FindItems(ctx, search)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(page.Items, func(job api.Item) bool { return job.DueTime.Equal(s.LastTime) }) {
			return true, nil
		}
		search.PageToken = page.NextPageToken
	}
	return false, nil
}
