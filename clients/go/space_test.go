package ftqueue_test

import (
	"context"
	"strings"
	"sync"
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

func TestRefusedParentsTakeAFifthOfTheWorkersTimeAndReturnWithinFiveMinutes(t *testing.T) {
	t.Parallel()
	// Runs that overlap count once.
	for concurrency, want := range map[int][]float64{1: {100, 179, 258, 300}, 4: {100, 100, 100, 100}} {
		bubble(t, func(t *testing.T) {
			var mu sync.Mutex
			var delays []float64
			fake := &proxy{ftqueuetest.New(t), func(request any) error {
				if r, ok := request.(*api.ReleaseRequest); ok && r.Snooze {
					mu.Lock()
					defer mu.Unlock()
					delays = append(delays, r.Delay.Round(time.Second).Seconds())
				}
				if r, ok := request.(*api.SaveRequest); ok && len(r.Children) > 0 {
					return itemsFull
				}
				return nil
			}}
			s := &site{T: t, ctx: t.Context(), client: must(ftqueue.NewClient(ftqueue.Config{Caller: fake})), queue: "flows"}
			s.configure(ftqueue.WorkerConfig{Concurrency: concurrency})
			child := s.task("square", square)
			parent := s.task("parent", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
				must(ftqueue.Step(ctx, job, "useful", func() (int, error) { time.Sleep(time.Second); return 0, nil }))
				time.Sleep(20 * time.Second)
				return 0, ftqueue.Spawn(ctx, job, "all", child.Each(numbers(1)))
			})
			for range want {
				s.send(parent, 0)
			}
			s.drain()
			s.equal(delays, want)
		})
	}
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
