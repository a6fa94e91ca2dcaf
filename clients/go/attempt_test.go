package ftqueue_test

import (
	"context"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

func TestAFunctionThatReturnsNilAtItsTimeLimitHasNotDoneItsWork(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		var ran []string
		next := s.task("next", func(context.Context, *ftqueue.Job, int) (int, error) {
			ran = append(ran, "follow-up")
			return 0, nil
		})
		id := s.send(s.task("copy", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			job.Then(ctx, next.With(number{}))
			if job.Attempts == 1 {
				<-ctx.Done()
				ran = append(ran, "stopped")
			} else {
				ran = append(ran, "finished")
			}
			return 0, nil
		}, ftqueue.TimeLimit(time.Second)), 0)
		s.drain()
		if len(ran) == 1 {
			s.equal([]any{s.job(id).State, s.job(id).Attempts}, []any{api.StateDelayed, uint32(1)})
			s.has(s.job(id).LastError, "stopped at its time limit of 1s")
		}
		fake.Advance(time.Minute)
		s.drain()
		s.equal(ran, []string{"stopped", "finished", "follow-up"})
	})
}
