package ftqueue_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

func TestARefusedCallIsTriedAtTheOtherReplicas(t *testing.T) {
	var refusals atomic.Int32
	wrong := func() string {
		return mock(t, map[string]http.HandlerFunc{"Publish": func(w http.ResponseWriter, r *http.Request) {
			refusals.Add(1)
			refuse("permission_denied", "RIGHT_MISSING")(w, r)
		}})
	}
	s := newSite(t, connect(t, wrong(), wrong(), mock(t, map[string]http.HandlerFunc{"Publish": respond(&api.PublishResponse{})})))
	s.is(s.client.Publish(s.ctx, "news", nil), nil)
	before := refusals.Load()
	s.is(s.client.Publish(s.ctx, "news", nil), nil)
	s.equal(refusals.Load(), before)

	s.is(connect(t, wrong(), wrong()).Publish(s.ctx, "news", nil), ftqueue.ErrDenied)
}

func TestAStepWaitsWhileItsWorkerIsRefused(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		until := time.Now().Add(10 * time.Second)
		fake.intercept(func(request any) error {
			if _, ok := request.(*api.SaveRequest); ok && time.Now().Before(until) {
				return &ftqueue.Error{Code: "unauthenticated", Reason: "TOKEN_INVALID"}
			}
			return nil
		})
		task := s.task("steps", func(ctx context.Context, job *ftqueue.Job, n int) (int, error) {
			return ftqueue.Step(ctx, job, "first", func() (int, error) { return n, nil })
		}, keep)
		id := s.send(task, 7)
		s.drain()
		s.equal(must(task.Status(s.ctx, s.client, id)).State, "done")
	})
}

func TestANegativeDelayIsASecond(t *testing.T) {
	t.Parallel()
	for _, end := range []error{ftqueue.Snooze(-time.Hour, "late"), ftqueue.Retry(-time.Hour, errors.New("late"))} {
		inBubble(t, func(s *site, _ *proxy) {
			runs := 0
			id := s.send(s.task("late", func(context.Context, *ftqueue.Job, int) (int, error) {
				if runs++; runs > 1 {
					return 0, ftqueue.Reject(nil)
				}
				return 0, end
			}), 0)
			s.drain()
			s.equal(s.job(id).TimeLeft, new(time.Second))
		})
	}
}
