package ftqueue_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

var amount = ftqueue.NewSignal[int]("amount")

func (s *site) retryNow(id uint64) {
	must(s.client.API.ChangeItems(s.ctx, api.ChangeItemsRequest{Queue: s.queue, Action: api.ActionRetryNow, IDs: []uint64{id}}))
}

func TestSignalsCountOnceEarlyOrLateAndOneThatDoesNotFitIsPassedOver(t *testing.T) {
	onBoth(t, func(s *site) {
		child := s.task("square", square)
		order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (sum int, err error) {
			err = ftqueue.Spawn(ctx, job, "beside", child.Each(numbers(1)))
			for round := 0; round < 2 && err == nil; round++ {
				var n int
				n, err = amount.Wait(ctx, job, time.Hour)
				sum = 10*sum + n
			}
			return sum, err
		}, keep)
		key := ftqueue.Key(fmt.Sprintf("%0200d", 0))
		id := s.send(order, 0, key)
		for range 2 {
			s.equal(must(amount.Send(s.ctx, s.client, order.ByID(id), 1, ftqueue.IdempotencyKey(fmt.Sprintf("%070d", 0)))), false)
		}
		s.drain()
		before := must(order.StatusByKey(s.ctx, s.client, fmt.Sprintf("%0200d", 0)))
		s.equal([]any{before.State, before.Signal, time.Until(before.Until).Round(time.Hour)}, []any{"waiting", "amount", time.Hour})

		must(ftqueue.NewSignal[string]("amount").Send(s.ctx, s.client, order.ByID(id), "many"))
		s.drain()
		s.isOffered(id, `the signal "amount" does not fit: json: cannot unmarshal string`)
		s.equal(s.job(id).Saved.WaitFor.EndTime, before.Until)

		// The misfit has ended the cluster's wait.
		s.equal(must(amount.Send(s.ctx, s.client, order.ByKey(fmt.Sprintf("%0200d", 0)), 2)), false)
		s.retryNow(id)
		s.drain()
		s.equal(must(order.Result(s.ctx, s.client, id)), 12)
		s.is(failure(amount.Send(s.ctx, s.client, order.ByID(id), 3)), ftqueue.ErrNotFound)
		s.is(failure(amount.Send(s.ctx, s.client, order.ByID(0), 3)), ftqueue.ErrInvalidRequest)
	})
}

func TestSignalThatDoesNotFitWaitsForTheCodeOfTheNextDeploy(t *testing.T) {
	onBoth(t, func(s *site) {
		var isDeployed atomic.Bool
		text := ftqueue.NewSignal[string]("amount")
		order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			if !isDeployed.Load() {
				return amount.Wait(ctx, job, time.Hour)
			}
			got, err := text.Wait(ctx, job, time.Hour)
			return len(got), err
		}, keep, ftqueue.MaxAttempts(1))
		id := s.send(order, 0)
		must(text.Send(s.ctx, s.client, order.ByID(id), "partly"))
		s.drain()
		s.isOffered(id, `waits for a worker with other code: the signal "amount" does not fit`)
		isDeployed.Store(true)
		s.retryNow(id)
		s.drain()
		s.equal(must(order.Result(s.ctx, s.client, id)), len("partly"))
	})
}

func TestSignalThatDoesNotFitIsDroppedAfterAnHourOrAtTheDeadline(t *testing.T) {
	for timeout, then := range map[time.Duration]string{ftqueue.NoTimeout: "waiting", 30 * time.Minute: "done"} {
		t.Run(then, func(t *testing.T) {
			s, fake := onFake(t)
			order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
				if n, err := amount.Wait(ctx, job, timeout); !errors.Is(err, ftqueue.ErrNoSignal) {
					return n, err
				}
				return 0, nil
			}, keep)
			id := s.send(order, 0)
			must(ftqueue.NewSignal[any]("amount").Send(s.ctx, s.client, order.ByID(id), nil))
			s.drain()
			fake.Advance(min(timeout, time.Hour) - time.Minute)
			s.drain()
			s.isOffered(id, "it has no value, but needs one of the type int")
			s.equal(len(s.job(id).Saved.Signals), 1)
			fake.Advance(time.Minute)
			s.drain()
			s.equal(fmt.Sprint(must(order.Status(s.ctx, s.client, id)).State), then)
		})
	}
}

func TestSignalThatComesAfterTheTimeoutIsForTheNextWait(t *testing.T) {
	s, fake := onFake(t)
	order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		if n, err := amount.Wait(ctx, job, 2*time.Hour); !errors.Is(err, ftqueue.ErrNoSignal) {
			return -n, err
		}
		if err := ftqueue.Sleep(ctx, job, time.Minute); err != nil {
			return 0, err
		}
		return amount.Wait(ctx, job, ftqueue.NoTimeout)
	}, keep, ftqueue.MaxAttempts(1))
	id := s.send(order, 0)
	must(ftqueue.NewSignal[string]("amount").Send(s.ctx, s.client, order.ByID(id), "dropped"))
	for range 2 {
		s.drain()
		fake.Advance(time.Hour)
	}
	s.equal(must(amount.Send(s.ctx, s.client, order.ByID(id), 7)), false)
	fake.Run(s.worker)
	status := must(order.Status(s.ctx, s.client, id))
	s.equal([]any{status.State, time.Until(status.Until).Round(time.Minute)}, []any{"delayed", time.Minute})
	fake.Advance(time.Minute)
	fake.Run(s.worker)
	s.equal(must(order.Result(s.ctx, s.client, id)), 7)
}

