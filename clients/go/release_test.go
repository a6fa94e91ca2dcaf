package ftqueue_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

func (s *site) schedules() []api.Schedule {
	return must(s.client.API.ListSchedules(s.ctx, api.ListSchedulesRequest{Queue: s.queue})).Schedules
}

// release has a schedule and a topic with this name, and these settings.
func (s *site) release(name string, policy api.Policy) *site {
	r := s.deploy()
	r.worker.Schedule(name, "CRON_TZ=Europe/Berlin @yearly", r.task("square", square, ftqueue.Topics(s.queue+"."+name)).With(number{}))
	r.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &policy})
	return r
}

// declares checks the queue's schedules, its topics, its concurrency limit and its rate.
func (s *site) declares(want string) {
	s.Helper()
	var names []string
	for _, schedule := range s.schedules() {
		names = append(names, schedule.Name)
	}
	for _, subscription := range must(s.client.API.ListSubscriptions(s.ctx, api.ListSubscriptionsRequest{Queue: s.queue})).Subscriptions {
		names = append(names, strings.TrimPrefix(subscription.Pattern, s.queue))
	}
	policy := s.settings().Policy
	s.equal(fmt.Sprint(names, *policy.MaxLeased, *policy.MaxPerHour), want)
}

var (
	limited = api.Policy{MaxLeased: new(uint32(4))}
	paced   = api.Policy{Rate: &api.Rate{Count: 2, Period: new(time.Second)}}
)

func TestADeployRemovesWhatOnlyOlderReleasesDeclared(t *testing.T) {
	onBoth(t, func(s *site) {
		s.set(api.SetQueueRequest{Policy: &api.Policy{MaxLeased: new(uint32(9)), MaxPerHour: new(uint32(5))}})
		s.is(s.client.Schedule(s.ctx, "manual", "@yearly", s.task("square", square).With(number{})), nil)
		s.release("one", limited).drain()
		s.declares("[manual one .one] 4 5")
		s.release("two", paced).drain()
		s.declares("[manual two .two] 9 7200")
		s.release("one", limited).drain()
		s.declares("[manual one .one] 4 5")
	})
}

func TestADeployThatDropsMaxAttemptsMakesThemTheDefaultAgain(t *testing.T) {
	onBoth(t, func(s *site) {
		one := s.release("one", api.Policy{})
		one.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, MaxAttempts: new(uint32(3)), LeaseDuration: new(1500 * time.Millisecond)})
		one.drain()
		s.equal([]any{s.settings().MaxAttempts, *s.settings().LeaseDuration, strings.Contains(one.log.String(), "WARN")}, []any{uint32(3), 2 * time.Second, false})
		s.release("two", api.Policy{}).drain()
		s.equal([]any{s.settings().MaxAttempts, *s.settings().LeaseDuration, s.settings().DefaultAttempts}, []any{uint32(20), time.Minute, true})
	})
}

func TestARollingDeployAnOldWorkerThatRestartsAndARollback(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		stopOld := s.release("one", limited).start()
		two := s.release("two", paced)
		stopNew := two.start()
		s.declares("[two .one .two] 0 7200")
		time.Sleep(21 * time.Second)
		s.declares("[two .one .two] 0 7200")
		stopOld()
		time.Sleep(21 * time.Second)
		s.equal([]int{strings.Count(two.log.String(), "deleted a schedule"), strings.Count(two.log.String(), "unsubscribed")}, []int{1, 1})
		stopOld = s.release("one", limited).start()
		s.declares("[two .two] 0 7200")
		time.Sleep(21 * time.Second)
		s.declares("[two .two] 0 7200")
		stopNew()
		time.Sleep(11 * time.Second)
		s.declares("[one .one] 4 0")
		stopOld()
		s.declares("[one .one] 4 0")
	})
}

func TestAWiderPatternReplacesATopicWhileOldWorkersRun(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		defer s.release("one", limited).start()()
		defer s.release("*", paced).start()()
		s.declares("[* .*] 0 7200")
	})
}

func TestDriftShowsASubscriptionThatAMovedSubscriberHasLeftBehind(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		stop, moved := s.release("one", limited).start(), s.deploy()
		moved.task("square", square, ftqueue.Queue("elsewhere"), ftqueue.Topics(s.queue+".one"))
		count := func() int { return strings.Count(fmt.Sprint(must(moved.worker.Drift(s.ctx))), "ftqueue unsubscribe") }
		s.equal(count(), 0)
		stop()
		s.equal(count(), 1)
		must(s.client.API.Unsubscribe(s.ctx, api.UnsubscribeRequest{Queue: s.queue, Pattern: s.queue + ".one"}))
		s.equal(count(), 0)
	})
}

