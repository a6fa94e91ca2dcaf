package ftqueue

import (
	"errors"
	"log/slog"
	"math"
	"slices"
	"time"

	"ftqueue/api"
)

const (
	forever = time.Duration(math.MaxInt64)
	// The wait of a Receive that names all of the worker's queues, and that of one that does not.
	longPoll, poll = 8 * time.Second, 500 * time.Millisecond
	// How long new jobs have to end before the next Receive. Short ones then share it, with their acks.
	linger = time.Millisecond
	// How long a suspect waits for other jobs, and then how long they wait for it. Either may never end, or wait for the other.
	clearing = 30 * time.Second
	// The delay of a job that this worker leaves to another.
	passOn = 5 * time.Second
	// How many different jobs must fail in a row for MaxBackoff.
	suspicious = 3
	// Once receives have had places to wait for this long, a refusal is news again.
	warnAfter = 5 * time.Minute
)

// receiveAll starts jobs until the worker stops.
func (w *Worker) receiveAll(queues []string, untilEmpty bool) error {
	for hadSuspect := false; ; {
		w.await(w.accepting, forever, func() bool { return w.free() > 0 || w.isStuck() })
		if err := w.awaitUnstuck(); err != nil {
			w.config.Logger.Error("the worker ends", "error", err)
			return err
		}
		w.mu.Lock()
		free, wasIdle, settled, rest := min(w.free(), maxItems), w.held == 0, w.settled, time.Until(w.rest)
		// Suspects come in a row, and all but one of a Receive would go back.
		if hadSuspect || len(w.failing) >= suspicious {
			free = 1
		}
		// Other queues go on, because their jobs may free the space.
		open := slices.DeleteFunc(slices.Clone(queues), func(queue string) bool {
			return w.blocked[queue] >= w.config.Concurrency || slices.Contains(w.withheld, queue)
		})
		w.mu.Unlock()
		wait := longPoll
		switch {
		case w.accepting.Err() != nil:
			return nil
		case rest > 0 || len(open) == 0 || free < 1:
			sleep(w.accepting, poll/10)
			continue
		case untilEmpty:
			wait = 0
		// At the start and after an outage, a short wait lets the probe show soon that a replica answers.
		case !w.hasStarted.Load() || w.isCutOff.Load() || len(open) < len(queues) || len(open) > maxQueues:
			wait = poll
		}
		if len(w.config.Queues) == 0 {
			queues = after(queues, queues[0])
		}
		switch items, err := w.receive(open, free, wait); {
		case w.isOutage(err) || errors.Is(err, ErrFull) || (err != nil && w.receiving.Err() != nil):
			w.pause(w.accepting, err)
		case err != nil:
			return err
		case len(items) > 0:
			hadSuspect = w.take(w.passOnFragile(items), untilEmpty)
		case untilEmpty && wasIdle:
			return nil
		case untilEmpty:
			w.await(w.accepting, poll, func() bool { return w.settled > settled })
		}
	}
}

// free is how many more jobs can start. Those that wait for their reports have a bound too.
func (w *Worker) free() int {
	reportable := 3*w.config.Concurrency - w.held
	for _, count := range w.blocked {
		reportable += count
	}
	return min(w.config.Concurrency-w.running, reportable)
}

func (w *Worker) receive(queues []string, most int, wait time.Duration) ([]api.Item, error) {
	if err := w.reclaim(); err != nil {
		return nil, err
	}
	count, acks := min(len(queues), maxQueues), w.takeAcks(false)
	request := api.ReceiveRequest{Queues: queues[:count], MaxItems: uint32(most), Wait: &wait, Worker: w.config.Name, Acks: commitOf(acks).Acks}
	if len(acks) > 0 || count < len(queues) {
		request.Wait = new(time.Duration)
	}
	if w.config.Lease != 0 {
		request.LeaseDuration = &w.config.Lease
	}
	asked := time.Now()
	response, err := w.client.API.Receive(w.receiving, request)
	// The replica has found no job, and the client has paused.
	if lacksPlace(err, "waits") {
		if time.Since(w.crowded) > warnAfter {
			w.config.Logger.Warn("receives cannot wait, so they ask for jobs about once a second", "error", err)
		}
		w.crowded, response, err = time.Now(), new(api.ReceiveResponse), nil
	}
	w.heard(err)
	if err != nil {
		w.addAcks(acks...)
		return nil, err
	}
	w.hasStarted.Store(true)
	confirm(acks, response.Lost, nil)
	items := response.Items
	if len(items) == 0 && count < len(queues) {
		return w.receive(queues[count:], most, wait)
	}
	// The response can be old: this process may have been paused while it waited.
	if len(items) > 0 && time.Since(asked) > value(items[0].TimeLeft)/6 {
		renewed, _ := call(w.receiving, w, w.client.API.Renew, api.RenewRequest{Leases: leasesOf(items)})
		items = slices.DeleteFunc(items, func(item api.Item) bool { return slices.Contains(value(renewed).Lost, item.Lease) })
	}
	return items, nil
}

