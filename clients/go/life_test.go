package ftqueue_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/internal/wire"
)

// books has what the tasks of a test have done, in order.
type books struct {
	mu      sync.Mutex
	entries []string
}

func (b *books) note(entry ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.entries = append(b.entries, fmt.Sprint(entry...))
}

func (b *books) take() (entries []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	entries, b.entries = b.entries, nil
	return entries
}

// order is a task that charges, and fails to ship the first time. Its handler refunds.
func (s *site) order(b *books, options ...ftqueue.TaskOption) task {
	var runs atomic.Int32
	order := s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		if _, err := ftqueue.Step(ctx, job, "charge", func() (string, error) { b.note("charge"); return "ch-1", nil }); err != nil {
			return 0, err
		}
		if runs.Add(1) == 1 {
			return 0, ftqueue.Reject(errors.New("no stock"))
		}
		b.note("ship")
		return 0, nil
	}, options...)
	order.OnFailure(s.worker, func(_ context.Context, _ *ftqueue.Job, failure ftqueue.Failure[number]) error {
		charge, _, err := ftqueue.SavedStep[string](failure, "charge")
		b.note("refund ", charge)
		return err
	})
	return order
}

func (s *site) isLeftDead(err error, reason api.Reason) {
	s.Helper()
	left, ok := errors.AsType[*ftqueue.LeftDeadError](err)
	if !ok || len(left.Reasons) != 1 || left.Reasons[0].Reason != reason || left.Reasons[0].Message == "" {
		s.Fatalf("got %v, want a job that is left dead as %v", err, reason)
	}
	s.has(err.Error(), left.Reasons[0].Message)
}

func TestUndoesOrTheCallerChoosesHowARetryGoesOn(t *testing.T) {
	type retry = func(*ftqueue.Client, context.Context, ftqueue.JobRef) (ftqueue.FlowChange, error)
	again, onward := []string{"charge", "ship"}, []string{"ship"}
	for name, c := range map[string]struct {
		undoes *bool
		retry  retry
		want   []string
	}{
		"true":            {new(true), (*ftqueue.Client).RetryFlow, again},
		"false":           {new(false), (*ftqueue.Client).RetryFlow, onward},
		"not given":       {nil, (*ftqueue.Client).RetryFlow, nil},
		"resume":          {nil, (*ftqueue.Client).ResumeFlow, onward},
		"restart":         {nil, (*ftqueue.Client).RestartFlow, again},
		"true, a resume":  {new(true), (*ftqueue.Client).ResumeFlow, again},
		"false, restarts": {new(false), (*ftqueue.Client).RestartFlow, again},
	} {
		for _, hasLetters := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/letters=", hasLetters), func(t *testing.T) {
				s, _ := onFake(t)
				var b books
				var options []ftqueue.TaskOption
				if c.undoes != nil {
					options = append(options, ftqueue.Undoes(*c.undoes))
				}
				if hasLetters {
					s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{DeadQueue: new(s.queue + ".dead")}})
				}
				order := s.order(&b, options...)
				id := s.send(order, 0)
				s.drain()
				s.equal([]any{b.take(), s.settings().Dead == 0}, []any{[]string{"charge", "refund ch-1"}, hasLetters})
				change, err := c.retry(s.client, s.ctx, order.ByID(id))
				if c.want == nil {
					s.isLeftDead(err, api.ReasonUndoesNotSet)
					s.equal(change, ftqueue.FlowChange{Skipped: 1})
				} else {
					s.equal([]any{change, err}, []any{ftqueue.FlowChange{Jobs: 1}, nil})
				}
				s.drain()
				s.equal(b.take(), c.want)
			})
		}
	}
}

func TestARetryWaitsForTheHandlerOfItsJob(t *testing.T) {
	onBoth(t, func(s *site) {
		var b books
		order := s.order(&b, ftqueue.Undoes(true))
		id := s.send(order, 0)
		must(s.client.Cancel(s.ctx, order.ByID(id)))
		s.equal(must(s.client.RetryFlow(s.ctx, order.ByID(id))).Jobs, uint64(1))
		s.equal(must(order.Status(s.ctx, s.client, id)).State, "delayed")
		s.drain()
		s.equal(b.take(), []string{"refund ", "charge", "refund ch-1"})
	})
}

func TestARetryWithoutIDsTakesOnlyFailedJobs(t *testing.T) {
	onBoth(t, func(s *site) {
		squares := s.task("square", square)
		failed, cancelled := s.send(squares, -1), s.send(squares, 1)
		must(s.client.Cancel(s.ctx, squares.ByID(cancelled)))
		s.drain()
		must(s.client.API.RetryItems(s.ctx, api.RetryItemsRequest{Queue: s.queue}))
		s.equal([]api.State{s.job(failed).State, s.job(cancelled).State}, []api.State{api.StateReady, api.StateDead})
		must(s.client.RetryFlow(s.ctx, squares.ByID(cancelled)))
		s.equal(s.job(cancelled).State, api.StateReady)
	})
}

