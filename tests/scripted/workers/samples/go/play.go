package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"ftqueue"
)

// A call is an element of play.json.
type call struct {
	Step, Fail, Loop, Added, Spawn, Queue, Send string
	Size, Count                                 int
	Steps                                       *int
	Sleep, Until, Timeout                       *float64
	Wait                                        []string
	Then, Else, Swallow                         []call
	Raise, Lazy, Keyed, Join, Follow            bool
}

// A player makes calls, and collects their outcomes.
type player struct {
	job      *ftqueue.Job
	outcomes []any
}

func play(ctx context.Context, job *ftqueue.Job, _ struct{}) (any, error) {
	var calls []call
	text, err := os.ReadFile("play.json")
	must(errors.Join(err, json.Unmarshal(text, &calls)))
	p := player{job, []any{}}
	err = p.all(ctx, calls)
	return p.outcomes, err
}

func (p *player) all(ctx context.Context, calls []call) (err error) {
	for i := 0; i < len(calls) && err == nil; i++ {
		err = p.one(ctx, calls[i])
	}
	return err
}

func (p *player) keep(outcome any, err error) error {
	if err == nil {
		p.outcomes = append(p.outcomes, outcome)
	}
	return err
}

func (p *player) one(ctx context.Context, c call) (err error) {
	sum := 0
	switch {
	case c.Step != "":
		return p.step(ctx, c)
	case c.Steps != nil:
		for n := 0; n < *c.Steps && err == nil; n++ {
			var got int
			got, err = ftqueue.Step(ctx, p.job, fmt.Sprint("s", n), func() (int, error) { return n, nil })
			sum += got
		}
	case c.Sleep != nil:
		return ftqueue.Sleep(ctx, p.job, duration(*c.Sleep))
	case c.Until != nil:
		return ftqueue.SleepUntil(ctx, p.job, time.Unix(0, 0).Add(duration(*c.Until)))
	case c.Wait != nil:
		if err = p.keep(p.wait(ctx, c)); err != nil && c.Swallow != nil {
			note("swallowed", p.job)
			return p.all(ctx, c.Swallow)
		}
		return err
	case c.Loop != "":
		for ; ; sum++ {
			if got, err := ftqueue.NewSignal[any](c.Loop).Wait(ctx, p.job, ftqueue.NoTimeout); err != nil || got == "end" {
				return p.keep(sum, err)
			}
		}
	case c.Added != "" && p.job.Added(c.Added):
		return p.all(ctx, c.Then)
	case c.Added != "":
		return p.all(ctx, c.Else)
	case c.Spawn != "":
		list := numbers("square", cmp.Or(c.Queue, "jobs"), 0, c.Count)
		if c.Keyed {
			jobs := slices.Collect(list)
			for n := range jobs {
				jobs[n].Key = fmt.Sprint("n", n)
			}
			list = slices.Values(jobs)
		}
		if c.Lazy {
			return ftqueue.Spawn(ctx, p.job, c.Spawn, func(yield func(ftqueue.NewJob) bool) { note("input", p.job); list(yield) })
		}
		return ftqueue.Spawn(ctx, p.job, c.Spawn, list)
	case c.Send != "":
		return p.job.Send(ctx, c.Send, ftqueue.NewTask[number]("square", ftqueue.Queue("other")).With(number{3}))
	case c.Follow:
		p.job.Then(ctx, ftqueue.NewTask[number]("square", ftqueue.Queue("other")).With(number{3}))
		return nil
	case c.Join:
		var results []int
		results, err = ftqueue.Join[int](ctx, p.job)
		for _, result := range results {
			sum += result
		}
	}
	return p.keep(sum, err)
}

func (p *player) step(ctx context.Context, c call) error {
	text, err := ftqueue.Step(ctx, p.job, c.Step, func() (string, error) {
		switch note("step:"+c.Step, p.job); {
		case c.Fail == "error" && !isOpen():
			return "", errors.New("declined")
		case c.Fail == "reject" && !isOpen():
			return "", ftqueue.Reject(errors.New("declined"))
		}
		return cmp.Or(strings.Repeat("x", c.Size), c.Step), nil
	})
	switch {
	case err != nil && c.Else != nil:
		if strings.Contains(err.Error(), "declined") {
			p.outcomes = append(p.outcomes, "caught")
		}
		if later := p.all(ctx, c.Else); later != nil || !c.Raise {
			return later
		}
	case c.Size > 0:
		return p.keep(len(text), err)
	}
	return p.keep(text, err)
}

func (p *player) wait(ctx context.Context, c call) (outcome any, err error) {
	timeout := ftqueue.NoTimeout
	if c.Timeout != nil {
		timeout = duration(*c.Timeout)
	}
	var signals []ftqueue.AnySignal
	for _, name := range c.Wait {
		signals = append(signals, ftqueue.NewSignal[any](name))
	}
	if len(signals) == 1 {
		outcome, err = ftqueue.NewSignal[any](c.Wait[0]).Wait(ctx, p.job, timeout)
	} else {
		pair := make([]any, 2)
		pair[0], pair[1], err = ftqueue.WaitForAny(ctx, p.job, timeout, signals...)
		outcome = pair
	}
	if errors.Is(err, ftqueue.ErrNoSignal) {
		return "timeout", nil
	}
	return outcome, err
}

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
