package ftqueue_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

// rewrite changes the checkpoint of the next ready job, as if another program had written it.
func (s *site) rewrite(pattern, replacement string) {
	job := must(s.client.API.Receive(s.ctx, api.ReceiveRequest{Queues: []string{s.queue}})).Items[0]
	changed := regexp.MustCompile(pattern).ReplaceAll(job.Saved.Checkpoint, []byte(replacement))
	must(s.client.API.Save(s.ctx, api.SaveRequest{Lease: job.Lease, Version: job.Saved.Version + 1, Checkpoint: &changed, Wait: new(uint64(1000))}))
}

func TestDeployThatChangesOnlyTheFormOfAnInputLetsItsFlowsGoOn(t *testing.T) {
	const first = `{"to": {"name": "ada", "age": 0}, "tags": ["a", "b"], "old": 1}`
	for name, c := range map[string]struct{ later, drop, wanted string }{
		"order":        {later: `{"old": 1, "tags": ["b", "a"], "to": {"age": 0, "name": "ada"}}`},
		"fields":       {later: `{"to": {"name": "ada", "title": "Dr"}, "tags": ["a", "b"], "new": [1]}`},
		"no hashes":    {later: `{"new": 1}`, drop: `,"head_fields":{.*?}`},
		"value":        {later: strings.Replace(first, "0", "1", 1), wanted: `input differs from that of an earlier run, in the field "to.age"`},
		"list":         {later: strings.Replace(first, `"b"`, `"c"`, 1), wanted: `"tags[]"`},
		"emptied list": {later: strings.Replace(first, `"a", "b"`, ``, 1), wanted: `"tags"`},
	} {
		t.Run(name, func(t *testing.T) {
			s, fake := onFake(t)
			args, child := first, ftqueue.NewTask[json.RawMessage]("child", ftqueue.Queue("elsewhere"))
			id := s.send(s.task("parent", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
				err := ftqueue.Spawn(ctx, job, "parts", child.Each([]json.RawMessage{[]byte(args)}))
				return 0, errors.Join(err, ftqueue.Snooze(time.Hour, "has passed"))
			}), 0)
			s.drain()
			fake.Advance(time.Hour)
			s.rewrite(c.drop, "")
			args = c.later
			if s.drain(); c.wanted == "" {
				s.isOffered(id, "has passed")
			} else {
				s.isOffered(id, c.wanted)
			}
		})
	}
}

func TestDeployLeavesAJobToOtherCodeForAsLongAsItTakes(t *testing.T) {
	s, fake := onFake(t)
	addsStep := false
	order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		if addsStep {
			_, _ = ftqueue.Step(ctx, job, "sms", func() (int, error) { return 0, nil })
		}
		if _, err := amount.Wait(ctx, job, time.Hour); !errors.Is(err, ftqueue.ErrNoSignal) {
			return 0, err
		}
		return 0, ftqueue.Snooze(time.Minute, "has timed out")
	})
	id := s.send(order, 0)
	run := func(isNew bool, after time.Duration) {
		addsStep = isNew
		fake.Advance(after)
		s.drain()
	}
	run(false, 0)
	saved := s.job(id).Saved.Version
	for range 3 {
		run(true, day)
		s.isOffered(id, `waits for a worker with other code: this run calls step "sms" where an earlier run called wait`)
	}
	s.has(s.job(id).LastError, `if job.Added("sms")`)
	s.equal([]any{s.job(id).Saved.Version, strings.Count(s.log.String(), "does not count")}, []any{saved, 1})
	run(false, time.Minute)
	s.isOffered(id, "has timed out")
}

func TestAParentWaitsForCodeThatCanReadItsChildsResult(t *testing.T) {
	s, fake := onFake(t)
	isNew := false
	price := ftqueue.NewResultTask[number, float64]("price", ftqueue.Queue(s.queue))
	price.Handle(s.worker, func(context.Context, *ftqueue.Job, number) (float64, error) { return 1.5, nil })
	id := s.send(s.task("book", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		err := ftqueue.Spawn(ctx, job, "prices", price.Each([]number{{1}}))
		if err == nil && isNew {
			_, err = ftqueue.Join[float64](ctx, job)
		} else if err == nil {
			_, err = ftqueue.Join[int](ctx, job)
		}
		return 0, cmp.Or(err, ftqueue.Snooze(time.Hour, "has passed"))
	}), 0)
	s.drain()
	s.isOffered(id, "waits for a worker with other code: the result of child 0 does not fit")
	isNew = true
	fake.Advance(time.Minute)
	s.drain()
	s.isOffered(id, "has passed")
}

func TestAFlowThatWakesAfterDaysStillWaitsForItsTask(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		id := s.send(s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			return amount.Wait(ctx, job, 100*time.Hour)
		}), 0)
		s.drain()
		time.Sleep(48 * time.Hour)
		older := s.with(ftqueue.Config{})
		order := ftqueue.NewTask[number]("order", ftqueue.Queue(s.queue))
		older.task("other", func(context.Context, *ftqueue.Job, int) (int, error) { return 0, nil })
		must(amount.Send(s.ctx, s.client, order.ByID(id), 1))
		older.drain()
		older.isOffered(id, "has no task")
	})
}

