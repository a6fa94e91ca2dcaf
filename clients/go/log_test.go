package ftqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

// A slowHandler waits outside the mutex of its handler, because time stands still in a bubble while a goroutine waits for one.
type slowHandler struct {
	slog.Handler
	wait func()
}

func (h slowHandler) WithAttrs([]slog.Attr) slog.Handler { return h }

func (h slowHandler) Handle(ctx context.Context, record slog.Record) error {
	h.wait()
	return h.Handler.Handle(ctx, record)
}

func (s *site) logAfter(wait func(), config ftqueue.WorkerConfig) {
	config.Logger = slog.New(slowHandler{slog.NewTextHandler(&s.log, nil), wait})
	s.worker = ftqueue.NewWorker(s.client, config)
}

func TestABlockedLogHoldsNoJob(t *testing.T) {
	t.Parallel()
	for name, function := range map[string]func(context.Context, *ftqueue.Job, int) (int, error){
		"fails": func(context.Context, *ftqueue.Job, int) (int, error) { return 0, errors.New("503") },
		"hangs": func(context.Context, *ftqueue.Job, int) (int, error) { time.Sleep(10 * time.Second); return 0, nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(s *site, _ *proxy) {
				var isPaused atomic.Bool
				resume := make(chan struct{})
				s.logAfter(func() {
					if isPaused.Load() {
						<-resume
					}
				}, ftqueue.WorkerConfig{TimeLimit: time.Second})
				task := s.task(name, function, ftqueue.MaxAttempts(1))
				stop := s.start()
				defer close(resume)
				isPaused.Store(true)
				ids := []uint64{s.send(task, 0), s.send(task, 1), s.send(task, 2)}
				time.Sleep(time.Minute)
				for _, id := range ids {
					s.equal(s.job(id).State, api.StateDead)
				}
				// A worker that holds jobs would never end.
				if !s.Failed() {
					stop()
				}
			})
		})
	}
}

func TestABlockedLogKeepsItsFirstLinesInOrderAndCountsTheRest(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		const jobs = 1100
		resume := time.Now().Add(30 * time.Second)
		var isPaused atomic.Bool
		s.logAfter(func() {
			if isPaused.Load() {
				time.Sleep(time.Until(resume))
			}
		}, ftqueue.WorkerConfig{Concurrency: 1})
		task := s.task("square", square)
		s.start()
		isPaused.Store(true)
		var want []string
		for range jobs {
			want = append(want, fmt.Sprint("job ", s.send(task, -1), " of"))
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Until(resume) + time.Second)
		got := regexp.MustCompile(`job \d+ of`).FindAllString(s.log.String(), -1)
		if len(got) != 1000 {
			t.Fatalf("got %d lines, want 1000", len(got))
		}
		// The first jobs wait for the log together, so they have no order.
		s.equal(got[500:], want[500:1000])
		s.has(s.log.String(), `the log was blocked, so lines were dropped" lines=`+strconv.Itoa(jobs-1000))
	})
}

func TestASlowLogIsCompleteWhenTheWorkerEnds(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		// The log is blocked while the jobs run, and catches up while the worker ends.
		pause := 1500 * time.Millisecond
		s.logAfter(func() { time.Sleep(pause); pause = 400 * time.Millisecond }, ftqueue.WorkerConfig{})
		task := s.task("square", square)
		for range 50 {
			s.send(task, -1)
		}
		s.send(s.task("nap", func(context.Context, *ftqueue.Job, int) (int, error) { time.Sleep(time.Second); return 0, nil }), 0)
		s.drain()
		s.equal(strings.Count(s.log.String(), "no attempt follows"), 50)
	})
}
