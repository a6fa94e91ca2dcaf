// Prints the latency of each job, in nanoseconds.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"ftqueue"
)

type arguments struct{ Sent int64 }

func main() {
	client, err := ftqueue.NewClient(ftqueue.Config{})
	if err != nil {
		log.Fatal(err)
	}
	worker := ftqueue.NewWorker(client, ftqueue.WorkerConfig{Concurrency: 8})
	ftqueue.NewTask[arguments]("timed").Handle(worker, func(_ context.Context, _ *ftqueue.Job, args arguments) error {
		_, err := fmt.Println("latency", time.Now().UnixNano()-args.Sent)
		return err
	})
	if err := worker.RunUntilSignal(context.Background()); err != nil {
		log.Fatal(err)
	}
}