func TestACallByIDFindsNoJobOfAnotherTask(t *testing.T) {
	onBoth(t, func(s *site) {
		s = s.deploy()
		remind, invoice := s.task("remind", square, ftqueue.Topics(s.queue+".due")), s.task("invoice", square)
		id := s.send(invoice, 1)
		s.equal(must(s.client.Cancel(s.ctx, remind.ByID(id))), false)
		s.is(failure(amount.Send(s.ctx, s.client, remind.ByID(id), 1)), ftqueue.ErrNotFound)
		s.equal(must(s.client.Cancel(s.ctx, ftqueue.JobRef{Queue: s.queue, ID: id})), true)
		s.is(failure(s.client.RetryFlow(s.ctx, remind.ByID(id))), ftqueue.ErrNotFound)
		s.isDead(id, "cancelled")

		// An event names no task.
		s.is(s.worker.Declare(s.ctx), nil)
		s.is(s.client.Publish(s.ctx, s.queue+".due", number{1}), nil)
		must(amount.Send(s.ctx, s.client, remind.ByID(id+1), 1))
		s.equal(must(s.client.Cancel(s.ctx, remind.ByID(id+1))), true)
	})
}

func TestACancelEndsTheChildrenAndTheirHandlersRunFirst(t *testing.T) {
	onBoth(t, func(s *site) {
		var b books
		child := s.task("child", awaitAmount)
		parent := s.task("parent", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			return 0, failure(child.FanOut(ctx, job, "all", numbers(2)))
		})
		for _, task := range []task{child, parent} {
			task.OnFailure(s.worker, func(_ context.Context, _ *ftqueue.Job, failure ftqueue.Failure[number]) error {
				b.note(failure.Task, " ", failure.Cause)
				return nil
			})
		}
		id := s.send(parent, 0)
		s.drain()
		s.equal(must(s.client.Cancel(s.ctx, parent.ByID(id))), true)
		s.drain()
		s.equal(b.take(), []string{"child cancelled", "child cancelled", "parent cancelled"})
	})
}

func TestAHandlerReadsTheStepsAndTheArgumentsOfItsJob(t *testing.T) {
	onBoth(t, func(s *site) {
		type charge struct {
			At       time.Time
			Customer any
		}
		given := charge{time.Unix(1e9, 0).UTC(), int64(1234567890123456789)}
		pay := ftqueue.NewTask[charge]("pay", ftqueue.Queue(s.queue))
		pay.Handle(s.worker, func(ctx context.Context, job *ftqueue.Job, args charge) error {
			must(ftqueue.Step(ctx, job, "charge", func() (charge, error) { return args, nil }))
			must(ftqueue.Step(ctx, job, "nothing", func() (any, error) { return nil, nil }))
			return failure(ftqueue.Step(ctx, job, "ship", func() (int, error) { return 0, ftqueue.Reject(nil) }))
		})
		deaths := make(chan ftqueue.Failure[charge], 2)
		pay.OnFailure(s.worker, func(ctx context.Context, job *ftqueue.Job, death ftqueue.Failure[charge]) error {
			deaths <- death
			// Its own steps are apart from those of the dead job.
			s.equal(must(ftqueue.Step(ctx, job, "charge", func() (int, error) { return 1, nil })), 1)
			return nil
		})
		read := func(value any, isSaved bool, err error) []any { return []any{value, isSaved, err != nil} }

		must(pay.Send(s.ctx, s.client, given))
		s.drain()
		if len(deaths) != 1 {
			s.Fatalf("%d handlers ran", len(deaths))
		}
		death := <-deaths
		s.equal([]any{death.Args, death.ArgsError}, []any{given, nil})
		s.equal(read(ftqueue.SavedStep[charge](death, "charge")), []any{given, true, false})
		s.equal(read(ftqueue.SavedStep[any](death, "nothing")), []any{nil, true, false})
		s.equal(read(ftqueue.SavedStep[int](death, "ship")), []any{0, false, false})
		s.equal(read(ftqueue.SavedStep[int](death, "charge")), []any{0, true, true})

		death.Checkpoint = nil
		s.equal(read(ftqueue.SavedStep[int](death, "charge")), []any{0, false, false})
		death.Checkpoint = new([]byte(`{"flow": 2}`))
		s.equal(read(ftqueue.SavedStep[int](death, "charge")), []any{0, false, true})
	})
}

