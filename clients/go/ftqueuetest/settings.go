package ftqueuetest

import (
	"cmp"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

// change keeps pointers into the request.
func (q *queue) change(r *api.SetQueueRequest, now time.Time) error {
	texts, attempts := merged(q.Annotations, r.Annotations), merged(q.TaskAttempts, r.TaskAttempts)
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
	if maps.DeleteFunc(attempts, func(_ string, count uint32) bool { return count == 0 }); len(attempts) > 200 {
		return demand(false, "task_attempts", "can have 200 tasks in a queue")
	}
	if q.used = now; *q.Policy.KeepDead == 0 {
		q.keepsDeadSince = now
	}
	q.plain.Annotations, q.plain.OnFailure, q.plain.TaskAttempts = texts, handled, attempts
	names := q.override(r)
	if !r.AsOverride {
		q.plain = changed(q.plain, r)
	}
	if q.Queue = changed(q.plain, &q.overrides); names != nil {
		q.Overrides = &api.Overrides{Settings: names, Paused: q.plain.Paused, LeaseDuration: q.plain.LeaseDuration, MaxAttempts: q.plain.MaxAttempts, Policy: q.plain.Policy}
	}
	q.changeRates(now)
	return nil
}

func merged[V any](old, given map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, old)
	maps.Copy(all, given)
	return all
}

var wordBreak = regexp.MustCompile(`\B[A-Z]`)

// settingFields returns the request's pointers by the names of overrides. It needs a Policy.
func settingFields(r *api.SetQueueRequest) map[string]reflect.Value {
	of := func(field any) reflect.Value { return reflect.ValueOf(field).Elem() }
	found := map[string]reflect.Value{"paused": of(&r.Paused), "lease_duration": of(&r.LeaseDuration), "max_attempts": of(&r.MaxAttempts)}
	for field, pointer := range of(r.Policy).Fields() {
		found[strings.ToLower(wordBreak.ReplaceAllString(field.Name, "_$0"))] = pointer
	}
	return found
}

// override clears and sets overrides, and returns the names of those that hold then.
func (q *queue) override(request *api.SetQueueRequest) (names []string) {
	r := *request
	r.Policy = new(value(r.Policy))
	// These two are one setting.
	if p := r.Policy; p.MaxPerHour != nil {
		p.Rate, p.MaxPerHour = cmp.Or(p.Rate, &api.Rate{Count: *p.MaxPerHour, Period: new(time.Hour)}), nil
	}
	given := settingFields(&r)
	for name, field := range settingFields(&q.overrides) {
		if slices.ContainsFunc(r.ClearOverrides, func(cleared string) bool {
			return cleared == "*" || cleared == name || (cleared == "max_per_hour" && name == "rate")
		}) {
			field.SetZero()
		}
		if r.AsOverride && !given[name].IsNil() {
			field.Set(given[name])
		}
		if !field.IsNil() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// changed returns a copy with the request's settings.
func changed(q api.Queue, r *api.SetQueueRequest) api.Queue {
	q.Paused, q.MaxAttempts = *cmp.Or(r.Paused, &q.Paused), *cmp.Or(r.MaxAttempts, &q.MaxAttempts)
	q.DefaultAttempts = q.DefaultAttempts && r.MaxAttempts == nil
	if r.DefaultAttempts {
		q.MaxAttempts, q.DefaultAttempts = 20, true
	}
	q.LeaseDuration, q.Policy = wholeSeconds(*cmp.Or(r.LeaseDuration, q.LeaseDuration)), new(*q.Policy)

	p, given := q.Policy, value(r.Policy)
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
		if p.Rate.Count == 0 || (*p.Rate.Period == time.Hour && p.Rate.Burst == 0) {
			p.Rate = nil
		}
	}
	if value(p.RatePerGroup).Count == 0 {
		p.RatePerGroup = nil
	}
	for _, flag := range []**bool{&p.ExemptWakes, &p.KeepArguments} {
		if !value(*flag) {
			*flag = nil
		}
	}
	return q
}

func (q *queue) maxAttempts(j *job) uint32 {
	if q.DefaultAttempts {
		return cmp.Or(q.TaskAttempts[j.Task], q.MaxAttempts)
	}
	return q.MaxAttempts
}
