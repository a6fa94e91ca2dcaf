// The sample of the workers' suite: see tests/scripted/workers/README.md.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"ftqueue"
)

var worker *ftqueue.Worker

func main() {
	client, err := ftqueue.NewClient(ftqueue.Config{App: os.Getenv("APP")})
	must(err)
	concurrency, _ := strconv.Atoi(os.Getenv("CONCURRENCY"))
	worker = ftqueue.NewWorker(client, ftqueue.WorkerConfig{
		Concurrency: concurrency, TimeLimit: seconds(os.Getenv("TIME_LIMIT")), MaxBackoff: seconds(os.Getenv("MAX_BACKOFF")),
		ShutdownTimeout: seconds(os.Getenv("SHUTDOWN_TIMEOUT")), Health: os.Getenv("HEALTH"), Queues: strings.Fields(os.Getenv("ONLY_QUEUE")),
	})
	plain("sleep", func(ctx context.Context, _ *ftqueue.Job, duration time.Duration) error { return sleep(ctx, duration) })
	plain("hold", hold)
	plain("patient", hold, ftqueue.TimeLimit(time.Hour))
	plain("late", func(ctx context.Context, _ *ftqueue.Job, duration time.Duration) error {
		<-ctx.Done()
		return ftqueue.Snooze(duration, "rate limited")
	})
	plain("deaf", func(ctx context.Context, job *ftqueue.Job, _ time.Duration) error {
		return hold(context.WithoutCancel(ctx), job, 0)
	})
	plain("blip", func(ctx context.Context, job *ftqueue.Job, _ time.Duration) error {
		if job.Attempts > 1 {
			return nil
		}
		return hold(context.WithoutCancel(ctx), job, 0)
	})
	plain("fail", func(context.Context, *ftqueue.Job, time.Duration) error {
		return fmt.Errorf("cannot deliver %s: %w", strings.Repeat("x", 2000), errors.New("HTTP 503"))
	})
	plain("crash", func(_ context.Context, _ *ftqueue.Job, duration time.Duration) error {
		time.Sleep(duration)
		self, _ := os.FindProcess(os.Getpid())
		must(self.Kill())
		select {}
	})
	plain("snooze", func(_ context.Context, _ *ftqueue.Job, duration time.Duration) error {
		if isOpen() {
			return nil
		}
		return ftqueue.Snooze(duration, "rate limited")
	})
	plain("retry", func(_ context.Context, _ *ftqueue.Job, duration time.Duration) error {
		return ftqueue.Retry(duration, errors.New("busy"))
	})
	plain("progress", func(ctx context.Context, job *ftqueue.Job, _ time.Duration) error {
		job.Progress(1, 3)
		job.Progress(2, 3)
		return hold(ctx, job, 0)
	})
	if topic := os.Getenv("TOPIC"); topic != "" {
		event := ftqueue.NewTask[struct{}]("event", ftqueue.Queue(cmp.Or(os.Getenv("TOPIC_QUEUE"), "team.events")), ftqueue.Topics(topic))
		event.Handle(worker, func(context.Context, *ftqueue.Job, struct{}) error { return nil })
	}
	if queue := os.Getenv("CRON_QUEUE"); queue != "" {
		worker.Schedule("report", "@yearly", ftqueue.NewTask[struct{}]("report", ftqueue.Queue(queue)).With(struct{}{}))
	}
	for each := range strings.FieldsSeq(os.Getenv("CRONS")) {
		name, key, _ := strings.Cut(each, ":")
		cron := ftqueue.NewTask[struct{}](name, ftqueue.Queue("cron"), ftqueue.Key(key), ftqueue.Group(key))
		cron.Handle(worker, func(context.Context, *ftqueue.Job, struct{}) error { return nil })
		worker.Schedule(name, "@yearly", cron.With(struct{}{}))
	}
	if os.Getenv("COUNT") != "" {
		task("count", func(context.Context, *ftqueue.Job, struct{ N int }) (any, error) { return nil, nil }, ftqueue.Topics("counted"))
		plain("relay", func(_ context.Context, job *ftqueue.Job, _ time.Duration) error {
			job.Then(context.Background(), ftqueue.Event("counted", map[string]any{"n": "seven"}))
			return nil
		})
		for _, n := range []any{"seven", 7} {
			if err := client.Publish(context.Background(), "counted", map[string]any{"n": n}, ftqueue.Group("g")); err != nil {
				log.Print("refused: ", err)
			}
		}
	}
	handleFlows()
	must(worker.RunUntilSignal(context.Background()))
}

func task[A any](name string, function func(context.Context, *ftqueue.Job, A) (any, error), options ...ftqueue.TaskOption) {
	attempts, _ := strconv.Atoi(os.Getenv("MAX_ATTEMPTS"))
	if first := seconds(os.Getenv("RETRY_DELAY")); first > 0 {
		options = append(options, ftqueue.RetryDelay(first), ftqueue.MaxRetryDelay(3*first))
	}
	if keep := seconds(os.Getenv("KEEP_RESULT")); keep > 0 {
		options = append(options, ftqueue.KeepResult(keep))
	}
	ftqueue.NewResultTask[A, any](name, ftqueue.Queue("jobs"), ftqueue.MaxAttempts(uint32(attempts))).Using(options...).Handle(worker, func(ctx context.Context, job *ftqueue.Job, args A) (any, error) {
		note("begin", job)
		result, err := function(ctx, job, args)
		if err == nil {
			note("end", job)
		}
		return result, err
	})
}

func plain(name string, function func(context.Context, *ftqueue.Job, time.Duration) error, options ...ftqueue.TaskOption) {
	task(name, func(ctx context.Context, job *ftqueue.Job, _ struct{}) (any, error) {
		return nil, function(ctx, job, seconds(job.Headers["seconds"]))
	}, options...)
}

func hold(ctx context.Context, job *ftqueue.Job, _ time.Duration) (err error) {
	for err == nil && !isOpen() && !exists(fmt.Sprint("open-", job.ID)) {
		note("tick", job)
		err = sleep(ctx, 100*time.Millisecond)
	}
	return err
}

func sleep(ctx context.Context, duration time.Duration) error {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func note(what string, job *ftqueue.Job) {
	notes, err := os.OpenFile("notes", os.O_APPEND|os.O_WRONLY|os.O_CREATE, 0o644)
	must(err)
	_, err = fmt.Fprintln(notes, what, job.ID, job.Attempts)
	must(errors.Join(err, notes.Close()))
}

func isOpen() bool { return exists("open") }

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func seconds(text string) time.Duration {
	duration, _ := time.ParseDuration(text + "s")
	return duration
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
