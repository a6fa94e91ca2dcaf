// With the hooks of docs/guide/tracing.md, a request sends a job whose follow-up fails. Prints each span with its parent.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"ftqueue"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
)

func main() {
	spans := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdk.NewTracerProvider(sdk.WithSpanProcessor(spans)))
	otel.SetTextMapPropagator(propagation.TraceContext{})
	client, err := ftqueue.NewClient(ftqueue.Config{OnSend: TraceSend, Timeout: time.Minute})
	check(err)
	worker := ftqueue.NewWorker(client, ftqueue.WorkerConfig{Middleware: []ftqueue.Middleware{TraceJob}})

	type none struct{}
	charge, mail, later := ftqueue.NewTask[none]("charge"), ftqueue.NewTask[none]("mail"), ftqueue.NewTask[none]("later")
	charge.Handle(worker, func(ctx context.Context, job *ftqueue.Job, _ none) error {
		job.Then(ctx, mail.With(none{}))
		return nil
	})
	mail.Handle(worker, func(context.Context, *ftqueue.Job, none) error { return ftqueue.Reject(errors.New("no address")) })
	later.Handle(worker, func(context.Context, *ftqueue.Job, none) error { return ftqueue.Snooze(time.Hour, "not yet") })

	ctx, request := otel.Tracer("shop").Start(context.Background(), "request")
	once := later.With(none{}, ftqueue.IdempotencyKey("once"))
	for _, job := range []ftqueue.NewJob{charge.With(none{}), once, once} {
		_, err = client.Send(ctx, job)
		check(err)
	}
	request.End()
	check(worker.RunUntilEmpty(context.Background()))

	names := map[trace.SpanID]string{{}: "nothing"}
	for _, span := range spans.Ended() {
		names[span.SpanContext().SpanID()] = span.Name()
	}
	for _, span := range spans.Ended() {
		fmt.Printf("%s under %s: %s\n", span.Name(), names[span.Parent().SpanID()], span.Status().Code)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
