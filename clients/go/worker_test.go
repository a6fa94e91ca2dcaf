package ftqueue_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

func TestAPanicFailsOnlyItsJob(t *testing.T) {
	onBoth(t, func(s *site) {
		var panics atomic.Int32
		s.configure(ftqueue.WorkerConfig{Middleware: []ftqueue.Middleware{func(ctx context.Context, _ *ftqueue.Job, next func(context.Context) error) error {
			err := next(ctx)
			if _, ok := err.(*ftqueue.PanicError); ok {
				panics.Add(1)
			}
			return err
		}}})
		task := s.task("divide", func(_ context.Context, _ *ftqueue.Job, n int) (int, error) {
			switch n {
			case 1:
				runtime.Goexit()
			case 2:
				return 0, (*fs.PathError)(nil)
			}
			return 6 / n, nil
		}, keep, ftqueue.MaxAttempts(1))
		ids := must(task.SendMany(s.ctx, s.client, numbers(4)))
		s.drain()
		s.isDead(ids[0], "divide by zero (at ")
		s.isDead(ids[0], "worker_test.go:")
		s.isDead(ids[1], "Goexit")
		s.isDead(ids[2], "nil pointer")
		s.equal(must(task.Result(s.ctx, s.client, ids[3])), 2)
		s.equal(panics.Load(), int32(1))
	})
}

func TestAFunctionThatIgnoresItsContextIsGivenUp(t *testing.T) {
	s := onCluster(t)
	id := s.send(s.task("deaf", func(context.Context, *ftqueue.Job, int) (int, error) {
		<-s.ctx.Done()
		return 0, nil
	}, ftqueue.TimeLimit(time.Millisecond), ftqueue.MaxAttempts(1)), 0)
	s.drain()
	s.isDead(id, "time limit of 1ms: its function ignores its context")
}

func TestTheContextSaysWhyItEnded(t *testing.T) {
	s := onCluster(t)
	s.configure(ftqueue.WorkerConfig{Lease: 6 * time.Second})
	causes := map[api.Action]error{api.ActionCancel: ftqueue.ErrCancelled, api.ActionRemove: ftqueue.ErrLeaseLost}
	task := s.task("change", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
		must(s.client.API.ChangeItems(s.ctx, api.ChangeItemsRequest{Queue: s.queue, Action: api.Action(n), IDs: []uint64{job.ID}}))
		<-ctx.Done()
		s.is(context.Cause(ctx), causes[api.Action(n)])
		return 0, ctx.Err()
	}, ftqueue.TimeLimit(time.Minute))
	for action := range causes {
		s.send(task, int(action))
	}
	s.drain()
}

func TestAJobOfAnotherReleaseCostsNoAttempt(t *testing.T) {
	onBoth(t, func(s *site) {
		s.task("square", square)
		push := func(task, body, batch string) uint64 {
			item := api.NewItem{Text: body, Headers: map[string]string{"task": task, "ftqueue-batch": batch}}
			return must(s.client.API.Push(s.ctx, api.PushRequest{Queue: s.queue, Items: []api.NewItem{item}})).IDs[0]
		}
		list, misfits := push("square", "[]", ""), map[string]uint64{
			"no task": push("cube", "", ""), "unknown field": push("square", `{"m": 1}`, ""), "can be a batch": push("square", `{"jobs": []}`, "1"),
		}
		s.drain()
		s.isDead(list, "not a JSON object")
		s.has(s.job(misfits["no task"]).LastError, "keep an old name until its jobs are done")
		for text, id := range misfits {
			s.equal(strings.HasPrefix(s.job(id).LastError, "waits for a worker with other code: "), text != "no task")
			s.equal([]any{text, s.job(id).Attempts, strings.Contains(s.job(id).LastError, text)}, []any{text, uint32(0), true})
		}
	})
}

