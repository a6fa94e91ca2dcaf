package ftqueue_test

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"testing"

	"ftqueue"
)

const largeID = int64(1234567890123456789)

// ownNumber decodes itself, so the library must leave it alone.
type ownNumber struct{ Value any }

func (n *ownNumber) UnmarshalJSON([]byte) error { n.Value = json.Number("1"); return nil }

type embedded struct{ Inner any }

type loose struct {
	embedded
	List  []any
	Boxes map[string]struct{ Value any }
	Ptr   *any
	Typed json.Number
	Own   ownNumber
}

func TestLargeIntegersSurviveInArgumentsOfTypeAny(t *testing.T) {
	onBoth(t, func(s *site) {
		sent := loose{
			embedded{largeID},
			[]any{-largeID, int64(1<<53 + 1), int64(1 << 60), uint64(math.MaxUint64), json.Number("123456789012345678901234567890"),
				7.0, 0.1, float64(1 << 53), 1e18, 1e300, "1234567890123456789", nil, map[string]any{"id": largeID, "n": 1.0}},
			map[string]struct{ Value any }{"a": {largeID}, "b": {2.0}}, new(any(largeID)), "3", ownNumber{json.Number("1")},
		}
		var got loose
		task := ftqueue.NewTask[loose]("loose", ftqueue.Queue(s.queue))
		task.Handle(s.worker, func(_ context.Context, _ *ftqueue.Job, args loose) error { got = args; return nil })
		must(task.Send(s.ctx, s.client, sent))
		s.drain()
		s.equal(got, sent)
	})
}

func TestLargeIntegersSurviveInStepsResultsAndFailures(t *testing.T) {
	t.Parallel()
	type object = map[string]any
	inBubble(t, func(s *site, _ *proxy) {
		got := object{}
		child := ftqueue.NewResultTask[object, any]("child", ftqueue.Queue(s.queue))
		child.Handle(s.worker, func(_ context.Context, _ *ftqueue.Job, args object) (any, error) {
			if args["id"] != nil {
				return nil, ftqueue.Reject(errors.New("no"))
			}
			return largeID, nil
		})
		child.OnFailure(s.worker, func(_ context.Context, _ *ftqueue.Job, failure ftqueue.Failure[object]) error {
			got["failure"] = failure.Args["id"]
			return nil
		})
		parent := ftqueue.NewResultTask[object, any]("parent", ftqueue.Queue(s.queue), keep)
		parent.Handle(s.worker, func(ctx context.Context, job *ftqueue.Job, _ object) (any, error) {
			got["step"] = must(ftqueue.Step(ctx, job, "id", func() (any, error) { return largeID, nil }))
			if err := ftqueue.Spawn(ctx, job, "one", child.Each([]object{{}})); err != nil {
				return nil, err
			}
			results, err := ftqueue.Join[any](ctx, job)
			if err == nil {
				got["child"] = results[0]
			}
			return largeID, err
		})
		id := must(parent.Send(s.ctx, s.client, object{}))
		must(child.Send(s.ctx, s.client, object{"id": largeID}))
		s.drain()
		got["result"] = must(parent.Result(s.ctx, s.client, id))
		s.equal(got, object{"step": largeID, "child": largeID, "result": largeID, "failure": largeID})
	})
}
