package ftqueuetest

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"reflect"
	"slices"
	"time"

	"ftqueue/api"
)

// A queue has its jobs by id, its settings, and the limits that follow from those. Each field of its Policy is set, except
// for rates and switches that are off.
type queue struct {
	api.Queue
	jobs   []*job
	lastID uint64
	// When a worker last used it, and when KeepDead was turned on.
	used, keepsDeadSince time.Time
	// Until when keys stay taken.
	kept map[string]time.Time
	// When each group was last served, or else created. The lowest one is next. Jobs without a group have the oldest.
	turns map[string]int
	// Whether each pattern is lossy.
	subscriptions map[string]bool
	schedules     map[string]api.Schedule
	// By group. That of the whole queue has no name.
	paces map[string]pace
}

// A pace spreads deliveries evenly over whole seconds. It has counted so many of them since its start.
type pace struct {
	rate  rate
	start time.Time
	count int
}

type rate struct {
	count  uint32
	period time.Duration
}

// share is the time that the deliveries have used up.
func (p pace) share(round func(float64) float64) time.Duration {
	return time.Duration(round(float64(p.count)*p.rate.period.Seconds()/float64(p.rate.count))) * time.Second
}

func newQueue(name string, now time.Time) *queue {
	policy := &api.Policy{MaxLeasedPerGroup: new(uint32(1)), RetryDelay: new(time.Second), MaxRetryDelay: new(10 * time.Minute)}
	for _, field := range reflect.ValueOf(policy).Elem().Fields() {
		if field.IsNil() && field.Type() != reflect.TypeFor[*api.Rate]() && field.Type() != reflect.TypeFor[*bool]() {
			field.Set(reflect.New(field.Type().Elem()))
		}
	}
	return &queue{
		Queue: api.Queue{Name: name, LeaseDuration: new(time.Minute), MaxAttempts: 20, Policy: policy}, used: now,
		kept: map[string]time.Time{}, turns: map[string]int{}, subscriptions: map[string]bool{},
		schedules: map[string]api.Schedule{}, paces: map[string]pace{},
	}
}

// change keeps pointers into the request.
func (q *queue) change(r *api.SetQueueRequest, now time.Time) error {
	texts := map[string]string{}
	maps.Copy(texts, q.Annotations)
	maps.Copy(texts, r.Annotations)
	for _, key := range r.RemoveAnnotations {
		delete(texts, key)
	}
	if len(texts) > 200 || textBytes(texts) > 64<<10 {
		return refusal("resource_exhausted", "ANNOTATIONS_FULL", "a queue can have 200 annotations, with 64 KiB")
	}
	handled := filter(q.OnFailure, func(task string) bool { _, isGiven := r.OnFailure[task]; return !isGiven })
	handled = append(handled, filter(slices.Collect(maps.Keys(r.OnFailure)), func(task string) bool { return r.OnFailure[task] })...)
	if slices.Sort(handled); len(handled) > 200 {
		return demand(false, "on_failure", "can have 200 tasks in a queue")
	}
	q.Annotations, q.OnFailure, q.used = texts, handled, now
	q.Paused, q.MaxAttempts = *cmp.Or(r.Paused, &q.Paused), *cmp.Or(r.MaxAttempts, &q.MaxAttempts)
	q.LeaseDuration = wholeSeconds(*cmp.Or(r.LeaseDuration, q.LeaseDuration))

	p, given := q.Policy, value(r.Policy)
	if *p.KeepDead == 0 {
		q.keepsDeadSince = now
	}
	if given.MaxPerHour != nil {
		p.Rate = nil
	}
	for each, field := range reflect.ValueOf(given).Fields() {
		if duration, is := field.Interface().(*time.Duration); is && duration != nil {
			field = reflect.ValueOf(wholeSeconds(*duration))
		}
		if !field.IsNil() {
			reflect.ValueOf(p).Elem().FieldByIndex(each.Index).Set(field)
		}
	}
	if p.Rate != nil {
		p.MaxPerHour = new(perHour(*p.Rate))
		if p.Rate.Count == 0 || *p.Rate.Period == time.Hour {
			p.Rate = nil
		}
	}
	if value(p.RatePerGroup).Count == 0 {
		p.RatePerGroup = nil
	}
	for _, flag := range []**bool{&p.ExemptWakes, &p.PrivateResults} {
		if !value(*flag) {
			*flag = nil
		}
	}
	maps.DeleteFunc(q.paces, func(name string, old pace) bool { return q.rates(name)[name] != old.rate })
	return nil
}

// rates returns those that limit a group, by the names of their paces.
func (q *queue) rates(group string) map[string]rate {
	p, rates := q.Policy, map[string]rate{}
	if p.Rate != nil {
		rates[""] = rate{p.Rate.Count, *p.Rate.Period}
	} else if *p.MaxPerHour > 0 {
		rates[""] = rate{*p.MaxPerHour, time.Hour}
	}
	if group != "" && p.RatePerGroup != nil {
		rates[group] = rate{p.RatePerGroup.Count, *p.RatePerGroup.Period}
	}
	return rates
}

// allows reports whether the rates allow a delivery of this group.
func (q *queue) allows(group string, now time.Time) bool {
	for _, name := range []string{"", group} {
		if p, has := q.paces[name]; has && now.Before(p.start.Add(p.share(math.Floor))) {
			return false
		}
	}
	return true
}

// pacedGroup is empty if the job's next delivery is exempt from its group's rate.
func (q *queue) pacedGroup(j *job) string {
	if j.wakes && value(q.Policy.ExemptWakes) {
		return ""
	}
	return j.Group
}

// spend returns the names of the paces that have counted the delivery.
func (q *queue) spend(group string, now time.Time) (names []string) {
	for name, rate := range q.rates(group) {
		p, has := q.paces[name]
		// Unused time is not saved up.
		if !has || !now.Before(p.start.Add(p.share(math.Ceil))) {
			p = pace{rate: rate, start: now}
		}
		p.count++
		q.paces[name], names = p, append(names, name)
	}
	return names
}

func (q *queue) refund(names []string) {
	for _, name := range names {
		if p := q.paces[name]; p.count > 0 {
			p.count--
			q.paces[name] = p
		}
	}
}

// exceeds reports whether the queue would grow by these changes, and end above a limit.
func (q *queue) exceeds(come, leave []*job) bool {
	isOver := func(limit uint64, size func([]*job) int) bool {
		more := size(come) - size(leave)
		return limit > 0 && more > 0 && uint64(size(q.jobs)+more) > limit
	}
	return isOver(*q.Policy.MaxItems, func(jobs []*job) int { return len(jobs) }) || isOver(*q.Policy.MaxBytes, bytesOf)
}

// bytesOf counts as MaxBytes does: each text of a header comes with its length.
func bytesOf(jobs []*job) (sum int) {
	for _, j := range jobs {
		sum += len(j.Body)
		for name, text := range j.Headers {
			sum += len(binary.AppendUvarint(binary.AppendUvarint(nil, uint64(len(name))), uint64(len(text)))) + len(name) + len(text)
		}
	}
	return sum
}

func perHour(r api.Rate) uint32 {
	return uint32(min(math.Ceil(float64(r.Count)*3600/max(value(r.Period).Seconds(), 1)), math.MaxUint32))
}

func wholeSeconds(duration time.Duration) *time.Duration {
	return new((duration + time.Second - 1).Truncate(time.Second))
}
