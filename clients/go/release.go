package ftqueue

import (
	"context"
	"crypto/sha256"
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
	// Begins the id of a release. The ids of 0.5.0 name no language, and have no dash.
	language = "go-"
)

// A release is one worker's part in rolling deploys and rollbacks: each queue has the declarations of the newest release
// that has a running worker. All workers apply this rule to the same notes, so they need no lock. The next round corrects
// any mistake in a race. docs/reference/python-deploys.md has the rules.
type release struct {
	*Worker
	register
	missing *missing
	// It ends a little after the worker stops. A note whose call was cancelled could arrive after leave, and count as a running worker.
	ctx    context.Context
	cancel context.CancelFunc

	id, code, ownKey string
	claimed          []string
	// The cluster's time at the last round, and the notes of that round.
	last time.Time
	seen map[uint64]bool
	// undone has the notes that were undone. They can stay for another round, which the log must not repeat.
	undone []note
	// Queues to store in the next round, whatever their notes say.
	pending map[string]bool
	// The queues that workers with other declarations serve.
	shared []string
	// Whether the cluster takes no notes of it, and why the last round has failed.
	isAlone bool
	failure string
}

func newRelease(w *Worker, m *missing) *release {
	r := &release{Worker: w, register: newRegister(w.client), missing: m, claimed: w.claims(), pending: map[string]bool{}}
	r.ctx, r.cancel = context.WithCancel(context.WithoutCancel(w.accepting))
	context.AfterFunc(w.accepting, func() { time.AfterFunc(leaving, r.cancel) })
	hash, code := sha256.New(), sha256.New()
	for _, queue := range r.claimed {
		schedules := slices.SortedFunc(slices.Values(w.schedules[queue]), func(a, b api.Schedule) int { return strings.Compare(a.Name, b.Name) })
		encoded, _ := marshal([]any{queue, w.settings[queue], w.patterns(queue), schedules})
		hash.Write(encoded)
		if len(w.settings[queue])+len(w.patterns(queue))+len(schedules) > 0 {
			code.Write(encoded)
		}
		r.pending[queue] = true
	}
	r.id, r.code = fmt.Sprintf("%s%.8x", language, hash.Sum(nil)), fmt.Sprintf("%.8x", code.Sum(nil))
	return r
}

