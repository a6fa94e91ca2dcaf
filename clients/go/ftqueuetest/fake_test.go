package ftqueuetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/ftqueuetest"
)

// tests/scripted/go/test_fakes.py compares each setting and option with a cluster. These tests add a worker.

type args struct{ Name string }

var task = ftqueue.NewTask[args]("task")

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func setPolicy(t *testing.T, fake *ftqueuetest.Fake, queue string, policy api.Policy) {
	must(fake.Client.API.SetQueue(t.Context(), api.SetQueueRequest{Queue: queue, Policy: &policy}))
}

func run(fake *ftqueuetest.Fake, handler func(context.Context, *ftqueue.Job, args) error) {
	worker := ftqueue.NewWorker(fake.Client, ftqueue.WorkerConfig{Concurrency: 1})
	task.Handle(worker, handler)
	fake.Run(worker)
}

func TestARatePerGroupFollowsTheClock(t *testing.T) {
	fake := ftqueuetest.New(t)
	setPolicy(t, fake, "default", api.Policy{RatePerGroup: &api.Rate{Count: 1, Period: new(time.Hour)}})
	for _, name := range []string{"ada", "ada", "bob"} {
		must(task.Send(t.Context(), fake.Client, args{name}, ftqueue.Group(name)))
	}
	var ran []string
	for _, pause := range []time.Duration{0, time.Hour - time.Second, time.Second} {
		fake.Advance(pause)
		run(fake, func(_ context.Context, _ *ftqueue.Job, a args) error { ran = append(ran, a.Name); return nil })
		ran = append(ran, "|")
	}
	if !slices.Equal(ran, []string{"ada", "bob", "|", "|", "ada", "|"}) {
		t.Fatal(ran)
	}
}

func TestACancelStopsARunningJobAndFailsNoTest(t *testing.T) {
	fake := ftqueuetest.New(t)
	id := must(task.Send(t.Context(), fake.Client, args{}))
	var cause error
	run(fake, func(ctx context.Context, _ *ftqueue.Job, _ args) error {
		must(fake.Client.API.ChangeItems(ctx, api.ChangeItemsRequest{Queue: "default", Action: api.ActionCancel, IDs: []uint64{id}}))
		select {
		case <-ctx.Done():
		case <-time.After(90 * time.Second):
		}
		cause = context.Cause(ctx)
		return cause
	})
	if status := must(task.Status(t.Context(), fake.Client, id)); status.Error != "cancelled" || !errors.Is(cause, ftqueue.ErrCancelled) {
		t.Fatal(status, cause)
	}
}

// A failing test notes its failures, and goes on.
type failing struct {
	testing.TB
	said string
}

func (f *failing) Fatal(args ...any) { f.said += fmt.Sprint(args...) }

func (f *failing) Fatalf(format string, args ...any) { f.said += fmt.Sprintf(format, args...) }

func TestRunFailsForADeadLetterAndForAQueueThatStaysFull(t *testing.T) {
	for wanted, ending := range map[string]error{"broken": errors.New("broken"), "QUEUE_AT_LIMIT": nil} {
		inner := &failing{TB: t}
		fake := ftqueuetest.New(inner)
		setPolicy(t, fake, "other", api.Policy{MaxItems: new(uint64(1))})
		must(fake.Client.API.SetQueue(t.Context(), api.SetQueueRequest{Queue: "default", MaxAttempts: new(uint32(1)), Policy: &api.Policy{DeadQueue: new("other")}}))
		must(task.Send(t.Context(), fake.Client, args{}))
		run(fake, func(ctx context.Context, job *ftqueue.Job, _ args) error {
			job.Then(ctx, task.With(args{}, ftqueue.Queue("other")), task.With(args{}, ftqueue.Queue("other")))
			return ending
		})
		if !strings.Contains(inner.said, wanted) || (ending != nil && len(fake.Jobs("other")) != 1) {
			t.Fatal(wanted, inner.said, fake.Jobs("other"))
		}
	}
}

func TestAReplacedChildCountsAsSkippedUnlessItWasDead(t *testing.T) {
	for _, state := range []string{"waiting", "running", "dead"} {
		fake, index := ftqueuetest.New(t), task.Using(ftqueue.Key("same"), ftqueue.Replace())
		id := must(task.Send(t.Context(), fake.Client, args{"parent"}))
		worker := ftqueue.NewWorker(fake.Client, ftqueue.WorkerConfig{Concurrency: 1})
		task.Handle(worker, func(ctx context.Context, job *ftqueue.Job, a args) error {
			switch a.Name {
			case "parent":
				if err := ftqueue.Spawn(ctx, job, "all", index.Each([]args{{state}})); err != nil {
					return err
				}
				// It expects a result, so it stays to show its counts.
				_, err := ftqueue.Join[int](ctx, job)
				return err
			case "dead":
				return ftqueue.Reject(errors.New("broken"))
			case "running":
				must(index.Send(ctx, fake.Client, args{}))
			}
			return ftqueue.Snooze(time.Hour, "later")
		})
		_ = worker.RunUntilEmpty(t.Context())
		newer := must(index.Send(t.Context(), fake.Client, args{}))
		if children := must(task.Status(t.Context(), fake.Client, id)).Children; newer == 0 || children.Skipped+children.Removed != 1 || (children.Removed == 1) != (state == "dead") {
			t.Errorf("%s: the newer job has the id %d, and the children are %+v", state, newer, children)
		}
	}
}
