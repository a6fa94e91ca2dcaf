package ftqueue_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

func TestARollingDeployAnOldWorkerThatRestartsAndARollback(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		stopOld := s.release("one", limited).start()
		two := s.release("two", paced)
		stopNew := two.start()
		s.declares("[two .one .two] 0 7200")
		time.Sleep(21 * time.Second)
		s.declares("[two .one .two] 0 7200")
		stopOld()
		time.Sleep(21 * time.Second)
		s.equal([]int{strings.Count(two.log.String(), "deleted schedule 'one'"), strings.Count(two.log.String(), "unsubscribed")}, []int{1, 1})
		stopOld = s.release("one", limited).start()
		// It can publish to the old name of the topic again.
		s.declares("[two .one .two] 0 7200")
		time.Sleep(21 * time.Second)
		s.declares("[two .one .two] 0 7200")
		stopNew()
		time.Sleep(11 * time.Second)
		s.declares("[one .one] 4 0")
		stopOld()
		s.declares("[one .one] 4 0")
	})
}

// A declareHook runs around each call of Declare, and can change its response.
type declareHook struct {
	api.Caller
	around func(ctx context.Context, request api.DeclareRequest, call func() (*api.DeclareResponse, error)) error
}

func (h declareHook) Call(ctx context.Context, call api.Call, response any) error {
	request, ok := call.Request.(*api.DeclareRequest)
	if !ok {
		return h.Caller.Call(ctx, call, response)
	}
	return h.around(ctx, *request, func() (*api.DeclareResponse, error) {
		return response.(*api.DeclareResponse), h.Caller.Call(ctx, call, response)
	})
}

func TestAWorkerKeepsItsTokenThroughFailuresAndWarnsOnceForEachReason(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		reasons := []string{"NO_ANSWER", "", "NO_ANSWER", "NOT_CONNECTED", "NO_ANSWER", "", ""}
		var mu sync.Mutex
		var last string
		var calls int
		s.client.API.Caller = declareHook{fake, func(_ context.Context, request api.DeclareRequest, call func() (*api.DeclareResponse, error)) error {
			mu.Lock()
			defer mu.Unlock()
			s.equal(request.Renewal, last)
			if calls++; calls <= len(reasons) && reasons[calls-1] != "" {
				return &ftqueue.Error{Code: "unavailable", Reason: reasons[calls-1]}
			}
			response, err := call()
			last = response.Renewal
			return err
		}}
		r := s.release("one", limited)
		stop := r.start()
		time.Sleep(55 * time.Second)
		stop()
		// The last call is the leave.
		s.equal(calls, len(reasons)+1)
		s.equal([]int{strings.Count(r.log.String(), "cannot renew"), strings.Count(r.log.String(), "renewed again")}, []int{2, 1})
	})
}

func TestAWorkerLeavesAfterItsCallInFlightButWaitsOnlyBriefly(t *testing.T) {
	t.Parallel()
	for lasts, want := range map[time.Duration]string{time.Second / 2: "work work leave", time.Hour: "work cancelled leave"} {
		inBubble(t, func(s *site, fake *proxy) {
			var ends []string
			s.client.API.Caller = declareHook{fake, func(ctx context.Context, request api.DeclareRequest, call func() (*api.DeclareResponse, error)) error {
				if request.Mode == api.ModeWork && request.Renewal != "" {
					select {
					case <-time.After(lasts):
					case <-ctx.Done():
						ends = append(ends, "cancelled")
						return ctx.Err()
					}
				}
				ends = append(ends, request.Mode.String())
				return failure(call())
			}}
			stop := s.release("one", limited).start()
			time.Sleep(10*time.Second + time.Millisecond)
			began := time.Now()
			stop()
			s.equal([]any{strings.Join(ends, " "), time.Since(began) <= time.Second}, []any{want, true})
		})
	}
}

func TestAWorkerTakesNoJobsOfAHeldQueueAndLogsNoticesAtTheirLevels(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, fake *proxy) {
		var hasRoom atomic.Bool
		s.client.API.Caller = declareHook{fake, func(_ context.Context, _ api.DeclareRequest, call func() (*api.DeclareResponse, error)) error {
			response, err := call()
			if !hasRoom.Load() {
				response.Held = []string{s.queue}
				response.Notices = []api.Notice{{Level: api.LevelInfo, Text: "a"}, {Level: api.LevelWarning, Text: "b"}, {Level: api.LevelError, Text: "c"}}
			}
			return err
		}}
		r := s.release("one", limited)
		s.send(s.task("square", square), 2)
		s.send(r.task("free", square, ftqueue.Queue("free")), 2)
		r.start()
		time.Sleep(time.Second)
		s.equal([]int{len(fake.Jobs(s.queue)), len(fake.Jobs("free"))}, []int{1, 0})
		hasRoom.Store(true)
		time.Sleep(11 * time.Second)
		s.equal(len(fake.Jobs(s.queue)), 0)
		for _, line := range []string{"level=INFO msg=a", "level=WARN msg=b", "level=ERROR msg=c"} {
			s.has(r.log.String(), line)
		}
	})
}