func TestAPlainAckFailsOnlyAJoinThatExpectsAResult(t *testing.T) {
	onBoth(t, func(s *site) {
		others := s.queue + ".others"
		children := ftqueue.NewTask[number]("foreign", ftqueue.Queue(others)).Each(numbers(2))
		flow := func(name string, function func(context.Context, *ftqueue.Job) error) uint64 {
			return s.send(s.task(name, func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
				err := function(ctx, job)
				return job.FailedChildren(), err
			}, keep), 0)
		}
		joining := func(name string, join func(context.Context, *ftqueue.Job) error) uint64 {
			return flow(name, func(ctx context.Context, job *ftqueue.Job) error {
				if err := ftqueue.Spawn(ctx, job, "all", children); err != nil {
					return err
				}
				if err := join(ctx, job); err != nil {
					return err
				}
				s.equal([]any{job.MissingResults(), job.SkippedChildren()}, []any{[]int{0, 1}, 0})
				// The next run reads the saved verdict.
				_, err := amount.Wait(ctx, job, time.Hour)
				return err
			})
		}
		dead := []uint64{
			joining("typed", func(ctx context.Context, job *ftqueue.Job) error { return failure(ftqueue.Join[int](ctx, job)) }),
			flow("typed crawl", func(ctx context.Context, job *ftqueue.Job) error {
				return failure(ftqueue.Fold(ctx, job, "all", children, 0, func(sum, n int) int { return sum + n }, ftqueue.AllowSiblings()))
			}),
		}
		failures := map[uint64]int{
			joining("any", func(ctx context.Context, job *ftqueue.Job) error { return failure(ftqueue.Join[any](ctx, job)) }): 0,
			joining("allowed", func(ctx context.Context, job *ftqueue.Job) error {
				return failure(ftqueue.Join[int](ctx, job, ftqueue.AllowFailures()))
			}): 2,
			flow("fold", func(ctx context.Context, job *ftqueue.Job) error {
				return failure(ftqueue.Fold(ctx, job, "all", children, 0, func(count int, _ struct{}) int { return count + 1 }))
			}): 0,
		}
		s.drain()
		for range 2 * (len(dead) + len(failures)) {
			child := must(s.client.API.Receive(s.ctx, api.ReceiveRequest{Queues: []string{others}})).Items[0]
			must(s.client.API.Ack(s.ctx, api.AckRequest{Leases: []uint64{child.Lease}}))
		}
		s.drain()
		for _, id := range dead {
			s.isDead(id, "2 without a result")
		}
		for _, name := range []string{"any", "allowed"} {
			waiting := must(s.client.API.FindItems(s.ctx, api.FindItemsRequest{Queue: s.queue, Filter: &api.ItemFilter{Task: name}})).Items[0]
			must(amount.Send(s.ctx, s.client, ftqueue.JobRef{Queue: s.queue, ID: waiting.ID}, 1))
		}
		s.drain()
		for id, want := range failures {
			s.equal(must(s.client.API.GetJob(s.ctx, api.GetJobRequest{Queue: s.queue, ID: id})).Result.JSON, fmt.Sprintf(`{"value":%d}`, want))
		}
	})
}

func TestADeadChildFailsAJoinBesideAPlainAck(t *testing.T) {
	s, _ := onFake(t)
	child := s.task("square", square)
	id := s.send(s.task("parent", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		if err := ftqueue.Spawn(ctx, job, "both", slices.Values([]ftqueue.NewJob{child.With(number{-1}), child.With(number{}, ftqueue.Queue("others"))})); err != nil {
			return 0, err
		}
		return 0, failure(ftqueue.Join[any](ctx, job))
	}), 0)
	s.drain()
	other := must(s.client.API.Receive(s.ctx, api.ReceiveRequest{Queues: []string{"others"}})).Items[0]
	must(s.client.API.Ack(s.ctx, api.AckRequest{Leases: []uint64{other.Lease}}))
	s.isDeadAfterwards(id, "1 of its children failed")
}

