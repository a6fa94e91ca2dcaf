package ftqueue_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

func TestATemplateInAKeyOrAGroupIsRefused(t *testing.T) {
	s, fake := onFake(t)
	type mail struct {
		User    string `json:"user"`
		Results []int
	}
	task := ftqueue.NewTask[mail]("mail", ftqueue.Queue(s.queue))
	for _, job := range []ftqueue.NewJob{
		task.With(mail{}, ftqueue.Key("mail-{user}")),
		task.With(mail{}, ftqueue.Key(fmt.Sprintf("%0200d-${user.id}", 0))),
		task.Using(ftqueue.Group("{{.User}}")).With(mail{}),
		ftqueue.Event("news", mail{}, ftqueue.Key("{user}")),
		task.After(task.Each([]mail{{}}, ftqueue.Key("{user}")), mail{}),
	} {
		err := failure(s.client.Send(s.ctx, job))
		s.is(err, ftqueue.ErrInvalidRequest)
		s.has(fmt.Sprint(err), "no template: put the value of user into the text")
	}
	s.equal(len(fake.Jobs(s.queue)), 0)
	s.has(panicOf(func() { s.worker.Schedule("daily", "@daily", task.With(mail{}, ftqueue.Key("{user}"))) }), "no template")

	for user, key := range map[string]string{"ada": "{tenant}:ada", "bob": `{"user":"bob"}`, "{user}": "mail-{user}"} {
		s.is(failure(task.Send(s.ctx, s.client, mail{User: user}, ftqueue.Key(key))), nil)
	}
}

func TestADelayBeyondMaxAgeIsRefused(t *testing.T) {
	s, _ := onFake(t)
	task, brief := s.task("square", square), func(job *ftqueue.NewJob) { job.MaxAge = new(time.Minute) }
	s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{MaxAge: new(time.Hour)}})
	for _, options := range [][]ftqueue.Option{{ftqueue.Delay(time.Hour)}, {ftqueue.DueTime(time.Now().Add(day))}, {brief, ftqueue.Delay(2 * time.Minute)}} {
		s.has(fmt.Sprint(failure(task.Send(s.ctx, s.client, number{}, options...))), "shorten its delay, or raise MaxAge")
	}
	s.send(task, 0, ftqueue.Delay(59*time.Minute))
	s.send(task, 0, ftqueue.Delay(day), ftqueue.Queue("other"))
}

func TestASubscriberRefusesWhatWouldNotHoldForItsEvents(t *testing.T) {
	s, _ := onFake(t)
	for i, option := range []ftqueue.Option{ftqueue.Group("pages"), ftqueue.Key("page"), ftqueue.Replace()} {
		s.has(panicOf(func() { s.task(fmt.Sprint(i), square, ftqueue.Topics(fmt.Sprint(i)), option) }), "give them to Publish")
	}
	handler := func(context.Context, *ftqueue.Job, ftqueue.Failure[number]) error { return nil }
	s.has(panicOf(func() { s.task("audit", square, ftqueue.Topics("paid")).OnFailure(s.worker, handler) }), "give its queue a DeadQueue")
}

func TestAFollowUpWithItsOwnKeptKeyEndsNoChain(t *testing.T) {
	for name, policy := range map[string]api.Policy{"plain": {}, "kept": {KeepKeys: new(time.Hour)}, "window": {KeyWindow: new(time.Hour)}} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(s *site) {
				s.set(api.SetQueueRequest{Policy: &policy})
				var poll task
				last := 0
				poll = s.task("poll", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
					if last = n; n < 2 {
						job.Then(ctx, poll.With(number{n + 1}, ftqueue.Key(job.Key)))
					}
					return 0, nil
				})
				s.send(poll, 0, seven)
				s.drain()
				s.equal([]any{last, s.send(poll, 0, seven) == 0}, []any{2, name != "plain"})
			})
		})
	}
}

func TestAnotherTaskCanFollowWithTheKeptKeyOfAJob(t *testing.T) {
	onBoth(t, func(s *site) {
		s.set(api.SetQueueRequest{Policy: &api.Policy{KeepKeys: new(time.Hour)}})
		receipt := s.task("receipt", square, keep)
		s.send(s.task("charge", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			job.Then(ctx, receipt.With(number{3}, seven))
			return 0, nil
		}), 0, seven)
		s.drain()
		s.equal(must(receipt.ResultByKey(s.ctx, s.client, "7")), 9)
	})
}

func TestAJobWithoutAScopeLosesNoFollowUpOfAnotherTask(t *testing.T) {
	onBoth(t, func(s *site) {
		s.set(api.SetQueueRequest{Policy: &api.Policy{KeepKeys: new(time.Hour)}})
		s.task("charge", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			job.Then(ctx, ftqueue.NewTask[number]("receipt", ftqueue.Queue(s.queue)).With(number{}, seven, ftqueue.Delay(time.Hour)))
			return 0, nil
		})
		must(s.client.API.Push(s.ctx, api.PushRequest{Queue: s.queue, Items: []api.NewItem{{Key: "7"}}}))
		s.drain()
		left := must(s.client.API.ListItems(s.ctx, api.ListItemsRequest{Queue: s.queue})).Items
		s.equal([]any{len(left), left[0].Task}, []any{1, "receipt"})
	})
}

func TestAJobWhoseSendWouldBeLostWaitsForADeployUnlessItMustNotRepeat(t *testing.T) {
	s, _ := onFake(t)
	lost := s.task("square", square).With(number{}, ftqueue.Key("{n}"))
	follow := func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) { job.Then(ctx, lost); return 0, nil }
	spawn := func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		return 0, ftqueue.Spawn(ctx, job, "one", slices.Values([]ftqueue.NewJob{lost}))
	}
	waiting, single := []uint64{s.send(s.task("follow", follow), 0), s.send(s.task("spawn", spawn), 0)}, s.send(s.task("single", follow, ftqueue.MaxAttempts(1)), 0)
	s.isDeadAfterwards(single, "no template")
	for _, id := range waiting {
		s.isOffered(id, "no template")
	}
}
