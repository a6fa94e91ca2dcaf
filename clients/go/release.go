package ftqueue

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

const (
	// The time between two rounds of a worker, and the silence after which it counts as gone.
	round, silence = 10 * time.Second, time.Minute
	// Further workers share notes, so that a round costs the same with any number of workers.
	workerNotes        = 64
	rememberedReleases = 100
	// How long a worker that stops has for its notes.
	leaving = 2 * time.Second
)

// A release is one worker's part in rolling deploys and rollbacks: each queue has the declarations of the newest release
// that has a running worker. All workers apply this rule to the same notes, so they need no lock. The next round corrects
// any mistake in a race. docs/reference/python-deploys.md has the rules.
type release struct {
	*Worker
	register
	missing *missing
	orphans orphans
	// It ends a little after the worker stops. A note whose call was cancelled could arrive after leave, and count as a running worker.
	ctx    context.Context
	cancel context.CancelFunc

	id, ownKey string
	claimed    []string
	// The cluster's time at the last round, and the notes of that round.
	last time.Time
	seen map[uint64]bool
	// undone has the notes that were undone. They can stay for another round, which the log must not repeat.
	undone []note
	// Queues to store in the next round, whatever their notes say.
	pending map[string]bool
	// Whether the cluster takes no notes of it, and why the last round has failed.
	isAlone bool
	failure string
}

func newRelease(w *Worker, m *missing) *release {
	r := &release{Worker: w, register: newRegister(w.client), missing: m, orphans: orphans{}, claimed: w.claims(), pending: map[string]bool{}}
	r.ctx, r.cancel = context.WithCancel(context.WithoutCancel(w.accepting))
	context.AfterFunc(w.accepting, func() { time.AfterFunc(leaving, r.cancel) })
	hash := sha256.New()
	for _, queue := range r.claimed {
		schedules := slices.SortedFunc(slices.Values(w.schedules[queue]), func(a, b api.Schedule) int { return strings.Compare(a.Name, b.Name) })
		encoded, _ := marshal([]any{queue, w.settings[queue], w.patterns(queue), schedules})
		hash.Write(encoded)
		r.pending[queue] = true
	}
	r.id = fmt.Sprintf("%.8x", hash.Sum(nil))
	return r
}

// begin is the first round. If the cluster takes no notes, it only stores the declarations.
func (r *release) begin() error {
	err := r.round()
	if err == nil || (unless(err, ErrDenied, ErrUnsupported, ErrFull) != nil && reason(err) != "CLOCKS_DIFFER") {
		return err
	}
	r.isAlone, r.failure = unless(err, ErrDenied, ErrUnsupported) == nil, reason(err)
	all, level := r.allDeclarations(), slog.LevelWarn
	if err := r.missing.store(r.accepting, all...); err != nil {
		return err
	}
	if len(all) == 0 {
		level = slog.LevelInfo
	}
	const message = "a deploy can leave old schedules and settings behind: the worker needs push, work, read and manage on this queue, and room in it"
	r.config.Logger.Log(r.ctx, level, message, "queue", r.queue, "error", err)
	return nil
}

// keep does further rounds until the worker stops. Then an older release can take over without waiting for its silence.
func (r *release) keep() {
	defer r.cancel()
	if r.isAlone {
		r.missing.keep()
	}
	for !r.isAlone && sleep(r.accepting, round) {
		err := r.round()
		switch {
		case r.accepting.Err() != nil:
		case err == nil && r.failure != "":
			r.config.Logger.Info("schedules and settings are kept up to date again")
		case reason(err) != r.failure:
			r.config.Logger.Warn("cannot keep schedules and settings up to date; trying again", "error", err)
		}
		r.failure = reason(err)
		// Right after a round, which has shown which queues a newer release has taken over.
		r.missing.tell()
		r.missing.retry(r.accepting)
	}
	if r.ownKey != "" {
		_ = r.removeKey(r.ctx, r.ownKey)
	}
}

