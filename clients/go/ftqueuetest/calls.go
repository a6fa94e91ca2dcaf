package ftqueuetest

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/internal/wire"
)

// Call implements [api.Caller].
func (f *Fake) Call(ctx context.Context, call api.Call, response any) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if receive, ok := call.Request.(*api.ReceiveRequest); ok && (receive.Wait == nil || *receive.Wait > 0) {
		// Otherwise an idle worker would spin.
		time.Sleep(5 * time.Millisecond)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	var name api.RequestName
	if call.Name != nil && *call.Name != nil {
		name = **call.Name
	}
	result, isRepeat := f.named[name]
	if !isRepeat {
		result = f.execute(call)
	}
	if err, ok := result.(error); ok || result == nil {
		return err
	}
	if name.Client != "" {
		f.named[name] = result
	}
	return wire.Unmarshal(wire.Marshal(result), response)
}

func refusal(code, reason, message string) error {
	return &ftqueue.Error{Code: code, Reason: reason, Message: message, Outcome: ftqueue.OutcomeNotExecuted}
}

var errLost = refusal("aborted", "LEASE_LOST", "the lease no longer counts")

// execute returns a response, nil for an empty one, or an error.
func (f *Fake) execute(call api.Call) any {
	switch r := call.Request.(type) {
	case *api.PushRequest:
		return &api.PushResponse{IDs: f.store(api.Batch{Queue: r.Queue, Items: r.Items}, nil)}
	case *api.PublishRequest:
		return &api.PublishResponse{Stored: uint32(len(f.store(api.Batch{Topic: r.Topic, Items: r.Items}, nil)))}
	case *api.ReceiveRequest:
		return &api.ReceiveResponse{Lost: f.each(r.Acks, f.ack), Items: f.receive(r)}
	case *api.AckRequest:
		return &api.AckResponse{Lost: f.each(r.Leases, f.ack)}
	case *api.ReleaseRequest:
		return &api.ReleaseResponse{Lost: f.each(r.Leases, func(j *job) { f.release(j, r) })}
	case *api.RenewRequest, *api.CheckLeasesRequest, *api.GetQueueRequest:
		return nil
	case *api.CommitRequest:
		return f.commit(r)
	case *api.SaveRequest:
		return f.save(r)
	case *api.ListResultsRequest:
		if r.Lease != nil && f.leased(*r.Lease) != nil {
			j := f.leased(*r.Lease)
			return &api.ListResultsResponse{Results: j.results[min(int(r.After), len(j.results)):], Children: &j.children}
		}
	case *api.GetItemRequest:
		for _, j := range slices.Backward(f.jobs) {
			if j.Queue == r.Queue && ((r.ID != nil && j.ID == *r.ID) || (r.Key != nil && j.Key == *r.Key)) {
				return &api.GetItemResponse{Item: f.view(j)}
			}
		}
		return refusal("not_found", "ITEM_NOT_FOUND", "the queue has no such job")
	case *api.SetQueueRequest:
		if isForResults(r.Queue) || reflect.DeepEqual(*r, api.SetQueueRequest{Queue: r.Queue, MaxAttempts: r.MaxAttempts}) {
			if r.MaxAttempts != nil {
				f.maxAttempts[r.Queue] = *r.MaxAttempts
			}
			return nil
		}
	case *api.SubscribeRequest:
		f.subscriptions = append(f.subscriptions, *r.Subscription)
		return nil
	case *api.SetScheduleRequest:
		isSame := func(s api.Schedule) bool { return s.Queue == r.Schedule.Queue && s.Name == r.Schedule.Name }
		f.schedules = append(slices.DeleteFunc(f.schedules, isSame), *r.Schedule)
		return nil
	case *api.ListSchedulesRequest:
		return &api.ListSchedulesResponse{Schedules: slices.DeleteFunc(slices.Clone(f.schedules), func(s api.Schedule) bool { return s.Queue != r.Queue })}
	}
	return refusal("unimplemented", "METHOD_UNKNOWN", "the fake lacks this use of "+call.Path+": test it on a real cluster")
}

func isForResults(queue string) bool { return strings.HasPrefix(queue, "ftqueue.results.") }

func (f *Fake) commit(r *api.CommitRequest) any {
	var parent *job
	if f.each(r.Acks, func(j *job) { parent = j.parent }) != nil {
		return errLost
	}
	if slices.ContainsFunc(r.Pushes, func(b api.Batch) bool { return b.Siblings }) && (parent == nil || !parent.allowsSiblings) {
		return refusal("failed_precondition", "SIBLINGS_NOT_ALLOWED", "the job has no parent that allows siblings")
	}
	for _, result := range r.Results {
		if p := f.leased(result.Lease).parent; p != nil {
			p.results = append(p.results, api.ChildResult{Number: uint64(len(p.results) + 1), Body: result.Body})
		}
	}
	f.each(r.Acks, f.ack)
	response := new(api.CommitResponse)
	for _, batch := range r.Pushes {
		var owner *job
		if batch.Siblings {
			owner = parent
		}
		response.IDs = append(response.IDs, f.store(batch, owner)...)
	}
	return response
}

func (f *Fake) save(r *api.SaveRequest) any {
	j := f.leased(r.Lease)
	if j == nil {
		return errLost
	}
	if j.Saved == nil {
		j.Saved = new(api.Saved)
	}
	j.Saved.Version, j.Saved.Wait, j.allowsSiblings = r.Version, r.Wait, j.allowsSiblings || r.AllowSiblings
	if r.Checkpoint != nil {
		j.Saved.Checkpoint = *r.Checkpoint
	}
	if r.Progress != nil {
		j.Saved.Progress = r.Progress
	}
	for _, batch := range r.Children {
		f.store(batch, j)
	}
	if r.Wait != nil {
		j.State, j.Attempts = api.StateReady, 0
	}
	return &api.SaveResponse{Children: &j.children}
}
