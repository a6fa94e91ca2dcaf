package ftqueuetest

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

// A job's State is ready also while it is delayed: view tells them apart.
type job struct {
	api.Item
	due, expiry, died time.Time
	// A cancel of a failed job leaves its firstCause.
	cause, firstCause api.Cause
	// Its position: a time, and a number that decides among equal times.
	joined time.Time
	place  int

	parent   *job
	children api.Children
	results  []api.ChildResult
	// hasRun is whether it was delivered since it joined its queue. An outdated job was replaced while it ran.
	hasRun, isOutdated, allowsSiblings, hasFailed, needsHandler bool
	// Whether a later job with its key and scope has succeeded.
	isSuperseded bool
	// Whether its next or present delivery follows a wait, and which paces its latest one has counted in.
	wakes      bool
	spent      []string
	lastSignal uint64
	// Whether it has ever waited, and whether it then frees its group while it is delayed.
	hasWaited, hasNoPlace bool
	// The failure handlers of its deaths, and those that must end before its retry runs.
	handlers, awaited []*job
	// For a handler, its job.
	handles *job
}

// family returns the counts in which the job appears. Without a parent, nobody reads them.
func (j *job) family() *api.Children { return &cmp.Or(j.parent, new(job)).children }

func (j *job) hasChildren() bool { return j.children != api.Children{} }

func (j *job) hasSaved() bool { return j.hasChildren() || len(value(j.Saved).Checkpoint) > 0 }

func (j *job) waits() bool {
	return j.State == api.StateReady && j.Saved != nil && j.Saved.Wait != nil && j.children.Live > *j.Saved.Wait
}

func (j *job) waitsForSignal() bool {
	return j.State == api.StateReady && value(value(j.Saved).WaitFor).State == api.WaitStateWaiting
}

// isBehindFlow is true while a job waits for an earlier flow with its key and group.
func (f *Fake) isBehindFlow(j *job) bool {
	q := f.queues[j.Queue]
	return j.Lease == 0 && j.parent == nil && j.Key != "" && j.Group != "" && q != nil && *q.Policy.MaxLeasedPerGroup == 1 &&
		(*q.Policy.KeyWindow == 0 || j.Replace) &&
		slices.ContainsFunc(q.parents[j.Key], func(o *job) bool {
			return o.hasChildren() && o.Group == j.Group && overlap(o.KeyScope, j.KeyScope) &&
				o.State != api.StateDead && !o.waitsForSignal() && slices.Contains(q.jobs, o)
		})
}

// isBehindKey is true while a new job waits for the first attempt of the handler of an earlier one with its task and key.
func (f *Fake) isBehindKey(j *job) bool {
	q := f.queues[j.Queue]
	return j.State == api.StateReady && j.Lease == 0 && j.parent == nil && j.Key != "" && j.Priority <= 0 && !j.due.After(f.now) && q != nil &&
		slices.ContainsFunc(q.handlers[j.Key], func(h *job) bool {
			return h.Failure.Task == j.Task && h.State != api.StateDead && h.LastError == "" && !h.hasWaited && !h.due.After(f.now) && f.has(h)
		})
}

func (f *Fake) has(j *job) bool {
	return f.queues[j.Queue] != nil && slices.Contains(f.queues[j.Queue].jobs, j)
}

func (f *Fake) awaitsHandler(j *job) bool {
	return slices.ContainsFunc(j.awaited, func(h *job) bool { return h.State != api.StateDead && f.has(h) })
}

// isOutdatedHandler is true for a handler whose job was retried since, and no longer waits.
func (f *Fake) isOutdatedHandler(j *job) bool {
	return j.handles != nil && slices.Contains(j.handles.awaited, j) && !f.awaitsHandler(j.handles)
}

func (f *Fake) hasUnfinishedHandler(j *job) bool {
	return slices.ContainsFunc(j.handlers, func(h *job) bool { return f.has(h) && !f.isOutdatedHandler(h) })
}