func TestOnlyASuccessSendsFollowUpsAndEventsReachElevenQueues(t *testing.T) {
	onBoth(t, func(s *site) {
		s = s.deploy()
		var sum atomic.Int64
		for i := range 11 {
			name := s.queue + strconv.Itoa(i)
			s.task(name, func(_ context.Context, _ *ftqueue.Job, n int) (int, error) { return int(sum.Add(int64(n))), nil },
				ftqueue.Queue(name), ftqueue.Topics(s.queue+".*"))
		}
		task := s.task("first", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
			for range max(n, 1) {
				job.Then(ctx, ftqueue.Event(s.queue+".done", map[string]int{"n": n, "more": 1}, ftqueue.Queue("ignored")))
			}
			return square(ctx, job, n)
		})
		ids := must(task.SendMany(s.ctx, s.client, []number{{1}, {-5}, {101}}))
		s.drain()
		s.equal(sum.Load(), int64(11))
		s.isDead(ids[2], "use Spawn")
	})
}

func TestAWorkerEmptiesTheFullQueueOfItsOwnFollowUps(t *testing.T) {
	s := onCluster(t)
	narrow := s.queue + ".narrow"
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: narrow, Policy: &api.Policy{MaxItems: new(uint64(1))}}))
	s.configure(ftqueue.WorkerConfig{Concurrency: 1, Queues: []string{s.queue, narrow}})
	var runs atomic.Int32
	second := s.task("second", func(context.Context, *ftqueue.Job, int) (int, error) { return int(runs.Add(1)), nil }, ftqueue.Queue(narrow))
	must(s.task("first", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
		job.Then(ctx, second.With(number{n}))
		return int(runs.Add(1)), nil
	}).SendMany(s.ctx, s.client, numbers(5)))
	s.drain()
	s.equal(runs.Load(), int32(10))
}

func TestResultsByIDAndKeyAlsoOfDeadLetters(t *testing.T) {
	s := onCluster(t)
	letters := s.queue + ".dead"
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: letters}))
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{DeadQueue: &letters}}))
	task := s.task("square", square, keep)
	id := s.send(task, -1, ftqueue.Key("k"))
	brief, cancel := context.WithTimeout(s.ctx, 50*time.Millisecond)
	defer cancel()
	s.is(failure(task.Result(brief, s.client, id)), context.DeadlineExceeded)
	s.drain()
	for _, err := range []error{failure(task.Result(s.ctx, s.client, id)), failure(task.ResultByKey(s.ctx, s.client, "k"))} {
		failed, ok := errors.AsType[*ftqueue.JobFailedError](err)
		s.equal(ok && failed.Item.LastError == "negative", true)
	}
	id = s.send(task, 3, ftqueue.Key("k"))
	s.drain()
	s.equal(must(task.ResultByKey(s.ctx, s.client, "k")), 9)
	s.equal(must(task.Status(s.ctx, s.client, id)).State, "done")
	s.is(failure(task.Result(s.ctx, s.client, id+1)), ftqueue.ErrNoResult)
	kept := must(s.client.API.GetItem(s.ctx, api.GetItemRequest{Queue: "ftqueue.results." + s.queue, Key: new(fmt.Sprint("id/", id))})).Item
	s.equal(kept.RemoveTime.Sub(kept.PushTime), time.Hour)
}

func TestRetryFlowMovesADeadLetterBack(t *testing.T) {
	s := onCluster(t)
	letters := s.queue + ".dead"
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: letters}))
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{DeadQueue: &letters}}))
	task := s.task("square", square)
	id := s.send(task, -1)
	s.send(task, -2, ftqueue.Key("k"))
	s.drain()
	for i, job := range []ftqueue.JobRef{task.ByID(id), task.ByKey("k")} {
		s.equal(must(s.client.RetryFlow(s.ctx, job)), ftqueue.FlowChange{Jobs: 1})
		s.equal(s.settings().Ready, uint64(i+1))
	}
	s.equal(must(s.client.RetryFlow(s.ctx, task.ByID(id))), ftqueue.FlowChange{})
}

