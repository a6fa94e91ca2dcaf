package ftqueuetest

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
	"ftqueue/internal/names"
)

// A plan says what becomes of a new job in its queue.
type plan struct {
	*job
	isLossy, isSkipped bool
	replaced           []*job
	// It continues the acked job. The key is then not kept yet: that would bar its retry.
	takesOverKey bool
}

// push stores new jobs and acks others, all or none. The parent gets the siblings; without acks, all jobs.
func (f *Fake) push(batches []api.Batch, acks []*job, parent *job) (*api.CommitResponse, error) {
	var pushed, copies []*plan
	for _, batch := range batches {
		if err := checkBatch(batch, f.date()); err != nil {
			return nil, err
		}
		for _, item := range batch.Items {
			j := f.newJob(batch, item)
			if batch.Queue == "" {
				copies = append(copies, f.copies(j)...)
				continue
			}
			if batch.Siblings || len(acks) == 0 {
				j.parent, j.Child = parent, parent != nil
			}
			pushed = append(pushed, &plan{job: j})
		}
	}
	response, plans, byQueue := new(api.CommitResponse), slices.Concat(pushed, copies), map[string][]*plan{}
	for _, p := range plans {
		if p.Key != "" {
			f.askKey(p, byQueue[p.Queue], acks...)
		}
		byQueue[p.Queue] = append(byQueue[p.Queue], p)
		if p.isLossy && !p.isSkipped && f.overflows(byQueue[p.Queue], acks) {
			p.isSkipped = true
			response.Dropped++
		}
	}
	for name, own := range byQueue {
		if f.overflows(own, acks) {
			err := refusal("resource_exhausted", "QUEUE_AT_LIMIT", "the queue "+name+" is at its MaxItems or MaxBytes")
			err.Metadata = map[string]string{"queue": name}
			return nil, err
		}
	}
	for _, j := range acks {
		f.ack(j)
	}
	for i, p := range plans {
		f.carryOut(p)
		isCopy := i >= len(pushed)
		if !isCopy {
			response.IDs = append(response.IDs, p.ID)
		}
		if !isCopy && p.isSkipped {
			response.Skipped++
		} else if isCopy && !p.isSkipped {
			response.Stored++
		}
	}
	return response, nil
}

func (f *Fake) newJob(batch api.Batch, n api.NewItem) *job {
	j := &job{due: f.now, Item: api.Item{
		Queue: batch.Queue, Topic: batch.Topic, Body: slices.Concat(n.Body, []byte(n.Text)), Headers: n.Headers,
		Task: n.Headers["task"], Group: n.Group, Key: n.Key, KeyScope: scopeOf(n, batch.Topic), Replace: n.Replace, Priority: n.Priority,
		PushTime: f.now, DueTime: n.DueTime, State: api.StateReady,
	}}
	if n.Delay != nil {
		j.DueTime = f.now.Add(*n.Delay)
		j.due = j.DueTime
	} else if !n.DueTime.IsZero() {
		j.due = f.now.Add(n.DueTime.Sub(f.date()))
	}
	if n.TTL != nil {
		j.expiry, j.ExpireTime = j.due.Add(*n.TTL), cmp.Or(j.DueTime, f.now).Add(*n.TTL)
	}
	if n.MaxAge != nil {
		j.RemoveTime = f.now.Add(*n.MaxAge)
	}
	j.due = later(j.due, f.now)
	return j
}

func scopeOf(n api.NewItem, topic string) string {
	if n.Key == "" {
		return ""
	}
	return cmp.Or(n.KeyScope, topic, names.Shortened(n.Headers["task"]))
}

// date is the time of day as a test sees it, which goes on while the fake's clock stands still.
func (f *Fake) date() time.Time { return time.Now().Add(f.advanced) }

func (f *Fake) copies(event *job) (plans []*plan) {
	for _, name := range slices.Sorted(maps.Keys(f.queues)) {
		var lossy []bool
		for pattern, isLossy := range f.queues[name].subscriptions {
			if matches(pattern, event.Topic) {
				lossy = append(lossy, isLossy)
			}
		}
		if lossy != nil {
			j := *event
			j.Queue = name
			plans = append(plans, &plan{job: &j, isLossy: !slices.Contains(lossy, false)})
		}
	}
	return plans
}

func matches(pattern, topic string) bool {
	prefix, wild := strings.CutSuffix(pattern, "*")
	return topic == prefix || (wild && strings.HasPrefix(topic, prefix))
}

// A keptKey stays taken without its job.
type keptKey struct {
	scope   string
	until   time.Time
	replace bool
	// That of the job which has opened a window.
	id uint64
}

func (q *queue) keep(j *job, until time.Time) {
	q.kept[j.Key] = append(filter(q.kept[j.Key], func(k keptKey) bool { return k.scope != j.KeyScope }), keptKey{j.KeyScope, until, j.Replace, j.ID})
}

func overlap(scope, other string) bool { return scope == "" || other == "" || scope == other }

func (j *job) hasKey(key, scope string) bool { return j.Key == key && overlap(j.KeyScope, scope) }

// keeps reports whether a job that is gone, or a window, skips this one.
func (q *queue) keeps(j *job, now time.Time) bool {
	return slices.ContainsFunc(q.kept[j.Key], func(k keptKey) bool {
		return overlap(k.scope, j.KeyScope) && k.until.After(now) && (!j.Replace || !k.replace)
	})
}

