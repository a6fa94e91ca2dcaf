package ftqueue_test

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/internal/wire"
)

func (s *site) set(request api.SetQueueRequest) {
	request.Queue = s.queue
	must(s.client.API.SetQueue(s.ctx, request))
}

func double(_ context.Context, _ *ftqueue.Job, n int) (int, error) { return 2 * n, nil }

func awaitAmount(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
	return amount.Wait(ctx, job, time.Hour)
}

var seven = ftqueue.Key("7")

func TestSchedulesAndTopicsNeedTheNameOfAnApp(t *testing.T) {
	s, _ := onFake(t)
	scheduled, subscribed, plain := s.with(ftqueue.Config{}), s.with(ftqueue.Config{}), s.with(ftqueue.Config{})
	scheduled.worker.Schedule("daily", "@daily", scheduled.task("square", square).With(number{}))
	subscribed.task("square", square, ftqueue.Topics("news"))
	for _, err := range []error{scheduled.worker.RunUntilEmpty(s.ctx), scheduled.worker.Declare(s.ctx), subscribed.worker.RunUntilEmpty(s.ctx)} {
		s.has(err.Error(), "so that a deploy removes old ones: set Config.App")
	}
	plain.task("square", square)
	plain.drain()
}

func TestEachTaskHasItsOwnKeysAndLookups(t *testing.T) {
	onBoth(t, func(s *site) {
		s = s.deploy()
		squares, doubles := s.task("square", square, keep), s.task("double", double, keep)
		s.equal([]bool{s.send(squares, 3, seven) > 0, s.send(doubles, 4, seven) > 0, s.send(squares, 5, seven) > 0}, []bool{true, true, false})
		s.drain()
		s.equal([]int{must(squares.ResultByKey(s.ctx, s.client, "7")), must(doubles.ResultByKey(s.ctx, s.client, "7"))}, []int{9, 8})

		first, second := s.task("first", awaitAmount, keep), s.task("second", awaitAmount, keep)
		s.send(first, 0, seven)
		s.send(second, 0, seven)
		s.drain()
		states := func() string {
			return must(first.StatusByKey(s.ctx, s.client, "7")).State + " " + must(second.StatusByKey(s.ctx, s.client, "7")).State
		}
		must(s.client.Cancel(s.ctx, first.ByKey("7")))
		s.equal(states(), "dead waiting")
		must(s.client.RetryFlow(s.ctx, first.ByKey("7")))
		must(amount.Send(s.ctx, s.client, first.ByKey("7"), 11))
		must(s.client.CancelFlow(s.ctx, second.ByKey("7")))
		s.drain()
		s.equal([]any{states(), must(first.ResultByKey(s.ctx, s.client, "7"))}, []any{"done dead", 11})
	})
}

// subscriber shares its queue with a task whose name fits the pattern.
func (s *site) subscriber(pattern string) (index, bill task, publish func(key string, n int)) {
	index, bill = s.task("index", square, keep, ftqueue.Topics(s.queue+"."+pattern)), s.task(s.queue+".bill", double, keep)
	s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{DeadQueue: new(s.queue + ".dead")}})
	s.is(s.worker.Declare(s.ctx), nil)
	return index, bill, func(key string, n int) {
		s.is(s.client.Publish(s.ctx, s.queue+".new", number{n}, ftqueue.Key(key)), nil)
	}
}

func withPatterns(t *testing.T, test func(s *site, pattern string)) {
	for _, pattern := range []string{"new", "*"} {
		t.Run(pattern, func(t *testing.T) { onBoth(t, func(s *site) { test(s.deploy(), pattern) }) })
	}
}

