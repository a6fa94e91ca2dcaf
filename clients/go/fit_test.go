package ftqueue_test

import (
	"context"
	"fmt"
	"testing"

	"ftqueue"
)

// A level is written as a text, and read as a number.
type level int

func (level) MarshalJSON() ([]byte, error) { return []byte(`"high"`), nil }

type explosive struct{}

func (*explosive) UnmarshalJSON([]byte) error { panic("no") }

func TestWhatItsOwnTaskCannotReadIsRefused(t *testing.T) {
	s, _ := onFake(t)
	alarm := ftqueue.NewTask[struct{ Level level }]("alarm", ftqueue.Queue(s.queue))
	s.is(failure(s.client.Send(s.ctx, alarm.With(struct{ Level level }{}))), nil) // Its workers can be in another language.
	alarm.Handle(s.worker, func(context.Context, *ftqueue.Job, struct{ Level level }) error { return nil })
	s.task("square", square, ftqueue.Topics("numbers.*"))
	text := map[string]any{"n": "seven"}
	for _, job := range []ftqueue.NewJob{
		alarm.With(struct{ Level level }{}),
		ftqueue.NewTask[letter]("end").After(alarm.Each([]struct{ Level level }{{}}), letter{}),
		{Task: "square", Queue: s.queue, Args: text},
		ftqueue.Event("numbers.new", text),
	} {
		s.has(fmt.Sprint(failure(s.client.Send(s.ctx, job))), "cannot read the arguments")
	}
	s.has(fmt.Sprint(s.client.Schedule(s.ctx, "daily", "@daily", alarm.With(struct{ Level level }{}))), "cannot read")

	for _, job := range []ftqueue.NewJob{
		{Task: "square", Queue: "other", Args: text},
		ftqueue.Event("news", text),
		ftqueue.NewTask[letter]("end").After(ftqueue.NewTask[number]("part").Each(numbers(1)), letter{}),
		ftqueue.Event("numbers.new", map[string]any{"n": 7, "more": 1}),
		ftqueue.NewTask[explosive]("bang").With(explosive{}),
	} {
		s.is(failure(s.client.Send(s.ctx, job)), nil)
	}
}

func TestOnSendCanWrapTheArguments(t *testing.T) {
	s, _ := onFake(t)
	s = s.with(ftqueue.Config{OnSend: func(_ context.Context, job *ftqueue.NewJob) error {
		job.Args = map[string]any{"sealed": job.Args}
		return nil
	}})
	s.send(s.task("square", square), 7)
}
