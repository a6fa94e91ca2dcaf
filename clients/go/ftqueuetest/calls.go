package ftqueuetest

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
	"ftqueue/internal/cron"
	"ftqueue/internal/wire"
)

// An exchange is a request that has an idempotency key, and its response.
type exchange struct{ request, response []byte }

// Call implements [api.Caller].
func (f *Fake) Call(ctx context.Context, call api.Call, response any) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if receive, ok := call.Request.(*api.ReceiveRequest); ok && (receive.Wait == nil || *receive.Wait > 0) {
		// Otherwise an idle worker would spin.
		time.Sleep(5 * time.Millisecond)
	}
	// As if it had crossed the network, so that the fake shares no memory with its caller.
	sent, request := wire.Marshal(call.Request), reflect.New(reflect.TypeOf(call.Request).Elem()).Interface()
	if err := wire.Unmarshal(sent, request); err != nil {
		return err
	}
	name := value(value(call.Name))
	if push, ok := request.(*api.PushRequest); ok {
		name.Client = cmp.Or(name.Client, push.OneTimeName)
		sent = withoutScopes(push, &push.Items)
	}
	if publish, ok := request.(*api.PublishRequest); ok {
		sent = withoutScopes(publish, &publish.Items)
	}

	if signal, ok := request.(*api.SendSignalRequest); ok && signal.OneTimeName != "" {
		bare := *signal
		bare.Body, bare.Text = nil, ""
		sent = wire.Marshal(&bare)
		name.Client = string(sent)
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	first, isRepeat := f.named[name]
	if !isRepeat {
		result, err := f.execute(call.Path, request)
		if err != nil {
			return err
		}
		if first = (exchange{sent, wire.Marshal(result)}); name.Client != "" {
			f.named[name] = first
		}
	}
	if !bytes.Equal(first.request, sent) {
		return refusal("invalid_argument", "REQUEST_REUSED", "this idempotency key was used for another request")
	}
	return wire.Unmarshal(bytes.Clone(first.response), response)
}

// withoutScopes encodes what a repeat must have too. A cluster ignores the scopes there.
func withoutScopes(request any, items *[]api.NewItem) []byte {
	original := *items
	defer func() { *items = original }()
	*items = slices.Clone(original)
	for i := range *items {
		(*items)[i].KeyScope = ""
	}
	return wire.Marshal(request)
}

var errLost = refusal("aborted", "LEASE_LOST", "the lease no longer counts")