func TestASubscriberChangesOnlyItsOwnJobs(t *testing.T) {
	withPatterns(t, func(s *site, pattern string) {
		index, bill, publish := s.subscriber(pattern)
		job, billed := index.ByKey("7"), s.send(bill, 1, seven)
		s.equal(must(s.client.Cancel(s.ctx, job)), false)
		s.is(failure(s.client.CancelFlow(s.ctx, job)), ftqueue.ErrNotFound)
		s.is(failure(amount.Send(s.ctx, s.client, job, 1)), ftqueue.ErrNotFound)
		publish("7", 3)
		must(amount.Send(s.ctx, s.client, job, 1))
		s.send(index, 1, seven)
		s.equal([]uint64{must(s.client.CancelFlow(s.ctx, job)).Jobs, must(s.client.RetryFlow(s.ctx, job)).Jobs}, []uint64{2, 1})
		s.equal([]any{must(s.client.Cancel(s.ctx, job)), s.job(billed).State}, []any{true, api.StateReady})
		must(s.client.Cancel(s.ctx, bill.ByID(s.send(bill, 1, ftqueue.Key("8")))))
		s.is(failure(s.client.RetryFlow(s.ctx, index.ByKey("8"))), ftqueue.ErrNotFound)
	})
}

func TestASignalOfASubscriberGoesToItsOldestLiveJob(t *testing.T) {
	withPatterns(t, func(s *site, pattern string) {
		index, bill, publish := s.subscriber(pattern)
		first := s.send(bill, 1, seven)
		publish("7", 3)
		s.send(index, 1, seven)
		must(amount.Send(s.ctx, s.client, index.ByKey("7"), 1))
		must(amount.Send(s.ctx, s.client, index.ByKey("7"), 1, ftqueue.IdempotencyKey(s.queue)))
		signals := func(id uint64) int { return len(cmp.Or(s.job(id).Saved, &api.Saved{}).Signals) }
		s.equal([]int{signals(first), signals(first + 1), signals(first + 2)}, []int{0, 2, 0})
	})
}

func TestARepeatedSignalOfASubscriberCountsOnce(t *testing.T) {
	withPatterns(t, func(s *site, pattern string) {
		index, bill, publish := s.subscriber(pattern)
		publish("7", 3)
		for range 2 {
			must(amount.Send(s.ctx, s.client, index.ByKey("7"), 1, ftqueue.IdempotencyKey(s.queue)))
			s.drain()
		}
		s.send(bill, 1, seven)
		s.is(failure(amount.Send(s.ctx, s.client, index.ByKey("7"), 1, ftqueue.IdempotencyKey("other"))), ftqueue.ErrNotFound)
	})
}

func TestASubscriberReadsOnlyItsOwnJobs(t *testing.T) {
	withPatterns(t, func(s *site, pattern string) {
		index, bill, publish := s.subscriber(pattern)
		publish("7", -1)
		publish("8", 3)
		s.drain()
		for _, key := range []string{"7", "8", "9"} {
			s.send(bill, 1, ftqueue.Key(key))
		}
		state := func(key string) string { return must(index.StatusByKey(s.ctx, s.client, key)).State }
		for range 2 {
			s.equal([]string{state("7"), state("8"), state("9")}, []string{"dead", "done", "gone"})
			s.drain()
		}
		s.equal(must(index.ResultByKey(s.ctx, s.client, "8")), 9)
		s.equal(must(s.client.RetryFlow(s.ctx, index.ByKey("7"))).Jobs, uint64(1))
	})
}

func TestASubscriberChangesJobsWithoutThePermissionRead(t *testing.T) {
	for _, pattern := range []string{"new", "*"} {
		t.Run(pattern, func(t *testing.T) {
			s, fake := onFake(t)
			s = s.deploy()
			index, bill, publish := s.subscriber(pattern)
			if publish("7", 3); pattern != "*" {
				s.send(bill, 1, seven)
			}
			fake.intercept(func(request any) error {
				switch request.(type) {
				case *api.GetJobRequest, *api.GetItemRequest, *api.FindItemsRequest:
					return &ftqueue.Error{Code: "permission_denied"}
				}
				return nil
			})
			job := index.ByKey("7")
			must(amount.Send(s.ctx, s.client, job, 1))
			s.equal([]uint64{must(s.client.CancelFlow(s.ctx, job)).Jobs, must(s.client.RetryFlow(s.ctx, job)).Jobs}, []uint64{1, 1})
		})
	}
}

