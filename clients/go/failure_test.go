package ftqueue_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/ftqueuetest"
)

func TestFailureHandlerRunsOnceForEachDeath(t *testing.T) {
	onBoth(t, func(s *site) {
		type sum struct {
			N       int
			Results []int
		}
		child := s.task("child", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
			job.Then(ctx, ftqueue.Event("lost", nil))
			return square(ctx, job, n)
		})
		last := ftqueue.NewTask[sum]("last", ftqueue.Queue(s.queue))
		last.Handle(s.worker, func(context.Context, *ftqueue.Job, sum) error { return nil })
		var mu sync.Mutex
		var deaths []ftqueue.Failure[sum]
		for _, task := range []ftqueue.Task[sum]{last, ftqueue.NewTask[sum]("child", ftqueue.Queue(s.queue))} {
			task.OnFailure(s.worker, func(ctx context.Context, job *ftqueue.Job, failure ftqueue.Failure[sum]) error {
				mu.Lock()
				defer mu.Unlock()
				deaths = append(deaths, failure)
				return nil
			})
		}
		drained := func() []ftqueue.Failure[sum] {
			deaths = nil
			s.drain()
			slices.SortFunc(deaths, func(a, b ftqueue.Failure[sum]) int { return strings.Compare(a.Task, b.Task) })
			return deaths
		}

		id := must(s.client.Send(s.ctx, last.After(child.Each([]number{{-1}}), sum{N: 5})))[0]
		both := drained()
		s.equal([]any{len(both), both[0].Args.N, both[0].Error, both[1].ID, both[1].Args.N}, []any{2, -1, "negative", id, 5})
		s.has(both[1].Error, "of task child: negative")
		s.has(s.log.String(), "its follow-ups are discarded")

		id = must(s.client.Send(s.ctx, last.After(child.Each(numbers(3), ftqueue.Delay(time.Hour)), sum{})))[0]
		s.drain()
		s.equal(must(s.client.CancelFlow(s.ctx, last.ByID(id))), ftqueue.FlowChange{Jobs: 1, Descendants: 3})
		status := must(last.Status(s.ctx, s.client, id))
		s.equal([]uint64{status.Done, status.Total}, []uint64{0, 3})
		one := drained()
		// A cluster gives the children 10 s to stop.
		for deadline := time.Now().Add(time.Minute); len(one) == 0 && time.Now().Before(deadline); one = drained() {
			time.Sleep(200 * time.Millisecond)
		}
		s.equal([]any{len(one), one[0].Task, one[0].Cause}, []any{1, "last", api.CauseCancelled})

		must(ftqueue.NewTask[map[string]string]("last", ftqueue.Queue(s.queue)).Send(s.ctx, s.client, map[string]string{"n": "x"}, ftqueue.Key("k")))
		s.equal([]bool{must(s.client.Cancel(s.ctx, last.ByKey("k"))), must(s.client.Cancel(s.ctx, last.ByKey("k")))}, []bool{true, false})
		forged := must(ftqueue.NewTask[sum]("last.on_failure", ftqueue.Queue(s.queue)).Send(s.ctx, s.client, sum{}))
		one = drained()
		s.equal([]any{len(one), one[0].Key, one[0].ArgsError != nil}, []any{1, "k", true})
		s.isDead(forged, "only the cluster")
	})
}

func TestFailureHandlerHasTheTimeLimitOfItsTask(t *testing.T) {
	onBoth(t, func(s *site) {
		task := ftqueue.NewTask[number]("task", ftqueue.Queue(s.queue), ftqueue.TimeLimit(50*time.Millisecond))
		task.Handle(s.worker, func(context.Context, *ftqueue.Job, number) error { return ftqueue.Reject(errors.New("no")) })
		var isStopped atomic.Bool
		task.OnFailure(s.worker, func(ctx context.Context, _ *ftqueue.Job, _ ftqueue.Failure[number]) error {
			select {
			case <-ctx.Done():
				isStopped.Store(true)
			case <-time.After(20 * time.Second):
			}
			return nil
		})
		must(task.Send(s.ctx, s.client, number{}))
		s.drain()
		s.equal(isStopped.Load(), true)
	})
}

