package ftqueuetest

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

// A plan says what becomes of a new job in its queue.
type plan struct {
	*job
	isLossy, isSkipped bool
	replaced           []*job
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
			if batch.Topic != "" {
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
			f.askKey(p, byQueue[p.Queue])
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
	for _, p := range plans {
		f.carryOut(p)
		if p.Topic == "" {
			response.IDs = append(response.IDs, p.ID)
		}
		if p.Topic == "" && p.isSkipped {
			response.Skipped++
		} else if p.Topic != "" && !p.isSkipped {
			response.Stored++
		}
	}
	return response, nil
}

func (f *Fake) newJob(batch api.Batch, n api.NewItem) *job {
	j := &job{due: f.now, Item: api.Item{
		Queue: batch.Queue, Topic: batch.Topic, Body: slices.Concat(n.Body, []byte(n.Text)), Headers: n.Headers,
		Task: n.Headers["task"], Group: n.Group, Key: n.Key, Replace: n.Replace, Priority: n.Priority,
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
	j.due = later(j.due, f.now)
	return j
}

// date is the time of day as a test sees it, which goes on while the fake's clock stands still.
func (f *Fake) date() time.Time { return time.Now().Add(f.advanced) }

func (f *Fake) copies(event *job) (plans []*plan) {
	for _, name := range slices.Sorted(maps.Keys(f.queues)) {
		var lossy []bool
		for pattern, isLossy := range f.queues[name].subscriptions {
			if prefix, wild := strings.CutSuffix(pattern, "*"); event.Topic == prefix || (wild && strings.HasPrefix(event.Topic, prefix)) {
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

func (f *Fake) askKey(p *plan, before []*plan) {
	q := cmp.Or(f.queues[p.Queue], newQueue(p.Queue, f.now))
	earlier := filter(before, func(o *plan) bool { return !o.isSkipped && o.Key == p.Key })
	same := filter(q.jobs, func(o *job) bool { return o.Key == p.Key && o.State != api.StateDead })
	// A job that has saved holds its key as a running one does.
	waiting := filter(same, func(o *job) bool {
		return o.State == api.StateReady && !o.hasChildren() && len(value(o.Saved).Checkpoint) == 0
	})
	switch {
	case p.Replace && (slices.ContainsFunc(waiting, func(o *job) bool { return o.Replace }) || (earlier != nil && earlier[0].Replace)):
		p.replaced = filter(waiting, p.replaces)
		for _, o := range earlier {
			o.isSkipped = p.replaces(o.job)
		}
	case earlier != nil || q.kept[p.Key].After(f.now):
		p.isSkipped = true
	case *q.Policy.KeyWindow == 0:
		p.isSkipped = waiting != nil || (*q.Policy.KeepKeys > 0 && same != nil) || (!p.Replace && slices.ContainsFunc(same, (*job).waitsForSignal))
	}
}

func (j *job) replaces(old *job) bool {
	return j.Replace && old.Replace && old.Queue == j.Queue && old.Key == j.Key && (j.Topic == "" || j.Topic == old.Topic)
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
	return f.queues[name] != nil && f.queues[name].exceeds(come, leave)
}

func (f *Fake) carryOut(p *plan) {
	if p.isSkipped {
		p.family().Skipped++
		return
	}
	for _, old := range p.replaced {
		f.remove(old, &old.family().Removed)
	}
	for _, old := range f.leased {
		old.isOutdated = old.isOutdated || (p.replaces(old) && !old.hasChildren())
	}
	q := f.queue(p.Queue)
	f.add(q, p.job)
	if p.Key != "" && *q.Policy.KeyWindow > 0 {
		q.kept[p.Key] = f.now.Add(*q.Policy.KeyWindow)
	}
	f.sent = append(f.sent, p.Item)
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
