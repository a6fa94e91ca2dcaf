package ftqueue_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

func TestFlowFoldsBeyondTheCheckedInputsAndThenJoins(t *testing.T) {
	onBoth(t, func(s *site) {
		s.configure(ftqueue.WorkerConfig{Concurrency: 100})
		child := s.task("square", square)
		parent := s.task("parent", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
			add := func(sum, square int) int {
				job.Progress(sum, 0)
				return sum + square
			}
			sum, err := ftqueue.Fold(ctx, job, "many", child.Each(numbers(n)), 0, add, ftqueue.Window(300))
			if err == nil {
				err = ftqueue.Spawn(ctx, job, "two", child.Each([]number{{-1}, {3}}))
			}
			if err != nil {
				return 0, err
			}
			results, err := ftqueue.Join[*int](ctx, job, ftqueue.AllowFailures())
			if err == nil {
				s.equal([]any{results, job.FailedChildren()}, []any{[]*int{nil, new(9)}, 1})
			}
			return sum, err
		}, keep)
		id := s.send(parent, 1100)
		s.drain()
		s.equal(must(parent.Result(s.ctx, s.client, id)), 1099*1100*2199/6)
		s.equal(must(parent.Status(s.ctx, s.client, id)).Fraction(), 1.0)
	})
}

func TestFlowOfABatchShowsItsProgressAndKeepsOptions(t *testing.T) {
	onBoth(t, func(s *site) {
		type sum struct{ Results []int }
		child, last := s.task("square", square), ftqueue.NewTask[sum]("sum", ftqueue.Queue(s.queue))
		last.Handle(s.worker, func(context.Context, *ftqueue.Job, sum) error { return nil })
		children := func(yield func(ftqueue.NewJob) bool) {
			_ = yield(child.With(number{1})) && yield(child.With(number{2}, ftqueue.Delay(time.Hour), ftqueue.Key("k"), ftqueue.Group("g")))
		}
		id := must(s.client.Send(s.ctx, last.After(children, sum{})))[0]
		s.drain()
		s.equal(must(last.Status(s.ctx, s.client, id)), ftqueue.Status{State: "waiting", Done: 1, Total: 2, Children: api.Children{Live: 1, Done: 1}})
		s.equal(must(last.Status(s.ctx, s.client, id)).Fraction(), 0.5)
		s.equal(s.job(id+2).Key+s.job(id+2).Group, "kg")
		s.is(failure(s.client.Send(s.ctx, child.After(children, number{}))), ftqueue.ErrInvalidRequest)
	})
}

func TestFlowOfABatchStartsOnlyTheWorkersTasksInAnotherQueue(t *testing.T) {
	onBoth(t, func(s *site) {
		type sum struct{ Results []int }
		parts, last := ftqueue.Queue(s.queue+".parts"), ftqueue.NewTask[sum]("sum", ftqueue.Queue(s.queue))
		last.Handle(s.worker, func(context.Context, *ftqueue.Job, sum) error { return nil })
		own, foreign := s.task("square", square, parts), ftqueue.NewTask[number]("foreign", parts)
		ids := must(s.client.Send(s.ctx, last.After(own.Each(numbers(1)), sum{}), last.After(foreign.Each(numbers(1)), sum{})))
		s.drain()
		s.equal(must(last.Status(s.ctx, s.client, ids[0])).State, "gone")
		s.equal(strings.Contains(s.job(ids[1]).LastError, "BatchQueues"), true)
	})
}

func TestFlowOfABatchStartsNoNestedBatchInAnotherQueue(t *testing.T) {
	onBoth(t, func(s *site) {
		type sum struct{ Results []int }
		outer, inner := ftqueue.NewTask[sum]("outer", ftqueue.Queue(s.queue)), ftqueue.NewTask[sum]("inner", ftqueue.Queue(s.queue+".inner"))
		for _, task := range []ftqueue.Task[sum]{outer, inner} {
			task.Handle(s.worker, func(context.Context, *ftqueue.Job, sum) error { return nil })
		}
		nested := inner.After(slices.Values([]ftqueue.NewJob{}), sum{})
		ids := must(s.client.Send(s.ctx, outer.After(slices.Values([]ftqueue.NewJob{nested}), sum{})))
		s.drain()
		s.equal(strings.Contains(s.job(ids[0]).LastError, "BatchQueues"), true)
	})
}

func TestFlowKeepsTheResultsThatShareACommitWithARemovedChild(t *testing.T) {
	s := onCluster(t)
	var together sync.WaitGroup
	together.Add(4)
	child := s.task("child", func(_ context.Context, job *ftqueue.Job, n int) (int, error) {
		if n == 2 {
			must(s.client.API.RemoveItems(s.ctx, api.RemoveItemsRequest{Queue: s.queue, IDs: []uint64{job.ID}}))
		}
		together.Done()
		together.Wait()
		return n, nil
	})
	parent := s.task("parent", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
		return ftqueue.Fold(ctx, job, "sum", child.Each(numbers(n)), 0, func(sum, n int) int { return sum + n }, ftqueue.AllowFailures())
	}, keep)
	id := s.send(parent, 4)
	s.drain()
	// The worker has confirmed the stop of the removed child, so its parent has not waited for that.
	if state := must(parent.Status(s.ctx, s.client, id)).State; state != "done" {
		t.Fatal("the parent is", state)
	}
	s.equal(must(parent.Result(s.ctx, s.client, id)), 0+1+3)
}

