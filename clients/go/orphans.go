package ftqueue

import (
	"context"
	"slices"
	"time"

	"ftqueue/api"
)

// For how long a leased orphan is looked for again. Its worker may only be giving it back.
const orphanPatience = 5 * time.Minute

// An orphan stands for the jobs of a deleted schedule whose task the code lacks. No worker runs them, so they would hold up their group.
type orphan struct{ queue, task, group, key string }

// orphans has the time at which the search for each ends.
type orphans map[orphan]time.Time

// noteOrphans is for a schedule that is about to be deleted.
func (w *Worker) noteOrphans(all orphans, s api.Schedule) {
	if item := value(s.Item); item.Group != "" && w.lacks(s.Queue, item.Headers[taskHeader]) {
		all[orphan{s.Queue, item.Headers[taskHeader], item.Group, item.Key}] = time.Now().Add(orphanPatience)
	}
}

// cancelOrphans cancels the jobs that wait. It keeps in all what needs another look.
func (w *Worker) cancelOrphans(ctx context.Context, all orphans) {
	for o, end := range all {
		if time.Now().After(end) {
			delete(all, o)
			continue
		}
		log := w.config.Logger.With("queue", o.queue, "task", o.task, "group", o.group)
		found, cancelled, err := o.cancel(ctx, w.client)
		if cancelled > 0 {
			log.Warn("cancelled jobs that held up their group: the app no longer has their task", "jobs", cancelled)
		}
		isRefused := err != nil && unless(err, ErrDenied, ErrUnsupported, ErrInvalidRequest) == nil
		if isRefused {
			log.Warn("old jobs of a task that the app no longer has can hold up their group until you cancel them", "error", err)
		}
		if isRefused || (unless(err, ErrNotFound) == nil && cancelled == found) {
			delete(all, o)
		}
	}
}

func (o orphan) cancel(ctx context.Context, c *Client) (found, cancelled int, err error) {
	waiting := []api.State{api.StateReady, api.StateDelayed}
	filter := api.ItemFilter{States: append(slices.Clip(waiting), api.StateLeased), Task: o.task, Group: o.group, Key: o.key}
	search := api.FindItemsRequest{Queue: o.queue, Filter: &filter, IDsOnly: true}
	for more := true; more; more = search.PageToken != "" {
		page, err := c.API.FindItems(ctx, search)
		if err != nil {
			return found, cancelled, err
		}
		found, search.PageToken = found+len(page.IDs), page.NextPageToken
		for ids := range slices.Chunk(page.IDs, 1000) {
			response, err := c.API.ChangeItems(ctx, api.ChangeItemsRequest{Queue: o.queue, Action: api.ActionCancel, IDs: ids, States: waiting})
			if err != nil {
				return found, cancelled, err
			}
			cancelled += int(response.Changed)
		}
	}
	return found, cancelled, nil
}
