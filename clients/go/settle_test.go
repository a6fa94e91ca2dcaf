package ftqueue_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/ftqueuetest"
)

// refusing fails each Commit with pushes until a time.
type refusing struct {
	api.Caller
	err   *ftqueue.Error
	until time.Time
}

func (r refusing) Call(ctx context.Context, call api.Call, response any) error {
	if commit, ok := call.Request.(*api.CommitRequest); ok && len(commit.Pushes) > 0 && time.Now().Before(r.until) {
		return r.err
	}
	return r.Caller.Call(ctx, call, response)
}

func TestAChildWhoseCommitIsRefusedForTwoMinutes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		code, reason, state string
		follow              func(*ftqueue.Job, context.Context, ...ftqueue.NewJob)
		option              ftqueue.FlowOption
	}{
		"waits for its follow-up's queue": {"resource_exhausted", "QUEUE_AT_LIMIT", "gone", (*ftqueue.Job).Then, ftqueue.Window(1)},
		"gives up on its sibling's queue": {"resource_exhausted", "QUEUE_AT_LIMIT", "dead", (*ftqueue.Job).Sibling, ftqueue.NoResults()},
		"gives up on full memory":         {"resource_exhausted", "ITEMS_FULL", "dead", (*ftqueue.Job).Then, ftqueue.Window(1)},
		"repeats a forgotten request":     {"failed_precondition", "REQUEST_FORGOTTEN", "gone", (*ftqueue.Job).Then, ftqueue.Window(1)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble(t, func(t *testing.T) {
				caller := refusing{ftqueuetest.New(t).Client.API.Caller, &ftqueue.Error{Code: c.code, Reason: c.reason}, time.Now().Add(2 * time.Minute)}
				s := &site{T: t, ctx: t.Context(), client: must(ftqueue.NewClient(ftqueue.Config{Caller: caller})), queue: "q"}
				s.worker = ftqueue.NewWorker(s.client, ftqueue.WorkerConfig{Logger: slog.New(slog.DiscardHandler)})
				next := s.task("next", square)
				child := s.task("child", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
					c.follow(job, ctx, next.With(number{n}))
					return n, nil
				})
				parent := s.task("parent", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
					return n, ftqueue.Spawn(ctx, job, "one", child.Each(numbers(1)), ftqueue.AllowSiblings(), c.option)
				})
				id := s.send(parent, 0)
				s.drain()
				s.equal(must(parent.Status(s.ctx, s.client, id)).State, c.state)
			})
		})
	}
}

func TestAFollowUpHasItsOwnPriority(t *testing.T) {
	onBoth(t, func(s *site) {
		var got [3]int32
		next := s.task("next", func(_ context.Context, job *ftqueue.Job, n int) (int, error) {
			got[n] = job.Priority
			return 0, nil
		})
		s.send(s.task("first", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			job.Then(ctx, next.With(number{0}), next.With(number{1}, ftqueue.Priority(5)), next.Using(ftqueue.Priority(-3)).With(number{2}))
			return 0, nil
		}), 0, ftqueue.Priority(9))
		s.drain()
		s.equal(got, [3]int32{0, 5, -3})
	})
}
