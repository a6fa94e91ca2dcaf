// The sample of the proxies' suite: see tests/scripted/proxies/clients.py.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"ftqueue"
	"ftqueue/api"
)

type arguments struct {
	Text string `json:"text"`
}

func main() {
	ctx, queue := context.Background(), os.Getenv("QUEUE")
	client := must(ftqueue.NewClient(ftqueue.Config{Timeout: must(time.ParseDuration(os.Getenv("SECONDS_FOR_A_CALL") + "s"))}))
	worker := ftqueue.NewWorker(client, ftqueue.WorkerConfig{})
	measure := ftqueue.NewResultTask[arguments, int]("measure", ftqueue.Queue(queue), ftqueue.KeepResult(time.Minute))
	measure.Handle(worker, func(_ context.Context, _ *ftqueue.Job, args arguments) (int, error) {
		fmt.Println("ran")
		return len(args.Text), os.WriteFile("ran", nil, 0o600)
	})

	if os.Getenv("LENGTH") == "0" {
		must(0, worker.RunUntilSignal(ctx))
		return
	}
	id := must(measure.Send(ctx, client, arguments{strings.Repeat("x", must(strconv.Atoi(os.Getenv("LENGTH"))))}))
	must(0, worker.RunUntilEmpty(ctx))
	fmt.Println("result", must(measure.Result(ctx, client, id)))
	must(client.API.DeleteQueue(ctx, api.DeleteQueueRequest{Queue: queue}))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
