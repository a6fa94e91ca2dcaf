// The tasks of tasks.py, with default settings.
package main

import (
	"context"
	"errors"
	"log"
	"time"

	"ftqueue"
)

type (
	number struct {
		N int `json:"n"`
	}
	arguments struct {
		Children int `json:"children"`
	}
	end struct {
		At float64 `json:"at"`
	}
)

var (
	square   = ftqueue.NewResultTask[number, int]("square")
	flow     = ftqueue.NewTask[arguments]("flow")
	finished = ftqueue.NewTask[end]("finished", ftqueue.Queue("finished"))
)

func addSquares(ctx context.Context, job *ftqueue.Job, args arguments) error {
	numbers, missing := make([]number, args.Children), 0
	for n := range numbers {
		numbers[n].N, missing = n, missing+n*n
	}
	squares, err := square.FanOut(ctx, job, "squares", numbers)
	if err != nil {
		return err
	}
	for _, value := range squares {
		missing -= value
	}
	if missing != 0 {
		return ftqueue.Reject(errors.New("the sum is wrong"))
	}
	job.Then(ctx, finished.With(end{At: float64(time.Now().UnixMilli()) / 1000}))
	return nil
}

func main() {
	client, err := ftqueue.NewClient(ftqueue.Config{})
	if err != nil {
		log.Fatal(err)
	}
	worker := ftqueue.NewWorker(client, ftqueue.WorkerConfig{})
	square.Handle(worker, func(_ context.Context, _ *ftqueue.Job, args number) (int, error) { return args.N * args.N, nil })
	flow.Handle(worker, addSquares)
	if err := worker.RunUntilSignal(context.Background()); err != nil {
		log.Fatal(err)
	}
}
