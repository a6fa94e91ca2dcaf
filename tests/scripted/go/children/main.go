// The Go worker of test_languages.py.
package main

import (
	"context"
	"log"
	"strings"
	"time"

	"ftqueue"
)

type word struct {
	Text string `json:"text"`
}

type sentence struct {
	Results []string `json:"results"`
	End     string   `json:"end"`
}

type runner struct {
	Key string `json:"key"`
}

type order struct {
	Parcel struct{ Weight int }
}

func main() {
	client, err := ftqueue.NewClient(ftqueue.Config{})
	if err != nil {
		log.Fatal(err)
	}
	worker := ftqueue.NewWorker(client, ftqueue.WorkerConfig{})
	ftqueue.NewResultTask[word, string]("upper", ftqueue.Queue("go")).Handle(worker, func(_ context.Context, _ *ftqueue.Job, args word) (string, error) {
		return strings.ToUpper(args.Text), nil
	})
	join := ftqueue.NewResultTask[sentence, string]("sentence", ftqueue.Queue("go"), ftqueue.KeepResult(time.Hour), ftqueue.BatchQueues("node"))
	join.Handle(worker, func(_ context.Context, _ *ftqueue.Job, args sentence) (string, error) {
		return strings.Join(args.Results, " ") + args.End, nil
	})
	weigh := ftqueue.NewResultTask[order, int]("weigh", ftqueue.Queue("go"))
	weigh.Handle(worker, func(_ context.Context, _ *ftqueue.Job, args order) (int, error) { return args.Parcel.Weight, nil })
	baton := ftqueue.NewSignal[[]string]("baton")
	ftqueue.NewTask[runner]("runner", ftqueue.Queue("go")).Handle(worker, func(ctx context.Context, job *ftqueue.Job, args runner) error {
		names, err := baton.Wait(ctx, job, time.Hour)
		if err == nil {
			_, err = baton.Send(ctx, client, ftqueue.JobRef{Queue: "node", Key: args.Key}, append(names, "go"), ftqueue.IdempotencyKey("go"))
		}
		return err
	})
	log.Fatal(worker.Run(context.Background()))
}
