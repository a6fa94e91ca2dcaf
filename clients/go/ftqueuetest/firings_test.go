package ftqueuetest_test

import (
	"context"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/ftqueuetest"
)

var shop = ftqueue.Config{App: "shop"}

func TestTheClockFiresSchedules(t *testing.T) {
	for _, c := range []struct {
		options []ftqueue.Option
		runs    int
	}{{nil, 6}, {[]ftqueue.Option{ftqueue.Key("k")}, 1}} {
		fake, runs := ftqueuetest.NewWith(t, shop), 0
		worker := ftqueue.NewWorker(fake.Client, ftqueue.WorkerConfig{Concurrency: 1})
		task.Handle(worker, func(context.Context, *ftqueue.Job, args) error { runs++; return nil })
		worker.Schedule("often", "@every 10s", task.With(args{}, c.options...))
		fake.Run(worker)
		fake.Advance(time.Minute)
		if fake.Run(worker); runs != c.runs {
			t.Error(runs, c)
		}
	}
}

func TestAKeptKeySkipsNoFiringOnceItsJobHasEnded(t *testing.T) {
	fake, runs := ftqueuetest.NewWith(t, shop), 0
	worker := ftqueue.NewWorker(fake.Client, ftqueue.WorkerConfig{Concurrency: 1})
	task.Handle(worker, func(context.Context, *ftqueue.Job, args) error { runs++; return nil })
	worker.SetQueue(api.SetQueueRequest{Queue: "default", Policy: &api.Policy{KeepKeys: new(24 * time.Hour)}})
	worker.Schedule("often", "@every 10s", task.With(args{}, ftqueue.Key("k"), ftqueue.Queue("default")))
	fake.Run(worker)
	for range 3 {
		fake.Advance(time.Minute)
		fake.Run(worker)
	}
	if runs != 3 {
		t.Error(runs)
	}
}

func TestALongAdvanceFiresOnlyTheLastTimes(t *testing.T) {
	for _, cron := range []string{"@every 1s", "* * * * *"} {
		fake := ftqueuetest.NewWith(t, shop)
		must(fake.Client.API.SetSchedule(t.Context(), api.SetScheduleRequest{Schedule: &api.Schedule{Queue: "q", Name: "s", Cron: cron}}))
		fake.Advance(24 * time.Hour)
		if jobs := fake.Jobs("q"); len(jobs) != 100 || time.Until(jobs[0].DueTime) < 21*time.Hour {
			t.Error(cron, len(jobs))
		}
	}
}
