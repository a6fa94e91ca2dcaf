package ftqueue_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

var errDeclined = errors.New("declined")

// step runs a step that notes its name, and fails with this error, if any.
func (b *books) step(ctx context.Context, job *ftqueue.Job, name string, err error) error {
	return failure(ftqueue.Step(ctx, job, name, func() (string, error) { b.note(name); return name, err }))
}

func TestAFallbackKnowsTheSavedErrorByItsSentinel(t *testing.T) {
	s, fake := onFake(t)
	var b books
	var outcomes []bool
	s.configure(ftqueue.WorkerConfig{Middleware: []ftqueue.Middleware{func(ctx context.Context, _ *ftqueue.Job, next func(context.Context) error) error {
		err := next(ctx)
		outcomes = append(outcomes, ftqueue.IsFailure(err))
		return err
	}}})
	var saved error
	s.send(s.task("pay", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		// The loop asks again for the saved error too.
		for range 2 {
			saved = b.step(ctx, job, "card", fmt.Errorf("card 4242: %w", errDeclined))
		}
		if errors.Is(saved, errDeclined) && job.Added("invoices") {
			return 0, b.step(ctx, job, "invoice", nil)
		}
		return 0, saved
	}, ftqueue.MaxAttempts(2)), 0)
	fake.RunFor(s.worker, time.Hour)
	s.equal([]any{b.take(), outcomes}, []any{[]string{"card", "card", "card", "card", "invoice"}, []bool{true, false, false}})
	failed, _ := errors.AsType[*ftqueue.StepFailed](saved)
	s.equal([]any{failed.Step, failed.Message, errors.Is(saved, io.EOF)}, []any{"card", "card 4242: declined", false})
}

func TestAJobWithASingleAttemptRunsItsFallbackOnce(t *testing.T) {
	s, _ := onFake(t)
	var b books
	s.isDeadAfterwards(s.send(s.task("pay", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		defer func() { _ = b.step(ctx, job, "tidy", nil) }()
		return 0, b.step(ctx, job, "card", errDeclined)
	}, ftqueue.MaxAttempts(1)), 0), `step "card" failed: declined`)
	s.equal(b.take(), []string{"card", "tidy"})
}

func TestAnErrorThatAnAbortHasCausedIsNotFinal(t *testing.T) {
	s, _ := onFake(t)
	var b books
	id := s.send(s.task("pay", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		_, _ = ftqueue.Step(ctx, job, "card", func() (int, error) { s.worker.Abort(); return 0, ftqueue.Reject(ctx.Err()) })
		return 0, b.step(context.WithoutCancel(ctx), job, "invoice", nil)
	}), 0)
	s.drain()
	s.equal([]any{b.take(), s.job(id).State, s.job(id).Saved}, []any{[]string(nil), api.StateReady, (*api.Saved)(nil)})
}

func TestADeferredStepDoesNotTakeThePlaceOfACallThatPanics(t *testing.T) {
	s, fake := onFake(t)
	var b books
	id := s.send(s.task("export", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		defer func() { _ = b.step(ctx, job, "tidy", nil) }()
		return 0, ftqueue.Spawn(ctx, job, "rows", func(func(ftqueue.NewJob) bool) {
			if job.Attempts == 1 {
				panic("the database is down")
			}
		})
	}), 0)
	s.drain()
	s.has(s.job(id).LastError, "the database is down")
	fake.RunFor(s.worker, time.Hour)
	s.equal([]any{b.take(), len(fake.Jobs(s.queue))}, []any{[]string{"tidy"}, 0})
}