func TestTimeLimitDuringAnOutageRepeatsNoFinishedStep(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		back := time.Now().Add(time.Minute)
		fake.intercept(func(request any) error {
			if _, ok := request.(*api.SaveRequest); ok && time.Now().Before(back) {
				return &ftqueue.Error{Code: "unavailable"}
			}
			return nil
		})
		var calls []string
		task := s.task("pay", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			for _, name := range []string{"pay", "ship"} {
				if _, err := ftqueue.Step(ctx, job, name, func() (int, error) { calls = append(calls, name); return 0, ctx.Err() }); err != nil {
					return 0, err
				}
			}
			return 1, nil
		}, ftqueue.TimeLimit(8*time.Second))
		id := s.send(task, 0)
		s.drain()
		s.equal(strings.Contains(s.log.String(), "ignores its context"), false)
		fake.Advance(time.Hour)
		s.drain()
		s.equal(calls, []string{"pay", "ship"})
		s.equal(must(task.Status(s.ctx, s.client, id)).State, "gone")
	})
}

func TestFlowOfADeadLetterNeedNotBeResumed(t *testing.T) {
	s := onCluster(t)
	letters := s.queue + ".dead"
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: letters}))
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{DeadQueue: &letters}}))
	s.configure(ftqueue.WorkerConfig{Queues: []string{s.queue, letters}})
	task := s.task("note", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
		if job.Source != nil {
			return n, nil
		}
		return must(ftqueue.Step(ctx, job, "first", func() (int, error) { return 0, nil })), ftqueue.Reject(nil)
	}, keep)
	s.send(task, 7)
	s.drain()
	s.equal(must(task.Using(ftqueue.Queue(letters)).Result(s.ctx, s.client, 1)), 7)
}

// The workers' suite has the other mistakes.
func TestFlowMistakesAreLoudEvenIfTheirErrorsAreIgnored(t *testing.T) {
	s, _ := onFake(t)
	step := func(job *ftqueue.Job, name string, function func() (any, error)) {
		_, _ = ftqueue.Step(s.ctx, job, name, function)
	}
	nothing := func() (any, error) { return nil, nil }
	for text, first := range map[string]func(*ftqueue.Job) (any, error){
		"one at a time": func(job *ftqueue.Job) (any, error) { return ftqueue.Step(s.ctx, job, "inner", nothing) },
		"is not JSON":   func(*ftqueue.Job) (any, error) { return nothing, nil },
		`step "first" has 1048578 bytes, but can have only 1 MiB`: func(*ftqueue.Job) (any, error) { return strings.Repeat("x", 1<<20), nil },
		"outside the step": func(job *ftqueue.Job) (any, error) {
			job.Then(s.ctx, ftqueue.Event("news", nil))
			return nil, nil
		},
	} {
		id := s.send(s.task(text, func(_ context.Context, job *ftqueue.Job, _ int) (int, error) {
			step(job, "first", func() (any, error) { return first(job) })
			step(job, "second", nothing)
			return 0, nil
		}), 0)
		s.drain()
		s.isDead(id, text)
		s.equal(s.job(id).Saved, (*api.Saved)(nil))
	}
}

func TestARejectStandsAlthoughADeferredStepFollows(t *testing.T) {
	s, _ := onFake(t)
	id := s.send(s.task("pay", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		defer func() { _, _ = ftqueue.Step(ctx, job, "tidy", func() (int, error) { return 0, nil }) }()
		_, err := ftqueue.Step(ctx, job, "charge", func() (int, error) { return 0, errors.New("busy") })
		return 0, ftqueue.Reject(errors.Join(errors.New("declined"), err))
	}), 0)
	s.drain()
	s.isDead(id, "declined")
}

func TestAParentWaitsForThePermissionToReadItsResults(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		isGranted := false
		fake.intercept(func(request any) error {
			// As a cluster does, it refuses only a page that would have a result.
			if r, ok := request.(*api.ListResultsRequest); ok && r.After < 2 && !isGranted {
				return &ftqueue.Error{Code: "permission_denied", Message: "needs read on parts", Metadata: map[string]string{"right": "read"}}
			}
			return nil
		})
		child := s.task("square", square)
		reader := s.task("reader", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			return ftqueue.Fold(ctx, job, "sum", child.Each(numbers(3)), 0, func(sum, n int) int { return sum + n })
		}, keep, ftqueue.MaxAttempts(1))
		starter := s.task("starter", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			if _, err := child.FanOut(ctx, job, "joined", numbers(2), ftqueue.NoResults()); err != nil {
				return 0, err
			}
			return 1, ftqueue.Spawn(ctx, job, "left", child.Each(numbers(2)))
		}, keep)
		id, other := s.send(reader, 0), s.send(starter, 0)
		for range 3 {
			s.drain()
			s.isOffered(id, "needs read on parts")
			time.Sleep(day)
			fake.Advance(time.Minute)
		}
		s.equal(must(starter.Status(s.ctx, s.client, other)).State, "done")
		isGranted = true
		s.drain()
		s.equal(must(reader.Result(s.ctx, s.client, id)), 5)
	})
}
