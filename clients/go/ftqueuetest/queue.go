package ftqueuetest

import (
	"encoding/binary"
	"math"
	"reflect"
	"time"

	"ftqueue/api"
)

// A queue has its jobs by id, its settings, and the limits that follow from those. Each field of its Policy is set, except
// for rates and switches that are off.
type queue struct {
	api.Queue
	// The settings without overrides, and the overrides.
	plain     api.Queue
	overrides api.SetQueueRequest
	jobs      []*job
	lastID    uint64
	// When a worker last used it, and when KeepDead was turned on.
	used, keepsDeadSince time.Time
	// Until when keys stay taken.
	kept map[string][]keptKey
	// The parents that have waited, by their keys.
	parents map[string][]*job
	// The failure handlers, by the keys of their jobs.
	handlers map[string][]*job
	// When each group was last served, or else created. The lowest one is next. Jobs without a group have the oldest.
	turns map[string]int
	// Whether each pattern is lossy.
	subscriptions map[string]bool
	schedules     map[string]api.Schedule
	// By group. That of the whole queue has no name.
	paces map[string]pace
}

func newQueue(name string, now time.Time) *queue {
	policy := &api.Policy{MaxLeasedPerGroup: new(uint32(1)), RetryDelay: new(time.Second), MaxRetryDelay: new(10 * time.Minute)}
	for _, field := range reflect.ValueOf(policy).Elem().Fields() {
		if field.IsNil() && field.Type() != reflect.TypeFor[*api.Rate]() && field.Type() != reflect.TypeFor[*bool]() {
			field.Set(reflect.New(field.Type().Elem()))
		}
	}
	defaults := api.Queue{Name: name, LeaseDuration: new(time.Minute), MaxAttempts: 20, DefaultAttempts: true, Policy: policy}
	return &queue{
		Queue: defaults, plain: defaults, overrides: api.SetQueueRequest{Policy: new(api.Policy)}, used: now,
		kept: map[string][]keptKey{}, turns: map[string]int{}, subscriptions: map[string]bool{},
		schedules: map[string]api.Schedule{}, paces: map[string]pace{}, parents: map[string][]*job{}, handlers: map[string][]*job{},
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
