package ftqueue

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrStuck ends a worker whose slots are all taken by functions that ignore their contexts.
// Only the end of the process stops them, so let it exit.
var ErrStuck = errors.New("ftqueue: all slots are taken by functions that ignore their contexts")

var errHung = errors.New("its function ignores its context, and still runs")

// How many slots the attempts of one job can take. The second lets a job succeed that has hung only once.
const slotsOfOneJob = 2

// isStuck needs the mutex.
func (w *Worker) isStuck() bool { return len(w.hung) >= w.config.Concurrency }

// whyStuck returns nil while the worker has a slot that can work.
func (w *Worker) whyStuck() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.isStuck() {
		return nil
	}
	var tasks []string
	for _, job := range w.hung {
		tasks = append(tasks, job.Task)
	}
	slices.Sort(tasks)
	return fmt.Errorf("%w, in the tasks %q", ErrStuck, slices.Compact(tasks))
}

// abandon returns the error of an attempt whose function goes on. That function keeps its slot.
func (j *Job) abandon() error {
	w := j.worker
	w.update(func() {
		if !j.hasReturned {
			w.hung = append(w.hung, j)
		}
	})
	// Each attempt of this job would end another worker.
	if w.config.Concurrency == 1 && strings.Contains(j.LastError, errHung.Error()) {
		return Reject(errHung)
	}
	return errHung
}

// obstacle returns why the job's function must not begin.
func (j *Job) obstacle() error {
	if j.handler.isSpent(j.Attempts) {
		return Reject(errors.New(cmp.Or(j.LastError, "no attempt is left")))
	}
	w, earlier := j.worker, 0
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, other := range w.hung {
		if other.Queue == j.Queue && other.ID == j.ID {
			earlier++
		}
	}
	if earlier > 0 && earlier >= min(slotsOfOneJob, w.config.Concurrency-1) {
		return errors.New("not begun, because an earlier attempt ignores its context, and still runs in this worker")
	}
	return nil
}
