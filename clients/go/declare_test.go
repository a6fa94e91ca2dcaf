package ftqueue_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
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

func ignoreFailure(context.Context, *ftqueue.Job, ftqueue.Failure[number]) error { return nil }

func TestTheRequestHasAllTasksAndTheServedQueues(t *testing.T) {
	base, fake := onFake(t)
	var got api.DeclareRequest
	fake.intercept(func(request any) error {
		if r, ok := request.(*api.DeclareRequest); ok && r.Mode == api.ModeWork {
			got = *r
		}
		return nil
	})
	s := base.deploy()
	s.configure(ftqueue.WorkerConfig{Queues: []string{s.queue}})
	foreign := func(name string) ftqueue.Task[number] { return ftqueue.NewTask[number](name, ftqueue.Queue("other")) }
	own := s.task("own", square, ftqueue.MaxAttempts(25), ftqueue.Undoes(false))
	own.OnFailure(s.worker, ignoreFailure)
	s.task("events", square, ftqueue.Queue("audit"), ftqueue.Topics("order.*"))
	foreign("mourned").Using(ftqueue.Undoes(true)).OnFailure(s.worker, ignoreFailure)
	s.worker.Schedule("own", "@yearly", own.With(number{}))
	s.worker.Schedule("sent", "@yearly", foreign("sent").With(number{}))
	s.worker.Schedule("mourned", "@yearly", foreign("mourned").With(number{}))
	s.drain()
	slices.SortFunc(got.Tasks, func(a, b api.DeclaredTask) int { return strings.Compare(a.Name, b.Name) })
	s.equal(got.Tasks, []api.DeclaredTask{
		{Name: "events", Queue: "audit", HandlesEvents: true},
		{Name: "mourned", Queue: "other", OnFailure: true, OnlySent: true, Undoes: new(true)},
		{Name: "own", Queue: s.queue, OnFailure: true, MaxAttempts: 25, Undoes: new(false)},
		{Name: "sent", Queue: "other", OnlySent: true},
	})
	s.equal(got.Subscriptions, []api.Subscription{{Queue: "audit", Pattern: "order.*"}})
	s.equal([]any{got.App, got.Language, got.Serves, len(got.Schedules)}, []any{s.queue, "go", []string{s.queue}, 3})
}

func TestCallsOfSetQueueAddUp(t *testing.T) {
	s, _ := onFake(t)
	s.set(api.SetQueueRequest{Policy: &api.Policy{MaxItems: new(uint64(9))}})
	s.task("square", square)
	reused := uint32(3)
	for _, request := range []api.SetQueueRequest{
		{MaxAttempts: &reused, Policy: &api.Policy{MaxPerHour: new(uint32(5)), MaxLeased: new(uint32(1)), MaxItems: new(uint64(7))}},
		{Policy: &paced},
		{Policy: &limited},
		{Policy: &api.Policy{MaxItems: new(uint64(0))}},
		{LeaseDuration: new(1500 * time.Millisecond)},
	} {
		request.Queue = s.queue
		s.worker.SetQueue(request)
	}
	reused = 8
	s.is(s.worker.Declare(s.ctx), nil)
	s.declares("[] 4 7200")
	q := s.settings()
	s.equal([]any{q.MaxAttempts, *q.LeaseDuration, *q.Policy.MaxItems}, []any{uint32(3), 2 * time.Second, uint64(0)})
	s.equal(must(s.worker.Drift(s.ctx)), []string(nil))
	s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{Rate: &api.Rate{}}})
	s.drain()
	s.declares("[] 4 0")
}

func TestALaterRatePerGroupKeepsNothingOfAnEarlierOne(t *testing.T) {
	s, _ := onFake(t)
	s.task("square", square)
	later := api.Rate{Count: 2, Period: new(time.Minute)}
	for _, rate := range []*api.Rate{{Count: 9, Period: new(time.Hour), Burst: 5}, &later, nil} {
		s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{RatePerGroup: rate}})
	}
	s.is(s.worker.Declare(s.ctx), nil)
	s.equal(s.settings().Policy.RatePerGroup, &later)
}