func TestDriftAndDeclareSayThatAnotherAppWouldTakeEvents(t *testing.T) {
	s, _ := onFake(t)
	note := fmt.Sprintf(`{"release": "r", "queue": %q, "schedules": [], "patterns": ["*"]}`, s.queue)
	must(s.client.API.Push(s.ctx, api.PushRequest{Queue: "ftqueue.releases.billing", Items: []api.NewItem{{Key: "stored/r", Body: []byte(note), Delay: new(time.Hour)}}}))
	r := s.release("one", limited)
	s.is(r.worker.Declare(s.ctx), nil)
	for _, text := range []string{r.log.String(), fmt.Sprint(must(r.worker.Drift(s.ctx)))} {
		s.equal(strings.Count(text, "a queue of its own"), 1)
	}
}

func TestAnOlderReleaseTakesOverFromAKilledWorker(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		var isKilled atomic.Bool
		fake.intercept(func(request any) error {
			if r, ok := request.(*api.RemoveItemsRequest); ok && r.Key != "" && isKilled.Load() {
				return &ftqueue.Error{Code: "unavailable"}
			}
			return nil
		})
		s.release("one", limited).start()
		stop := s.release("two", paced).start()
		isKilled.Store(true)
		stop()
		for _, want := range []string{"[two .one .two] 0 7200", "[one .one] 4 0"} {
			fake.Advance(40 * time.Second)
			time.Sleep(21 * time.Second)
			s.declares(want)
		}
	})
}

func TestAReleaseUndoesAQueueThatItDroppedButNotThatOfAStranger(t *testing.T) {
	s, _ := onFake(t)
	s.release("one", limited).drain()
	elsewhere := func() *site {
		r := s.deploy()
		r.task("square", square, ftqueue.Queue("elsewhere"))
		return r
	}
	elsewhere().drain()
	s.declares("[one .one] 4 0")
	both := s.release("one", limited)
	both.task("other", square, ftqueue.Queue("elsewhere"))
	both.drain()
	elsewhere().drain()
	s.declares("[] 0 0")
}

func TestWithoutPermissionsForItsNotesAWorkerDeclaresAndUndoesNothing(t *testing.T) {
	t.Parallel()
	for _, denied := range []string{"*api.ListItemsRequest", "*api.RemoveItemsRequest", "*api.PushRequest"} {
		inBubble(t, func(s *site, fake *proxy) {
			fake.intercept(func(request any) error {
				if fmt.Sprintf("%T", request) == denied {
					return &ftqueue.Error{Code: "permission_denied"}
				}
				return nil
			})
			s.release("one", limited).drain()
			two := s.release("two", paced)
			two.drain()
			s.declares("[one two .one .two] 4 7200")
			s.has(two.log.String(), "needs push, work, read and manage")
			s.equal(len(fake.Jobs("ftqueue.releases."+s.queue)), 0)
		})
	}
}

func TestNotesOfOtherLibrariesCountAndDamagedOnesDoNot(t *testing.T) {
	s, fake := onFake(t)
	s.release("one", limited).drain()
	s.set(api.SetQueueRequest{Policy: &api.Policy{KeepDead: new(time.Hour), MaxPerHour: new(uint32(1))}})
	for key, body := range map[string]string{
		"setting/keep_dead/": `"setting": "keep_dead", "value": 60.0`, "setting/rate/": `"setting": "rate", "value": [2, 1.0]`,
		"setting/a/": `"setting": "unknown", "value": 1`, "setting/b/": `"setting": "max_items", "value": "many"`, "stored/c/": `"schedules": 1`,
	} {
		item := api.NewItem{Key: key + s.queue, Text: fmt.Sprintf(`{"queue": %q, %s}`, s.queue, body), Delay: new(time.Hour)}
		must(s.client.API.Push(s.ctx, api.PushRequest{Queue: "ftqueue.releases." + s.queue, Items: []api.NewItem{item}}))
	}
	fake.Advance(400 * 24 * time.Hour)
	s.release("two", api.Policy{}).drain()
	s.declares("[two .two] 0 7200")
	s.equal(*s.settings().Policy.KeepDead, time.Minute)
	for _, note := range fake.Jobs("ftqueue.releases." + s.queue) {
		s.equal(note.State, api.StateDelayed)
	}
}

