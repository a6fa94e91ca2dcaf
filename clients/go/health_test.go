package ftqueue

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"ftqueue/api"
)

// slowReceives answers each Receive only when the test says so.
type slowReceives struct {
	asked  chan time.Duration
	answer chan struct{}
}

func (c slowReceives) Call(ctx context.Context, call api.Call, _ any) error {
	if _, ok := call.Request.(*api.ReceiveRequest); !ok {
		return nil
	}
	select {
	case c.asked <- waitOf(call):
	case <-ctx.Done():
	}
	select {
	case <-c.answer:
	case <-ctx.Done():
	}
	return ctx.Err()
}

func TestAWorkerIsReadyOnlyOnceAReplicaHasAnswered(t *testing.T) {
	t.Parallel()
	cluster := slowReceives{make(chan time.Duration), make(chan struct{})}
	client, err := NewClient(Config{Caller: cluster})
	if err != nil {
		t.Fatal(err)
	}
	worker := NewWorker(client, WorkerConfig{Logger: slog.New(slog.DiscardHandler)})
	NewTask[struct{}]("idle").Handle(worker, func(context.Context, *Job, struct{}) error { return nil })
	go func() { _ = worker.Run(t.Context()) }()

	if wait := <-cluster.asked; wait > poll {
		t.Errorf("the first Receive waits for %v, and so does the probe", wait)
	}
	if problem := worker.whyNotReady(); problem != "it is starting" {
		t.Errorf("before the first response, the probe has the problem %q", problem)
	}
	cluster.answer <- struct{}{}
	<-cluster.asked
	if problem := worker.whyNotReady(); problem != "" {
		t.Errorf("after the first response, the probe has the problem %q", problem)
	}
}