func TestAJobCarriesHowLongItsKeyIsKept(t *testing.T) {
	for _, way := range []string{"send", "follow-up", "child", "batch"} {
		t.Run(way, func(t *testing.T) {
			s, fake := onFake(t)
			// The workers store nothing, so only the jobs can tell the queues.
			s.configure(ftqueue.WorkerConfig{NoDeclare: true})
			other := ftqueue.Queue(s.queue + ".other")
			s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue + ".other", Policy: &api.Policy{KeepKeys: new(3 * time.Hour)}})
			var b books
			var jobs []ftqueue.NewJob
			for name, options := range map[string][]ftqueue.TaskOption{
				"plain": nil, "kept": {ftqueue.KeepKeys(time.Hour)}, "window": {ftqueue.KeyWindow(2 * time.Hour)},
				"queue's": {other}, "own": {other, ftqueue.KeepKeys(time.Hour)},
			} {
				task := s.task(name, func(context.Context, *ftqueue.Job, int) (int, error) { b.note(name); return 0, nil }, options...)
				jobs = append(jobs, task.With(number{}, seven))
			}
			sender := s.task("sender", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
				if way == "child" {
					return 0, ftqueue.Spawn(ctx, job, "all", slices.Values(jobs))
				}
				job.Then(ctx, jobs...)
				return 0, nil
			})
			type all struct{ Results []any }
			last := ftqueue.NewTask[all]("last", ftqueue.Queue(s.queue))
			last.Handle(s.worker, func(context.Context, *ftqueue.Job, all) error { return nil })
			after := func(wait time.Duration) []string {
				switch fake.Advance(wait); way {
				case "send":
					must(s.client.Send(s.ctx, jobs...))
				case "batch":
					must(s.client.Send(s.ctx, last.After(slices.Values(jobs), all{})))
				default:
					s.send(sender, 0)
				}
				fake.Run(s.worker)
				return slices.Sorted(slices.Values(b.take()))
			}
			s.equal(after(0), []string{"kept", "own", "plain", "queue's", "window"})
			s.equal(after(50*time.Minute), []string{"plain"})
			s.equal(after(40*time.Minute), []string{"kept", "own", "plain"})
			s.equal(after(40*time.Minute), []string{"plain", "window"})
			s.equal(after(time.Hour), []string{"kept", "own", "plain", "queue's"})
		})
	}
}

func TestAJobThatDiesBeforeTheFirstWorkerGetsItsHandler(t *testing.T) {
	// A fake also gives a new handler the earlier deaths.
	s := onCluster(t)
	var b books
	web := s.with(ftqueue.Config{})
	order := s.order(&b)
	for _, id := range []uint64{s.send(order, 0), web.send(order.Using(ftqueue.HasFailureHandler()), 0), web.send(order, 0)} {
		must(s.client.Cancel(s.ctx, order.ByID(id)))
	}
	s.drain()
	// The last sender knew of no handler.
	s.equal(b.take(), []string{"refund ", "refund "})

	web.task("order", square, ftqueue.HasFailureHandler())
	s.has(fmt.Sprint(web.worker.RunUntilEmpty(s.ctx)), "call its OnFailure")
}

func TestARepeatedSendCountsOnceAlthoughADeployHasAddedRules(t *testing.T) {
	onBoth(t, func(s *site) {
		squares, once := s.task("square", square), ftqueue.IdempotencyKey(s.queue)
		id := s.send(squares, 1, seven, once)
		again, err := squares.Using(ftqueue.KeepKeys(time.Hour), ftqueue.HasFailureHandler()).Send(s.ctx, s.client, number{1}, seven, once)
		s.equal([]any{again, err}, []any{id, nil})
	})
}

func TestOutboxRowsCarryRulesButSchedulesDoNot(t *testing.T) {
	onBoth(t, func(s *site) {
		s = s.deploy()
		squares := s.task("square", square, ftqueue.KeepKeys(time.Hour), ftqueue.KeyWindow(day), ftqueue.HasFailureHandler())
		squares.OnFailure(s.worker, ignoreFailure)
		rules := func(item *api.NewItem) []any { return []any{item.KeepKey, item.KeyWindow, item.OnFailure} }
		var none *time.Duration

		s.worker.Schedule("declared", "@yearly", squares.With(number{}, seven))
		s.is(s.worker.Declare(s.ctx), nil)
		s.is(s.client.Schedule(s.ctx, "manual", "@yearly", squares.With(number{}, ftqueue.Key("8"))), nil)
		both := s.schedules()
		s.equal([]any{rules(both[0].Item), rules(both[1].Item)}, []any{[]any{none, none, false}, []any{none, none, false}})

		var table rowsOfOutbox
		var keyed, plain api.NewItem
		outbox := ftqueue.PgxOutbox(s.client, &table)
		s.is(outbox.Send(s.ctx, squares.With(number{}, seven), squares.With(number{})), nil)
		for i, row := range []*api.NewItem{&keyed, &plain} {
			s.is(wire.Unmarshal(must(base64.StdEncoding.DecodeString(table.rows[i][1])), row), nil)
		}
		s.equal([]any{rules(&keyed), rules(&plain)}, []any{[]any{new(time.Hour), new(day), true}, []any{none, none, true}})
		s.is(outbox.Send(s.ctx, squares.Using(ftqueue.KeepKeys(400*day)).With(number{}, seven)), ftqueue.ErrInvalidRequest)
	})
}