func TestAnOverrideHoldsAgainstAWorkerAndIsNotTakenForTheValueBefore(t *testing.T) {
	onBoth(t, func(s *site) {
		s.set(api.SetQueueRequest{AsOverride: true, Policy: &api.Policy{MaxLeased: new(uint32(1))}})
		one := s.release("one", limited)
		one.drain()
		s.declares("[one .one] 1 0")
		s.equal([]int{strings.Count(one.log.String(), "max_leased is overridden with 1"), strings.Count(one.log.String(), "WARN")}, []int{1, 0})
		s.equal(len(must(one.worker.Drift(s.ctx))), 1)
		s.release("two", api.Policy{}).drain()
		s.set(api.SetQueueRequest{ClearOverrides: []string{"*"}})
		s.declares("[two .two] 0 0")
	})
}

func TestAWorkerTakesNoJobsOfAQueueWhoseLimitFoundNoRoom(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		var hasRoom atomic.Bool
		fake.intercept(func(request any) error {
			if _, ok := request.(*api.SetQueueRequest); ok && !hasRoom.Load() {
				return itemsFull
			}
			return nil
		})
		r := s.release("one", limited)
		s.send(s.task("square", square), 2)
		r.start()
		time.Sleep(time.Second)
		s.equal(len(fake.Jobs(s.queue)), 1)
		hasRoom.Store(true)
		time.Sleep(11 * time.Second)
		s.equal(len(fake.Jobs(s.queue)), 0)
		s.has(r.log.String(), "not in force")
		s.has(r.log.String(), "now in force")
	})
}

func TestDriftNamesEachDifferenceAndChangesNothing(t *testing.T) {
	onBoth(t, func(s *site) {
		one := s.release("one", limited)
		for i, cron := range []string{"0/5 0 1 jan ?", "@every 8784h"} {
			one.worker.Schedule(fmt.Sprint("spelt-", i), cron, ftqueue.NewTask[number]("square", ftqueue.Queue(s.queue)).With(number{i}, seven))
		}
		s.has(must(one.worker.Drift(s.ctx))[0], "does not exist")
		s.is(failure(s.client.API.GetQueue(s.ctx, api.GetQueueRequest{Queue: s.queue})), ftqueue.ErrNotFound)
		s.is(one.worker.Declare(s.ctx), nil)
		s.equal(must(one.worker.Drift(s.ctx)), []string(nil))

		two := s.release("two", paced)
		other := two.task("other", square, ftqueue.MaxAttempts(25))
		other.OnFailure(two.worker, func(context.Context, *ftqueue.Job, ftqueue.Failure[number]) error { return nil })
		two.worker.Schedule("spelt-0", "@yearly", other.With(number{}))
		two.worker.Schedule("spelt-1", "@every 8784h", other.With(number{}))
		drift := strings.NewReplacer(`queue "`+s.queue+`": `, "", s.queue, "").Replace(strings.Join(must(two.worker.Drift(s.ctx)), "\n"))
		s.equal(drift, `rate is [0,3600], but the code declares [2,1]
the schedule "two" is missing
the schedule "spelt-0" is "0-59/5 0 1 jan * in UTC", but the code declares "0 0 1 1 * in UTC"
the schedule "spelt-1" sends another job than the code declares
the schedule "one" was declared by other code
no task declares the subscription ".one"
the subscription ".two" is missing
the failure handler of "other" is off
the task "other" has 20 attempts, but the code declares 25`)
		s.declares("[one spelt-0 spelt-1 .one] 4 0")
		s.is(two.worker.Declare(s.ctx), nil)
		s.declares("[spelt-0 spelt-1 two .one .two] 4 7200")
	})
}

func TestARenamedCronTaskFiresAlthoughAnOldJobHoldsItsKey(t *testing.T) {
	onBoth(t, func(s *site) {
		old, shared := s.deploy(), ftqueue.KeyScope("cron")
		before := old.task("before", square, seven, shared)
		old.worker.Schedule("before", "@yearly", before.With(number{}))
		old.drain()
		id := old.send(before, 0)
		// It sends what the schedule would.
		fires := func() bool {
			s := old.deploy()
			s.worker.Schedule("after", "@yearly", s.task("after", square, seven, shared).With(number{}))
			s.is(s.worker.Declare(s.ctx), nil)
			return must(s.client.API.Push(s.ctx, api.PushRequest{Queue: s.queue, Items: []api.NewItem{*s.schedules()[0].Item}})).IDs[0] > 0
		}
		old.equal(fires(), true)
		must(old.client.Cancel(old.ctx, before.ByID(id)))
		old.equal([]any{fires(), old.schedules()[0].Item.Key}, []any{true, "7"})
	})
}

