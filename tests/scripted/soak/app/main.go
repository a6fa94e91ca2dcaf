// The tasks of shop.py, in Go.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"ftqueue"
	"ftqueue/api"
)

type args struct {
	Order string `json:"order,omitempty"`
	N     int    `json:"n"`
	Text  string `json:"text,omitempty"`
}

type receipt struct {
	Order   string `json:"order"`
	Value   int    `json:"value"`
	Release string `json:"release"`
}

var release, queue = os.Getenv("RELEASE"), ftqueue.Queue("go")

func finish(ctx context.Context, job *ftqueue.Job, order string, value int) error {
	job.Then(ctx, ftqueue.NewTask[receipt]("receipt", ftqueue.Queue("receipts")).With(receipt{order, value, release}))
	return nil
}

func flow(ctx context.Context, job *ftqueue.Job, a args) error {
	first, err := ftqueue.Step(ctx, job, "first", func() (int, error) { return a.N, nil })
	if err != nil {
		return err
	}
	foreignPart := ftqueue.NewResultTask[args, int]("part", ftqueue.Queue("python"))
	parts, err := foreignPart.FanOut(ctx, job, "parts", []args{{N: first}, {N: first + 1}})
	if err != nil {
		return err
	}
	if err := ftqueue.Sleep(ctx, job, time.Second); err != nil {
		return err
	}
	return finish(ctx, job, a.Order, parts[0]+parts[1])
}

func main() {
	client, err := ftqueue.NewClient(ftqueue.Config{App: "shop-go"})
	if err != nil {
		log.Fatal(err)
	}
	worker := ftqueue.NewWorker(client, ftqueue.WorkerConfig{})
	policy := api.Policy{KeepDead: new(20 * time.Second), KeepKeys: new(20 * time.Second), MaxLeasedPerGroup: new(uint32(0))}
	worker.SetQueue(api.SetQueueRequest{Queue: "go", LeaseDuration: new(10 * time.Second), Policy: &policy})
	handle := func(name string, function func(context.Context, *ftqueue.Job, args) error, options ...ftqueue.TaskOption) ftqueue.Task[args] {
		task := ftqueue.NewTask[args](name, append(options, queue)...)
		task.Handle(worker, function)
		return task
	}

	for name := range strings.FieldsSeq(os.Getenv("MAILS")) {
		handle(name, func(ctx context.Context, job *ftqueue.Job, a args) error {
			return finish(ctx, job, a.Order, len(a.Text))
		})
	}

	quote := ftqueue.NewResultTask[args, int]("quote", queue, ftqueue.KeepResult(time.Minute))
	quote.Handle(worker, func(ctx context.Context, job *ftqueue.Job, a args) (int, error) {
		if job.Attempts == 1 {
			return 0, fmt.Errorf("no price for %s yet", a.Order)
		}
		return 2 * a.N, finish(ctx, job, a.Order, 2*a.N)
	})

	part := ftqueue.NewResultTask[args, int]("part", queue)
	part.Handle(worker, func(_ context.Context, _ *ftqueue.Job, a args) (int, error) { return a.N + 1, nil })
	worker.Schedule("report-"+release, "@every 30s", part.With(args{}))

	handle("flow", flow)

	handle("approval", func(ctx context.Context, job *ftqueue.Job, a args) error {
		value, err := ftqueue.NewSignal[int]("approved").Wait(ctx, job, time.Hour)
		if err != nil {
			return err
		}
		return finish(ctx, job, a.Order, value)
	})

	handle("doomed", func(_ context.Context, _ *ftqueue.Job, a args) error {
		return ftqueue.Reject(fmt.Errorf("%s is declined", a.Order))
	}).OnFailure(worker, func(ctx context.Context, job *ftqueue.Job, failure ftqueue.Failure[args]) error {
		return finish(ctx, job, failure.Args.Order, -failure.Args.N)
	})

	handle("slow", func(ctx context.Context, job *ftqueue.Job, a args) error {
		if job.Attempts == 1 {
			<-ctx.Done()
			return ctx.Err()
		}
		return finish(ctx, job, a.Order, a.N)
	}, ftqueue.TimeLimit(2*time.Second))

	handle("event", func(ctx context.Context, job *ftqueue.Job, a args) error {
		return finish(ctx, job, a.Order, a.N)
	}, ftqueue.Topics("go.*"))

	tick := handle("tick", func(ctx context.Context, job *ftqueue.Job, _ args) error {
		return finish(ctx, job, "tick go", int(job.DueTime.Unix()))
	})
	worker.Schedule("tick", "@every 5s", tick.With(args{}))

	if err := worker.RunUntilSignal(context.Background()); err != nil {
		log.Fatal(err)
	}
}
