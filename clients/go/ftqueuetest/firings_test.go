package ftqueuetest_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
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

func TestSchedulesFireAtTheTimesOfACluster(t *testing.T) {
	const layout, berlin = "2006-01-02 15:04", "CRON_TZ=Europe/Berlin "
	for _, c := range [][4]string{
		{"@every 7h", "2000-01-01 00:00", "2000-01-01 12:00", "01-01 01:00,01-01 08:00"},
		{"0/30 9 * * MON-FRI", "2000-01-01 00:00", "2000-01-04 09:00", "01-03 09:00,01-03 09:30,01-04 09:00"},
		{"0 0 L * *", "2000-01-31 00:00", "2000-03-30 00:00", "02-29 00:00"},
		{"0 0 * * MON#2,5L", "2000-01-01 00:00", "2000-02-01 00:00", "01-10 00:00,01-28 00:00"},
		{"0 0 4 * SUN", "2000-01-01 00:00", "2000-01-10 00:00", "01-02 00:00,01-04 00:00,01-09 00:00"},
		{"0 0 1-7 * */7", "2000-01-01 00:00", "2000-01-20 00:00", "01-02 00:00"},
		{berlin + "30 2 * * *", "2000-03-25 00:00", "2000-03-27 12:00", "03-25 01:30,03-26 01:00,03-27 00:30"},
		{berlin + "30 2 * * *", "2000-10-29 00:00", "2000-10-30 12:00", "10-29 00:30,10-30 01:30"},
		{berlin + "30 * * * *", "2000-10-29 00:00", "2000-10-29 03:00", "10-29 00:30,10-29 01:30,10-29 02:30"},
	} {
		// A bubble begins in 2000.
		synctest.Test(t, func(t *testing.T) {
			start, end := must(time.Parse(layout, c[1])), must(time.Parse(layout, c[2]))
			time.Sleep(time.Until(start))
			fake := ftqueuetest.NewWith(t, shop)
			must(fake.Client.API.SetSchedule(t.Context(), api.SetScheduleRequest{Schedule: &api.Schedule{Queue: "q", Name: "s", Cron: c[0]}}))
			fake.Advance(end.Sub(start))
			var times []string
			for _, job := range fake.Jobs("q") {
				times = append(times, job.DueTime.UTC().Format("01-02 15:04"))
			}
			if got := strings.Join(times, ","); got != c[3] {
				t.Error(c, got)
			}
		})
	}
}