func (f *Fake) state(j *job) api.State {
	if j.State == api.StateReady && (j.due.After(f.now) || j.waits() || j.waitsForSignal() || f.isBehindFlow(j) || f.awaitsHandler(j) || f.isBehindKey(j)) {
		return api.StateDelayed
	}
	return j.State
}

func (f *Fake) view(j *job) api.Item {
	item := j.Item
	item.State = f.state(j)
	if j.State == api.StateReady && j.due.After(f.now) {
		item.TimeLeft = new(j.due.Sub(f.now))
	}
	if j.Saved != nil {
		item.Saved = new(*j.Saved)
		if j.children != (api.Children{}) {
			item.Saved.Children = new(j.children)
		}
	}
	if j.parent != nil {
		item.Parent = &api.JobID{Queue: j.parent.Queue, ID: j.parent.ID}
	}
	return item
}

// queue creates it if there is none.
func (f *Fake) queue(name string) *queue {
	if f.queues[name] == nil {
		f.queues[name] = newQueue(name, f.now)
		f.queues[name].lastID = f.usedIDs
	}
	return f.queues[name]
}

func (f *Fake) mustExist(name string) error {
	if f.queues[name] == nil {
		return refusal("not_found", "QUEUE_NOT_FOUND", "no queue is named "+name)
	}
	return nil
}

func (f *Fake) nextPlace() int {
	f.lastPlace++
	return f.lastPlace
}

func (f *Fake) add(q *queue, j *job) {
	if j.Group != "" && !slices.ContainsFunc(q.jobs, func(o *job) bool { return o.Group == j.Group && o.State != api.StateDead }) {
		q.turns[j.Group] = f.nextPlace()
	}
	q.lastID++
	j.Queue, j.ID, j.joined, j.place = q.Name, q.lastID, j.due, f.nextPlace()
	q.jobs = append(q.jobs, j)
	j.family().Live++
	f.expire(j, f.now)
}

// expire ends a job that cannot run before this time.
func (f *Fake) expire(j *job, earliest time.Time) {
	if j.State == api.StateReady && !j.expiry.IsZero() && !j.expiry.After(earliest) {
		j.LastError = strings.TrimSuffix("expired; last error: "+j.LastError, "; last error: ")
		f.die(j, api.CauseExpired, slices.MinFunc([]time.Time{later(j.expiry, j.PushTime), f.now}, time.Time.Compare), true)
	}
}

func (f *Fake) isTooOld(j *job) bool {
	return !j.RemoveTime.IsZero() && !j.RemoveTime.After(f.now) && j.State != api.StateLeased
}

// sweep applies the clock and the settings, after a change of either.
func (f *Fake) sweep() {
	isOver := func(since time.Time, limit *time.Duration) bool { return *limit > 0 && f.now.Sub(since) >= *limit }
	for name, q := range f.queues {
		isIdle := isOver(q.used, q.Policy.MaxIdle) && !slices.ContainsFunc(q.jobs, func(j *job) bool { return j.State == api.StateLeased })
		for _, j := range slices.Clone(q.jobs) {
			f.expire(j, f.now)
			f.endWait(j)
			// In production the workers have declared their handlers long ago, but a test runs its worker last.
			f.handleDeath(j)
			isStale := j.State == api.StateDead && isOver(later(j.died, q.keepsDeadSince), q.Policy.KeepDead)
			if isIdle || isStale || f.isTooOld(j) || isOver(j.PushTime, q.Policy.MaxAge) {
				f.remove(j, &j.family().Removed)
			}
		}
		if isIdle {
			delete(f.queues, name)
			f.usedIDs = max(f.usedIDs, q.lastID)
		}
	}
}

