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

func TestAWorkerInWhichTooManyFunctionsHangEndsBesideAnEndlessJob(t *testing.T) {
	t.Parallel()
	single, limit := ftqueue.MaxAttempts(1), ftqueue.TimeLimit(15*time.Minute)
	for name, c := range map[string]struct {
		options  []ftqueue.TaskOption
		minutes  int
		state    api.State
		attempts uint32
	}{
		"which loses no attempt":                   {nil, 10, api.StateReady, 0},
		"whose time limit is longer":               {[]ftqueue.TaskOption{limit}, 10, api.StateReady, 0},
		"whose single attempt gets its time limit": {[]ftqueue.TaskOption{single, limit}, 15, api.StateDead, 1},
		"whose single attempt has no time limit":   {[]ftqueue.TaskOption{single}, 10, api.StateDead, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
				defer cancel()
				s := &site{T: t, ctx: t.Context(), client: ftqueuetest.New(t).Client, queue: "q"}
				s.worker = ftqueue.NewWorker(s.client, ftqueue.WorkerConfig{Concurrency: 2, ShutdownTimeout: time.Second, Logger: slog.New(slog.DiscardHandler)})
				id := s.send(s.task("endless", func(ctx context.Context, _ *ftqueue.Job, _ int) (int, error) {
					<-ctx.Done()
					return 0, ctx.Err()
				}, c.options...), 0)
				deaf := s.task("deaf", func(context.Context, *ftqueue.Job, int) (int, error) {
					<-s.ctx.Done()
					return 0, nil
				}, ftqueue.TimeLimit(time.Second), single)
				must(deaf.SendMany(s.ctx, s.client, numbers(5)))
				began := time.Now()
				s.is(s.worker.RunUntilEmpty(ctx), ftqueue.ErrStuck)
				job := s.job(id)
				s.equal([]any{int(time.Since(began).Minutes()), job.State, job.Attempts}, []any{c.minutes, c.state, c.attempts})
			})
		})
	}
}