// begin is the first round. If the cluster takes no notes, it only stores the declarations.
func (r *release) begin() error {
	err := r.round()
	if err == nil || (unless(err, ErrDenied, ErrFull) != nil && reason(err) != "CLOCKS_DIFFER") {
		return err
	}
	r.isAlone, r.failure = unless(err, ErrDenied) == nil, reason(err)
	all, level := r.allDeclarations(), slog.LevelWarn
	if err := r.missing.declare(r.accepting, all); err != nil {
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
		r.missing.renew(r.accepting)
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
	own := note{Release: r.id, Queues: r.claimed, Code: r.code}
	err := r.write(r.ctx, own.item("release/"+r.id, false), note{Release: r.id, Queues: r.served()}.item(r.ownKey, true))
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
	workers := where(notes["worker"], func(n note) bool {
		return !slices.ContainsFunc(silent, func(gone note) bool { return gone.id == n.id })
	})
	held := r.held(notes, claims, workers)
	r.shared = servedBy(where(workers, func(n note) bool {
		return !slices.ContainsFunc(notes["release"], func(its note) bool { return its.Release == n.Release && its.Code == r.code })
	}), claims)
	for _, queue := range where(r.claimed, func(queue string) bool { return newest[queue] == r.id }) {
		if err := r.settleOrphans(ctx, queue, notes["deleted"]); err != nil {
			return err
		}
	}
	for _, queue := range r.claimed {
		stored[queue] = nil
	}
	for _, n := range notes["stored"] {
		stored[n.Queue], needed[n.Release] = append(stored[n.Queue], n), true
	}

	var due []string
	for _, queue := range slices.Sorted(maps.Keys(stored)) {
		isDue := newest[queue] == r.id && (r.pending[queue] || slices.ContainsFunc(stored[queue], r.isOfOther) || len(stored[queue]) == 0)
		if newest[queue] == "" {
			isDue = !slices.ContainsFunc(stored[queue], func(n note) bool { return !r.isKin(n.Release, claims[n.Release]) })
		}
		if newest[queue] != r.id {
			r.missing.forget(queue)
		}
		// A note that stays only for a held subscription must not repeat the takeover.
		others := where(stored[queue], r.isOfOther)
		isDone := len(others) > 0 && !slices.ContainsFunc(others, func(n note) bool {
			return r.isNews(n) || !slices.ContainsFunc(n.Patterns, func(pattern string) bool { return slices.Contains(held[queue], pattern) })
		})
		if isDue && (r.pending[queue] || !isDone) {
			r.pending[queue], due = true, append(due, queue)
		} else if r.pending[queue] {
			r.config.Logger.Info("the queue keeps the settings and schedules of a newer release that runs", "queue", queue)
			delete(r.pending, queue)
		}
	}
	// A task can have moved to a queue that another release has yet to store.
	isEarly := slices.ContainsFunc(r.claimed, func(queue string) bool {
		all := stored[queue]
		return newest[queue] != r.id && (len(all) == 0 || all[len(all)-1].Release != newest[queue])
	})
	if err := r.takeOver(ctx, due, notes, r.alike(notes["release"], running), held, isEarly); err != nil {
		return err
	}

	r.seen = map[uint64]bool{}
	for _, n := range slices.Concat(notes["stored"], notes["setting"]) {
		r.seen[n.id] = true
	}
	r.undone = where(r.undone, func(n note) bool { return r.seen[n.id] })
	unneeded := where(notes["release"], func(n note) bool { return !needed[n.Release] })
	return r.remove(ctx, unneeded[:max(len(unneeded)-rememberedReleases, 0)])
}

// held returns, for each queue without workers, the subscriptions that newer releases have added to this code's. Where workers are
// split by queue, such a release may only be restarting. So they stay until the queues of this code's tasks have workers again.
func (r *release) held(notes map[string][]note, claims map[string][]string, workers []note) map[string][]string {
	served, isShort := slices.Concat(r.served(), servedBy(workers, claims)), false
	for _, h := range r.handlers {
		isShort = isShort || !slices.Contains(served, h.defaults.Queue)
	}
	rank := func(id string) int {
		return slices.IndexFunc(notes["release"], func(n note) bool { return n.Release == id })
	}
	newer := where(notes["stored"], func(n note) bool { return isShort && rank(n.Release) > rank(r.id) })
	// A subscriber that has moved returns at once.
	var moved []string
	for _, queue := range r.claimed {
		moved = append(moved, where(r.patterns(queue), func(pattern string) bool {
			return slices.ContainsFunc(newer, func(n note) bool {
				return !slices.Contains(claims[n.Release], queue) || (n.Queue == queue && !slices.Contains(n.Patterns, pattern))
			})
		})...)
	}
	held := map[string][]string{}
	for _, n := range where(newer, func(n note) bool { return !slices.Contains(served, n.Queue) }) {
		own := slices.Concat(moved, r.patterns(n.Queue))
		held[n.Queue] = append(held[n.Queue], where(n.Patterns, func(pattern string) bool { return !slices.Contains(own, pattern) })...)
	}
	return held
}

func servedBy(workers []note, claims map[string][]string) (queues []string) {
	for _, n := range workers {
		if len(n.Queues) == 0 {
			// The worker note of an older library names no queues.
			n.Queues = claims[n.Release]
		}
		queues = append(queues, n.Queues...)
	}
	return queues
}

// alike adds the releases that declare the same as another running one. Only one of them has a note of each queue.
func (r *release) alike(releases []note, running map[string]bool) map[string]bool {
	all, others := maps.Clone(running), where(releases, func(n note) bool { return running[n.Release] && r.isOfOther(n) })
	for _, n := range releases {
		if n.Code != "" && slices.ContainsFunc(others, func(other note) bool { return other.Code == n.Code }) {
			all[n.Release] = true
		}
	}
	return all
}

// isKin is false for a release in another language, or with no queue of this one. That may be another program with the same name.
func (r *release) isKin(id string, claims []string) bool {
	return (!strings.Contains(id, "-") || strings.HasPrefix(id, language)) && slices.ContainsFunc(claims, r.hasClaim)
}

func (r *release) isOfOther(n note) bool { return n.Release != r.id }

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

// where returns the elements that match, in a new slice.
func where[T any](all []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !matches(one) })
}
