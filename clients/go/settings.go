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
	earlier := w.settings[r.Queue]
	policy, later := value(earlier.Policy), value(r.Policy)
	// A rate is replaced as a whole, and these two are one setting.
	if later.Rate != nil || later.MaxPerHour != nil {
		policy.Rate, policy.MaxPerHour = nil, nil
	}
	if later.RatePerGroup != nil {
		policy.RatePerGroup = nil
	}
	earlier.Policy = &policy
	// Protobuf merges messages that follow each other. That also copies what the caller's fields point to.
	var merged api.SetQueueRequest
	if err := wire.Unmarshal(append(wire.Marshal(&earlier), wire.Marshal(&r)...), &merged); err != nil {
		panic(err)
	}
	w.settings[r.Queue] = merged
	if merged.Policy.KeepKeys != nil || merged.Policy.KeyWindow != nil {
		w.client.keyPolicies.Store(r.Queue, merged.Policy)
	}
}
