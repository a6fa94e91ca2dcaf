package ftqueue_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"ftqueue"
	"ftqueue/api"
)

// watchTracebacks returns the calls so far. The hook can delay or refuse each.
func watchTracebacks(fake *proxy, hook func() error) func() [][]api.Traceback {
	var mu sync.Mutex
	var calls [][]api.Traceback
	fake.intercept(func(request any) error {
		r, ok := request.(*api.AddTracebacksRequest)
		if !ok {
			return nil
		}
		mu.Lock()
		calls = append(calls, r.Tracebacks)
		mu.Unlock()
		return hook()
	})
	return func() [][]api.Traceback {
		mu.Lock()
		defer mu.Unlock()
		return calls
	}
}

type detailed struct{ error }

func (d detailed) Format(state fmt.State, _ rune) {
	_, _ = fmt.Fprint(state, map[bool]string{false: "short", true: "with details"}[state.Flag('+')])
}

//go:noinline
func explode(at *int) int { return []int{}[*at] }

func TestATracebackHasTheCausesOrTheStackAndIsEqualForEqualFailures(t *testing.T) {
	s, fake := onFake(t)
	calls := watchTracebacks(fake, func() error { return nil })
	failing := s.task("failing", func(_ context.Context, _ *ftqueue.Job, n int) (int, error) {
		switch n {
		case 0:
			return explode(new(1)), nil
		case 1:
			return 0, ftqueue.Reject(fmt.Errorf("cannot pay: %w", errors.Join(&fs.PathError{Op: "open", Path: "card", Err: fs.ErrNotExist}, detailed{})))
		case 2:
			return 0, errors.New("start" + strings.Repeat("é", 20_000) + "end")
		}
		return 0, ftqueue.Snooze(time.Hour, "no failure")
	})
	must(failing.SendMany(s.ctx, s.client, append(numbers(4), numbers(4)...)))
	s.drain()
	texts, leases := "", 0
	for _, call := range calls() {
		for _, one := range call {
			texts, leases = texts+one.Text, leases+len(one.Leases)
			s.equal(len(one.Text) <= 16_000 && utf8.ValidString(one.Text), true)
		}
	}
	s.equal(leases, 6)
	for _, part := range []string{
		"panic: runtime error: index out of range", "\nftqueue_test.explode\n\t", "caused by *fs.PathError: open card",
		"caused by *errors.errorString: file does not exist", "detailed: with details", "starté", "éend",
	} {
		s.equal([]any{part, strings.Count(texts, part)}, []any{part, 1})
	}
	s.equal(regexp.MustCompile(`0x|goroutine \d|debug\.Stack`).FindString(texts), "")
}

func TestATracebackGoesAsItsDigestForSomeMinutesAfterTheClusterGotIt(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		refusals := []error{&ftqueue.Error{Code: "unavailable"}, nil, nil, nil}
		calls := watchTracebacks(fake, func() (err error) { err, refusals = refusals[0], refusals[1:]; return err })
		squares := s.task("square", square)
		for _, pause := range []time.Duration{0, 0, 10 * time.Minute, 0} {
			s.send(squares, -1)
			s.drain()
			time.Sleep(pause)
		}
		text := calls()[0][0].Text
		digest := sha256.Sum256([]byte(text))
		s.equal([]any{calls()[1][0].Text, calls()[2][0].Text, calls()[2][0].Digest, calls()[3][0].Text}, []any{text, "", digest[:8], text})
		s.equal(strings.Contains(s.log.String(), "WARN"), false)
	})
}

func TestAStormOfTracebacksIsBoundedAndDelaysNoJob(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		var began []time.Time
		held := make(chan struct{})
		calls := watchTracebacks(fake, func() error { <-held; began = append(began, time.Now()); return nil })
		must(s.task("failing", func(_ context.Context, _ *ftqueue.Job, n int) (int, error) {
			return 0, ftqueue.Reject(errors.New(fmt.Sprint(n, strings.Repeat("x", 15_000))))
		}).SendMany(s.ctx, s.client, numbers(40)))
		stop := s.start()
		time.Sleep(time.Second)
		s.equal([]any{s.settings().Dead, len(calls())}, []any{uint64(40), 1})
		close(held)
		time.Sleep(7 * time.Second)
		stop()
		count := 0
		for i, call := range calls()[1:] {
			s.equal([]bool{len(call) <= 4, i == 0 || began[i+1].Sub(began[i]) >= time.Second}, []bool{true, true})
			count += len(call)
		}
		s.equal(count, 17)
	})
}
