package ftqueue_test

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/ftqueuetest"
)

var itemsFull = &ftqueue.Error{Code: "resource_exhausted", Reason: "ITEMS_FULL"}

func TestFullMemoryMakesAParentLeaveItsSlotAndSaveNothing(t *testing.T) {
	s, fake := onFake(t)
	room := 0
	fake.intercept(func(request any) error {
		if r, ok := request.(*api.SaveRequest); ok && len(r.Children) > 0 && len(r.Children[0].Items) > room {
			return &ftqueue.Error{Code: itemsFull.Code, Reason: itemsFull.Reason, Metadata: map[string]string{"fits": strconv.Itoa(room)}}
		}
		return nil
	})
	child := s.task("square", square)
	parent := s.task("parent", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
		return ftqueue.Fold(ctx, job, "sum", child.Each(numbers(n)), 0, func(sum, n int) int { return sum + n })
	}, keep)
	id := s.send(parent, 10)
	s.drain()
	s.isOffered(id, `no child fits into "`+s.queue)
	s.equal(s.job(id).Saved, (*api.Saved)(nil))
	room = 3
	fake.Advance(10 * time.Second)
	s.drain()
	s.equal(must(parent.Result(s.ctx, s.client, id)), 285)
}

func TestAParentSendsWhatFitsInOneMoreRequestAlsoToSeveralQueues(t *testing.T) {
	s, fake := onFake(t)
	narrow := s.queue + ".narrow"
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: narrow, Policy: &api.Policy{MaxItems: new(uint64(2))}}))
	var sizes []int
	fake.intercept(func(request any) error {
		if r, ok := request.(*api.SaveRequest); ok && len(r.Children) == 2 {
			sizes = append(sizes, len(r.Children[0].Items)+len(r.Children[1].Items))
		}
		return nil
	})
	wide, slow := s.task("wide", square), s.task("slow", square, ftqueue.Queue(narrow))
	parent := s.task("parent", func(ctx context.Context, job *ftqueue.Job, count int) (int, error) {
		return ftqueue.Fold(ctx, job, "sum", func(yield func(ftqueue.NewJob) bool) {
			for n := 0; n < count && yield(wide.With(number{n})) && yield(slow.With(number{n})); n++ {
			}
		}, 0, func(sum, n int) int { return sum + n })
	}, keep)
	id := s.send(parent, 10)
	fake.RunFor(s.worker, 10*time.Minute)
	s.equal([]any{must(parent.Result(s.ctx, s.client, id)), sizes[:2]}, []any{2 * 285, []int{20, 5}})
}

func TestASendWaitsForRoomAndHappensOnce(t *testing.T) {
	s, fake := onFake(t)
	mail := ftqueue.NewResultTask[number, int]("mail", ftqueue.Queue("mail"))
	must(s.client.API.SetQueue(s.ctx, api.SetQueueRequest{Queue: "mail", Policy: &api.Policy{MaxItems: new(uint64(1))}}))
	first := s.send(mail, 1)
	id := s.send(s.task("order", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		_ = job.Send(ctx, "confirm", mail.With(number{2}))
		return amount.Wait(ctx, job, day)
	}, ftqueue.MaxAttempts(1)), 0)
	s.drain()
	s.isOffered(id, `no child fits into "mail"`)
	must(s.client.API.RemoveItems(s.ctx, api.RemoveItemsRequest{Queue: "mail", IDs: []uint64{first}}))
	fake.Advance(time.Minute)
	s.drain()
	must(amount.Send(s.ctx, s.client, ftqueue.JobRef{Queue: s.queue, ID: id}, 1))
	fake.Run(s.worker)
	s.equal([]any{ftqueuetest.Sent(fake.Fake, mail), len(fake.Jobs(s.queue))}, []any{[]number{{1}, {2}}, 0})
}

func TestFullMemoryDoesNotRepeatAStepUntilItsValueFits(t *testing.T) {
	s, fake := onFake(t)
	room, runs := 500, 0
	fake.intercept(func(request any) error {
		if r, ok := request.(*api.SaveRequest); ok && r.Checkpoint != nil && len(*r.Checkpoint) > room {
			return itemsFull
		}
		return nil
	})
	large := s.task("large", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		text, err := ftqueue.Step(ctx, job, "text", func() (string, error) { runs++; return strings.Repeat("x", 1000), nil })
		return len(text), err
	}, keep)
	id := s.send(large, 0)
	for range 2 {
		s.drain()
		s.isOffered(id, "no space for a checkpoint of 10")
		fake.Advance(10 * time.Second)
	}
	room = 2000
	s.drain()
	s.equal([]int{must(large.Result(s.ctx, s.client, id)), runs}, []int{1000, 2})
}
