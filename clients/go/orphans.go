package ftqueue

import (
	"context"
	"slices"
	"time"

	"ftqueue/api"
)

// For how long a leased orphan is looked for again. Its worker may only be giving it back.
const orphanPatience = 5 * time.Minute

// No filter takes a topic, so one look for events reads only this many pages of the oldest jobs.
const orphanPages = 10

// An orphan stands for the jobs of a deleted schedule or subscription whose task the code lacks. No worker runs them, so they would hold up their group.
type orphan struct {
	queue, task, group, key string
	// For a subscription. The events that spared matches still have a task.
	pattern string
	spared  *spec
}

// orphans has the time at which the search for each ends.
type orphans map[orphan]time.Time

// noteOrphans is for a schedule that is about to be deleted.
func (w *Worker) noteOrphans(all orphans, s api.Schedule) {
	if item := value(s.Item); item.Group != "" && w.lacks(s.Queue, item.Headers[taskHeader]) {
		all[orphan{queue: s.Queue, task: item.Headers[taskHeader], group: item.Group, key: item.Key}] = time.Now().Add(orphanPatience)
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
		if o.pattern != "" {
			log = w.config.Logger.With("queue", o.queue, "pattern", o.pattern)
		}
		found, cancelled, err := o.cancel(ctx, w.client)
		if cancelled > 0 {
			log.Warn("cancelled jobs that held up their group: the app no longer has their task", "jobs", cancelled)
		}
		isRefused := err != nil && unless(err, ErrDenied, ErrUnsupported, ErrInvalidRequest) == nil
		if isRefused {
			log.Warn("old jobs of a task that the app no longer has can hold up their group until you cancel them", "error", err)
		}
		// More events can lie beyond the pages that were read.
		if isRefused || (unless(err, ErrNotFound) == nil && cancelled == found && (found == 0 || o.pattern == "")) {
			delete(all, o)
		}
	}
}

func (o orphan) cancel(ctx context.Context, c *Client) (found, cancelled int, err error) {
	waiting := []api.State{api.StateReady, api.StateDelayed}
	filter := api.ItemFilter{States: append(slices.Clip(waiting), api.StateLeased), Task: o.task, Group: o.group, Key: o.key}
	search := api.FindItemsRequest{Queue: o.queue, Filter: &filter, IDsOnly: o.pattern == "", PageSize: 1000}
	for pages := 0; pages == 0 || (search.PageToken != "" && (search.IDsOnly || pages < orphanPages)); pages++ {
		page, err := c.API.FindItems(ctx, search)
		if err != nil {
			return found, cancelled, err
		}
		for _, item := range page.Items {
			if item.Group != "" && item.Topic != "" && matchesAny([]string{o.pattern}, item.Topic) && !o.spared.matches(item.Topic) {
				page.IDs = append(page.IDs, item.ID)
			}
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
