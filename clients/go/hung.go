package ftqueue

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrStuck ends a worker in which as many functions ignore their contexts as it has slots. Its other jobs finish first.
// Only the end of the process stops those functions, so let it exit.
var ErrStuck = errors.New("ftqueue: too many functions ignore their contexts")

// In a job's last error, this tells the next worker that it has hung.
const stillRuns = "ignores its context, and still runs"

var errHung = errors.New("its function " + stillRuns)

// isStuck needs the mutex.
func (w *Worker) isStuck() bool { return len(w.hung) >= w.config.Concurrency }

// whyStuck returns nil while the worker can take jobs.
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

// awaitUnstuck takes no jobs while too many functions hang. It returns an error if they outlast all other functions.
// This is no shutdown yet: its timeout would stop healthy jobs, and the hung functions can still return.
func (w *Worker) awaitUnstuck() error {
	err := w.whyStuck()
	if err == nil {
		return nil
	}
	w.config.Logger.Error("the worker takes no more jobs, and ends once its running jobs are done", "error", err)
	w.await(w.accepting, forever, func() bool { return w.running == 0 || !w.isStuck() })
	if w.accepting.Err() != nil {
		return nil
	}
	if err = w.whyStuck(); err == nil {
		w.config.Logger.Info("a function that hung has returned, so the worker takes jobs again")
	}
	return err
}

// abandon returns the error of an attempt whose function goes on, and frees its slot.
func (j *Job) abandon() error {
	w := j.worker
	w.update(func() {
		if delete(w.retries, j); !j.hasReturned {
			w.running--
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
		// The cluster counts the delivery of each job that a worker rejects, so the error must explain that number.
		last := cmp.Or(j.LastError, "no attempt is left")
		return Reject(fmt.Errorf("%s; attempt %d did not begin, because the task allows only %d", last, j.Attempts, j.handler.maxAttempts))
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
	// A retry can succeed, but is likely to hang too. One job's retries must not end the worker.
	if len(w.hung)+len(w.retries) >= (w.config.Concurrency+1)/2 {
		return hangs, false
	}
	w.retries[j] = true
	return hangs, true
}