// execute returns a pointer to the response. With an error, that has no meaning.
func (f *Fake) execute(path string, request any) (any, error) {
	switch r := request.(type) {
	case *api.PushRequest:
		done, err := f.commit(&api.CommitRequest{Pushes: []api.Batch{{Queue: r.Queue, Items: r.Items}}, MustExist: r.MustExist})
		return &api.PushResponse{IDs: value(done).IDs}, err
	case *api.PublishRequest:
		done, err := f.push([]api.Batch{{Topic: r.Topic, Items: r.Items}}, nil, nil)
		return &api.PublishResponse{Stored: value(done).Stored, Dropped: value(done).Dropped}, cmp.Or(checkName("topic", r.Topic), err)
	case *api.CommitRequest:
		done, err := f.commit(r)
		return done, f.noteFull(err, r.Acks...)
	case *api.SaveRequest:
		done, err := f.save(r)
		return done, f.noteFull(err, r.Lease)
	case *api.SendSignalRequest:
		return f.signal(r)
	case *api.ChangeFlowRequest:
		return f.changeFlow(r)
	case *api.ReceiveRequest:
		return f.receive(r)
	case *api.AckRequest:
		return &api.AckResponse{Lost: f.each(r.Leases, f.ack)}, byLease(r.IDs)
	case *api.RenewRequest:
		return &api.RenewResponse{Lost: f.each(r.Leases, func(*job) {})}, byLease(r.IDs)
	case *api.ReleaseRequest:
		if err := cmp.Or(inRange("delay", r.Delay, 0, year), byLease(r.IDs)); err != nil {
			return nil, err
		}
		return &api.ReleaseResponse{Lost: f.each(r.Leases, func(j *job) { f.release(j, r) })}, nil
	case *api.CheckLeasesRequest:
		return &api.CheckLeasesResponse{
			Cancelled: filter(r.Leases, func(lease uint64) bool { return f.cancelled[lease] }),
			Lost:      filter(r.Leases, func(lease uint64) bool { return !f.cancelled[lease] && f.leased[lease] == nil }),
		}, nil
	case *api.ListResultsRequest:
		return f.listResults(r)
	case *api.GetItemRequest:
		j, err := f.get(r)
		return &api.GetItemResponse{Item: f.view(cmp.Or(j, new(job)))}, err
	case *api.GetKeyRequest:
		return f.getKey(r)
	case *api.FindItemsRequest:
		return f.find(r)
	case *api.ListItemsRequest:
		page, err := f.find(&api.FindItemsRequest{Queue: r.Queue, Filter: &api.ItemFilter{States: inState(r.State)}, PageSize: r.PageSize, PageToken: r.PageToken})
		return &api.ListItemsResponse{Items: page.Items, NextPageToken: page.NextPageToken}, err
	case *api.ChangeItemsRequest:
		if err := cmp.Or(inRange("action", &r.Action, api.ActionRetry, api.ActionRemove), inRange("ids", new(len(r.IDs)), 1, maxTouched)); err != nil {
			return nil, err
		}
		changed, skipped, err := f.change(r, "")
		return &api.ChangeItemsResponse{Changed: changed, Skipped: skipped}, err
	case *api.RetryItemsRequest:
		changed, skipped, err := f.change(&api.ChangeItemsRequest{Queue: r.Queue, Action: api.ActionRetry, IDs: r.IDs}, "")
		return &api.RetryItemsResponse{Retried: changed, Skipped: skipped}, err
	case *api.RemoveItemsRequest:
		if len(r.IDs) == 0 && r.State == api.StateUnspecified && r.Key == "" {
			return nil, demand(false, "ids", "or state or key must be set")
		}
		changed, _, err := f.change(&api.ChangeItemsRequest{Queue: r.Queue, Action: api.ActionRemove, IDs: r.IDs, States: inState(r.State)}, r.Key)
		return &api.RemoveItemsResponse{Removed: changed}, err
	case *api.SetQueueRequest:
		return f.setQueue(r)
	case *api.GetQueueRequest:
		if err := f.mustExist(r.Queue); err != nil {
			return nil, err
		}
		return &api.GetQueueResponse{Queue: f.counted(f.queues[r.Queue])}, nil
	case *api.ListQueuesRequest:
		response := new(api.ListQueuesResponse)
		for _, q := range filter(byName(f.queues), func(q *queue) bool { return strings.HasPrefix(q.Name, r.Prefix) }) {
			response.Queues = append(response.Queues, f.counted(q))
		}
		return response, nil
	case *api.SubscribeRequest:
		s := value(r.Subscription)
		if err := checkSubscription(s); err != nil {
			return nil, err
		}
		_, existed := f.queue(s.Queue).subscriptions[s.Pattern]
		f.queue(s.Queue).subscriptions[s.Pattern] = s.Lossy
		return &api.SubscribeResponse{Created: !existed}, nil
	case *api.SetScheduleRequest:
		s := value(r.Schedule)
		if err := checkSchedule(s); err != nil {
			return nil, err
		}
		times, zone := cron.Plain(s.Cron)
		s.Cron, s.TimeZone = times, cmp.Or(zone, s.TimeZone)
		f.queue(s.Queue).schedules[s.Name] = s
		return &api.SetScheduleResponse{Schedule: &s}, nil
	case *api.DeleteScheduleRequest:
		delete(value(f.queues[r.Queue]).schedules, r.Name)
		return new(api.DeleteScheduleResponse), f.mustExist(r.Queue)
	case *api.UnsubscribeRequest:
		patterns := value(f.queues[r.Queue]).subscriptions
		_, existed := patterns[r.Pattern]
		delete(patterns, r.Pattern)
		return &api.UnsubscribeResponse{Removed: existed}, nil
	case *api.ListSubscriptionsRequest:
		return f.listSubscriptions(r), nil
	case *api.CheckReleaseRequest:
		return new(api.CheckReleaseResponse), nil
	case *api.AddTracebacksRequest:
		// The fake has no job history.
		return &api.AddTracebacksResponse{Sequence: 1}, f.mustExist(r.Queue)
	case *api.ListSchedulesRequest:
		return &api.ListSchedulesResponse{Schedules: byName(value(f.queues[r.Queue]).schedules)}, f.mustExist(r.Queue)
	}
	return nil, unsupported("the call " + path)
}

