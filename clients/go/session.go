package ftqueue

import (
	"context"
	secret "crypto/rand"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"ftqueue/api"
)

const (
	// Further requests wait. Without a bound, a burst would make the replicas forget the names of other clients.
	maxNames = 128
	// A shorter try would usually fail, and only add load.
	shortestTry = 250 * time.Millisecond
)

// The caller gets the least vague error of all tries. A replica's response says more than a failure to reach it.
// So does a proxy's.
func vagueness(err *Error) int {
	if err.Metadata["http_status"] != "" {
		return 0
	}
	return map[string]int{"NOT_SENT": 3, "NOT_CONNECTED": 2, "CONNECTION_LOST": 1, "NO_ANSWER": 1}[err.Reason]
}

// A session turns a call into a series of tries.
type session struct {
	replicas
	cancel context.CancelFunc
	// Each name has one request in flight, which meets the replicas' rules for numbers.
	named      chan struct{}
	idleNames  chan api.RequestName
	unanswered unanswered
	isChecked  atomic.Bool
}

func newSession(config *Config, tokens *tokenSource) *session {
	s := &session{named: make(chan struct{}, maxNames), idleNames: make(chan api.RequestName, maxNames)}
	s.config, s.tokens, s.endpoints = config, tokens, config.Endpoints
	s.open, s.cancel = context.WithCancel(context.Background())
	return s
}

func (s *session) close() {
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current.close()
}

func (s *session) Call(ctx context.Context, call api.Call, response any) error {
	limited, cancel := context.WithTimeout(ctx, s.config.Timeout+waitOf(call))
	defer cancel()
	execute := s.tryAll
	push, _ := call.Request.(*api.PushRequest)
	if call.Name != nil && *call.Name == nil && (push == nil || push.OneTimeName == "") {
		execute = s.tryNamed
	}
	err := s.checkRelease(limited)
	if err == nil {
		err = execute(limited, call, response)
	}
	if err != nil {
		if err.cause = ctx.Err(); err.cause == context.Canceled {
			err.Message = "context canceled: " + err.Message
		}
		return err
	}
	return nil
}

// tryNamed names the request, so that it is executed once.
func (s *session) tryNamed(ctx context.Context, call api.Call, response any) *Error {
	select {
	case s.named <- struct{}{}:
		defer func() { <-s.named }()
	case <-ctx.Done():
		return notSent()
	}
	var name api.RequestName
	select {
	case name = <-s.idleNames:
	default:
		name.Client = secret.Text()
	}
	name.Number++
	*call.Name = &name
	err := s.tryAll(ctx, call, response)
	if err != nil && err.Reason == "REQUEST_FORGOTTEN" && err.Outcome == OutcomeNotExecuted {
		name = api.RequestName{Client: secret.Text(), Number: 1}
		err = s.tryAll(ctx, call, response)
	}
	// Otherwise the replicas may not know the name.
	if err == nil || err.Outcome == OutcomeExecuted {
		s.idleNames <- name
	}
	return err
}

// tryAll tries the replicas in turn until one responds, an error is final, or the context ends.
func (s *session) tryAll(ctx context.Context, call api.Call, response any) *Error {
	result, maybeExecuted := notSent(), false
	refusals, pause := 0, 50*time.Millisecond
	// The addresses that have refused the call, by endpoint. One name can stand for all replicas.
	refusers, isUnsure := map[string][]string{}, false
	for tries := 1; ctx.Err() == nil; tries++ {
		l, err := s.acquire(ctx)
		if err == nil {
			err = s.tryOne(ctx, l, call, response)
		}
		if err == nil {
			return nil
		}
		maybeExecuted = maybeExecuted || err.Outcome == OutcomeUnknown
		isRepeat := false
		if isOfReplica(err) && !err.Is(ErrUnavailable) {
			isRepeat, isUnsure = slices.Contains(refusers[l.endpoint], l.address), isUnsure || !l.serves
			refusals, refusers[l.endpoint] = refusals+1, append(refusers[l.endpoint], l.address)
		}
		count, cannotWait := len(s.known()), err.stays && lacksPlace(err, "waits")
		if cannotWait {
			// The pause replaces the wait, so that no caller's loop spins.
			sleep(ctx, min(poll+rand.N(poll), waitOf(call)))
		}
		if cannotWait || !isOfReplica(err) || (isRepeat && refusals > count) || (maybeExecuted && !call.Repeatable) {
			result = err
			break
		}
		if vagueness(err) <= vagueness(result) {
			result = err
		}
		if wait := waitField(call); wait != nil {
			*wait = new(time.Duration)
		}
		if err.Reason == "NOT_CONNECTED" || err.stays || tries%count == 0 {
			// With full jitter, so that callers that failed together do not return together.
			sleep(ctx, rand.N(pause))
			pause = min(2*pause, time.Second)
		}
	}
	result.isPartial = refusals > 0 && (isUnsure || 2*len(refusers) <= len(s.known()))
	// An invalid request is invalid at every try. But proxies can differ in their limits.
	isInvalid := result.Is(ErrInvalidRequest) && result.Reason != "REQUEST_TOO_LARGE"
	if maybeExecuted && result.Outcome == OutcomeNotExecuted && !isInvalid {
		result.Outcome = OutcomeUnknown
	}
	return result
}

func (s *session) tryOne(ctx context.Context, l *link, call api.Call, response any) *Error {
	defer l.users.Done()
	if closed := l.conn.Err(); closed != nil {
		s.leave(l)
		return notConnected(closed)
	}
	deadline, _ := ctx.Deadline()
	timeout, wait, began := time.Until(deadline), waitOf(call), time.Now()
	if call.Repeatable {
		// The replicas share the time, with one share spare, so that a stalled one cannot use it all.
		timeout = min(timeout, wait+max((timeout-wait)/time.Duration(min(len(s.known()), 3)+1), shortestTry))
	}
	end := s.unanswered.begin(call)
	err := l.try(ctx, call, response, timeout)
	end(err)
	if err != nil && (lacksPlace(err, "waits") || lacksPlace(err, "connections")) && s.stays(l) {
		err.stays = true
		return err
	}
	// A caller that gives up early says nothing about the replica.
	if err != nil && isOfReplica(err) && (ctx.Err() == nil || time.Since(began) > wait+shortestTry) {
		if err.Reason == "REMOVED" {
			// It may be the last replica that this client knows.
			l.users.Go(func() { s.learn(l) })
		}
		s.leave(l)
	}
	return err
}

// isOfReplica reports whether a new link can help. Another replica may be newer or have another callers file, and credentials are read again.
func isOfReplica(err *Error) bool {
	return err.Outcome != OutcomeExecuted && (err.Is(ErrUnavailable) || err.Is(ErrUnsupported) || err.Is(ErrDenied))
}

func waitOf(call api.Call) time.Duration {
	return min(max(value(value(waitField(call))), 0), time.Minute)
}

// waitField is nil for a call that cannot wait.
func waitField(call api.Call) **time.Duration {
	switch request := call.Request.(type) {
	case *api.ReceiveRequest:
		return &request.Wait
	case *api.GetJobRequest:
		return &request.Wait
	}
	return nil
}

// sleep reports whether the time has passed before the context ended.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// value returns an optional field, or zero.
func value[T any](field *T) (zero T) {
	if field == nil {
		return zero
	}
	return *field
}
