package ftqueue

import (
	"context"
	"errors"
	"maps"
	"slices"

	"ftqueue/api"
)

// takeOver makes the queues as this release declares them, which can be not at all. If it is early, it undoes nothing.
func (r *release) takeOver(ctx context.Context, due []string, notes map[string][]note, running map[string]bool, held map[string][]string, isEarly bool) error {
	of := func(kind, queue string) []note {
		return where(notes[kind], func(n note) bool { return n.Queue == queue })
	}
	staying := where(notes["stored"], func(n note) bool { return !slices.Contains(due, n.Queue) && !r.hasClaim(n.Queue) })
	changes := func(queue string) bool {
		return !slices.Equal(namesIn(where(of("stored", queue), r.isOfOther)...), namesIn(r.noteOf(queue)))
	}
	// A task can have moved between two queues. Its events would be lost if the old one unsubscribed first, and are doubled
	// until it has. So the queues that change are stored last, and undone first.
	due = slices.Concat(slices.DeleteFunc(slices.Clone(due), changes), where(due, changes))
	// A subscriber can have moved to one of these.
	var gained []string
	for _, queue := range due {
		before := patternsIn(where(of("stored", queue), r.isOfOther)...)
		gained = append(gained, where(r.patterns(queue), func(pattern string) bool { return !slices.Contains(before, pattern) })...)
	}
	// The newer release's note stays, so only a note of this one shows it that its queue was undone.
	for _, queue := range where(due, func(queue string) bool { return r.hasClaim(queue) || len(held[queue]) > 0 }) {
		if err := r.store(ctx, queue, of("setting", queue)); err != nil {
			return err
		}
		r.warnOfTwins(r.noteOf(queue), staying)
	}
	if isEarly {
		return nil
	}
	for _, queue := range slices.Backward(due) {
		others, successors := where(of("stored", queue), r.isOfOther), slices.Concat(r.patterns(queue), gained)
		// A running release can still publish to a topic in whose place the queue gains another.
		before := patternsIn(where(others, func(n note) bool {
			return running[n.Release] && slices.ContainsFunc(r.patterns(queue), func(pattern string) bool { return !slices.Contains(n.Patterns, pattern) })
		})...)
		stays := func(pattern string) bool {
			return r.isRefused(pattern) || slices.Contains(held[queue], pattern) || (slices.Contains(before, pattern) && !matchesAny(successors, pattern))
		}
		undone, err := r.clear(ctx, queue, others, of("setting", queue), stays)
		if err == nil {
			r.undone = append(r.undone, where(undone, r.isNews)...)
			// A subscription stays while it is held, its successor is refused, or its old name is in use. So does its note.
			over := where(undone, func(n note) bool { return !slices.ContainsFunc(n.Patterns, stays) })
			// A worker of another release may be storing at this moment. So its notes stay for one more round.
			err = r.remove(ctx, where(over, func(n note) bool { return len(running) == 1 || r.seen[n.id] }))
		}
		if err != nil {
			return err
		}
		delete(r.pending, queue)
		if len(undone) > 0 && changes(queue) {
			// That can have made room.
			r.missing.retry(ctx)
		}
	}
	return nil
}

