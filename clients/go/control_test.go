package ftqueue_test

import (
	"testing"

	"ftqueue"
	"ftqueue/api"
)

func TestAnIDOfAnotherTaskNamesNoJob(t *testing.T) {
	onBoth(t, func(s *site) {
		mine, other := s.task("mine", square), s.task("other", square)
		id := s.send(other, 1)
		s.equal(must(s.client.Cancel(s.ctx, mine.ByID(id))), false)
		s.is(failure(s.client.CancelFlow(s.ctx, mine.ByID(id))), ftqueue.ErrNotFound)
		s.is(failure(ftqueue.NewSignal[int]("go").Send(s.ctx, s.client, mine.ByID(id), 1)), ftqueue.ErrNotFound)
		s.equal(must(s.client.Cancel(s.ctx, other.ByID(id))), true)
		s.is(failure(s.client.RetryFlow(s.ctx, mine.ByID(id))), ftqueue.ErrNotFound)
		s.is(failure(s.client.RestartFlow(s.ctx, mine.ByID(id))), ftqueue.ErrNotFound)
		s.isDead(id, "cancelled")
	})
}

func TestADeadLetterOfAnotherTaskIsNotRetried(t *testing.T) {
	s := onCluster(t)
	mine, other := s.task("mine", square), s.task("other", square)
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: s.queue + ".dead"}))
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{DeadQueue: new(s.queue + ".dead")}}))
	letter := s.send(other, -1)
	s.drain()
	s.is(failure(s.client.RetryFlow(s.ctx, mine.ByID(letter))), ftqueue.ErrNotFound)
	s.equal(must(s.client.RetryFlow(s.ctx, other.ByID(letter))).Jobs, uint64(1))
}

func TestAnEventBelongsToTheTaskWithItsTopic(t *testing.T) {
	s, _ := onFake(t)
	mine, other := s.task("mine", square, ftqueue.Topics("sent")), s.task("other", square, ftqueue.Topics("lost", "paid.*"))
	s.drain()
	s.is(s.client.Publish(s.ctx, "paid.eu", nil), nil)
	s.equal(must(s.client.Cancel(s.ctx, mine.ByID(1))), false)
	s.equal(must(s.client.Cancel(s.ctx, other.ByID(1))), true)
}

func TestACallerThatCannotReadStillCancelsByID(t *testing.T) {
	s, fake := onFake(t)
	reads := 0
	fake.intercept(func(request any) error {
		if _, ok := request.(*api.GetItemRequest); ok {
			reads++
			return &ftqueue.Error{Code: "permission_denied", Reason: "RIGHT_MISSING"}
		}
		return nil
	})
	task := s.task("square", square)
	for range 2 {
		s.equal(must(s.client.Cancel(s.ctx, task.ByID(s.send(task, 1)))), true)
	}
	s.equal(reads, 1)
}
