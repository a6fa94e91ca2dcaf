package ftqueue

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ftqueue/api"
)

// A declaration is something that a worker stores before its first job.
type declaration struct {
	what  string
	store func() error
}

// declare stores what the tasks need. It returns the worker's queues, and the declarations for which the cluster has no room.
func (w *Worker) declare() (queues []string, missing []declaration, _ error) {
	queues = slices.Clone(w.config.Queues)
	// By the cluster's reason.
	refused := map[string][]string{}
	for _, h := range w.handlers {
		if queue := h.defaults.Queue; !slices.Contains(queues, queue) {
			if len(w.config.Queues) > 0 {
				continue
			}
			queues = append(queues, queue)
		}
		for _, one := range w.declarationsOf(h) {
			switch err := w.persist(w.accepting, one.store); {
			case err != nil && !errors.Is(err, ErrFull):
				return nil, nil, err
			case err != nil && !slices.Contains(refused[err.Error()], one.what):
				missing, refused[err.Error()] = append(missing, one), append(refused[err.Error()], one.what)
			}
		}
	}
	for why, names := range refused {
		w.config.Logger.Warn("not in force: the worker works without these, and tries again", "declarations", names, "error", why)
	}
	return queues, missing, nil
}

func (w *Worker) declarationsOf(h *handler) []declaration {
	ctx, queue := w.accepting, h.defaults.Queue
	all := []declaration{{"the results queue of " + queue, func() error { return w.bounds.check(ctx, w.client, queue, h.keepResult) }}}
	if w.config.NoDeclare {
		return all
	}
	for _, pattern := range h.topics {
		all = append(all, declaration{fmt.Sprintf("the subscription %s of %s", pattern, queue), func() error {
			subscribed, err := w.client.API.Subscribe(ctx, api.SubscribeRequest{Subscription: &api.Subscription{Queue: queue, Pattern: pattern}})
			if err == nil && subscribed.Warning != "" {
				w.config.Logger.Warn("doubtful topic pattern", "task", h.defaults.Task, "warning", subscribed.Warning)
			}
			return err
		}})
	}
	return all
}

// keepDeclaring tries until all are stored, or the worker stops.
func (w *Worker) keepDeclaring(missing []declaration) {
	for pause := time.Second; len(missing) > 0 && sleep(w.accepting, pause); pause = min(2*pause, 30*time.Second) {
		missing = slices.DeleteFunc(missing, func(one declaration) bool {
			err := one.store()
			if err == nil {
				w.config.Logger.Info("now in force", "declaration", one.what)
			}
			return err == nil
		})
	}
}
