package ftqueue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"ftqueue/api"
)

// SetQueue declares settings of a queue, which the worker stores when it starts. It does not make the worker serve that queue.
// An operator's override holds against them. With [Config.App], a setting that a deploy drops returns to its earlier value.
//
// Call it before the worker runs. It panics if the request has more than Queue, Paused, LeaseDuration, MaxAttempts and Policy.
func (w *Worker) SetQueue(request api.SetQueueRequest) {
	r := request
	if !reflect.DeepEqual(r, api.SetQueueRequest{Queue: r.Queue, Paused: r.Paused, LeaseDuration: r.LeaseDuration, MaxAttempts: r.MaxAttempts, Policy: r.Policy}) {
		panic("ftqueue: a worker declares only Paused, LeaseDuration, MaxAttempts and Policy: use client.API.SetQueue for the rest")
	}
	if age := value(r.Policy).MaxAge; age != nil {
		w.client.maxAges.Store(r.Queue, *age)
	}
	merged := settings{}
	maps.Copy(merged, w.settings[r.Queue])
	maps.Copy(merged, settingsIn(r, false))
	w.settings[r.Queue] = merged
}

// Declare stores all that the worker would store at its start, and runs no job. It is the deploy step for workers with NoDeclare.
// Only this call takes back the attempts that a task no longer asks for. It warns for the last time of a task that seems renamed, or has moved.
// With [Config.App], it also deletes the schedules of its queues that any worker once declared, and this one does not.
func (w *Worker) Declare(ctx context.Context) error {
	if err := w.checkName(); err != nil {
		return err
	}
	notes := newRegister(w.client)
	var all []declaration
	for _, queue := range w.claims() {
		all = append(all, w.declarationsOf(queue, func(ctx context.Context) error { return notes.rememberIfKept(ctx, queue, w.settings[queue]) })...)
		if w.client.config.App != "" {
			all = append(all, declaration{store: func(ctx context.Context) error { return w.prune(ctx, queue) }})
			all = append(all, w.keyedSchedules(queue)...)
		}
	}
	for queue, wanted := range w.taskRules(true) {
		all = append(all, declaration{store: func(ctx context.Context) error {
			present, _ := w.client.API.GetQueue(ctx, api.GetQueueRequest{Queue: queue})
			return w.setTaskRules(ctx, queue, wanted, present)
		}})
	}
	for _, one := range all {
		if err := one.store(ctx); err != nil {
			return err
		}
	}
	w.noteRenames(ctx, true)
	w.tellShared(ctx)
	return nil
}

func (w *Worker) checkName() error {
	declares := func(queue string) bool { return len(w.schedules[queue])+len(w.patterns(queue)) > 0 }
	if w.client.config.App == "" && slices.ContainsFunc(w.claims(), declares) {
		return errors.New("ftqueue: an app with schedules or topics needs a name, so that a deploy removes old ones: set Config.App")
	}
	return nil
}

// served returns the queues that the worker takes jobs from.
func (w *Worker) served() []string {
	queues := slices.Clone(w.config.Queues)
	for _, h := range w.handlers {
		if len(w.config.Queues) == 0 && !slices.Contains(queues, h.defaults.Queue) {
			queues = append(queues, h.defaults.Queue)
		}
	}
	return queues
}

// claims returns the queues that it serves or declares anything for, in order.
func (w *Worker) claims() []string {
	queues := slices.AppendSeq(slices.AppendSeq(w.served(), maps.Keys(w.settings)), maps.Keys(w.schedules))
	for _, h := range w.handlers {
		if len(w.patterns(h.defaults.Queue)) > 0 {
			queues = append(queues, h.defaults.Queue)
		}
	}
	slices.Sort(queues)
	return slices.Compact(queues)
}

func (w *Worker) patterns(queue string) []string {
	patterns := []string{}
	// Workers of a named app must agree on a queue, also if only some of them serve it.
	if w.client.config.App == "" && len(w.config.Queues) > 0 && !slices.Contains(w.config.Queues, queue) {
		return patterns
	}
	for _, h := range w.handlers {
		if h.defaults.Queue == queue {
			patterns = append(patterns, h.topics...)
		}
	}
	slices.Sort(patterns)
	return slices.Compact(patterns)
}

// A declaration is something that a worker stores before its first job.
type declaration struct {
	queue, what string
	store       func(context.Context) error
	// Without it, the queue's jobs could run too fast or too often.
	isLimit bool
}

// declarationsOf returns a queue's settings, subscriptions and schedules, in that order. beforeSettings can be nil.
func (w *Worker) declarationsOf(queue string, beforeSettings func(context.Context) error) (all []declaration) {
	if wanted, has := w.settings[queue]; has {
		all = append(all, declaration{queue, "the settings of " + queue, func(ctx context.Context) error {
			if beforeSettings != nil {
				if err := beforeSettings(ctx); err != nil {
					return err
				}
			}
			return w.storeSettings(ctx, queue)
		}, wanted.hasLimit()})
	}
	for _, pattern := range w.patterns(queue) {
		all = append(all, declaration{queue: queue, what: subscriptionName(queue, pattern), store: func(ctx context.Context) error {
			_, err := w.client.API.Subscribe(ctx, api.SubscribeRequest{Subscription: &api.Subscription{Queue: queue, Pattern: pattern}})
			return err
		}})
	}
	return append(all, w.scheduleDeclarations(queue, w.schedules[queue])...)
}

func subscriptionName(queue, pattern string) string {
	return fmt.Sprintf("the subscription %s of %s", pattern, queue)
}

func (w *Worker) storeSettings(ctx context.Context, queue string) error {
	request, err := w.settings[queue].request(queue)
	if err != nil {
		return err
	}
	response, err := w.client.API.SetQueue(ctx, request)
	if err != nil {
		return err
	}
	// Without its dead-letter queue, a job would stay dead in its own.
	if letters := value(request.Policy.DeadQueue); letters != "" {
		if _, err := w.client.API.SetQueue(ctx, api.SetQueueRequest{Queue: letters}); unless(err, ErrDenied, ErrFull) != nil {
			return err
		}
	}
	overridden, _ := w.settingsDrift(response.Queue)
	for _, line := range overridden {
		w.config.Logger.Info(line)
	}
	return nil
}