func TestStepsResetTheAttemptsAndAShutdownLeavesBeforeTheNextOne(t *testing.T) {
	onBoth(t, func(s *site) {
		running, stop := context.WithCancel(s.ctx)
		defer stop()
		var calls []int
		long := s.task("long", func(ctx context.Context, job *ftqueue.Job, _ int) (_ int, err error) {
			for n := 0; n < 4 && err == nil; n++ {
				_, err = ftqueue.Step(ctx, job, fmt.Sprint(n), func() (time.Time, error) {
					isFirst := !slices.Contains(calls, n)
					if calls = append(calls, n); isFirst {
						return time.Time{}, ftqueue.Retry(0, errors.New("busy"))
					}
					if n == 2 {
						stop()
					}
					return time.Now(), nil
				})
			}
			return 1, err
		}, keep, ftqueue.MaxAttempts(2))
		id := s.send(long, 0)
		s.is(s.worker.RunUntilEmpty(running), nil)
		s.equal([]any{calls, s.job(id).Attempts, s.job(id).LastError}, []any{[]int{0, 0, 1, 1, 2, 2}, uint32(0), ""})
		s.drain()
		s.equal(must(long.Result(s.ctx, s.client, id)), 1)
	})
}

func TestAStepThatAShutdownPreventsReturnsAnErrorThatIsNoOutcome(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(step func() error) error{
		"directly": func(step func() error) error { return step() },
		"in a goroutine": func(step func() error) error {
			done := make(chan error)
			go func() { done <- step() }()
			return <-done
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(s *site, _ *proxy) {
				var seen error
				s.configure(ftqueue.WorkerConfig{Middleware: []ftqueue.Middleware{func(ctx context.Context, _ *ftqueue.Job, next func(context.Context) error) error {
					seen = next(ctx)
					return seen
				}}})
				running, stop := context.WithCancel(s.ctx)
				defer stop()
				var b books
				var stock sync.Mutex
				ship := func(ctx context.Context, job *ftqueue.Job) (err error) {
					defer func() {
						if err == nil {
							b.note("commit")
						}
					}()
					stock.Lock()
					err = b.step(ctx, job, "ship", nil)
					stock.Unlock()
					return err
				}
				id := s.send(s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
					must(ftqueue.Step(ctx, job, "charge", func() (int, error) { stop(); return 0, nil }))
					if err := call(func() error { return ship(ctx, job) }); err != nil {
						s.equal([]any{errors.Is(err, ftqueue.ErrStopped), ftqueue.IsFailure(err), ctx.Err()}, []any{true, false, nil})
						return 0, ftqueue.Reject(b.step(ctx, job, "refund", nil))
					}
					return 0, nil
				}), 0)
				s.is(s.worker.RunUntilEmpty(running), nil)
				s.equal([]any{s.job(id).State, s.job(id).Attempts, s.job(id).LastError}, []any{api.StateReady, uint32(0), ""})
				s.equal([]bool{errors.Is(seen, ftqueue.ErrStopped), ftqueue.IsFailure(seen)}, []bool{true, false})
				s.equal([]any{b.take(), regexp.MustCompile("WARN|ERROR").FindString(s.log.String())}, []any{[]string(nil), ""})
				if !stock.TryLock() {
					s.Fatal("the mutex is still locked")
				}
				stock.Unlock()
				s.drain()
				s.equal(b.take(), []string{"ship", "commit"})
			})
		})
	}
}

func TestAShutdownThatEndsASubprocessCostsNoAttempt(t *testing.T) {
	for _, c := range []struct {
		script, format string
		stops          bool
		attempts       uint32
		want           api.State
	}{
		{"kill $$", "%v", true, 3, api.StateReady},
		{"exit 255", "%w", true, 3, api.StateReady},
		{"true", "%v", true, 3, api.StateDead},
		{"kill $$", "%w", false, 3, api.StateDead},
		{"kill $$", "%w", true, 1, api.StateDead},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			s, _ := onFake(t)
			running, stop := context.WithCancel(s.ctx)
			defer stop()
			id := s.send(s.task("convert", func(ctx context.Context, _ *ftqueue.Job, _ int) (int, error) {
				if c.stops {
					stop()
				}
				return 0, ftqueue.Reject(fmt.Errorf(c.format, exec.CommandContext(ctx, "sh", "-c", c.script).Run()))
			}, ftqueue.MaxAttempts(c.attempts)), 0)
			s.is(s.worker.RunUntilEmpty(running), nil)
			s.equal([]any{s.job(id).State, s.job(id).Attempts == 0}, []any{c.want, c.want == api.StateReady})
		})
	}
}

func TestWaitKeepsItsDeadlineIfTheJobMeetsOtherCode(t *testing.T) {
	s, fake := onFake(t)
	name, timeout := "amount", time.Hour
	order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		return ftqueue.NewSignal[int](name).Wait(ctx, job, timeout)
	})
	id := s.send(order, 0)
	s.drain()
	must(ftqueue.NewSignal[string]("amount").Send(s.ctx, s.client, order.ByID(id), "many"))
	name = "renamed"
	s.drain()
	s.isOffered(id, "other code")
	// A wait that began again would take this long.
	name, timeout = "amount", 9*time.Hour
	fake.Advance(time.Minute)
	s.drain()
	s.equal(time.Until(s.job(id).Saved.WaitFor.EndTime).Round(time.Hour), time.Hour)
}