func TestADeadJobDoesNotStandForALaterOneWhoseKeyIsKept(t *testing.T) {
	onBoth(t, func(s *site) {
		s = s.deploy()
		squares := s.task("square", square)
		after := func(n int, key string, options ...ftqueue.Option) string {
			s.send(squares, n, append(options, ftqueue.Key(key))...)
			s.drain()
			return must(squares.StatusByKey(s.ctx, s.client, key)).State
		}
		must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{KeepKeys: new(time.Hour)}}))
		s.equal([]string{after(-1, "7"), after(1, "7")}, []string{"dead", "gone"})
		s.equal([]string{after(1, "8", ftqueue.Replace()), after(-1, "8", ftqueue.Replace())}, []string{"gone", "dead"})
		after(-1, "9")
		must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{KeyWindow: new(time.Hour)}}))
		s.equal([]string{after(1, "9"), after(-1, "10")}, []string{"gone", "dead"})
	})
}

func TestADeadLetterQueueIsCreatedAndHasTheLetterOfTheRightTask(t *testing.T) {
	onBoth(t, func(base *site) {
		s, letters := base.deploy(), base.queue+".dead"
		s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{DeadQueue: &letters}})
		squares, doubles := s.task("square", square, keep), s.task("double", double, keep)
		s.send(doubles, 4, seven)
		s.send(squares, -1, seven)
		s.drain()
		s.equal([]any{must(doubles.ResultByKey(s.ctx, s.client, "7")), must(squares.StatusByKey(s.ctx, s.client, "7")).State}, []any{8, "dead"})
		s.equal(must(s.client.API.GetQueue(s.ctx, api.GetQueueRequest{Queue: letters})).Queue.Ready, uint64(1))
	})
}

func TestACancelReachesFailedJobsAndDeadLetters(t *testing.T) {
	for _, name := range []string{"flow of letters", "letters", "dead jobs"} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(base *site) {
				s, place := base.deploy(), base.queue
				if name != "dead jobs" {
					place += ".dead"
					s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{DeadQueue: &place}})
				}
				charge, refund := s.task("charge", square, ftqueue.Topics(s.queue+".*")), s.task("refund", square)
				after := func(id uint64) uint64 { s.drain(); return id }
				cancel := func(job ftqueue.JobRef) bool {
					if name == "flow of letters" {
						return must(s.client.CancelFlow(s.ctx, job)).Jobs > 0
					}
					return must(s.client.Cancel(s.ctx, job))
				}
				first := charge.ByID(after(s.send(charge, -1, seven)))
				after(s.send(charge, -1, seven))
				s.is(s.client.Publish(s.ctx, s.queue+".paid", number{-1}, seven), nil)
				after(s.send(refund, -1, seven))
				s.send(charge, 1, seven)
				s.equal([]bool{cancel(first), cancel(first), cancel(charge.ByKey("7")), cancel(charge.ByKey("7"))}, []bool{true, false, true, false})
				s.equal(must(s.client.Cancel(s.ctx, refund.ByKey("8"))), false)
				s.is(failure(s.client.CancelFlow(s.ctx, refund.ByKey("8"))), ftqueue.ErrNotFound)
				left := must(s.client.API.FindItems(s.ctx, api.FindItemsRequest{Queue: place, Filter: &api.ItemFilter{Cause: api.CauseFailed}})).Items
				s.equal([]any{len(left), left[0].Task}, []any{1, "refund"})
			})
		})
	}
}

