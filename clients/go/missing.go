package ftqueue

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"ftqueue/api"
)

// How many queues one round looks at. An app can declare thousands.
const mostLooks = 10

// missing has the declarations for which the cluster has no room, or whose queue was deleted. A worker stores them again.
// One goroutine uses it at a time.
type missing struct {
	worker *Worker
	// By name, and by queue.
	refused  map[string]*refusedDeclaration
	declared map[string]declaredQueue
}

type declaredQueue struct {
	// Its id when the declarations were stored, or 0 if that is not known.
	id  int64
	all []declaration
}

type refusedDeclaration struct {
	declaration
	why    error
	isTold bool
}

// declare stores what the worker needs before its first job. The function that it returns goes on with that until the worker stops.
// canNote is false if it declares nothing, or cannot use the register.
func (w *Worker) declare() (keep func(), canNote bool, err error) {
	m := &missing{w, map[string]*refusedDeclaration{}, map[string]declaredQueue{}}
	w.update(func() { clear(w.withheld) })
	keep = m.keep
	// What can refuse the worker comes first: a release that cannot start must not undo the one that runs.
	switch err = w.checkPermission(); {
	case err != nil || w.config.NoDeclare:
	case w.client.config.App != "":
		r := newRelease(w, m)
		keep, err = r.keep, w.persist(w.accepting, r.begin)
		canNote = !r.isAlone && r.failure == ""
	default:
		canNote, err = true, w.persist(w.accepting, func() error { return m.declare(w.accepting, w.allDeclarations()) })
	}
	m.tell()
	return keep, canNote, err
}

// checkPermission returns what a Receive would for a lack of `work`. No job has this id, so the calls change nothing.
func (w *Worker) checkPermission() error {
	if w.config.NoDeclare || (w.client.config.App == "" && len(w.allDeclarations()) == 0) {
		return nil
	}
	for _, queue := range w.served() {
		if _, err := call(w.accepting, w, w.client.API.Renew, api.RenewRequest{Queue: queue, IDs: []uint64{1 << 63}}); unless(err, ErrNotFound) != nil {
			// The fake has no permissions, and no calls by id.
			return unless(err, ErrUnsupported)
		}
	}
	return nil
}

func (w *Worker) allDeclarations() (all []declaration) {
	for _, queue := range w.claims() {
		all = append(all, w.declarationsOf(queue, nil)...)
	}
	return all
}

// declare is like store, for all declarations of their queues. renew stores them again if their queue is deleted.
func (m *missing) declare(ctx context.Context, all []declaration) error {
	if err := m.store(ctx, all...); err != nil {
		return err
	}
	byQueue := map[string][]declaration{}
	for _, one := range all {
		byQueue[one.queue] = append(byQueue[one.queue], one)
	}
	for queue, its := range byQueue {
		id, _ := m.idOf(ctx, queue)
		m.declared[queue] = declaredQueue{id, its}
	}
	return nil
}

func (m *missing) idOf(ctx context.Context, queue string) (int64, error) {
	response, err := m.worker.client.API.GetQueue(ctx, api.GetQueueRequest{Queue: queue})
	return value(response).Queue.QueueID, unless(err, ErrNotFound)
}

// store returns any error but [ErrFull].
func (m *missing) store(ctx context.Context, all ...declaration) error {
	w := m.worker
	for _, one := range all {
		err, isTold := one.store(ctx), value(m.refused[one.what]).isTold
		switch {
		case errors.Is(err, ErrFull):
			m.refused[one.what] = &refusedDeclaration{one, err, isTold}
		case err != nil:
			return err
		default:
			if delete(m.refused, one.what); isTold {
				w.config.Logger.Info("now in force", "declaration", one.what)
			}
		}
		if one.isLimit {
			w.update(func() { w.withheld[one.queue] = err != nil })
		}
	}
	return nil
}

// tell warns of new refusals, once for each reason.
func (m *missing) tell() {
	log, names := m.worker.config.Logger, map[string][]string{}
	for _, what := range slices.Sorted(maps.Keys(m.refused)) {
		if one := m.refused[what]; !one.isTold {
			one.isTold, names[one.why.Error()] = true, append(names[one.why.Error()], what)
			if one.isLimit {
				log.Warn("the worker takes no jobs of this queue without its limits", "queue", one.queue)
			}
		}
	}
	for why, some := range names {
		log.Warn("not in force: the worker works without these, and tries again", "declarations", some, "error", why)
	}
}

func (m *missing) retry(ctx context.Context) {
	// One refusal stands for the rest of its kind, so that a thousand schedules do not cost a thousand calls.
	still := map[[2]string]bool{}
	for _, one := range slices.Collect(maps.Values(m.refused)) {
		if kind := [2]string{one.queue, reason(one.why)}; !still[kind] {
			_ = m.store(ctx, one.declaration)
			still[kind] = m.refused[one.what] != nil
		}
	}
}

// renew is one round. The next send or receive creates a deleted queue again, but without its limits and schedules.
func (m *missing) renew(ctx context.Context) {
	queues := slices.Collect(maps.Keys(m.declared))
	for _, at := range rand.Perm(len(queues))[:min(len(queues), mostLooks)] {
		queue, known := queues[at], m.declared[queues[at]]
		switch present, err := m.idOf(ctx, queue); {
		case err != nil:
		case known.id == 0 || known.id == present:
			m.declared[queue] = declaredQueue{present, known.all}
		case m.declare(ctx, known.all) == nil:
			m.worker.config.Logger.Warn("the queue was deleted: the worker has declared it again", "queue", queue)
		}
	}
	m.tell()
	m.retry(ctx)
}

// keep does rounds until the worker stops.
func (m *missing) keep() {
	ctx, pause := m.worker.accepting, round
	if len(m.refused) > 0 {
		pause = time.Second
	}
	for ; len(m.refused)+len(m.declared) > 0 && sleep(ctx, pause); pause = min(2*pause, round) {
		m.renew(ctx)
	}
}

// forget leaves a queue to a newer release, with its jobs if its limits were refused.
func (m *missing) forget(queue string) {
	delete(m.declared, queue)
	maps.DeleteFunc(m.refused, func(_ string, one *refusedDeclaration) bool { return one.queue == queue })
}
