package ftqueue_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/big"
	"testing"

	"ftqueue"
)

// The first two bytes of a character, as a slice of a string can leave them.
const cutText = "5 \xe2\x82"

type hexText string

func (h hexText) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%x", string(h)), nil }

type letter struct {
	embedded
	Text    string
	Results []any
	Skipped string `json:"-"`
	private string
}

func TestInvalidUTF8IsRefused(t *testing.T) {
	s, _ := onFake(t)
	task := ftqueue.NewTask[letter]("letter", ftqueue.Queue(s.queue))
	holding := func(value any) ftqueue.NewJob { return task.With(letter{embedded: embedded{value}}) }
	for _, job := range []ftqueue.NewJob{
		task.With(letter{Text: cutText}),
		holding([]*string{nil, new(cutText)}),
		holding(map[string]int{cutText: 1}),
		holding(json.RawMessage(`"` + cutText + `"`)),
		ftqueue.Event("news", map[string]any{"text": cutText}),
		task.After(task.Each([]letter{{Text: cutText}}), letter{}),
		task.After(task.Each([]letter{{}}), letter{Text: cutText}),
	} {
		s.has(fmt.Sprint(failure(s.client.Send(s.ctx, job))), "not valid UTF-8: use []byte")
	}
	s.has(fmt.Sprint(s.client.Schedule(s.ctx, "daily", "@daily", holding(cutText))), "[]byte")
	s.has(fmt.Sprint(failure(ftqueue.NewSignal[string]("go").Send(s.ctx, s.client, task.ByKey("k"), cutText))), "[]byte")

	// None of these loses a byte.
	for _, value := range []any{"\ufffd", `\ufffd`, json.RawMessage(`"\ufffd"`), []byte(cutText), hexText(cutText)} {
		args := letter{embedded: embedded{value}, Text: "\ufffd", Skipped: cutText, private: cutText}
		s.is(failure(task.Send(s.ctx, s.client, args)), nil)
	}
}

func TestInvalidUTF8InAResultOrAStepMakesItsJobDead(t *testing.T) {
	s, _ := onFake(t)
	task := ftqueue.NewResultTask[number, string]("cut", ftqueue.Queue(s.queue), keep)
	task.Handle(s.worker, func(ctx context.Context, job *ftqueue.Job, args number) (string, error) {
		if args.N == 0 {
			return cutText, nil
		}
		return "", failure(ftqueue.Step(ctx, job, "cut", func() (string, error) { return cutText, nil }))
	})
	for _, id := range must(task.SendMany(s.ctx, s.client, numbers(2))) {
		s.isDeadAfterwards(id, "not valid UTF-8: use []byte")
	}
}

type payment struct {
	Wei     big.Int
	Results []payment
}

func TestAMarshalerWithAPointerReceiverIsUsed(t *testing.T) {
	s, _ := onFake(t)
	s = s.deploy()
	sum, task := payment{Wei: *big.NewInt(7)}, ftqueue.NewResultTask[payment, payment]("pay", ftqueue.Queue(s.queue), keep)
	task.Handle(s.worker, func(ctx context.Context, job *ftqueue.Job, args payment) (payment, error) {
		return ftqueue.Step(ctx, job, "add", func() (total payment, _ error) {
			for _, it := range append(args.Results, args) {
				total.Wei.Add(&total.Wei, &it.Wei)
			}
			return total, nil
		})
	})
	ids := must(s.client.Send(s.ctx, task.With(sum), task.After(task.Each([]payment{sum}), sum)))
	s.drain()
	for i, want := range []string{"7", "14"} {
		s.equal(must(task.Status(s.ctx, s.client, ids[i])).State, "done")
		s.equal(new(must(task.Result(s.ctx, s.client, ids[i]))).Wei.String(), want)
	}
}
