package ftqueue

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"ftqueue/api"
)

const (
	longestTraceback, mostCauses = 16_000, 50
	// The limits of one call, and of all that waits.
	tracebackCallBytes, tracebackCallLeases       = 64 << 10, 1000
	waitingTracebackBytes, waitingTracebackLeases = 256 << 10, 10_000
	// The cluster knows a text for 10 minutes. A call takes time too.
	knownFor, mostKnown = 9 * time.Minute, 1000
	tracebackPause      = time.Second
)

var (
	// The frames above the panic are those of the worker's recovery.
	aboveThePanic = regexp.MustCompile(`(?s)^goroutine .*?\npanic\(.*?\n\t.*?\n|^goroutine .*?\n`)
	// Arguments, offsets and the numbers of goroutines differ between equal failures.
	varying = regexp.MustCompile(`(?m)\([^()]*\)$| \+0x[0-9a-f]+.*$| in goroutine \d+$`)
)

// tracebackOf describes an error and its causes, or a panic and its stack. place is that of the task's function.
func tracebackOf(err error, place string) string {
	var text strings.Builder
	if end, ok := err.(*ending); ok {
		err = end.error
	}
	// Unlike a direct call of Error, this survives a nil pointer in the interface.
	fmt.Fprintf(&text, "%+v\n", err)
	if panicked, ok := errors.AsType[*PanicError](err); ok {
		text.WriteString("\n" + varying.ReplaceAllString(aboveThePanic.ReplaceAllString(panicked.Stack, ""), ""))
	} else if place != "" {
		fmt.Fprintf(&text, "\t%T, in %s\n", err, place)
	}
	for count, rest := 0, causesOf(err); len(rest) > 0 && count < mostCauses; count++ {
		if _, isOwn := rest[0].(*ending); !isOwn {
			fmt.Fprintf(&text, "caused by %T: %+v\n", rest[0], rest[0])
		}
		rest = append(causesOf(rest[0]), rest[1:]...)
	}
	return cut(text.String(), longestTraceback/2-5, longestTraceback/2-5)
}

func causesOf(err error) (causes []error) {
	// Unwrap is the job's code, and that of a nil pointer often panics.
	_ = recovering(func() error {
		if joined, ok := err.(interface{ Unwrap() []error }); ok {
			causes = joined.Unwrap()
		} else {
			causes = []error{errors.Unwrap(err)}
		}
		return nil
	})
	return slices.DeleteFunc(slices.Clone(causes), func(cause error) bool { return cause == nil })
}

// tracebacks has those that wait for AddTracebacks. It drops what exceeds its bounds, so a storm of failures costs little.
type tracebacks struct {
	mu            sync.Mutex
	queues        map[string]*queueTracebacks
	bytes, leases int
	added         chan struct{}
}

type queueTracebacks struct {
	// The leases by text.
	waiting map[string][]uint64
	// When the next call can begin, and when the cluster got the texts with these digests.
	next time.Time
	sent map[[8]byte]time.Time
}

func (t *tracebacks) add(queue string, lease uint64, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[queue]
	if q == nil {
		q = &queueTracebacks{waiting: map[string][]uint64{}, sent: map[[8]byte]time.Time{}}
		t.queues[queue] = q
	}
	size := len(text)
	if q.waiting[text] != nil {
		size = 0
	}
	if t.bytes+size <= waitingTracebackBytes && t.leases < waitingTracebackLeases {
		q.waiting[text], t.bytes, t.leases = append(q.waiting[text], lease), t.bytes+size, t.leases+1
		notify(t.added)
	}
}

func digestOf(text string) [8]byte {
	hash := sha256.Sum256([]byte(text))
	return [8]byte(hash[:])
}

// take returns the next call. If none is due, it returns how long that takes: forever if nothing waits.
func (t *tracebacks) take(hurries bool) (request api.AddTracebacksRequest, pause time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var q *queueTracebacks
	for name, other := range t.queues {
		if len(other.waiting) > 0 && (q == nil || other.next.Before(q.next)) {
			request.Queue, q = name, other
		}
	}
	if q == nil {
		return request, forever
	}
	if pause = time.Until(q.next); pause > 0 && !hurries {
		return request, pause
	}
	q.next = time.Now().Add(tracebackPause)
	maps.DeleteFunc(q.sent, func(_ [8]byte, at time.Time) bool { return time.Since(at) > knownFor })
	bytes, count := 0, 0
	for text, leases := range q.waiting {
		one, digest := api.Traceback{Leases: leases[:min(len(leases), tracebackCallLeases-count)], Text: text}, digestOf(text)
		if _, isKnown := q.sent[digest]; isKnown {
			one.Text, one.Digest = "", digest[:]
		}
		if len(one.Leases) == 0 || len(request.Tracebacks) == maxItems || bytes+len(one.Text) > tracebackCallBytes {
			continue
		}
		request.Tracebacks, bytes, count = append(request.Tracebacks, one), bytes+len(one.Text), count+len(one.Leases)
		if q.waiting[text] = leases[len(one.Leases):]; len(q.waiting[text]) == 0 {
			delete(q.waiting, text)
			t.bytes -= len(text)
		}
	}
	t.leases -= count
	return request, 0
}

func (t *tracebacks) noteSent(request api.AddTracebacksRequest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	sent := t.queues[request.Queue].sent
	for _, one := range request.Tracebacks {
		if one.Text != "" && len(sent) < mostKnown {
			sent[digestOf(one.Text)] = time.Now()
		}
	}
}

// sendTracebacks works in the background until flush, which gives it one more second. Its errors are silent.
func (w *Worker) sendTracebacks() (flush func()) {
	ctx, cancel := context.WithCancel(w.reporting)
	flushing, beginFlush := context.WithCancel(ctx)
	var sender sync.WaitGroup
	sender.Go(func() {
		for ctx.Err() == nil {
			hurries := flushing.Err() != nil
			request, pause := w.tracebacks.take(hurries)
			switch {
			case pause == 0:
				if response, err := w.client.API.AddTracebacks(ctx, request); err == nil && response.Sequence != 0 {
					w.tracebacks.noteSent(request)
				}
			case hurries:
				return
			default:
				select {
				case <-w.tracebacks.added:
				case <-time.After(pause):
				case <-flushing.Done():
				}
			}
		}
	})
	return func() {
		defer cancel()
		defer time.AfterFunc(tracebackPause, cancel).Stop()
		beginFlush()
		sender.Wait()
	}
}
