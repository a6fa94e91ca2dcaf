package ftqueue

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
	"ftqueue/internal/cron"
	"ftqueue/internal/wire"
)

// Drift returns one line for each difference between the worker's declarations and the cluster. It changes nothing.
// It covers settings and their overrides, schedules, subscriptions, failure handlers, the attempts of tasks, and renamed or moved tasks.
// It needs the permission read on the worker's queues, and on ftqueue.releases.APP.
func (w *Worker) Drift(ctx context.Context) (lines []string, _ error) {
	rules := w.taskRules(true)
	queues := slices.AppendSeq(w.claims(), maps.Keys(rules))
	slices.Sort(queues)
	for _, queue := range slices.Compact(queues) {
		response, err := w.client.API.GetQueue(ctx, api.GetQueueRequest{Queue: queue})
		if unless(err, ErrNotFound) != nil {
			return nil, err
		}
		var own []string
		if err == nil {
			overridden, others := w.settingsDrift(response.Queue)
			lines = slices.Concat(lines, overridden, others)
		} else if w.settings[queue] != nil {
			own = append(own, "it does not exist")
		}
		schedules, err := w.schedulesDrift(ctx, queue)
		if err != nil {
			return nil, err
		}
		subscriptions, err := w.subscriptionsDrift(ctx, queue)
		if err != nil {
			return nil, err
		}
		for _, line := range slices.Concat(own, schedules, subscriptions, rules[queue].drift(value(response).Queue)) {
			lines = append(lines, fmt.Sprintf("queue %q: %s", queue, line))
		}
	}
	for _, queue := range w.notedQueues() {
		_, _, renamed, err := w.surveyTasks(ctx, queue, time.Now().Unix())
		if err != nil {
			return nil, err
		}
		lines = append(lines, renamed...)
	}
	_, moved, err := w.surveyMoves(ctx, false)
	if err != nil {
		return nil, err
	}
	shared, err := w.shared(ctx)
	if err != nil {
		return nil, err
	}
	left, err := w.leftBehind(ctx)
	return slices.Concat(lines, moved, shared, left), err
}

func (w *Worker) settingsDrift(q api.Queue) (overridden, others []string) {
	holding, plain := settingsOf(q)
	declared := w.settings[q.Name]
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		if slices.Contains(value(q.Overrides).Settings, cmp.Or(map[string]string{"lease": "lease_duration"}[name], name)) {
			overridden = append(overridden, fmt.Sprintf("queue %q: %s is overridden with %s; the declared %s returns when that is cleared", q.Name, name, holding[name], declared[name]))
		}
		if plain[name] != declared[name] {
			others = append(others, fmt.Sprintf("queue %q: %s is %s, but the code declares %s", q.Name, name, plain[name], declared[name]))
		}
	}
	return overridden, others
}

func (w *Worker) schedulesDrift(ctx context.Context, queue string) (lines []string, _ error) {
	stored, err := w.storedSchedules(ctx, queue)
	for _, wanted := range w.schedules[queue] {
		switch present, has := stored[wanted.Name]; {
		case !has:
			lines = append(lines, fmt.Sprintf("the schedule %q is missing", wanted.Name))
		case !strings.EqualFold(timesOf(present), timesOf(wanted)):
			lines = append(lines, fmt.Sprintf("the schedule %q is %q, but the code declares %q", wanted.Name, timesOf(present), timesOf(wanted)))
		case !isSameJob(present.Item, wanted.Item) && !isSameJob(present.Item, withSpareKey(*wanted.Item)):
			lines = append(lines, fmt.Sprintf("the schedule %q sends another job than the code declares", wanted.Name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		if w.isLeftOver(stored[name]) {
			lines = append(lines, fmt.Sprintf("the schedule %q was declared by other code", name))
		}
	}
	return lines, err
}

func isSameJob(a, b *api.NewItem) bool {
	return bytes.Equal(wire.Marshal(new(value(a))), wire.Marshal(b))
}

func timesOf(s api.Schedule) string {
	times, zone := cron.Plain(s.Cron)
	return times + " in " + cmp.Or(zone, s.TimeZone, "UTC")
}

func (w *Worker) subscriptionsDrift(ctx context.Context, queue string) (lines []string, _ error) {
	wanted, request := w.patterns(queue), api.ListSubscriptionsRequest{Queue: queue, PageSize: 1000}
	for more := true; more; more = request.PageToken != "" {
		page, err := w.client.API.ListSubscriptions(ctx, request)
		if unless(err, ErrNotFound) != nil {
			return nil, err
		}
		for _, s := range value(page).Subscriptions {
			at := slices.Index(wanted, s.Pattern)
			if at >= 0 {
				wanted = slices.Delete(wanted, at, at+1)
			}
			if at >= 0 && s.Lossy {
				lines = append(lines, fmt.Sprintf("the subscription %q is lossy", s.Pattern))
			} else if at < 0 && slices.Contains(w.served(), queue) {
				lines = append(lines, fmt.Sprintf("no task declares the subscription %q", s.Pattern))
			}
		}
		request.PageToken = value(page).NextPageToken
	}
	for _, pattern := range wanted {
		lines = append(lines, fmt.Sprintf("the subscription %q is missing", pattern))
	}
	return lines, nil
}
