package ftqueue

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ftqueue/api"
)

// keeper has the leases that a worker renews.
type keeper struct {
	mu     sync.Mutex
	leases map[uint64]*lease
	// The newest held attempt of each job.
	latest map[api.JobID]*Job
	// Whether there was an outage since the leases were last reclaimed.
	mayHaveEnded atomic.Bool
}

type lease struct {
	job            *Job
	length         time.Duration
	began, renewed time.Time
	isWarned       bool
}

func (k *keeper) hold(job *Job) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now, id := time.Now(), api.JobID{Queue: job.Queue, ID: job.ID}
	// A job has one lease at a time. After a cancel and a quick retry, nothing else shows the loss before the next renewal.
	if earlier := k.latest[id]; earlier != nil {
		earlier.stop(ErrLeaseLost)
		job.earlier = earlier.ended
	}
	k.latest[id] = job
	k.leases[job.Lease] = &lease{job, max(value(job.TimeLeft), time.Second), now, now, false}
}

func (k *keeper) drop(job *Job) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.leases, job.Lease)
	if id := (api.JobID{Queue: job.Queue, ID: job.ID}); k.latest[id] == job {
		delete(k.latest, id)
	}
}

func (k *keeper) find(wanted func(*lease) bool) (numbers []uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for number, l := range k.leases {
		if wanted(l) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// each visits those of the leases that are still held.
func (k *keeper) each(numbers []uint64, visit func(*lease)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, number := range numbers {
		if l := k.leases[number]; l != nil {
			visit(l)
		}
	}
}

func (w *Worker) renewLeases() {
	for sleep(w.reporting, 100*time.Millisecond) {
		for due := range slices.Chunk(w.keeper.find(func(l *lease) bool { return time.Since(l.renewed) > l.length/3 }), maxItems) {
			asked := time.Now()
			response, err := w.client.API.Renew(w.reporting, api.RenewRequest{Leases: due})
			w.heard(err)
			if err != nil {
				// Leases do not run out while the cluster is down.
				w.pause(w.reporting, err)
				continue
			}
			w.keeper.each(due, func(l *lease) { l.renewed = asked })
			w.stopCancelled(response.Lost)
			w.keeper.each(response.Lost, func(l *lease) { l.job.stop(ErrLeaseLost) })
		}
	}
}

// warnOfStaleLeases has a goroutine of its own, because a renewal can take longer than a lease.
func (w *Worker) warnOfStaleLeases() {
	for sleep(w.reporting, 100*time.Millisecond) {
		w.keeper.each(w.keeper.find(func(l *lease) bool { return !l.isWarned && time.Since(l.renewed) > l.length*2/3 }), func(l *lease) {
			l.isWarned = true
			l.job.log(slog.LevelWarn, "its lease is not renewed in time: another worker may run it too")
		})
	}
}

// reclaim renews all leases after an outage. If they have ended meanwhile, a Receive would get this worker's own jobs.
func (w *Worker) reclaim() error {
	if !w.keeper.mayHaveEnded.Swap(false) {
		return nil
	}
	for part := range slices.Chunk(w.keeper.find(func(*lease) bool { return true }), maxItems) {
		// watchCancels stops the jobs of those that are lost.
		if _, err := w.client.API.Renew(w.receiving, api.RenewRequest{Leases: part}); err != nil {
			w.heard(err)
			return err
		}
	}
	return nil
}

// watchCancels is quicker than a renewal, which comes after a third of a lease. Short jobs cost no call.
func (w *Worker) watchCancels() {
	for sleep(w.reporting, time.Second) {
		w.stopCancelled(w.keeper.find(func(l *lease) bool { return time.Since(l.began) > poll }))
	}
}

func (w *Worker) stopCancelled(leases []uint64) {
	for part := range slices.Chunk(leases, maxItems) {
		// Renewals report a cluster that cannot be reached.
		response, _ := w.client.API.CheckLeases(w.reporting, api.CheckLeasesRequest{Leases: part})
		w.keeper.each(value(response).Cancelled, func(l *lease) { l.job.stop(ErrCancelled) })
		// This is harmless for a job that has just been settled, because nothing reads its context any more.
		w.keeper.each(value(response).Lost, func(l *lease) { l.job.stop(ErrLeaseLost) })
	}
}
