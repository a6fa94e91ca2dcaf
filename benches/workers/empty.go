package main

import (
	"context"
	"log"
	"os"
	"strconv"

	"ftqueue"
)

func main() {
	client, err := ftqueue.NewClient(ftqueue.Config{})
	if err != nil {
		log.Fatal(err)
	}
	concurrency, _ := strconv.Atoi(os.Args[1])
	worker := ftqueue.NewWorker(client, ftqueue.WorkerConfig{Concurrency: concurrency})
	ftqueue.NewTask[struct{}]("empty").Handle(worker, func(context.Context, *ftqueue.Job, struct{}) error { return nil })
	if err := worker.RunUntilSignal(context.Background()); err != nil {
		log.Fatal(err)
	}
}