func namesIn(notes ...note) (names []string) {
	for _, n := range notes {
		names = slices.Concat(names, n.Schedules, n.Patterns)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (r *release) isRefused(pattern string) bool {
	return slices.ContainsFunc(r.claimed, func(queue string) bool { return r.missing.refused[subscriptionName(queue, pattern)] != nil })
}

func (r *release) warnOfTwins(own note, staying []note) {
	const cure = ", from another release. If that task has moved, its jobs are sent twice: keep the old queue in the app, with SetQueue"
	for _, n := range staying {
		warn := func(kind string, ours, theirs []string) {
			for _, name := range where(ours, func(name string) bool { return slices.Contains(theirs, name) }) {
				r.config.Logger.Warn("another queue also has the "+kind+cure, "queue", own.Queue, "other", n.Queue, kind, name)
			}
		}
		warn("schedule", own.Schedules, n.Schedules)
		warn("subscription", own.Patterns, n.Patterns)
	}
}

func patternsIn(notes ...note) (patterns []string) {
	for _, n := range notes {
		patterns = append(patterns, n.Patterns...)
	}
	slices.Sort(patterns)
	return slices.Compact(patterns)
}

func (r *release) noteOf(queue string) note {
	return note{Queue: queue, Release: r.id, Schedules: r.scheduleNames(queue), Patterns: r.patterns(queue)}
}

// store stores what this release declares for the queue.
func (r *release) store(ctx context.Context, queue string, earlier []note) error {
	unnoted := maps.Clone(r.settings[queue])
	for _, n := range earlier {
		delete(unnoted, n.Setting)
	}
	// The notes come first, so that whatever is stored can be undone after a crash.
	if err := r.write(ctx, r.noteOf(queue).item("stored/"+r.id+"/"+queue, true)); err != nil {
		return err
	}
	return r.missing.declare(ctx, r.declarationsOf(queue, func(ctx context.Context) error { return r.remember(ctx, queue, unnoted) }))
}

// clear removes what only other releases have declared for the queue. It returns the notes that it has undone.
func (r *release) clear(ctx context.Context, queue string, others, earlier []note, stays func(string) bool) (undone []note, err error) {
	// The release that returns to an unused queue needs its keys, and freed keys never come back.
	outdated := where(earlier, func(n note) bool { return r.settings[queue][n.Setting] == "" && (r.hasClaim(queue) || !n.keepsKeys()) })
	if err = r.undo(ctx, r.noteOf(queue), others, outdated); err == nil {
		lost := where(patternsIn(others...), func(pattern string) bool { return !slices.Contains(r.patterns(queue), pattern) && !stays(pattern) })
		err = r.unsubscribe(ctx, queue, lost)
	}
	if errors.Is(err, ErrDenied) || errors.Is(err, ErrInvalidRequest) {
		r.config.Logger.Warn("the queue can keep old schedules and settings", "queue", queue, "error", err)
		err = nil
	} else if err == nil && len(others) > 0 {
		err = r.missing.store(ctx, r.keyedSchedules(queue)...)
	}
	return slices.Concat(others, outdated), err
}

// unsubscribe leaves the events: an app without a name can handle them, and it leaves no notes.
func (r *release) unsubscribe(ctx context.Context, queue string, lost []string) error {
	if len(lost) == 0 {
		return nil
	}
	others, err := r.ofOtherApps(ctx)
	if err != nil {
		return err
	}
	for _, pattern := range lost {
		log := r.config.Logger.With("app", r.client.config.App, "queue", queue, "pattern", pattern)
		if (notedSubscription{queue: queue, pattern: pattern}).isAmong(others) {
			log.Warn("the queue stays subscribed for another app")
			continue
		}
		response, err := r.api.Unsubscribe(ctx, api.UnsubscribeRequest{Queue: queue, Pattern: pattern})
		if unless(err, ErrNotFound) != nil {
			return err
		}
		if value(response).Removed {
			log.Info("unsubscribed from a topic that the app no longer handles")
		}
	}
	return nil
}

func (r *release) undo(ctx context.Context, own note, others, outdated []note) error {
	log := r.config.Logger.With("app", r.client.config.App, "queue", own.Queue)
	var names []string
	for _, n := range others {
		// Several releases can have declared the same.
		names = append(names, where(n.Schedules, func(name string) bool { return !slices.Contains(own.Schedules, name) && !slices.Contains(names, name) })...)
	}
	if len(names) > 0 {
		stored, err := r.storedSchedules(ctx, own.Queue)
		if err = unless(err, ErrDenied); err == nil {
			err = r.noteOrphans(ctx, own.Queue, names, stored)
		}
		if err != nil {
			return err
		}
		for _, name := range names {
			if _, err := r.api.DeleteSchedule(ctx, api.DeleteScheduleRequest{Queue: own.Queue, Name: name}); unless(err, ErrNotFound) != nil {
				return err
			}
			if slices.ContainsFunc(others, func(n note) bool { return r.isNews(n) && slices.Contains(n.Schedules, name) }) {
				log.Info("deleted a schedule that the app no longer has", "schedule", name)
			}
		}
		notes, err := r.read(ctx)
		if err == nil {
			err = r.settleOrphans(ctx, own.Queue, notes["deleted"])
		}
		if err != nil {
			return err
		}
	}
	for _, n := range outdated {
		request, err := settings{n.Setting: string(n.Value)}.request(own.Queue)
		// As a limit that was set, 20 would cap the attempts of tasks for good.
		request.DefaultAttempts = value(request.MaxAttempts) == defaultAttempts
		freesKeys := false
		if err == nil {
			freesKeys, err = r.freesKeys(ctx, n)
		}
		// A queue that was deleted stays so, and a note that makes no sense changes nothing.
		if request.MustExist = true; err == nil {
			_, err = r.api.SetQueue(ctx, request)
		}
		if err == nil {
			log.Info("restored a setting that the app no longer declares", "setting", n.Setting, "value", string(n.Value))
			if freesKeys {
				log.Warn("a setting is shorter again: kept keys are freed, so jobs can run twice", "setting", n.Setting)
			}
		} else if unless(err, ErrNotFound, ErrInvalidRequest) != nil {
			return err
		}
	}
	return nil
}
