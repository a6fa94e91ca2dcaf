package ftqueue

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

// ErrStuck ends a worker in which 4 × (Concurrency − 1) + 1 functions ignore their contexts. Its other jobs first get ten minutes to finish.
// Only the end of the process stops those functions, so let it exit.
var ErrStuck = errors.New("ftqueue: too many functions ignore their contexts")

// In a job's last error, this tells the next worker that it has hung.
const stillRuns = "ignores its context, and still runs"

var errHung = errors.New("its function " + stillRuns)

const (
	// A worker carries this many hung functions for each slot but one. One job counts for no more, so its retries cannot end a worker.
	hangsPerSlot = 4
	// How long running jobs have to finish once too many functions hang. One may never end.
	stuckPatience = 10 * time.Minute
)

// isStuck needs the mutex.
func (w *Worker) isStuck() bool {
	count, hangs := 0, map[api.JobID]int{}
	for _, job := range w.hung {
		id := api.JobID{Queue: job.Queue, ID: job.ID}
		if hangs[id]++; hangs[id] <= hangsPerSlot {
			count++
		}
	}
	return count > hangsPerSlot*(w.config.Concurrency-1)
}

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

// awaitUnstuck takes no jobs while too many functions hang. It returns an error if the worker has to end.
// This is no shutdown yet: its timeout would stop healthy jobs, and the hung functions can still return.
func (w *Worker) awaitUnstuck() error {
	err := w.whyStuck()
	if err == nil {
		return nil
	}
	w.config.Logger.Error("the worker takes no more jobs, and ends once its running jobs are done, or in 10 minutes", "error", err)
	isOver := func() bool { return w.running == 0 || !w.isStuck() }
	w.await(w.accepting, stuckPatience, isOver)
	// A stop would kill such a job, and its time limit bounds the wait.
	isSpared := func(l *lease) bool { return !l.job.hasEnded && l.job.hasSingleAttempt() && l.job.timeLimit() > 0 }
	var hasJobs bool
	w.await(w.accepting, forever, func() bool {
		hasJobs = w.running > 0
		return isOver() || len(w.keeper.find(isSpared)) == 0
	})
	if w.accepting.Err() != nil {
		return nil
	}
	if err = w.whyStuck(); err == nil {
		w.config.Logger.Info("a function that hung has returned, so the worker takes jobs again")
	} else if hasJobs {
		w.Abort()
	}
	return err
}

// abandon returns the error of an attempt whose function goes on, and frees its slot.
func (j *Job) abandon() error {
	w := j.worker
	w.update(func() {
		if !j.hasReturned {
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
