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
	waiting       map[traceback][]uint64
	bytes, leases int
	added         chan struct{}
	// When the cluster got each text, with its digest in the place of the text. Only the sender uses it.
	sent map[traceback]time.Time
}

type traceback struct{ queue, text string }

func (t *tracebacks) add(queue string, lease uint64, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key, size := traceback{queue, text}, len(text)
	if t.waiting[key] != nil {
		size = 0
	}
	if t.bytes+size <= waitingTracebackBytes && t.leases < waitingTracebackLeases {
		t.waiting[key], t.bytes, t.leases = append(t.waiting[key], lease), t.bytes+size, t.leases+1
		notify(t.added)
	}
}

func digestOf(text string) string {
	hash := sha256.Sum256([]byte(text))
	return string(hash[:8])
}

// take returns a call for one queue that has had none in this round. If there is no such queue, the call is empty.
func (t *tracebacks) take(served map[string]bool) (request api.AddTracebacksRequest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.sent, func(_ traceback, at time.Time) bool { return time.Since(at) > knownFor })
	bytes, count := 0, 0
	for key, leases := range t.waiting {
		if served[key.queue] || (count > 0 && key.queue != request.Queue) {
			continue
		}
		one, digest := api.Traceback{Leases: leases[:min(len(leases), tracebackCallLeases-count)], Text: key.text}, digestOf(key.text)
		if _, isKnown := t.sent[traceback{key.queue, digest}]; isKnown {
			one.Text, one.Digest = "", []byte(digest)
		}
		if len(one.Leases) == 0 || len(request.Tracebacks) == maxItems || bytes+len(one.Text) > tracebackCallBytes {
			continue
		}
		request.Queue, request.Tracebacks = key.queue, append(request.Tracebacks, one)
		bytes, count = bytes+len(one.Text), count+len(one.Leases)
		if t.waiting[key] = leases[len(one.Leases):]; len(t.waiting[key]) == 0 {
			delete(t.waiting, key)
			t.bytes -= len(key.text)
		}
	}
	t.leases -= count
	return request
}

func (t *tracebacks) noteSent(request api.AddTracebacksRequest) {
	for _, one := range request.Tracebacks {
		if one.Text != "" && len(t.sent) < mostKnown {
			t.sent[traceback{request.Queue, digestOf(one.Text)}] = time.Now()
		}
	}
}

// sendTracebacks works in the background until flush, which gives it one more second. Its errors are silent.
func (w *Worker) sendTracebacks() (flush func()) {
	ctx, cancel := context.WithCancel(w.reporting)
	flushing, beginFlush := context.WithCancel(ctx)
	var sender sync.WaitGroup
	sender.Go(func() {
		// In each round, a queue gets one call.
		for served := map[string]bool{}; ctx.Err() == nil; {
			hurries := flushing.Err() != nil
			switch request := w.tracebacks.take(served); {
			case request.Queue != "":
				served[request.Queue] = true
				if response, err := w.client.API.AddTracebacks(ctx, request); err == nil && response.Sequence != 0 {
					w.tracebacks.noteSent(request)
				}
			case len(served) > 0:
				clear(served)
				sleep(flushing, tracebackPause)
			case hurries:
				return
			default:
				select {
				case <-w.tracebacks.added:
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