// next returns the job that the queue delivers next, if its limits allow one.
func (f *Fake) next(q *queue) (best *job) {
	p, running := q.Policy, uint32(0)
	leases, isBlocked := map[string]uint32{}, map[string]bool{}
	for _, j := range q.jobs {
		if j.State == api.StateLeased {
			running++
			leases[j.Group]++
		}
		// In a group that runs in order, a job that waits for its retry holds up the others.
		isRetry := j.State == api.StateReady && j.hasRun && !j.hasNoPlace && j.due.After(f.now)
		if *p.MaxLeasedPerGroup == 1 && (isRetry || f.isBehindKey(j)) {
			isBlocked[j.Group] = true
		}
	}
	isFull := func(count uint32, limit *uint32) bool { return *limit > 0 && count >= *limit }
	if q.Paused || isFull(running, p.MaxLeased) {
		return nil
	}
	for _, j := range q.jobs {
		isHeldUp := j.Group != "" && (isBlocked[j.Group] || isFull(leases[j.Group], p.MaxLeasedPerGroup))
		if isHeldUp || f.state(j) != api.StateReady || !q.allows(q.pacedGroup(j), f.now) {
			continue
		}
		if best == nil || cmp.Or(
			cmp.Compare(best.Priority, j.Priority), cmp.Compare(leases[j.Group], leases[best.Group]),
			q.turns[j.Group]-q.turns[best.Group], j.joined.Compare(best.joined), j.place-best.place,
		) < 0 {
			best = j
		}
	}
	return best
}

func (f *Fake) deliver(q *queue, j *job, lease *time.Duration) api.Item {
	j.spent = nil
	// The failure handler of a job that was never delivered is exempt.
	if j.handles == nil || j.handles.hasRun {
		j.spent = q.spend(q.pacedGroup(j), f.now)
	}
	q.turns[j.Group] = f.nextPlace()
	f.lastLease++
	j.State, j.Lease, j.Attempts, j.hasRun, j.hasFailed = api.StateLeased, f.lastLease, j.Attempts+1, true, false
	f.leased[j.Lease] = j
	item := f.view(j)
	item.MaxAttempts, item.TimeLeft = new(q.maxAttempts(j)), wholeSeconds(*cmp.Or(lease, q.LeaseDuration))
	if item.Saved != nil {
		f.toRealClock(item.Saved)
	}
	return item
}

// toRealClock is for workers, which judge a signal's age and a wait's deadline by the real clock.
func (f *Fake) toRealClock(saved *api.Saved) {
	shift := time.Since(f.now)
	saved.Signals = slices.Clone(saved.Signals)
	for i, signal := range saved.Signals {
		saved.Signals[i].SendTime = signal.SendTime.Add(shift)
	}
	if wait := value(saved.WaitFor); !wait.EndTime.IsZero() {
		wait.EndTime = wait.EndTime.Add(shift)
		saved.WaitFor = &wait
	}
}

// each visits the jobs of these leases, and returns the leases that no longer count.
func (f *Fake) each(leases []uint64, visit func(*job)) (lost []uint64) {
	for _, lease := range leases {
		if j := f.leased[lease]; j != nil {
			visit(j)
		} else {
			lost = append(lost, lease)
		}
	}
	return lost
}

func (f *Fake) ack(j *job) {
	q := f.queues[j.Queue]
	q.used = f.now
	if j.Key != "" && *q.Policy.KeyWindow == 0 {
		q.keep(j, f.now.Add(*q.Policy.KeepKeys))
	}
	f.remove(j, &j.family().Done)
	if j.KeyScope != "" {
		supersede(j, q, api.StateDead)
		supersede(j, f.queues[*q.Policy.DeadQueue], api.StateReady)
	}
}

func supersede(done *job, q *queue, state api.State) {
	for _, j := range slices.Backward(value(q).jobs) {
		if j.State == state && j.hasKey(done.Key, done.KeyScope) {
			origin := api.Source{Queue: j.Queue, ID: j.ID}
			if state == api.StateReady {
				origin = value(j.Source)
			}
			j.isSuperseded = j.isSuperseded || (j.KeyScope == done.KeyScope && origin.Queue == done.Queue && origin.ID < done.ID)
			return
		}
	}
}

// remove moves the job into another count of its family.
func (f *Fake) remove(j *job, count *uint64) {
	q := f.queues[j.Queue]
	at := slices.Index(q.jobs, j)
	if at < 0 {
		return
	}
	q.jobs = slices.Delete(q.jobs, at, at+1)
	delete(f.leased, j.Lease)
	*count++
	if j.State == api.StateDead {
		j.family().Dead--
	} else {
		j.family().Live--
	}
}

