// The worker of test_released.py, for this module and the released one: main QUEUE TIMEOUT. It prints each step that it runs.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"ftqueue"
)

type order struct{ Size int }

func ship(ctx context.Context, job *ftqueue.Job, args order) error {
	rows, err := ftqueue.Step(ctx, job, "read", func() (string, error) {
		fmt.Println("read")
		return strings.Repeat("x", args.Size), nil
	})
	if err != nil {
		return err
	}
	timeout, _ := time.ParseDuration(os.Args[2])
	if _, err := ftqueue.NewSignal[bool]("paid").Wait(ctx, job, timeout); err != nil {
		return err
	}
	_, err = ftqueue.Step(ctx, job, "ship", func() (int, error) { return fmt.Printf("ship-%d\n", len(rows)) })
	return err
}

func main() {
	client, err := ftqueue.NewClient(ftqueue.Config{Timeout: time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	worker := ftqueue.NewWorker(client, ftqueue.WorkerConfig{})
	ftqueue.NewTask[order]("order", ftqueue.Queue(os.Args[1])).Handle(worker, ship)
	if err := worker.RunUntilEmpty(context.Background()); err != nil {
		log.Fatal(err)
	}
}