func TestADeadJobIsOutdatedOnceALaterOneWithItsKeyHasSucceeded(t *testing.T) {
	for _, hasLetters := range []bool{false, true} {
		t.Run(fmt.Sprint(hasLetters), func(t *testing.T) {
			onBoth(t, func(s *site) {
				s = s.deploy()
				if hasLetters {
					s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{DeadQueue: new(s.queue + ".dead")}})
				}
				squares := s.task("square", square)
				after := func(n int) string {
					s.send(squares, n, seven)
					s.drain()
					return must(squares.StatusByKey(s.ctx, s.client, "7")).State
				}
				s.equal([]string{after(-1), after(-2), after(3)}, []string{"dead", "dead", "gone"})
				s.isLeftDead(failure(s.client.RetryFlow(s.ctx, squares.ByKey("7"))), api.ReasonOutdated)
				s.equal(after(-4), "dead")
			})
		})
	}
}

type rowsOfOutbox struct{ rows [][4]string }

func (o *rowsOfOutbox) Exec(_ context.Context, _ string, args ...any) (int, error) {
	return 0, json.Unmarshal([]byte(args[0].(string)), &o.rows)
}

func TestEventsFollowUpsChildrenSchedulesAndOutboxRowsHaveScopes(t *testing.T) {
	onBoth(t, func(base *site) {
		s, later := base.deploy(), ftqueue.Delay(time.Hour)
		job := func(task string) ftqueue.NewJob {
			return ftqueue.NewTask[number](task, ftqueue.Queue(s.queue)).With(number{}, seven, later)
		}
		events := s.task("events", square, ftqueue.Topics(s.queue+".*"))
		s.send(s.task("then", func(ctx context.Context, running *ftqueue.Job, _ int) (int, error) {
			running.Then(ctx, job("follow-up"), ftqueue.Event(s.queue+".a", nil, seven, later), ftqueue.Event(s.queue+".b", nil, seven, later))
			return 0, nil
		}), 0)
		s.send(s.task("parent", func(ctx context.Context, running *ftqueue.Job, _ int) (int, error) {
			return 0, ftqueue.Spawn(ctx, running, "all", func(yield func(ftqueue.NewJob) bool) { yield(job("child")) })
		}), 0)
		s.drain()
		type sum struct{ Results []int }
		last := ftqueue.NewTask[sum]("last", ftqueue.Queue(s.queue))
		last.Handle(s.worker, func(context.Context, *ftqueue.Job, sum) error { return nil })
		must(s.client.Send(s.ctx, last.After(func(yield func(ftqueue.NewJob) bool) { yield(job("member")) }, sum{})))
		s.drain()
		scopes := map[string]bool{}
		for _, item := range must(s.client.API.FindItems(s.ctx, api.FindItemsRequest{Queue: s.queue, Filter: &api.ItemFilter{Key: "7"}})).Items {
			scopes[item.KeyScope] = true
		}
		s.equal(scopes, map[string]bool{"follow-up": true, s.queue + ".a": true, s.queue + ".b": true, "child": true, "member": true})
		s.equal(must(events.StatusByKey(s.ctx, s.client, "7")).State, "delayed")

		s.is(s.client.Schedule(s.ctx, "yearly", "@yearly", events.With(number{}, seven)), nil)
		s.equal(s.schedules()[0].Item.KeyScope, "events")
		var table rowsOfOutbox
		var row api.NewItem
		s.is(ftqueue.PgxOutbox(s.client, &table).Send(s.ctx, job("row")), nil)
		s.is(wire.Unmarshal(must(base64.StdEncoding.DecodeString(table.rows[0][1])), &row), nil)
		s.equal([]string{row.Key, row.KeyScope}, []string{"7", "row"})
	})
}

func TestATaskCanExceedTwentyAttemptsButNotALimitThatWasSet(t *testing.T) {
	onBoth(t, func(s *site) {
		attempts := func(s *site) int32 {
			var count atomic.Int32
			s.send(s.task("stubborn", func(context.Context, *ftqueue.Job, int) (int, error) {
				count.Add(1)
				return 0, ftqueue.Retry(0, errors.New("busy"))
			}, ftqueue.MaxAttempts(25)), 0)
			s.drain()
			return count.Load()
		}
		free, capped := s.deploy(), s.deploy()
		s.equal(attempts(free), int32(25))
		s.equal(strings.Contains(free.log.String(), "gets only"), false)
		s.set(api.SetQueueRequest{MaxAttempts: new(uint32(3))})
		s.equal(attempts(capped), int32(3))
		s.has(capped.log.String(), "task 'stubborn' gets only 3 attempts: raise max_attempts")
	})
}