func TestTheJobsOfARenamedCronTaskDoNotHoldUpItsGroup(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		deploy := func(name string) (task, func()) {
			r := s.deploy()
			cron := r.task(name, square, ftqueue.Group("g"))
			r.worker.Schedule(name, "@yearly", cron.With(number{}))
			return cron, r.start()
		}
		states := func() (all []api.State) {
			for _, item := range must(s.client.API.ListItems(s.ctx, api.ListItemsRequest{Queue: s.queue})).Items {
				all = append(all, item.State)
			}
			return all
		}
		sweep, stop := deploy("sweep")
		stop()
		s.send(sweep, 1)
		s.send(sweep, 2)
		s.send(sweep, 3, ftqueue.Group("other"), ftqueue.Delay(time.Hour))
		leased := must(s.client.API.Receive(s.ctx, api.ReceiveRequest{Queues: []string{s.queue}})).Items[0]
		cleanup, _ := deploy("cleanup")
		s.send(cleanup, 4)
		s.equal(states(), []api.State{api.StateLeased, api.StateDead, api.StateDelayed, api.StateReady})
		must(s.client.API.Release(s.ctx, api.ReleaseRequest{Leases: []uint64{leased.Lease}, Untried: true, Delay: new(time.Hour)}))
		time.Sleep(15 * time.Second)
		s.equal(states(), []api.State{api.StateDead, api.StateDead, api.StateDelayed})
	})
}

func TestADeployStepLeavesTheJobsOfADeletedScheduleToTheWorkers(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		before, after := s.deploy(), s.deploy()
		sweep := before.task("sweep", square, ftqueue.Group("g"))
		before.worker.Schedule("sweep", "@yearly", sweep.With(number{}))
		after.worker.Schedule("cleanup", "@yearly", after.task("cleanup", square, ftqueue.Group("g")).With(number{}))
		before.drain()
		s.send(sweep, 1)
		s.is(after.worker.Declare(s.ctx), nil)
		s.equal(s.settings().Dead, uint64(0))
		after.drain()
		s.equal(s.settings().Dead, uint64(1))
	})
}

func TestARollbackMakesUpTheFiringThatARenamedTaskHasMissed(t *testing.T) {
	check := func(s *site, hasRun bool) {
		var runs []time.Time
		deploy := func(name string) {
			r := s.deploy()
			cron := r.task(name, func(_ context.Context, job *ftqueue.Job, _ int) (int, error) {
				if name == "sweep" {
					runs = append(runs, job.DueTime)
				}
				return 0, nil
			}, ftqueue.Key("nightly"), ftqueue.Group("g"))
			r.worker.Schedule(name, "@yearly", cron.With(number{}))
			r.drain()
		}
		setCron := func(cron string) *api.Schedule {
			schedule := api.Schedule{Queue: s.queue, Name: "cleanup", Cron: cron, Item: s.schedules()[0].Item}
			return must(s.client.API.SetSchedule(s.ctx, api.SetScheduleRequest{Schedule: &schedule})).Schedule
		}
		deploy("sweep")
		s.set(api.SetQueueRequest{Policy: &api.Policy{KeepKeys: new(time.Hour)}})
		must(s.client.API.Push(s.ctx, api.PushRequest{Queue: s.queue, Items: []api.NewItem{*s.schedules()[0].Item}}))
		deploy("sweep")
		runs = nil
		deploy("cleanup")
		setCron("@every 1s")
		for s.settings().Ready == 0 {
			time.Sleep(50 * time.Millisecond)
		}
		want := []time.Time{setCron("@yearly").LastTime.UTC()}
		if hasRun {
			want = nil
			deploy("cleanup")
		}
		deploy("sweep")
		s.equal(runs, want)
	}
	t.Run("missed", func(t *testing.T) { check(onCluster(t), false) })
	t.Run("has run", func(t *testing.T) { check(onCluster(t), true) })
}