func (f *Fake) askKey(p *plan, before []*plan, acks ...*job) {
	q := cmp.Or(f.queues[p.Queue], newQueue(p.Queue, f.now))
	earlier := filter(before, func(o *plan) bool { return !o.isSkipped && o.hasKey(p.Key, p.KeyScope) })
	same := filter(q.jobs, func(o *job) bool { return o.hasKey(p.Key, p.KeyScope) && o.State != api.StateDead })
	// A job that has saved holds its key as a running one does.
	waiting := filter(same, func(o *job) bool { return o.State == api.StateReady && !o.hasSaved() })
	// Debouncing must not drop the newest data.
	yields := func(replace bool) bool { return p.Replace && replace }
	isHeld := *q.Policy.KeepKeys > 0 && slices.ContainsFunc(same, func(o *job) bool { return !yields(o.Replace) })
	// A job does not hold its key against its own follow-up.
	continues := p.parent == nil && len(acks) == 1 && acks[0].Queue == p.Queue && acks[0].hasKey(p.Key, p.KeyScope)
	switch {
	case f.isStale(p.job, acks):
		p.isSkipped = true
	case p.Replace && (slices.ContainsFunc(waiting, func(o *job) bool { return o.Replace }) || (earlier != nil && earlier[0].Replace)):
		p.replaced = filter(waiting, p.replaces)
		for _, o := range earlier {
			o.isSkipped = p.replaces(o.job)
		}
	case earlier != nil:
		p.isSkipped = true
	case continues && waiting == nil && !slices.ContainsFunc(same, (*job).waitsForSignal):
		p.takesOverKey = acks[0].KeyScope == p.KeyScope && *q.Policy.KeyWindow == 0
	case q.keeps(p.job, f.now):
		p.isSkipped = true
	case *q.Policy.KeyWindow == 0:
		p.isSkipped = waiting != nil || isHeld || (!p.Replace && slices.ContainsFunc(same, (*job).waitsForSignal))
	}
}

// isStale is true for the follow-up of a version after which a later one was pushed.
func (f *Fake) isStale(j *job, acks []*job) bool {
	own := filter(acks, func(o *job) bool { return j.replaces(o) && o.KeyScope == j.KeyScope })
	return j.Topic == "" && own != nil && !slices.ContainsFunc(own, func(o *job) bool { return !o.isOutdated && !f.hasLaterVersion(o) })
}

func (j *job) replaces(old *job) bool {
	return j.Replace && old.Replace && old.Queue == j.Queue && old.hasKey(j.Key, j.KeyScope) && (j.Topic == "" || j.Topic == old.Topic)
}

// overflows takes the plans of one queue.
func (f *Fake) overflows(plans []*plan, acks []*job) bool {
	name := plans[0].Queue
	come, leave := []*job(nil), filter(acks, func(j *job) bool { return j.Queue == name })
	for _, p := range plans {
		if !p.isSkipped {
			come, leave = append(come, p.job), append(leave, p.replaced...)
		}
	}
	parent := plans[0].parent
	isOnlyChild := parent != nil && len(acks) == 0 && len(plans) == 1 && parent.Queue == name && plans[0].family().Live == 0
	if f.queues[name] == nil || isOnlyChild {
		return false
	}
	// Dead jobs hold up no follow-up and no child.
	q := *f.queues[name]
	if (len(acks) > 0 || plans[0].Child) && !plans[0].isLossy {
		q.jobs = filter(q.jobs, func(j *job) bool { return j.State != api.StateDead })
	}
	return q.exceeds(come, leave)
}

func (f *Fake) carryOut(p *plan) {
	if p.isSkipped {
		p.family().Skipped++
		return
	}
	for _, old := range p.replaced {
		f.remove(old, &old.family().Skipped)
	}
	for _, old := range f.leased {
		old.isOutdated = old.isOutdated || (p.replaces(old) && !old.hasChildren())
	}
	q := f.queue(p.Queue)
	if p.Replace {
		f.removeOutdated(q, p.job)
	}
	if p.takesOverKey {
		q.kept[p.Key] = filter(q.kept[p.Key], func(k keptKey) bool { return k.scope != p.KeyScope })
	}
	f.add(q, p.job)
	if p.Key != "" && *q.Policy.KeyWindow > 0 {
		q.keep(p.job, f.now.Add(*q.Policy.KeyWindow))
	}
	f.sent = append(f.sent, p.Item)
}

// removeOutdated removes the sleeping jobs, dead jobs and dead letters that the job would have replaced, so none runs old data after new.
func (f *Fake) removeOutdated(q *queue, newer *job) {
	for _, old := range filter(q.jobs, func(o *job) bool { return o.waitsForSignal() && o.children.Live == 0 && newer.replaces(o) }) {
		f.remove(old, &old.family().Skipped)
	}
	dead := filter(q.jobs, func(o *job) bool { return o.State == api.StateDead })
	letters := filter(value(f.queues[*q.Policy.DeadQueue]).jobs, func(o *job) bool { return value(o.Source).Queue == q.Name && o.State != api.StateLeased })
	for _, old := range append(dead, letters...) {
		asWaiting := *old
		if asWaiting.Queue = q.Name; newer.replaces(&asWaiting) && (!old.hasChildren() || old.State == api.StateDead && old.children.Live == 0) {
			f.remove(old, &old.family().Removed)
		}
	}
}

// filter returns nil if nothing matches.
func filter[T any](all []T, matches func(T) bool) (some []T) {
	for _, each := range all {
		if matches(each) {
			some = append(some, each)
		}
	}
	return some
}