func (f *Fake) release(j *job, r *api.ReleaseRequest) {
	q := f.queues[j.Queue]
	q.used = f.now
	delete(f.leased, j.Lease)
	j.State, j.hasFailed = api.StateReady, r.Error != "" && !r.Snooze
	j.LastError = cmp.Or(strings.ToValidUTF8(r.Error[:min(len(r.Error), 1000)], ""), j.LastError)
	// Jitter adds nothing, so that a test always goes the same way.
	delay := max(min(*q.Policy.RetryDelay<<min(j.Attempts-1, 16), *q.Policy.MaxRetryDelay), *q.Policy.RetryDelay)
	if r.Untried {
		j.Attempts, delay = j.Attempts-1, 0
	}
	if r.Untried && r.NotBegun && !r.Snooze {
		q.refund(j.spent)
	} else {
		j.wakes = false
	}
	dies := r.Dead || (!r.Untried && q.maxAttempts(j) > 0 && j.Attempts >= q.maxAttempts(j))
	stays := (r.Untried && !r.Snooze) || (dies && slices.Contains(q.OnFailure, j.Task))
	switch {
	case j.isOutdated && !j.hasChildren(), !stays && f.isOvertaken(j):
		f.remove(j, &j.family().Skipped)
	case f.isTooOld(j):
		f.remove(j, &j.family().Removed)
	case dies:
		f.die(j, api.CauseFailed, f.now, true)
		f.moveDead(j, f.queues[*q.Policy.DeadQueue])
	default:
		j.due = f.now.Add(*cmp.Or(r.Delay, &delay))
		j.hasNoPlace = j.Group != "" && j.hasWaited && r.Untried && !r.Snooze && !r.NotBegun && j.due.After(f.now)
		givesWay := r.Snooze || !r.Untried || (r.NotBegun && j.due.After(f.now) && q.rates("")[""].hasBurst())
		if j.hasNoPlace || (j.Group == "" && givesWay) {
			j.joined, j.place = j.due, f.nextPlace()
		}
		f.expire(j, j.due)
	}
}

// hasLaterVersion is true if a live job was pushed later that could replace it.
func (f *Fake) hasLaterVersion(j *job) bool {
	return slices.ContainsFunc(f.queues[j.Queue].jobs, func(o *job) bool { return o.ID > j.ID && o.State != api.StateDead && o.replaces(j) })
}

// isOvertaken is true for a parent that gives way to a later version, if it fails, snoozes or rests.
func (f *Fake) isOvertaken(j *job) bool {
	return j.hasChildren() && j.children.Live == 0 && f.hasLaterVersion(j)
}

// restart lets a dead job, or a parent that begins to wait, join the end of its queue or group without attempts.
func (f *Fake) restart(j *job) {
	delete(f.leased, j.Lease)
	if q := f.queues[j.Queue]; j.Key != "" && j.hasChildren() {
		q.parents[j.Key] = append(q.parents[j.Key], j)
	}
	if j.State == api.StateDead {
		j.family().Dead--
		j.family().Live++
		j.expiry, j.ExpireTime = time.Time{}, time.Time{}
	}
	j.State, j.Attempts, j.cause, j.hasRun, j.isOutdated, j.hasFailed = api.StateReady, 0, api.CauseUnspecified, false, false, false
	j.due, j.joined, j.place, j.isSuperseded = f.now, f.now, f.nextPlace(), false
}

func (f *Fake) moveDead(j *job, target *queue) {
	if target == nil || j.parent != nil || j.hasChildren() || target.exceeds([]*job{j}, nil) {
		return
	}
	f.remove(j, new(uint64))
	j.Source = new(*cmp.Or(j.Source, &api.Source{Queue: j.Queue, ID: j.ID}))
	j.Source.Attempts += j.Attempts
	f.restart(j)
	j.cause, j.hasFailed = api.CauseFailed, true
	f.add(target, j)
}

func later(one, other time.Time) time.Time {
	if one.After(other) {
		return one
	}
	return other
}