func (f *Fake) listSubscriptions(r *api.ListSubscriptionsRequest) *api.ListSubscriptionsResponse {
	response := new(api.ListSubscriptionsResponse)
	for _, q := range byName(f.queues) {
		for _, pattern := range slices.Sorted(maps.Keys(q.subscriptions)) {
			if is(r.Queue, q.Name) && (r.Topic == "" || matches(pattern, r.Topic)) {
				response.Subscriptions = append(response.Subscriptions, api.Subscription{Queue: q.Name, Pattern: pattern, Lossy: q.subscriptions[pattern]})
			}
		}
	}
	return response
}

func byLease(ids []uint64) error {
	if len(ids) > 0 {
		return unsupported("reports by id")
	}
	return nil
}

func byName[T any](values map[string]T) (sorted []T) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		sorted = append(sorted, values[name])
	}
	return sorted
}

func (f *Fake) receive(r *api.ReceiveRequest) (*api.ReceiveResponse, error) {
	if r.Runs {
		return nil, unsupported("runs")
	}
	if err := inRange("lease_duration", r.LeaseDuration, 1, halfDay); err != nil {
		return nil, err
	}
	response := &api.ReceiveResponse{Lost: f.each(r.Acks, f.ack), AcksDone: true}
	for _, name := range r.Queues {
		for q := f.queues[name]; q != nil && len(response.Items) < max(int(r.MaxItems), 1); {
			q.used = f.now
			j := f.next(q)
			if j == nil {
				break
			}
			response.Items = append(response.Items, f.deliver(q, j, r.LeaseDuration))
		}
	}
	return response, nil
}

func (f *Fake) commit(r *api.CommitRequest) (*api.CommitResponse, error) {
	var acks []*job
	var parent *job
	if f.each(r.Acks, func(j *job) { acks, parent = append(acks, j), j.parent }) != nil {
		return nil, errLost
	}
	for _, batch := range r.Pushes {
		if err := f.mustExist(batch.Queue); err != nil && r.MustExist && batch.Queue != "" {
			return nil, err
		}
		if batch.Siblings && (parent == nil || !parent.allowsSiblings) {
			return nil, refusal("failed_precondition", "SIBLINGS_NOT_ALLOWED", "the job has no parent that allows siblings")
		}
	}
	response, err := f.push(r.Pushes, acks, parent)
	for _, result := range r.Results {
		if at := slices.Index(r.Acks, result.Lease); err == nil && at >= 0 && acks[at].parent != nil {
			p := acks[at].parent
			p.results = append(p.results, api.ChildResult{Number: uint64(len(p.results) + 1), Body: result.Body})
		}
	}
	return response, err
}

func (f *Fake) setQueue(r *api.SetQueueRequest) (*api.SetQueueResponse, error) {
	switch invalid, missing := checkSettings(r), f.mustExist(r.Queue); {
	case invalid != nil:
		return nil, invalid
	case r.MustExist && missing != nil:
		return nil, missing
	case r.MustBeNew && missing == nil:
		return nil, refusal("already_exists", "QUEUE_EXISTS", "the queue exists")
	}
	q := f.queue(r.Queue)
	err := q.change(r, f.now)
	f.sweep()
	return &api.SetQueueResponse{Queue: f.counted(q)}, err
}

func (f *Fake) counted(q *queue) api.Queue {
	count := func(matches func(*job) bool) uint64 { return uint64(len(filter(q.jobs, matches))) }
	in := func(state api.State) uint64 { return count(func(j *job) bool { return f.state(j) == state }) }
	all := q.Queue
	all.Ready, all.Leased, all.Delayed, all.Dead = in(api.StateReady), in(api.StateLeased), in(api.StateDelayed), in(api.StateDead)
	all.Bytes, all.Children, all.WaitingParents = uint64(bytesOf(q.jobs)), count(func(j *job) bool { return j.Child }), count((*job).waits)
	all.WaitingForSignals = count((*job).waitsForSignal)
	return all
}