func TestFailureOfAChildKeepsItsCauseThroughAnyNesting(t *testing.T) {
	s, _ := onFake(t)
	var nested task
	nested = s.task("nested", func(ctx context.Context, job *ftqueue.Job, depth int) (int, error) {
		if depth == 0 {
			return 0, ftqueue.Reject(errors.New("cannot pay" + strings.Repeat(".", 2000) + "HTTP 402"))
		}
		return 0, failure(nested.FanOut(ctx, job, "deeper", []number{{depth - 1}}))
	})
	id := s.send(nested, 12)
	s.drain()
	s.isDead(id, "cannot pay")
	s.isDead(id, "HTTP 402")
}

func TestFailedFlowIsJudgedAgainByARetryAndRunsFromTheStartByARestart(t *testing.T) {
	onBoth(t, func(s *site) {
		var isMended atomic.Bool
		var steps atomic.Int32
		child := s.task("child", func(_ context.Context, _ *ftqueue.Job, n int) (int, error) {
			if n == 2 && !isMended.Load() {
				return 0, ftqueue.Reject(nil)
			}
			return n, nil
		})
		var sums []int
		parent := s.task("parent", func(ctx context.Context, job *ftqueue.Job, folds int) (sum int, err error) {
			if folds == 1 {
				sum, err = ftqueue.Fold(ctx, job, "parts", child.Each(numbers(3)), 0, func(a, b int) int { return a + b }, ftqueue.AllowFailures())
			} else if results, failed := child.FanOut(ctx, job, "parts", numbers(3), ftqueue.AllowFailures()); failed == nil {
				sum = results[1] + results[2]
			} else {
				err = failed
			}
			if err != nil {
				return 0, err
			}
			if job.FailedChildren() > 0 {
				must(ftqueue.Step(ctx, job, "complain", func() (int, error) { return 0, nil }))
			}
			must(ftqueue.Step(ctx, job, "count", func() (int32, error) { return steps.Add(1), nil }))
			sums = append(sums, sum)
			return 0, ftqueue.Reject(nil)
		})
		for folds := range 2 {
			sums = nil
			isMended.Store(false)
			steps.Store(0)
			id := s.send(parent, folds)
			s.drain()
			s.equal(must(parent.Status(s.ctx, s.client, id)).Done, uint64(3))
			isMended.Store(true)
			s.equal(must(s.client.RetryFlow(s.ctx, parent.ByID(id))), ftqueue.FlowChange{Jobs: 1, Descendants: 1})
			s.drain()
			s.equal([]any{sums, steps.Load()}, []any{[]int{1, 3}, int32(1)})
			must(s.client.RestartFlow(s.ctx, parent.ByID(id)))
			s.drain()
			s.equal([]any{sums, steps.Load()}, []any{[]int{1, 3, 3}, int32(2)})
		}
	})
}

func TestAWorkerOfAnOlderDeployLeavesAHandlerOn(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		fake := ftqueuetest.New(t)
		newer := &site{T: t, ctx: t.Context(), client: fake.Client, queue: "q"}
		older := &site{T: t, ctx: t.Context(), client: fake.Client, queue: "q"}
		newer.configure(ftqueue.WorkerConfig{})
		older.configure(ftqueue.WorkerConfig{})
		newer.task("task", square).OnFailure(newer.worker, func(context.Context, *ftqueue.Job, ftqueue.Failure[number]) error { return nil })
		older.task("task", square)
		var workers sync.WaitGroup
		defer workers.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for _, s := range []*site{newer, older} {
			workers.Go(func() { s.is(s.worker.Run(ctx), nil) })
			synctest.Wait()
		}
		listed := func() []string {
			return must(fake.Client.API.GetQueue(newer.ctx, api.GetQueueRequest{Queue: "q"})).Queue.OnFailure
		}
		newer.equal(listed(), []string{"task"})
		must(fake.Client.API.SetQueue(newer.ctx, api.SetQueueRequest{Queue: "q", OnFailure: map[string]bool{"task": false}}))
		time.Sleep(time.Minute)
		newer.equal(listed(), []string{"task"})
	})
}
