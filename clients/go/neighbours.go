package ftqueue

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ftqueue/api"
)

// A notedSubscription is one that the code need not show. The registers say which app has stored it.
type notedSubscription struct{ app, queue, pattern string }

// appendNoted adds each once, although several releases can have it.
func appendNoted(all []notedSubscription, app string, stored []note) []notedSubscription {
	for _, n := range stored {
		for _, pattern := range n.Patterns {
			if one := (notedSubscription{app, n.Queue, pattern}); !slices.Contains(all, one) {
				all = append(all, one)
			}
		}
	}
	return all
}

func matchesAny(patterns []string, topic string) bool {
	return (&spec{topics: patterns}).matches(topic)
}

func (s notedSubscription) overlaps(patterns []string) bool {
	return matchesAny(patterns, s.pattern) || slices.ContainsFunc(patterns, (&spec{topics: []string{s.pattern}}).matches)
}

func (s notedSubscription) isAmong(all []notedSubscription) bool {
	return slices.ContainsFunc(all, func(other notedSubscription) bool { return other.queue == s.queue && other.pattern == s.pattern })
}

func ofReleasesIn(others, notes []note) []note {
	return where(notes, func(n note) bool {
		return slices.ContainsFunc(others, func(other note) bool { return other.Release == n.Release })
	})
}

// ofOtherApps returns the subscriptions of their running releases, or else of their last. Only those that the caller may read.
func (w *Worker) ofOtherApps(ctx context.Context) (found []notedSubscription, _ error) {
	own, request := newRegister(w.client), api.ListQueuesRequest{Prefix: registerPrefix}
	for more := true; more; more = request.PageToken != "" {
		page, err := own.api.ListQueues(ctx, request)
		if err != nil {
			return found, unless(err, ErrDenied)
		}
		for _, queue := range where(page.Queues, func(q api.Queue) bool { return q.Name != own.queue }) {
			notes, err := register{own.api, queue.Name}.read(ctx)
			if unless(err, ErrDenied, ErrNotFound) != nil {
				return nil, err
			}
			present, stored := notes["worker"], notes["stored"]
			if len(present) == 0 {
				present = stored[max(len(stored)-1, 0):]
			}
			found = appendNoted(found, strings.TrimPrefix(queue.Name, registerPrefix), ofReleasesIn(present, stored))
		}
		request.PageToken = page.NextPageToken
	}
	return found, nil
}

// shared has a line for each subscription whose events also go to the workers of another app.
func (w *Worker) shared(ctx context.Context) (lines []string, _ error) {
	if w.client.config.App == "" || !slices.ContainsFunc(w.served(), func(queue string) bool { return len(w.patterns(queue)) > 0 }) {
		return nil, nil
	}
	others, err := w.ofOtherApps(ctx)
	for _, s := range others {
		if slices.Contains(w.served(), s.queue) && s.overlaps(w.patterns(s.queue)) {
			lines = append(lines, fmt.Sprintf("queue %q: the app %q handles %q here too, so each app gets only some of the events: "+
				"give the subscriber a queue of its own. If that app is retired, delete the queue %q", s.queue, s.app, s.pattern, registerPrefix+s.app))
		}
	}
	return lines, err
}

// tellShared returns no error, because jobs must run.
func (w *Worker) tellShared(ctx context.Context) {
	lines, _ := w.shared(ctx)
	for _, line := range lines {
		w.config.Logger.Error(line)
	}
}

// leftBehind has a line for each subscription that a subscriber can have moved from, and whose workers are gone.
func (w *Worker) leftBehind(ctx context.Context) (lines []string, _ error) {
	var own []string
	served := w.claims()
	for _, queue := range served {
		own = append(own, w.patterns(queue)...)
	}
	if w.client.config.App == "" || len(own) == 0 {
		return nil, nil
	}
	notes, err := newRegister(w.client).read(ctx)
	for _, n := range ofReleasesIn(notes["worker"], notes["release"]) {
		served = append(served, n.Queues...)
	}
	former := where(appendNoted(nil, "", notes["stored"]), func(s notedSubscription) bool { return !slices.Contains(served, s.queue) && s.overlaps(own) })
	if len(former) == 0 {
		return nil, unless(err, ErrDenied, ErrNotFound)
	}
	others, err := w.ofOtherApps(ctx)
	for _, s := range where(former, func(s notedSubscription) bool { return !s.isAmong(others) }) {
		page, err := w.client.API.ListSubscriptions(ctx, api.ListSubscriptionsRequest{Queue: s.queue, PageSize: 1000})
		if unless(err, ErrDenied, ErrNotFound) != nil {
			return nil, err
		}
		if slices.ContainsFunc(value(page).Subscriptions, func(stored api.Subscription) bool { return stored.Pattern == s.pattern }) {
			lines = append(lines, fmt.Sprintf("queue %q: only another release has the subscription %q; "+
				"if its task has moved, run `ftqueue unsubscribe %[1]q %[2]q`, or this queue fills up", s.queue, s.pattern))
		}
	}
	return lines, err
}
