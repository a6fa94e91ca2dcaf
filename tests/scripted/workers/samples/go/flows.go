package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"ftqueue"
)

type number struct {
	N int `json:"n"`
}

type family struct {
	Task, Queue           string
	Count, Window, Rounds int
	AllowFailures         bool `json:"allow_failures"`
}

type sum struct {
	Results []int
	Plus    int
}

func numbers(task, queue string, first, count int) iter.Seq[ftqueue.NewJob] {
	args := make([]number, count)
	for i := range args {
		args[i].N = first + i
	}
	return ftqueue.NewTask[number](task, ftqueue.Queue(queue)).Each(args)
}

func handleFlows() {
	task("steps", func(ctx context.Context, job *ftqueue.Job, _ struct{}) (any, error) {
		value, err := ftqueue.Step(ctx, job, "first", func() (int, error) {
			note("step", job)
			return 7, nil
		})
		if err == nil && !isOpen() {
			err = errors.New("busy")
		}
		return value, err
	})
	task("square", func(_ context.Context, _ *ftqueue.Job, args number) (any, error) { return args.N * args.N, nil })
	task("grow", func(ctx context.Context, job *ftqueue.Job, args number) (any, error) {
		for sibling := range numbers("grow", "jobs", args.N-1, min(args.N, 1)) {
			job.Sibling(ctx, sibling)
		}
		return args.N, nil
	})
	task("tidy", func(ctx context.Context, job *ftqueue.Job, _ struct{}) (any, error) {
		_, _ = ftqueue.Step(ctx, job, "first", func() (any, error) {
			if !isOpen() {
				return nil, ftqueue.Retry(24*time.Hour, errors.New("busy"))
			}
			return nil, nil
		})
		return ftqueue.Step(ctx, job, "second", func() (any, error) {
			note("step", job)
			return nil, nil
		})
	})
	task("stages", func(ctx context.Context, job *ftqueue.Job, _ struct{}) (any, error) {
		if _, err := ftqueue.Step(ctx, job, "first", func() (int, error) { return 0, hold(ctx, job, 0) }); err != nil {
			return nil, err
		}
		if _, err := ftqueue.Step(ctx, job, "second", func() (any, error) { return nil, nil }); err != nil {
			note("undo", job)
			return nil, ftqueue.Reject(err)
		}
		return nil, nil
	})
	task("forward", func(ctx context.Context, job *ftqueue.Job, _ struct{}) (any, error) {
		job.Then(ctx, slices.Collect(numbers("square", "other", 0, 1))...)
		return nil, nil
	})
	task("again", func(ctx context.Context, job *ftqueue.Job, _ struct{}) (any, error) {
		job.Then(ctx, ftqueue.NewTask[struct{}]("again", ftqueue.Queue("jobs")).With(struct{}{}, ftqueue.Key(job.Key)))
		return nil, nil
	})
	task("overdue", func(ctx context.Context, job *ftqueue.Job, _ struct{}) (any, error) {
		if err := ftqueue.Sleep(ctx, job, -time.Second); err != nil {
			return nil, err
		}
		answer, err := ftqueue.NewSignal[string]("answer").Wait(ctx, job, -time.Second)
		if errors.Is(err, ftqueue.ErrNoSignal) {
			return "timeout", nil
		}
		return answer, err
	})
	task("parent", parent)
	task("fold", func(ctx context.Context, job *ftqueue.Job, args family) (any, error) {
		add := func(sum, square int) int { return sum + square }
		return ftqueue.Fold(ctx, job, "squares", numbers("square", "jobs", 0, args.Count), 0, add, ftqueue.Window(args.Window))
	})
	task("forget", func(ctx context.Context, job *ftqueue.Job, _ struct{}) (any, error) {
		return nil, ftqueue.Spawn(ctx, job, "parts", numbers("square", "other", 0, 1))
	})
	task("total", func(_ context.Context, _ *ftqueue.Job, args sum) (any, error) {
		for _, result := range args.Results {
			args.Plus += result
		}
		return args.Plus, nil
	})
	task("mistake", mistake)
	task("play", play)
}

func parent(ctx context.Context, job *ftqueue.Job, args family) (_ any, err error) {
	var options []ftqueue.FlowOption
	if args.AllowFailures {
		options = append(options, ftqueue.AllowFailures())
	}
	rounds := make([][]*int, args.Rounds)
	for round := range rounds {
		children := numbers(args.Task, args.Queue, 0, args.Count)
		if err = ftqueue.Spawn(ctx, job, fmt.Sprint("round-", round), children, ftqueue.Window(args.Window), ftqueue.AllowSiblings()); err != nil {
			return nil, err
		}
		if rounds[round], err = ftqueue.Join[*int](ctx, job, options...); err != nil {
			return nil, err
		}
	}
	return rounds, nil
}

// mistake ignores the errors, which must not hide the mistake.
func mistake(ctx context.Context, job *ftqueue.Job, _ struct{ Kind string }) (any, error) {
	for range 2 {
		_, _ = ftqueue.Step(ctx, job, "a", func() (int, error) { return 0, nil })
	}
	return nil, nil
}
