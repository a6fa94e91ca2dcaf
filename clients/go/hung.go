package ftqueue

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ErrStuck ends a worker whose slots are all taken by functions that ignore their contexts.
// Only the end of the process stops them, so let it exit.
var ErrStuck = errors.New("ftqueue: all slots are taken by functions that ignore their contexts")

// In a job's last error, this tells the next worker that it has hung.
const stillRuns = "ignores its context, and still runs"

var errHung = errors.New("its function " + stillRuns)

// isStuck needs the mutex.
func (w *Worker) isStuck() bool { return len(w.hung) >= w.config.Concurrency }

// isCrowded is true if functions hang, and no slot has become free for a while. In a worker that is only busy, one does.
func (w *Worker) isCrowded() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.hung) > 0 && w.running >= w.config.Concurrency && time.Since(w.lastStart) > grace
}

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
		if delete(w.retries, j); !j.hasReturned {
			w.hung = append(w.hung, j)
		}
	})
	// With one slot, each attempt of this job would end another worker.
	if w.config.Concurrency == 1 && j.attempt() > 1 && strings.Contains(j.LastError, stillRuns) {
		return Reject(fmt.Errorf("it hung twice: %w", errHung))
	}
	return errHung
}

// obstacle returns why the job's function must not begin.
func (j *Job) obstacle() error {
	if j.handler.isSpent(j.Attempts) {
		return Reject(errors.New(cmp.Or(j.LastError, "no attempt is left")))
	}
	hangs, isAdmitted := j.admit()
	if isAdmitted {
		return nil
	}
	err := errors.New("not begun, because an earlier attempt " + stillRuns + " in this worker")
	// One hang can be bad luck, so the job waits at no cost. One that keeps hanging must use up its attempts.
	if hangs > 1 {
		return err
	}
	return j.misfit(err)
}

// admit returns how many attempts of the job hang in this worker, and whether another can begin.
func (j *Job) admit() (hangs int, isAdmitted bool) {
	w := j.worker
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, other := range w.hung {
		if other.Queue == j.Queue && other.ID == j.ID {
			hangs++
		}
	}
	if hangs == 0 {
		return 0, true
	}
	// A retry can succeed, but is likely to hang too. So it must leave half of the slots to other jobs.
	if len(w.hung)+len(w.retries) >= (w.config.Concurrency+1)/2 {
		return hangs, false
	}
	w.retries[j] = true
	return hangs, true
}
