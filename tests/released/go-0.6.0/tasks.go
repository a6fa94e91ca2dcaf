package main

import (
	"context"
	"fmt"
	"log"
	"reflect"
	"strconv"
	"strings"
	"time"

	"ftqueue"
)

// A float64 rounds it, so "plain" has given its children another number than a later run does.
const largeID = int64(1234567890123456789)

// A weight is stored as 3 by "plain", and as "3 kg" by "switched".
type weight int

func (w *weight) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `"%d kg"`, *w), nil }

func (w *weight) UnmarshalJSON(text []byte) error {
	number, err := strconv.Atoi(strings.Trim(string(text), `" kg`))
	*w = weight(number)
	return err
}

type (
	none   struct{}
	order  struct{ Customer any }
	parcel struct {
		Weight   weight
		Customer any
	}
	page struct {
		N      int
		Parcel parcel
	}
	report struct {
		Title   string
		Results []int
	}
)

var approval = ftqueue.NewSignal[string]("approval")

type app struct {
	name            string
	client          *ftqueue.Client
	worker          *ftqueue.Worker
	page            ftqueue.ResultTask[page, int]
	quote           ftqueue.ResultTask[none, parcel]
	order           ftqueue.ResultTask[order, string]
	sum, twins, nap ftqueue.ResultTask[none, string]
	report          ftqueue.ResultTask[report, string]
}

func newApp(name string) *app {
	config := ftqueue.Config{App: name, Timeout: time.Minute}
	if begins && name == "switched" {
		reflect.ValueOf(&config).Elem().FieldByName("Defaults").SetString("0.6")
	}
	a := &app{name: name, client: must(ftqueue.NewClient(config))}
	a.worker = ftqueue.NewWorker(a.client, ftqueue.WorkerConfig{})
	a.page = handle(a, "page", render)
	a.quote = handle(a, "quote", func(context.Context, *ftqueue.Job, none) (parcel, error) { return first(parcel{3, largeID})() })
	a.order = handle(a, "order", a.ship)
	a.sum = handle(a, "sum", func(ctx context.Context, job *ftqueue.Job, _ none) (string, error) {
		add := func(sum, size int) int { return sum + size }
		sum, err := ftqueue.Fold(ctx, job, "pages", a.page.Each(pages(10, parcel{Weight: 3})), 0, add, ftqueue.Window(4))
		return fmt.Sprint(sum), err
	})
	a.twins = handle(a, "twins", func(ctx context.Context, job *ftqueue.Job, _ none) (string, error) {
		if _, err := a.page.Using(ftqueue.Key("same")).FanOut(ctx, job, "both", pages(2, parcel{}), ftqueue.AllowFailures()); err != nil {
			return "", err
		}
		answer, err := approval.Wait(ctx, job, ftqueue.NoTimeout)
		return fmt.Sprint(job.FailedChildren(), " failed, ", answer), err
	})
	a.nap = handle(a, "nap", func(ctx context.Context, job *ftqueue.Job, _ none) (string, error) {
		return must(ftqueue.Step(ctx, job, "yawn", first("rested"))), ftqueue.Sleep(ctx, job, 5*time.Second)
	})
	a.report = handle(a, "report", func(_ context.Context, _ *ftqueue.Job, args report) (string, error) {
		return fmt.Sprint(args.Title, " ", args.Results), nil
	})
	return a
}

func handle[A, R any](a *app, name string, function func(context.Context, *ftqueue.Job, A) (R, error)) ftqueue.ResultTask[A, R] {
	task := ftqueue.NewResultTask[A, R](name, ftqueue.Queue(a.name), ftqueue.MaxAttempts(1))
	if name != "page" {
		task = task.Using(ftqueue.KeepResult(time.Hour))
	}
	task.Handle(a.worker, function)
	return task
}

// declare gives the worker a schedule and a topic with this name.
func (a *app) declare(name string) {
	tick := ftqueue.NewTask[none]("tick", ftqueue.Queue(a.name), ftqueue.Topics(a.name+"."+name))
	tick.Handle(a.worker, func(context.Context, *ftqueue.Job, none) error { return nil })
	a.worker.Schedule(name, "CRON_TZ=Europe/Berlin @yearly", tick.With(none{}, ftqueue.Key("tick")))
}

func (a *app) ship(ctx context.Context, job *ftqueue.Job, args order) (string, error) {
	packed := must(ftqueue.Step(ctx, job, "pack", first(parcel{Weight: 3})))
	packed.Customer = args.Customer
	sizes, err := a.page.FanOut(ctx, job, "labels", pages(5, packed))
	if err != nil {
		return "", err
	}
	answer, err := approval.Wait(ctx, job, ftqueue.NoTimeout)
	return fmt.Sprint(packed.Weight, " kg, ", answer, ", ", sizes), err
}

// render leaves all but the first three pages to `finish`.
func render(_ context.Context, _ *ftqueue.Job, args page) (int, error) {
	switch {
	case args.N < 3:
		return first(10 * args.N)()
	case begins:
		return 0, ftqueue.Snooze(5*time.Second, "not yet")
	}
	return 10 * args.N, nil
}

func pages(count int, of parcel) (all []page) {
	for n := range count {
		all = append(all, page{n, of})
	}
	return all
}

// first returns a function that only `begin` can call.
func first[T any](value T) func() (T, error) {
	return func() (T, error) {
		if !begins {
			log.Fatalf("the work that gave %v ran again", value)
		}
		return value, nil
	}
}
