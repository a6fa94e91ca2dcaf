package ftqueue

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// A log that takes longer for a line counts as blocked.
	logPatience = time.Second
	// How many lines can wait for a blocked log.
	logBacklog = 1000
)

// A logQueue writes a worker's lines in order, on one goroutine.
// A log can block for ever, as a full pipe does. That must not stop the worker, which would go on holding its jobs.
type logQueue struct {
	handler slog.Handler
	mu      sync.Mutex
	// The first one is being written, since this time.
	lines []*logLine
	since time.Time
}

type logLine struct {
	write   func()
	written chan struct{}
	// How many lines were dropped right after this one.
	dropped int
}

// add waits for the write, unless the log is blocked. So a crash loses no line, and those of a job's own code keep their places.
func (q *logQueue) add(write func()) {
	q.mu.Lock()
	switch count := len(q.lines); {
	case count >= logBacklog && time.Since(q.since) >= logPatience:
		q.lines[count-1].dropped++
	case count == 0:
		q.since = time.Now()
		go q.writeAll()
		fallthrough
	default:
		q.lines = append(q.lines, &logLine{write: write, written: make(chan struct{})})
	}
	q.mu.Unlock()
	q.flush()
}

func (q *logQueue) writeAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) > 0 {
		line := q.lines[0]
		q.mu.Unlock()
		line.write()
		q.mu.Lock()
		q.since = time.Now()
		if dropped := line.dropped; dropped > 0 {
			line.dropped, line.write = 0, func() { slog.New(q.handler).Warn("the log was blocked, so lines were dropped", "lines", dropped) }
			continue
		}
		q.lines = slices.Delete(q.lines, 0, 1)
		close(line.written)
	}
}

// flush waits until the present lines are written, or the log is blocked.
func (q *logQueue) flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) == 0 {
		return
	}
	for last := q.lines[len(q.lines)-1]; slices.Contains(q.lines, last) && time.Since(q.since) < logPatience; {
		patience := logPatience - time.Since(q.since)
		q.mu.Unlock()
		select {
		case <-last.written:
		case <-time.After(patience):
		}
		q.mu.Lock()
	}
}

// A queuedHandler sends its records through a queue. Only the worker has it, which makes no groups.
type queuedHandler struct {
	slog.Handler
	queue *logQueue
}

func (h queuedHandler) Handle(ctx context.Context, record slog.Record) error {
	record = record.Clone()
	h.queue.add(func() { _ = h.Handler.Handle(ctx, record) })
	return nil
}

func (h queuedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return queuedHandler{h.Handler.WithAttrs(attrs), h.queue}
}