func (r *release) round() error {
	if r.ownKey == "" {
		if err := r.chooseKey(); err != nil {
			return err
		}
	}
	err := r.write(r.ctx, note{Release: r.id, Queues: r.claimed}.item("release/"+r.id, false), note{Release: r.id}.item(r.ownKey, true))
	if err != nil {
		return err
	}
	notes, err := r.read(r.accepting)
	if err != nil {
		return err
	}
	return r.apply(r.accepting, notes)
}

func (r *release) chooseKey() error {
	notes, err := r.read(r.accepting)
	if err = unless(err, ErrNotFound); err == nil {
		// A worker must write no note that it could not remove.
		err = r.removeKey(r.accepting, "none")
	}
	if err != nil {
		return err
	}
	for _, number := range rand.Perm(workerNotes) {
		r.ownKey = fmt.Sprintf("worker/%s/%d", r.id, number)
		if !slices.ContainsFunc(notes["worker"], func(n note) bool { return n.key == r.ownKey }) {
			break
		}
	}
	return nil
}

func (r *release) apply(ctx context.Context, notes map[string][]note) error {
	running, silent := r.running(notes["worker"])
	if err := r.remove(ctx, silent); err != nil {
		return err
	}
	claims, newest, stored, needed := map[string][]string{}, map[string]string{}, map[string][]note{}, maps.Clone(running)
	for _, n := range notes["release"] {
		claims[n.Release] = n.Queues
		for _, queue := range n.Queues {
			if running[n.Release] {
				newest[queue] = n.Release
			}
		}
	}
	// Another release that has taken a queue over can have the task.
	maps.DeleteFunc(r.orphans, func(o orphan, _ time.Time) bool { return newest[o.queue] != "" && newest[o.queue] != r.id })
	r.cancelOrphans(ctx, r.orphans)
	for _, queue := range r.claimed {
		stored[queue] = nil
	}
	for _, n := range notes["stored"] {
		stored[n.Queue], needed[n.Release] = append(stored[n.Queue], n), true
	}

	for _, queue := range slices.Sorted(maps.Keys(stored)) {
		others := where(stored[queue], func(n note) bool { return n.Release != r.id })
		isDue := newest[queue] == r.id && (r.pending[queue] || len(others) > 0 || len(stored[queue]) == 0)
		if newest[queue] == "" {
			// A release that shares no queue with this one may be of another app with the same name.
			isDue = !slices.ContainsFunc(stored[queue], func(n note) bool { return !slices.ContainsFunc(claims[n.Release], r.hasClaim) })
		}
		if newest[queue] != r.id {
			r.missing.forget(queue)
		}
		if isDue {
			r.pending[queue] = true
			undone, err := r.store(ctx, queue, others, where(notes["setting"], func(n note) bool { return n.Queue == queue }), running)
			if err == nil {
				// A worker of another release may be storing at this moment. So its notes stay for one more round.
				r.undone = append(r.undone, where(undone, r.isNews)...)
				err = r.remove(ctx, where(undone, func(n note) bool { return len(running) == 1 || r.seen[n.id] }))
			}
			if err != nil {
				return err
			}
		} else if r.pending[queue] {
			r.config.Logger.Info("the queue keeps the settings and schedules of a newer release that runs", "queue", queue)
		}
		delete(r.pending, queue)
	}

	r.seen = map[uint64]bool{}
	for _, n := range slices.Concat(notes["stored"], notes["setting"]) {
		r.seen[n.id] = true
	}
	r.undone = where(r.undone, func(n note) bool { return r.seen[n.id] })
	unneeded := where(notes["release"], func(n note) bool { return !needed[n.Release] })
	return r.remove(ctx, unneeded[:max(len(unneeded)-rememberedReleases, 0)])
}

func (r *release) isNews(n note) bool {
	return !slices.ContainsFunc(r.undone, func(old note) bool { return old.id == n.id })
}

func (r *release) hasClaim(queue string) bool { return slices.Contains(r.claimed, queue) }

