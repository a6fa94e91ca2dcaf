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
	retryTime                 time.Time
	parent                    *job
	children                  api.Children
	results                   []api.ChildResult
	allowsSiblings, hasFailed bool
}

// family returns the counts in which the job appears. Without a parent, nobody reads them.
func (j *job) family() *api.Children { return &cmp.Or(j.parent, new(job)).children }

func (j *job) waits() bool {
	return j.Saved != nil && j.Saved.Wait != nil && j.children.Live > *j.Saved.Wait
}

func (j *job) die() {
	j.State, j.hasFailed = api.StateDead, true
	j.family().Live--
	j.family().Dead++
}

func (f *Fake) view(j *job) api.Item {
	if j.State == api.StateReady && !j.ExpireTime.IsZero() && !j.ExpireTime.After(f.now) {
		j.LastError = "expired"
		j.die()
	}
	item := j.Item
	if j.State == api.StateReady && (j.DueTime.After(f.now) || j.retryTime.After(f.now) || j.waits()) {
		item.State = api.StateDelayed
	}
	if j.Saved != nil {
		item.Saved = new(*j.Saved)
		item.Saved.Children = new(j.children)
	}
	return item
}

func (f *Fake) store(batch api.Batch, parent *job) (ids []uint64) {
	queues := map[string]bool{batch.Queue: batch.Topic == ""}
	for _, s := range f.subscriptions {
		if prefix, wild := strings.CutSuffix(s.Pattern, "*"); batch.Topic != "" && (batch.Topic == prefix || (wild && strings.HasPrefix(batch.Topic, prefix))) {
			queues[s.Queue] = true
		}
	}
	for queue, gets := range queues {
		for i := 0; gets && i < len(batch.Items); i++ {
			ids = append(ids, f.add(queue, batch.Topic, batch.Items[i], parent))
		}
	}
	return ids
}

func (f *Fake) add(queue, topic string, n api.NewItem, parent *job) uint64 {
	j := &job{parent: parent, Item: api.Item{
		ID: uint64(len(f.sent) + 1), Queue: queue, Topic: topic, Body: slices.Concat(n.Body, []byte(n.Text)), Headers: n.Headers,
		Task: n.Headers["task"], Group: n.Group, Key: n.Key, Replace: n.Replace, Priority: n.Priority,
		PushTime: f.now, DueTime: n.DueTime, State: api.StateReady, Child: parent != nil,
	}}
	if n.Delay != nil {
		j.DueTime = f.now.Add(*n.Delay)
	}
	if n.TTL != nil {
		j.ExpireTime = cmp.Or(j.DueTime, f.now).Add(*n.TTL)
	}
	if i := slices.IndexFunc(f.jobs, func(o *job) bool {
		return n.Key != "" && o.Key == n.Key && o.Queue == queue && o.State == api.StateReady && !o.waits()
	}); i >= 0 {
		if !n.Replace || !f.jobs[i].Replace {
			j.family().Skipped++
			return 0
		}
		f.jobs[i].family().Removed++
		f.remove(f.jobs[i])
	}
	j.family().Live++
	f.jobs, f.sent = append(f.jobs, j), append(f.sent, j.Item)
	return j.ID
}

func (f *Fake) receive(r *api.ReceiveRequest) (items []api.Item) {
	jobs := slices.SortedStableFunc(slices.Values(f.jobs), func(a, b *job) int { return cmp.Compare(b.Priority, a.Priority) })
	for _, queue := range r.Queues {
		limit, isSet := f.maxAttempts[queue]
		if !isSet {
			limit = 20
		}
		for _, j := range jobs {
			if len(items) < max(int(r.MaxItems), 1) && j.Queue == queue && f.view(j).State == api.StateReady && !f.isHeldUp(j) {
				f.lastLease++
				j.State, j.Lease, j.Attempts, j.hasFailed = api.StateLeased, f.lastLease, j.Attempts+1, false
				j.MaxAttempts, j.TimeLeft = &limit, new(time.Minute)
				items = append(items, f.view(j))
			}
		}
	}
	return items
}

// isHeldUp reports whether another job of the group runs, or waits for its retry.
func (f *Fake) isHeldUp(j *job) bool {
	return j.Group != "" && slices.ContainsFunc(f.jobs, func(o *job) bool {
		return o.Queue == j.Queue && o.Group == j.Group && (o.State == api.StateLeased || o.retryTime.After(f.now))
	})
}

func (f *Fake) leased(lease uint64) *job {
	for _, j := range f.jobs {
		if j.Lease == lease && j.State == api.StateLeased {
			return j
		}
	}
	return nil
}

// each visits the jobs of these leases, and returns the leases that no longer count.
func (f *Fake) each(leases []uint64, visit func(*job)) (lost []uint64) {
	for _, lease := range leases {
		if j := f.leased(lease); j != nil {
			visit(j)
		} else {
			lost = append(lost, lease)
		}
	}
	return lost
}

func (f *Fake) ack(j *job) {
	j.family().Done++
	f.remove(j)
}

func (f *Fake) remove(j *job) {
	j.family().Live--
	f.jobs = slices.DeleteFunc(f.jobs, func(other *job) bool { return other == j })
}

func (f *Fake) release(j *job, r *api.ReleaseRequest) {
	j.State, j.LastError, j.hasFailed = api.StateReady, cmp.Or(r.Error, j.LastError), r.Error != "" && !r.Snooze
	delay := min(time.Second<<min(j.Attempts-1, 10), 10*time.Minute)
	if r.Untried {
		j.Attempts, delay = j.Attempts-1, 0
	}
	if r.Dead || (*j.MaxAttempts > 0 && j.Attempts >= *j.MaxAttempts) {
		j.die()
	} else {
		j.retryTime = f.now.Add(*cmp.Or(r.Delay, &delay))
	}
}