// hasSuspect needs the mutex.
func (w *Worker) hasSuspect() bool { return w.suspect != nil && !w.suspect.hasEnded }

// passOnFragile returns the jobs that can begin now. The crash of a running suspect must neither kill a job, nor cost one a third attempt in a row.
func (w *Worker) passOnFragile(items []api.Item) []api.Item {
	w.mu.Lock()
	hasSuspect := w.hasSuspect()
	w.mu.Unlock()
	if !hasSuspect {
		return items
	}
	var fragile, rest []api.Item
	for _, item := range items {
		if job := (Job{Item: item, handler: w.handlerOf(&item)}); item.Suspect || job.IsLastAttempt() {
			fragile = append(fragile, item)
		} else {
			rest = append(rest, item)
		}
	}
	w.giveBack(new(passOn), fragile...)
	if len(rest) == 0 {
		// A backlog of such jobs must not keep the cluster busy.
		w.await(w.accepting, poll, func() bool { return !w.hasSuspect() })
	}
	return rest
}

// take starts the jobs of a Receive, and reports whether one was a suspect.
func (w *Worker) take(items []api.Item, untilEmpty bool) bool {
	suspect := slices.IndexFunc(items, func(item api.Item) bool { return item.Suspect && !w.handlerOf(&item).isSpent(item.Attempts) })
	switch {
	case w.accepting.Err() != nil || w.whyStuck() != nil:
		w.giveBack(nil, items...)
	case suspect >= 0:
		w.runAlone(items[suspect], slices.Concat(items[:suspect], items[suspect+1:]), untilEmpty)
	default:
		for _, item := range items {
			w.start(w.newJob(item))
		}
		w.await(w.accepting, linger, func() bool { return w.held == len(w.acks) })
	}
	return suspect >= 0
}

// runAlone holds no other job beside a suspect, because a crash costs each held job an attempt.
func (w *Worker) runAlone(suspect api.Item, others []api.Item, untilEmpty bool) {
	ctx, job := w.newJob(suspect)
	job.log(slog.LevelWarn, "it may end its worker, so it runs alone")
	w.giveBack(nil, others...)
	w.await(w.accepting, clearing, func() bool { return w.held == 0 })
	if w.accepting.Err() != nil || ctx.Err() != nil || w.whyStuck() != nil {
		w.keeper.drop(job)
		w.giveBack(nil, suspect)
		return
	}
	w.update(func() { w.suspect = job })
	w.start(ctx, job)
	limit, hasEnded := clearing, false
	// A job that is passed on would be left behind.
	if untilEmpty {
		limit = forever
	}
	w.await(w.accepting, limit, func() bool { hasEnded = job.hasEnded; return hasEnded })
	if !hasEnded && w.accepting.Err() == nil {
		job.log(slog.LevelWarn, "it still runs after 30 s, so other jobs go on beside it")
	}
}

// giveBack releases jobs that have not begun.
func (w *Worker) giveBack(delay *time.Duration, items ...api.Item) {
	if len(items) > 0 {
		w.release(api.ReleaseRequest{Leases: leasesOf(items), Untried: true, NotBegun: true, Delay: delay})
	}
}

func leasesOf(items []api.Item) (leases []uint64) {
	for _, item := range items {
		leases = append(leases, item.Lease)
	}
	return leases
}

// pace applies MaxBackoff. Failing is usually quicker than working, so a broken worker would take most jobs.
func (w *Worker) pace(job *Job, err error) {
	if err == nil {
		w.failing, w.rest = nil, time.Time{}
	}
	if _, chosen := errors.AsType[*ending](err); chosen || !IsFailure(err) || w.config.MaxBackoff <= 0 {
		return
	}
	if id := (api.JobID{Queue: job.Queue, ID: job.ID}); len(w.failing) < 20 && !slices.Contains(w.failing, id) {
		if w.failing = append(w.failing, id); len(w.failing) == suspicious {
			w.config.Logger.Warn("jobs keep failing: MaxBackoff pauses before each, until one succeeds")
		}
	}
	if doublings := len(w.failing) - suspicious; doublings >= 0 {
		w.rest = time.Now().Add(min(poll<<doublings, w.config.MaxBackoff))
	}
}