func TestAWaitHoldsWhateverTheFunctionDoesNext(t *testing.T) {
	s, fake := onFake(t)
	var b books
	for name, next := range map[string]func(context.Context, *ftqueue.Job) error{
		"succeeds": func(context.Context, *ftqueue.Job) error { return nil },
		"rejects":  func(context.Context, *ftqueue.Job) error { return ftqueue.Reject(nil) },
		"panics":   func(context.Context, *ftqueue.Job) error { panic("no") },
		"refunds":  func(ctx context.Context, job *ftqueue.Job) error { return b.step(ctx, job, "refund", nil) },
	} {
		task := s.task(name, func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			s.is(failure(amount.Wait(ctx, job, day)), ftqueue.ErrWaiting)
			return 0, next(ctx, job)
		})
		id := s.send(task, 0)
		fake.Run(s.worker)
		s.equal([]any{name, must(task.Status(s.ctx, s.client, id)).Signal, b.take()}, []any{name, "amount", []string(nil)})
	}
}

func TestAHandlerReadsTheStepsOfALongLog(t *testing.T) {
	onBoth(t, func(s *site) {
		sizes := []int{10, 1<<20 - 2, 9000, 9000, 1<<20 - 2, 20_000, 10}
		export := s.task("export", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			for n, size := range sizes {
				must(ftqueue.Step(ctx, job, fmt.Sprint(n), func() (string, error) { return strings.Repeat("x", size), nil }))
			}
			return 0, ftqueue.Reject(nil)
		})
		var got []int
		export.OnFailure(s.worker, func(_ context.Context, _ *ftqueue.Job, death ftqueue.Failure[number]) error {
			for n := range sizes {
				text, _, err := ftqueue.SavedStep[string](death, fmt.Sprint(n))
				s.is(err, nil)
				got = append(got, len(text))
			}
			return nil
		})
		s.send(export, 0)
		s.drain()
		s.equal(got, sizes)
	})
}

func TestASpawnSendsNoChildTwiceIfItsWorkerFailsAfterArchiving(t *testing.T) {
	s, fake := onFake(t)
	var b books
	hasArchived, hasFailed := false, false
	fake.intercept(func(request any) error {
		if r, ok := request.(*api.SaveRequest); ok && hasArchived && !hasFailed {
			hasFailed = true
			return &ftqueue.Error{Code: "internal"}
		} else if ok && r.Archive != nil {
			hasArchived = true
			s.has(string(*r.Checkpoint), `"sent":100`)
		}
		return nil
	})
	child := ftqueue.NewTask[map[string]int]("child", ftqueue.Queue("elsewhere"))
	// The hashes of the last one make the spawn's entry outgrow the checkpoint.
	args, wide := make([]map[string]int, 100), map[string]int{}
	for n := range 20 {
		wide[fmt.Sprintf("%070d", n)] = 1
	}
	s.send(s.task("parent", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		must(ftqueue.Step(ctx, job, "rows", func() (string, error) { b.note("rows"); return strings.Repeat("x", 15<<10), nil }))
		return 0, ftqueue.Spawn(ctx, job, "all", child.Each(append(args, wide)))
	}), 0)
	fake.RunFor(s.worker, time.Hour)
	s.equal([]any{hasFailed, b.take(), len(fake.Jobs("elsewhere"))}, []any{true, []string{"rows"}, 101})
}

func TestAJoinCoversOnlyTheSpawnsThatADeployHasLeft(t *testing.T) {
	s, fake := onFake(t)
	child, isEdited := s.task("square", square), false
	var got []any
	parent := s.task("parent", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		// After a wait, the later calls do nothing.
		_ = ftqueue.Spawn(ctx, job, "first", child.Each([]number{{-1}, {2}}))
		if !isEdited {
			_ = ftqueue.Spawn(ctx, job, "plain", child.Each(numbers(3)), ftqueue.NoResults())
			_ = ftqueue.Spawn(ctx, job, "removed", child.Each(numbers(2)))
			_, _ = ftqueue.Join[int](ctx, job, ftqueue.AllowFailures())
		}
		_ = ftqueue.Spawn(ctx, job, "second", child.Each([]number{{3}}))
		results, _ := ftqueue.Join[int](ctx, job)
		got = []any{results, job.FailedChildren(), job.MissingResults()}
		return amount.Wait(ctx, job, day)
	})
	id := s.send(parent, 0)
	s.drain()
	s.equal(got, []any{[]int{9}, 0, []int(nil)})
	isEdited = true
	must(amount.Send(s.ctx, s.client, parent.ByID(id), 1))
	s.drain()
	s.equal([]any{got, len(fake.Jobs(s.queue))}, []any{[]any{[]int{0, 4, 9}, 1, []int{0}}, 1})
}

