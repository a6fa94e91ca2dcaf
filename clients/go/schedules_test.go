package ftqueue_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"ftqueue"
)

func TestAnIntervalHasTheSpellingsOfADelayAndNoDrift(t *testing.T) {
	onBoth(t, func(s *site) {
		s = s.deploy()
		job := s.task("square", square).With(number{})
		stored := map[string]string{"300d": "7200h", "1d12h": "36h", "1 week 90 sec": "168h1m30s", "1.5H": "1h30m", "90m": "90m", "1month": "730h33m36s"}
		for spelling := range stored {
			s.worker.Schedule(spelling, "@every "+spelling, job)
		}
		s.is(s.worker.Declare(s.ctx), nil)
		s.equal(must(s.worker.Drift(s.ctx)), []string(nil))
		for _, schedule := range s.schedules() {
			s.equal(schedule.Cron, "@every "+stored[schedule.Name])
		}
		for _, spelling := range []string{"367d", "1M", "1.5s", "1 fortnight", "7"} {
			s.is(s.client.Schedule(s.ctx, "wrong", "@every "+spelling, job), ftqueue.ErrInvalidRequest)
		}
	})
}

func TestTheDueTimeOfAFiringIsInTheZoneOfItsSchedule(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		s = s.deploy()
		var times []string
		job := s.task("report", func(_ context.Context, job *ftqueue.Job, _ int) (int, error) {
			times = append(times, job.DueTime.Format("2 January 15:04 ")+job.DueTime.Location().String())
			return 0, nil
		}, ftqueue.Group("in order")).With(number{})
		s.worker.Schedule("declared", "CRON_TZ=Europe/Berlin 0 0 1 2 *", job)
		s.worker.Schedule("declared plain", "0 0 1 2 *", job)
		s.is(s.client.Schedule(s.ctx, "set", "TZ=asia/tokyo 0 0 1 2 *", job), nil)
		s.is(s.client.Schedule(s.ctx, "plain", "0 0 1 2 *", job), nil)
		s.drain()
		fake.Advance(time.Until(time.Now().UTC().AddDate(1, 0, 0)))
		s.drain()
		slices.Sort(times)
		s.equal(times, []string{"1 February 00:00 Asia/Tokyo", "1 February 00:00 Europe/Berlin", "1 February 00:00 UTC", "1 February 00:00 UTC"})
	})
}