func TestAHandlerOfEventsIsToldHowToGetItsAttempts(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		s = s.deploy()
		s.task("square", square, ftqueue.Topics("order.*"), ftqueue.MaxAttempts(25))
		s.drain()
		s.has(s.log.String(), "task 'square' gets only 20 attempts: raise max_attempts")
	})
}

func TestOnlyDeclareTakesBackTheAttemptsOfATask(t *testing.T) {
	onBoth(t, func(s *site) {
		high, plain := s.deploy(), s.deploy()
		high.task("square", square, ftqueue.MaxAttempts(25))
		plain.task("square", square)
		high.drain()
		plain.drain()
		s.equal(s.settings().TaskAttempts["square"], uint32(25))
		s.is(plain.worker.Declare(s.ctx), nil)
		s.equal(len(s.settings().TaskAttempts), 0)
	})
}

func TestEachResultStaysForItsOwnTasksTime(t *testing.T) {
	s, fake := onFake(t)
	brief, long := s.task("brief", square, ftqueue.KeepResult(2*time.Second)), s.task("long", square, ftqueue.KeepResult(720*time.Hour))
	first, second := s.send(brief, 2, seven), s.send(long, 3)
	s.drain()
	fake.Advance(time.Second)
	s.equal(must(brief.Result(s.ctx, s.client, first)), 4)
	fake.Advance(time.Second)
	s.is(failure(brief.Result(s.ctx, s.client, first)), ftqueue.ErrNoResult)
	s.equal([]int{must(long.Result(s.ctx, s.client, second)), len(fake.Jobs("ftqueue.results." + s.queue))}, []int{9, 1})
}

// twins is a flow with two joins. Each has one child that is skipped for its key. It returns their counts of failures as digits.
func (s *site) twins() task {
	child := s.task("square", square, ftqueue.KeepKeys(time.Hour))
	return s.task("parent", func(ctx context.Context, job *ftqueue.Job, _ int) (failed int, err error) {
		for _, name := range []string{"first", "second"} {
			if err := ftqueue.Spawn(ctx, job, name, child.Each([]number{{2}, {3}}, ftqueue.Key(name))); err != nil {
				return 0, err
			}
			results, err := ftqueue.Join[any](ctx, job)
			if err != nil {
				return 0, err
			}
			s.equal([]any{results, job.MissingResults(), job.SkippedChildren()}, []any{[]any{4.0, nil}, []int{1}, 1})
			failed = 10*failed + job.FailedChildren()
			if _, err := awaitAmount(ctx, job, 0); err != nil {
				return 0, err
			}
		}
		return failed, nil
	}, keep)
}

func (s *site) signalTwice(id uint64) {
	for range 2 {
		must(s.client.API.SendSignal(s.ctx, api.SendSignalRequest{Queue: s.queue, ID: &id, Name: "amount", Body: []byte("1")}))
	}
}

func TestASkippedChildIsNoFailure(t *testing.T) {
	onBoth(t, func(s *site) {
		s = s.deploy()
		parent := s.twins()
		id := s.send(parent, 0)
		s.signalTwice(id)
		s.drain()
		s.equal(must(parent.Result(s.ctx, s.client, id)), 0)
	})
}

