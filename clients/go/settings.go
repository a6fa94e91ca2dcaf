package ftqueue

import (
	"reflect"

	"ftqueue/api"
	"ftqueue/internal/wire"
)

// SetQueue declares settings of a queue, which the worker stores when it starts. It does not make the worker serve that queue.
// An operator's override holds against them. With [Config.App], a setting that a deploy drops returns to its earlier value.
// Calls for one queue add up. If two give the same setting, the later one wins.
//
// Call it before the worker runs. It panics if the request has more than Queue, Paused, LeaseDuration, MaxAttempts and Policy.
func (w *Worker) SetQueue(request api.SetQueueRequest) {
	r := request
	if !reflect.DeepEqual(r, api.SetQueueRequest{Queue: r.Queue, Paused: r.Paused, LeaseDuration: r.LeaseDuration, MaxAttempts: r.MaxAttempts, Policy: r.Policy}) {
		panic("ftqueue: a worker declares only Paused, LeaseDuration, MaxAttempts and Policy: use client.API.SetQueue for the rest")
	}
	if age := value(r.Policy).MaxAge; age != nil {
		w.client.maxAges.Store(r.Queue, *age)
	}
	// A deep copy, because the caller can reuse what its fields point to.
	var later api.SetQueueRequest
	if err := wire.Unmarshal(wire.Marshal(&r), &later); err != nil {
		panic(err)
	}
	earlier := w.settings[r.Queue]
	later.Policy = mergePolicies(value(earlier.Policy), value(later.Policy))
	w.settings[r.Queue] = merged(earlier, later)
	if policy := w.settings[r.Queue].Policy; policy.KeepKeys != nil || policy.KeyWindow != nil {
		w.client.keyPolicies.Store(r.Queue, policy)
	}
}

func mergePolicies(earlier, later api.Policy) *api.Policy {
	// These two are one setting.
	if later.Rate != nil || later.MaxPerHour != nil {
		earlier.Rate, earlier.MaxPerHour = nil, nil
	}
	return new(merged(earlier, later))
}

// merged takes from earlier the fields that later does not set.
func merged[T any](earlier, later T) T {
	for field, setting := range reflect.ValueOf(&later).Elem().Fields() {
		if setting.IsZero() {
			setting.Set(reflect.ValueOf(earlier).FieldByIndex(field.Index))
		}
	}
	return later
}