func TestDriftNamesEachDifferenceAndDeclareMendsIt(t *testing.T) {
	onBoth(t, func(s *site) {
		one := s.release("one", limited)
		s.has(must(one.worker.Drift(s.ctx))[0], "does not exist")
		s.is(failure(s.client.API.GetQueue(s.ctx, api.GetQueueRequest{Queue: s.queue})), ftqueue.ErrNotFound)
		s.is(one.worker.Declare(s.ctx), nil)
		s.equal(must(one.worker.Drift(s.ctx)), []string(nil))

		two := s.release("two", api.Policy{MaxLeased: new(uint32(2))})
		two.task("other", square).OnFailure(two.worker, ignoreFailure)
		drift := strings.NewReplacer("queue '"+s.queue+"': ", "", s.queue, "").Replace(strings.Join(must(two.worker.Drift(s.ctx)), "\n"))
		s.equal(drift, `max_leased is 4 in the cluster, and 2 in the code
schedule 'two': it is missing in the cluster
schedule 'one': the code no longer has it
subscription '.two': it is missing in the cluster
on_failure of the task 'other' differs
subscription '.one': the code does not have it`)
		s.declares("[one .one] 4 0")
		s.is(two.worker.Declare(s.ctx), nil)
		s.declares("[two .one .two] 2 0")
	})
}

func TestDriftSparesOnlyTheSchedulesThatWereSetByHand(t *testing.T) {
	onBoth(t, func(s *site) {
		one := s.release("one", limited)
		s.is(one.worker.Declare(s.ctx), nil)
		s.is(s.client.Schedule(s.ctx, "manual", "@yearly", s.task("square", square).With(number{})), nil)
		s.equal(must(one.worker.Drift(s.ctx)), []string(nil))
		must(s.client.API.Subscribe(s.ctx, api.SubscribeRequest{Subscription: &api.Subscription{Queue: s.queue, Pattern: s.queue + ".stray"}}))
		s.equal(must(one.worker.Drift(s.ctx)), []string{fmt.Sprintf("queue '%s': subscription '%[1]s.stray': the code does not have it", s.queue)})
	})
}

func TestDeclareWithoutANameDeletesNoSchedule(t *testing.T) {
	s, _ := onFake(t)
	s.release("one", limited).drain()
	s.task("square", square)
	s.is(s.worker.Declare(s.ctx), nil)
	s.declares("[one .one] 4 0")
}

func TestAWorkerWithNoDeclareStoresNothingAndNeedsNoName(t *testing.T) {
	s, fake := onFake(t)
	s.configure(ftqueue.WorkerConfig{NoDeclare: true})
	squares := s.task("square", square)
	squares.OnFailure(s.worker, ignoreFailure)
	s.task("events", square, ftqueue.Topics("news"))
	s.worker.Schedule("daily", "@daily", squares.With(number{}))
	s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &limited})
	s.send(squares, 2)
	s.drain()
	s.declares("[] 0 0")
	s.equal([]int{len(fake.Jobs(s.queue)), len(s.settings().OnFailure)}, []int{0, 0})
	s.has(s.log.String(), `level=ERROR msg="jobs that die in queue '`+s.queue+`' get no on_failure`)
}

func TestARefusedDeclarationEndsTheWorkerBeforeItsFirstJob(t *testing.T) {
	base, fake := onFake(t)
	s := base.deploy()
	squares := s.task("square", square)
	s.worker.Schedule("wrong", "61 * * * *", squares.With(number{}))
	s.send(squares, 2)
	err := s.worker.Run(s.ctx)
	s.is(err, ftqueue.ErrInvalidRequest)
	s.has(fmt.Sprint(err), "wrong")
	s.equal(len(fake.Jobs(s.queue)), 1)
}