func TestASkippedChildFailsOnlyIfItsResultIsExpected(t *testing.T) {
	onBoth(t, func(s *site) {
		s = s.deploy()
		child, add := s.task("square", square, ftqueue.KeepKeys(time.Hour)), func(sum, n int) int { return sum + n }
		twice := func(key string) iter.Seq[ftqueue.NewJob] { return child.Using(ftqueue.Key(key)).Each(numbers(2)) }
		flow := func(name string, function func(context.Context, *ftqueue.Job) error) uint64 {
			return s.send(s.task(name, func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) { return 0, function(ctx, job) }), 0)
		}
		join := func(name string, options ...ftqueue.FlowOption) uint64 {
			return flow(name, func(ctx context.Context, job *ftqueue.Job) error {
				return failure(child.Using(ftqueue.Key(name)).FanOut(ctx, job, "all", numbers(2), options...))
			})
		}
		fold := func(name string, options ...ftqueue.FlowOption) uint64 {
			return flow(name, func(ctx context.Context, job *ftqueue.Job) error {
				return failure(ftqueue.Fold(ctx, job, "all", twice(name), 0, add, options...))
			})
		}
		dead := []uint64{join("join"), fold("fold"), sendBatch[int](s, "batch", twice("batch"))}
		done := []uint64{
			join("allowed", ftqueue.AllowFailures()), join("no results", ftqueue.NoResults()), fold("crawl", ftqueue.AllowSiblings()),
			sendBatch[any](s, "untyped", twice("untyped")),
			flow("never joined", func(ctx context.Context, job *ftqueue.Job) error {
				return ftqueue.Spawn(ctx, job, "all", twice("never"))
			}),
		}
		s.drain()
		for _, id := range dead {
			s.isDead(id, "gives only a result that its task has kept")
		}
		s.equal(s.settings().Dead, uint64(len(dead)))
		for _, id := range done {
			s.equal(must(s.client.API.GetJob(s.ctx, api.GetJobRequest{Queue: s.queue, ID: id})).Item == nil, true)
		}
	})
}

func sendBatch[R any](s *site, name string, children iter.Seq[ftqueue.NewJob]) uint64 {
	type args struct {
		All []R `json:"results"`
	}
	last := ftqueue.NewTask[args](name, ftqueue.Queue(s.queue))
	last.Handle(s.worker, func(context.Context, *ftqueue.Job, args) error { return nil })
	return must(s.client.Send(s.ctx, last.After(children, args{})))[0]
}

func TestTasksWithOneScopeShareTheirKeys(t *testing.T) {
	onBoth(t, func(s *site) {
		shared := ftqueue.KeyScope(strings.Repeat("é", 60))
		charge, refund := s.task("charge", square, shared), s.task("refund", square, shared)
		s.equal([]bool{s.send(charge, 1, seven) > 0, s.send(refund, 1, seven) > 0, s.send(refund, 1) > 0}, []bool{true, false, true})
		s.equal(must(refund.StatusByKey(s.ctx, s.client, "7")).State, "ready")
		s.has(panicOf(func() { ftqueue.KeyScope("") }), "name one scope")
	})
}

func TestAKeyWithoutAScopeGetsThatOfItsTopicOrTask(t *testing.T) {
	onBoth(t, func(s *site) {
		item := func(task string) api.NewItem { return api.NewItem{Key: "7", Headers: map[string]string{"task": task}} }
		long := strings.Repeat("x", 101)
		pushed := must(s.client.API.Push(s.ctx, api.PushRequest{Queue: s.queue, Items: []api.NewItem{item("charge"), item(long), item("charge"), {Key: "7"}}}))
		s.equal([]any{pushed.IDs[2:], s.job(pushed.IDs[0]).KeyScope}, []any{[]uint64{0, 0}, "charge"})
		s.equal(s.send(s.task(long, square), 0, seven), uint64(0))
		must(s.client.API.Subscribe(s.ctx, api.SubscribeRequest{Subscription: &api.Subscription{Queue: s.queue, Pattern: s.queue + ".*"}}))
		for _, topic := range []string{".paid", ".shipped"} {
			s.equal(int(must(s.client.API.Publish(s.ctx, api.PublishRequest{Topic: s.queue + topic, Items: []api.NewItem{item("charge")}})).Stored), 1)
		}
	})
}