func TestRetryAfterATimeoutWaitsAgainAndASignalWithoutAValueIsNoAnswer(t *testing.T) {
	onBoth(t, func(s *site) {
		timeout := time.Duration(0)
		order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			job.Then(ctx, ftqueue.Event("asked", number{}))
			return amount.Wait(ctx, job, timeout)
		}, keep)
		id := s.send(order, 0)
		state := func() string { s.drain(); return must(order.Status(s.ctx, s.client, id)).State }
		for state() != "dead" {
			time.Sleep(10 * time.Millisecond)
		}
		timeout = time.Hour
		must(s.client.RetryFlow(s.ctx, order.ByID(id)))
		s.equal(state(), "waiting")
		must(ftqueue.NewSignal[any]("amount").Send(s.ctx, s.client, order.ByID(id), nil))
		s.drain()
		s.isOffered(id, "it has no value")
		must(amount.Send(s.ctx, s.client, order.ByID(id), 7))
		s.retryNow(id)
		s.drain()
		s.equal(must(order.Result(s.ctx, s.client, id)), 7)
		s.has(s.log.String(), "follow-ups only when it is done")
	})
}

func TestWaitForAnyGivesEachValueTheTypeOfItsSignal(t *testing.T) {
	s, fake := onFake(t)
	cancelled := ftqueue.NewSignal[string]("cancelled")
	signals := []ftqueue.AnySignal{amount, cancelled}
	var got []any
	order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		for got = nil; ; {
			name, value, err := ftqueue.WaitForAny(ctx, job, day, signals...)
			if err != nil {
				return 0, err
			}
			got = append(got, name, value)
		}
	})
	id := s.send(order, 0)
	must(cancelled.Send(s.ctx, s.client, order.ByID(id), "too dear"))
	s.drain()
	s.equal(must(amount.Send(s.ctx, s.client, order.ByID(id), 7)), true)
	s.drain()
	s.equal(got, []any{"cancelled", "too dear", "amount", 7})

	signals = signals[:1]
	fake.Advance(day)
	s.drain()
	s.isOffered(id, `it has read the signal "cancelled"`)
	signals = signals[:2]
	fake.Advance(time.Minute)
	s.isDeadAfterwards(id, "timed out")
	signals = nil
	s.isDeadAfterwards(s.send(order, 0), "1 to 8 signals")
}

func TestSleepUntilFollowsTheClockOfAFake(t *testing.T) {
	s, fake := onFake(t)
	end := time.Now().Add(400 * day)
	fake.Advance(390 * day)
	trial := s.task("trial", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		return 0, errors.Join(ftqueue.SleepUntil(ctx, job, time.Time{}), ftqueue.SleepUntil(ctx, job, end))
	})
	s.send(trial, 0)
	fake.RunFor(s.worker, 10*day-time.Hour)
	s.equal(len(fake.Jobs(s.queue)), 1)
	fake.RunFor(s.worker, 2*time.Hour)
	s.equal(len(fake.Jobs(s.queue)), 0)
	end = end.Add(400 * day)
	s.isDeadAfterwards(s.send(trial, 0), "366")
}

func TestADeadlineAroundAWaitIsRefusedUnlessTheWaitEndsFirst(t *testing.T) {
	s, _ := onFake(t)
	// Neither this deadline nor the time limit is the function's.
	s.configure(ftqueue.WorkerConfig{TimeLimit: 3 * time.Hour, Middleware: []ftqueue.Middleware{func(ctx context.Context, _ *ftqueue.Job, next func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Hour)
		defer cancel()
		return next(ctx)
	}}})
	child := ftqueue.NewResultTask[number, int]("child", ftqueue.Queue("elsewhere"))
	for name, c := range map[string]struct {
		call      func(context.Context, *ftqueue.Job) error
		isRefused bool
	}{
		"for ever": {func(ctx context.Context, job *ftqueue.Job) error {
			return failure(amount.Wait(ctx, job, ftqueue.NoTimeout))
		}, true},
		"longer": {func(ctx context.Context, job *ftqueue.Job) error { return ftqueue.Sleep(ctx, job, day) }, true},
		"later": {func(ctx context.Context, job *ftqueue.Job) error {
			return ftqueue.SleepUntil(ctx, job, time.Now().Add(day))
		}, true},
		"join": {func(ctx context.Context, job *ftqueue.Job) error {
			return failure(child.FanOut(ctx, job, "all", numbers(1)))
		}, true},
		"as long": {func(ctx context.Context, job *ftqueue.Job) error { return failure(amount.Wait(ctx, job, time.Hour)) }, false},
		"shorter": {func(ctx context.Context, job *ftqueue.Job) error { return ftqueue.Sleep(ctx, job, time.Minute) }, false},
	} {
		task := s.task(name, func(ctx context.Context, job *ftqueue.Job, hasTimeout int) (int, error) {
			if hasTimeout == 1 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, time.Hour)
				defer cancel()
			}
			return 0, c.call(ctx, job)
		})
		plain, timed := s.send(task, 0), s.send(task, 1)
		s.drain()
		s.equal([]any{name, s.job(plain).LastError, s.job(timed).LastError != ""}, []any{name, "", c.isRefused})
		if c.isRefused {
			s.isOffered(timed, "the deadline of its context cannot hold")
		}
	}
}