func (r *release) running(workers []note) (releases map[string]bool, silent []note) {
	// Counted from this worker's last round, so that an outage of the cluster makes no worker look silent.
	since := r.last
	if len(workers) > 0 {
		r.last = slices.MaxFunc(workers, func(a, b note) int { return a.time.Compare(b.time) }).time
	}
	if since.IsZero() {
		since = r.last
	}
	releases = map[string]bool{r.id: true}
	for _, n := range workers {
		if since.Sub(n.time) > silence {
			silent = append(silent, n)
		} else {
			releases[n.Release] = true
		}
	}
	return releases, silent
}

// store makes the queue as this release declares it, which can be not at all. It returns the notes that it has undone.
func (r *release) store(ctx context.Context, queue string, others, earlier []note, running map[string]bool) (undone []note, err error) {
	own := note{Queue: queue, Release: r.id, Schedules: r.scheduleNames(queue), Patterns: r.patterns(queue)}
	if r.hasClaim(queue) {
		unnoted := maps.Clone(r.settings[queue])
		for _, n := range earlier {
			delete(unnoted, n.Setting)
		}
		// The notes come first, so that whatever is stored can be undone after a crash.
		if err = r.write(ctx, own.item("stored/"+r.id+"/"+queue, true)); err == nil {
			err = r.missing.store(ctx, r.declarationsOf(queue, func(ctx context.Context) error { return r.remember(ctx, queue, unnoted) })...)
		}
		if err != nil {
			return nil, err
		}
	}
	// The release that returns to an unused queue needs its keys, and freed keys never come back.
	outdated := where(earlier, func(n note) bool { return r.settings[queue][n.Setting] == "" && (r.hasClaim(queue) || !n.keepsKeys()) })
	if err = r.undo(ctx, own, others, outdated, running); errors.Is(err, ErrDenied) || errors.Is(err, ErrInvalidRequest) {
		r.config.Logger.Warn("the queue can keep old schedules and settings", "queue", queue, "error", err)
		err = nil
	} else if err == nil && len(others) > 0 {
		r.cancelOrphans(ctx, r.orphans)
		err = r.missing.store(ctx, r.keyedSchedules(queue)...)
	}
	return slices.Concat(others, outdated), err
}

func (r *release) undo(ctx context.Context, own note, others, outdated []note, running map[string]bool) error {
	log := r.config.Logger.With("app", r.client.config.App, "queue", own.Queue)
	// Several releases can have declared the same.
	told := map[[2]string]bool{}
	tell := func(n note, message, kind, name string) {
		if what := [2]string{kind, name}; r.isNews(n) && !told[what] {
			told[what] = true
			log.Info(message, kind, name)
		}
	}
	var stored map[string]api.Schedule
	for _, n := range others {
		for _, name := range where(n.Schedules, func(name string) bool { return !slices.Contains(own.Schedules, name) }) {
			if stored == nil {
				var err error
				if stored, err = r.storedSchedules(ctx, own.Queue); unless(err, ErrDenied) != nil {
					return err
				}
			}
			if !slices.ContainsFunc(others, func(n note) bool { return running[n.Release] && slices.Contains(n.Schedules, name) }) {
				if err := r.makeUp(ctx, stored[name], stored); unless(err, ErrDenied, ErrFull, ErrInvalidRequest, ErrNotFound) != nil {
					return err
				} else if err != nil {
					log.Warn("a renamed schedule can have missed a firing", "schedule", name, "error", err)
				}
			}
			r.noteOrphans(r.orphans, stored[name])
			if _, err := r.api.DeleteSchedule(ctx, api.DeleteScheduleRequest{Queue: own.Queue, Name: name}); unless(err, ErrNotFound) != nil {
				return err
			}
			tell(n, "deleted a schedule that the app no longer has", "schedule", name)
		}
		for _, pattern := range where(n.Patterns, func(pattern string) bool { return !slices.Contains(own.Patterns, pattern) }) {
			if _, err := r.api.Unsubscribe(ctx, api.UnsubscribeRequest{Queue: own.Queue, Pattern: pattern}); unless(err, ErrNotFound) != nil {
				return err
			}
			tell(n, "unsubscribed from a topic that the app no longer handles", "pattern", pattern)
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

// where returns the elements that match, in a new slice.
func where[T any](all []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !matches(one) })
}