// These are in the form that 0.6.0 writes. Its worker has met other code, and the second job was retried after a failed join.
func TestFlowsThatTheLastReleaseHasStoredGoOnUnderEditedCode(t *testing.T) {
	s, fake := onFake(t)
	var b books
	order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		_ = b.step(ctx, job, "mail", nil)
		if job.Added("sms") {
			_ = b.step(ctx, job, "sms", nil)
		}
		_, _ = amount.Wait(ctx, job, 100*day)
		return 0, errors.Join(b.step(ctx, job, "kept", nil), b.step(ctx, job, "close", nil))
	})
	until := time.Now().Add(day).Format(time.RFC3339Nano)
	log := `"log":[{"call":"step","name":"removed","value":"` + strings.Repeat("x", 60<<10) + `"},{"call":"step","name":"mail","value":"mail"},` +
		`{"call":"wait","name":"amount","until":"` + until + `"}]`
	for checkpoint, want := range map[string][]string{
		`{"flow":1,"code":"4bf92f3577b3","mismatch":1700000000,` + log + `}`:                             {"kept", "close"},
		`{"flow":1,"code":"4bf92f3577b3",` + log + `,"kept":[{"call":"step","name":"kept","value":""}]}`: {"close"},
	} {
		s.send(order, 0)
		job := must(s.client.API.Receive(s.ctx, api.ReceiveRequest{Queues: []string{s.queue}})).Items[0]
		must(s.client.API.Save(s.ctx, api.SaveRequest{Lease: job.Lease, Version: 1, Checkpoint: new([]byte(checkpoint)), Wait: new(uint64(0))}))
		fake.RunFor(s.worker, day+time.Hour)
		s.equal([]any{b.take(), len(fake.Jobs(s.queue))}, []any{want, 0})
	}
}

func TestATaskHasItsOwnRetryDelays(t *testing.T) {
	s, fake := onFake(t)
	busy := func(_ context.Context, _ *ftqueue.Job, n int) (int, error) {
		if n == 1 {
			return 0, ftqueue.Retry(2*time.Minute, nil)
		}
		return 0, errDeclined
	}
	minutes := func(task task, n int) (delays []int) {
		id := s.send(task, n)
		for range 4 {
			s.drain()
			delay := 0
			for ; s.job(id).State == api.StateDelayed; delay++ {
				fake.Advance(time.Minute)
			}
			delays = append(delays, delay)
		}
		must(s.client.Cancel(s.ctx, task.ByID(id)))
		return delays
	}
	both := s.task("both", busy, ftqueue.RetryDelay(time.Minute), ftqueue.MaxRetryDelay(5*time.Minute))
	s.equal(minutes(both, 0), []int{1, 2, 4, 5})
	s.equal(minutes(both, 1), slices.Repeat([]int{2}, 4))
	s.equal(minutes(s.task("long", busy, ftqueue.RetryDelay(11*time.Minute)), 0), slices.Repeat([]int{11}, 4))
	s.has(panicOf(func() { s.task("day", busy, ftqueue.RetryDelay(day)) }), "1 s to 12 h")
}

func TestMaxDelayBoundsADebounce(t *testing.T) {
	s, fake := onFake(t)
	var ran []int
	reindex := s.task("reindex", func(_ context.Context, _ *ftqueue.Job, n int) (int, error) { ran = append(ran, n); return 0, nil },
		seven, ftqueue.Replace(), ftqueue.Delay(time.Hour), ftqueue.MaxDelay(100*time.Minute))
	for n := range 4 {
		s.send(reindex, n)
		fake.RunFor(s.worker, 40*time.Minute)
	}
	s.equal(ran, []int{2})
}
