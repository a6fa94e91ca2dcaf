// Sends and runs jobs with the Go library.
//
//	echo 'report-7 2s' | go run . producer reports
//	go run . worker reports
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"ftqueue"
)

type report struct {
	Name  string `json:"name"`
	Takes string `json:"takes"`
}

// write stands for your job.
func write(ctx context.Context, _ *ftqueue.Job, args report) error {
	duration, err := time.ParseDuration(args.Takes)
	if err != nil {
		return ftqueue.Reject(err)
	}
	fmt.Println("started", args.Name)
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(duration):
		fmt.Println("finished", args.Name)
		return nil
	}
}

func run(ctx context.Context, role, queue string) error {
	client, err := ftqueue.NewClient(ftqueue.Config{Timeout: time.Minute})
	if err != nil {
		return err
	}
	defer client.Close()
	task := ftqueue.NewTask[report]("write-report", ftqueue.Queue(queue))

	if role == "worker" {
		worker := ftqueue.NewWorker(client, ftqueue.WorkerConfig{Concurrency: 4})
		task.Handle(worker, write)
		return worker.RunUntilSignal(ctx)
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		name, takes, _ := strings.Cut(lines.Text(), " ")
		id, err := task.Send(ctx, client, report{name, takes})
		if err != nil {
			return err
		}
		fmt.Println(id)
	}
	return lines.Err()
}

func main() {
	if len(os.Args) != 3 || (os.Args[1] != "producer" && os.Args[1] != "worker") {
		log.Fatal("usage: reports producer|worker QUEUE")
	}
	if err := run(context.Background(), os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
