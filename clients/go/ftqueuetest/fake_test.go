package ftqueuetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/ftqueuetest"
)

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

func TestRunWaitsForASlowJobThatMakesRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fake, narrow := ftqueuetest.New(t), ftqueue.Queue("narrow")
		setPolicy(t, fake, "narrow", api.Policy{MaxItems: new(uint64(1))})
		must(fake.Client.Send(t.Context(), task.With(args{"slow"}, narrow), task.With(args{"first"})))
		worker := ftqueue.NewWorker(fake.Client, ftqueue.WorkerConfig{Queues: []string{"default", "narrow"}})
		task.Handle(worker, func(ctx context.Context, job *ftqueue.Job, a args) error {
			switch a.Name {
			case "slow":
				time.Sleep(10 * time.Second)
			case "first":
				job.Then(ctx, task.With(args{"second"}, narrow))
			}
			return nil
		})
		if fake.Run(worker); len(ftqueuetest.Sent(fake, task)) != 3 || len(fake.Jobs("narrow")) != 0 {
			t.Fatal(fake.Jobs("narrow"))
		}
	})
}

func TestRunFailsOnlyForAJobThatIsLeftWithAnError(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first  error
		option ftqueue.Option
		said   string
	}{
		"retry":          {errors.New("broken"), ftqueue.Priority(0), "job 1 of task task failed: broken"},
		"reject":         {ftqueue.Reject(errors.New("cancelled by the bank")), ftqueue.Priority(0), "cancelled by the bank"},
		"expiry":         {ftqueue.Snooze(time.Hour, "later"), ftqueue.TTL(time.Minute), "expired"},
		"wrapped snooze": {fmt.Errorf("wrapped: %w", ftqueue.Snooze(time.Hour, "later")), ftqueue.Priority(0), ""},
		"retry and wait": {ftqueue.Retry(0, errors.New("broken")), ftqueue.Priority(0), ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inner, runs := &failing{TB: t}, 0
			fake := ftqueuetest.New(inner)
			must(task.Send(t.Context(), fake.Client, args{}, c.option))
			run(fake, func(ctx context.Context, job *ftqueue.Job, _ args) error {
				if runs++; runs == 1 {
					return c.first
				}
				return ftqueue.Sleep(ctx, job, time.Hour)
			})
			if !strings.Contains(inner.said, c.said) || (inner.said == "") != (c.said == "") {
				t.Fatal(inner.said, fake.Jobs("default"))
			}
		})
	}
}

const day = 24 * time.Hour

func TestRunForPassesEachWaitOnTheWay(t *testing.T) {
	t.Parallel()
	fake, woken := ftqueuetest.New(t), 0
	worker := ftqueue.NewWorker(fake.Client, ftqueue.WorkerConfig{})
	task.Handle(worker, func(ctx context.Context, job *ftqueue.Job, _ args) error {
		for i, days := range []time.Duration{3, 4, 5} {
			if err := ftqueue.Sleep(ctx, job, days*day); err != nil {
				return err
			}
			woken = i + 1
		}
		return nil
	})
	must(task.Send(t.Context(), fake.Client, args{}))
	if fake.RunFor(worker, 12*day); woken != 3 || len(fake.Jobs("default")) != 0 {
		t.Fatal(woken, fake.Jobs("default"))
	}
	must(task.Send(t.Context(), fake.Client, args{}))
	if fake.RunFor(worker, 12*day-time.Millisecond); woken != 2 {
		t.Fatal(woken)
	}
	if fake.RunFor(worker, time.Nanosecond); woken != 3 {
		t.Fatal(woken)
	}
}

func TestRunForRunsEachFiringBeforeTheNext(t *testing.T) {
	t.Parallel()
	fake, runs := ftqueuetest.NewWith(t, shop), 0
	worker := ftqueue.NewWorker(fake.Client, ftqueue.WorkerConfig{})
	task.Handle(worker, func(context.Context, *ftqueue.Job, args) error { runs++; return nil })
	// With a key, a firing is skipped while the one before it waits.
	worker.Schedule("daily", "@daily", task.With(args{}, ftqueue.Key("k")))
	if fake.RunFor(worker, 3*day); runs != 3 {
		t.Fatal(runs)
	}
}

func TestRunForFailsForADeathOrAnErrorAtTheEndButNotForARetryThatSucceeds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first error
		fails bool
	}{
		"early retry": {ftqueue.Retry(time.Hour, errors.New("broken")), false},
		"late retry":  {ftqueue.Retry(2*day, errors.New("broken")), true},
		"death":       {ftqueue.Reject(errors.New("broken")), true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inner := &failing{TB: t}
			fake := ftqueuetest.New(inner)
			setPolicy(t, fake, "default", api.Policy{KeepDead: new(time.Hour)})
			must(task.Send(t.Context(), fake.Client, args{}))
			worker := ftqueue.NewWorker(fake.Client, ftqueue.WorkerConfig{})
			task.Handle(worker, func(_ context.Context, job *ftqueue.Job, _ args) error {
				if job.Attempts == 1 {
					return c.first
				}
				return nil
			})
			if fake.RunFor(worker, day); strings.Contains(inner.said, "broken") != c.fails {
				t.Fatal(inner.said)
			}
		})
	}
}

func TestSentHasEachJobOnceWhereverItIsNow(t *testing.T) {
	t.Parallel()
	fake := ftqueuetest.New(t)
	setPolicy(t, fake, "letters", api.Policy{})
	setPolicy(t, fake, "default", api.Policy{DeadQueue: new("letters")})
	// The long ones fill more than a page, and the server keeps their bodies on disk.
	long := args{strings.Repeat("x", 900<<10)}
	want := []args{{"done"}, {"dead"}, long, long, long, long, long, long}
	ids := must(task.SendMany(t.Context(), fake.Client, want[:5]))
	must(task.SendMany(t.Context(), fake.Client, want[5:], ftqueue.Delay(time.Hour)))
	worker := ftqueue.NewWorker(fake.Client, ftqueue.WorkerConfig{})
	task.Handle(worker, func(_ context.Context, _ *ftqueue.Job, a args) error {
		if a.Name == "dead" {
			return ftqueue.Reject(nil)
		}
		return nil
	})
	if err := worker.RunUntilEmpty(t.Context()); err != nil || len(fake.Jobs("letters")) != 1 {
		t.Fatal(err)
	}
	must(fake.Client.RetryFlow(t.Context(), task.ByID(ids[1])))
	if sent, left := ftqueuetest.Sent(fake, task), fake.Jobs("default"); !slices.Equal(sent, want) || len(left) != 4 || fake.Jobs("none") != nil {
		t.Fatalf("sent %.10q, and %d are left", sent, len(left))
	}
}
