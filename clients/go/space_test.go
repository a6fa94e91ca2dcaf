package ftqueue_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

var itemsFull = &ftqueue.Error{Code: "resource_exhausted", Reason: "ITEMS_FULL"}

func TestFullMemoryMakesAParentLeaveItsSlotAndSaveNothing(t *testing.T) {
	s, fake := onFake(t)
	room := 0
	fake.intercept(func(request any) error {
		if r, ok := request.(*api.SaveRequest); ok && len(r.Children) > 0 && len(r.Children[0].Items) > room {
			return itemsFull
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
