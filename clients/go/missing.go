package ftqueue

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// missing has the declarations for which the cluster has no room, by name. A worker works without them, and tries them again.
// One goroutine uses it at a time.
type missing struct {
	worker  *Worker
	refused map[string]*refusedDeclaration
}

type refusedDeclaration struct {
	declaration
	why    error
	isTold bool
}

// declare stores what the worker needs before its first job. The function that it returns goes on with that until the worker stops.
// canNote is false if it declares nothing, or cannot use the register.
func (w *Worker) declare() (keep func(), canNote bool, err error) {
	m := &missing{w, map[string]*refusedDeclaration{}}
	w.update(func() { clear(w.withheld) })
	all := w.resultsQueues()
	keep = m.keep
	switch {
	case w.config.NoDeclare:
	case w.client.config.App != "":
		r := newRelease(w, m)
		keep, err = r.keep, w.persist(w.accepting, r.begin)
		canNote = !r.isAlone && r.failure == ""
	default:
		all, canNote = append(all, w.allDeclarations()...), true
	}
	if err == nil {
		err = w.persist(w.accepting, func() error { return m.store(w.accepting, all...) })
	}
	m.tell()
	return keep, canNote, err
}

func (w *Worker) allDeclarations() (all []declaration) {
	for _, queue := range w.claims() {
		all = append(all, w.declarationsOf(queue, nil)...)
	}
	return all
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

// keep tries until all are stored, or the worker stops.
func (m *missing) keep() {
	ctx := m.worker.accepting
	for pause := time.Second; len(m.refused) > 0 && sleep(ctx, pause); pause = min(2*pause, 30*time.Second) {
		m.retry(ctx)
	}
}

// forget leaves a queue to a newer release, with its jobs if its limits were refused.
func (m *missing) forget(queue string) {
	maps.DeleteFunc(m.refused, func(_ string, one *refusedDeclaration) bool { return one.queue == queue })
}