func TestARetryRightAfterACancelStopsTheEarlierAttempt(t *testing.T) {
	s := onCluster(t)
	// No renewal comes in time to find the loss.
	s.configure(ftqueue.WorkerConfig{Lease: time.Hour})
	var attempts atomic.Int32
	s.send(s.task("restart", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		if attempts.Add(1) > 1 {
			return 0, nil
		}
		for _, action := range []api.Action{api.ActionCancel, api.ActionRetry} {
			must(s.client.API.ChangeItems(s.ctx, api.ChangeItemsRequest{Queue: s.queue, Action: action, IDs: []uint64{job.ID}}))
		}
		<-ctx.Done()
		s.equal(errors.Is(context.Cause(ctx), ftqueue.ErrTimeLimit), false)
		return 0, ctx.Err()
	}, ftqueue.TimeLimit(20*time.Second)), 0)
	s.drain()
	s.equal(attempts.Load(), int32(2))
}

func TestMiddlewareLearnsWhetherAStoppedAttemptCounts(t *testing.T) {
	for name, c := range map[string]struct {
		option ftqueue.TaskOption
		counts bool
	}{"abort": {ftqueue.MaxAttempts(2), false}, "single": {ftqueue.MaxAttempts(1), true}, "snooze": {ftqueue.TimeLimit(time.Millisecond), true}} {
		t.Run(name, func(t *testing.T) {
			s, _ := onFake(t)
			var isFailure atomic.Bool
			s.configure(ftqueue.WorkerConfig{Middleware: []ftqueue.Middleware{func(ctx context.Context, _ *ftqueue.Job, next func(context.Context) error) error {
				err := next(ctx)
				isFailure.Store(ftqueue.IsFailure(err))
				return err
			}}})
			id := s.send(s.task("stopped", func(ctx context.Context, _ *ftqueue.Job, _ int) (int, error) {
				if name == "snooze" {
					<-ctx.Done()
					return 0, ftqueue.Snooze(time.Hour, "too late")
				}
				s.worker.Abort()
				return 0, ctx.Err()
			}, c.option), 0)
			s.drain()
			s.equal([]bool{isFailure.Load(), s.job(id).Attempts == 1}, []bool{c.counts, c.counts})
		})
	}
}

func TestAFunctionThatReturnsNilAtAnAbortHasNotDoneItsWork(t *testing.T) {
	s, _ := onFake(t)
	task := s.task("cut short", func(ctx context.Context, _ *ftqueue.Job, _ int) (int, error) {
		s.worker.Abort()
		<-ctx.Done()
		return 0, nil
	})
	id := s.send(task, 0)
	s.drain()
	s.equal(must(task.Status(s.ctx, s.client, id)).State, "ready")
}

func TestAJobThatHasNotBegunCostsNoRate(t *testing.T) {
	s, _ := onFake(t)
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{MaxPerHour: new(uint32(1))}}))
	s.send(ftqueue.NewResultTask[number, int]("unknown", ftqueue.Queue(s.queue)), 0)
	known := s.task("square", square)
	id := s.send(known, 2)
	s.drain()
	s.equal(must(known.Status(s.ctx, s.client, id)).State, "gone")
}

func TestARemovedJobStopsBeforeItsNextRenewal(t *testing.T) {
	s, _ := onFake(t)
	s.configure(ftqueue.WorkerConfig{Lease: time.Hour, TimeLimit: time.Minute})
	s.send(s.task("removed", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		must(s.client.API.RemoveItems(ctx, api.RemoveItemsRequest{Queue: s.queue, IDs: []uint64{job.ID}}))
		<-ctx.Done()
		s.is(context.Cause(ctx), ftqueue.ErrLeaseLost)
		return 0, nil
	}), 0)
	s.drain()
}
