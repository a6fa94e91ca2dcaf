package ftqueuetest

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ftqueue/api"
)

func (f *Fake) save(r *api.SaveRequest) (*api.SaveResponse, error) {
	if err := checkWait(r); err != nil {
		return nil, err
	}
	j := f.leased[r.Lease]
	if j == nil {
		return nil, errLost
	}
	if _, err := f.push(r.Children, nil, j); err != nil {
		return nil, err
	}
	saved := value(j.Saved)
	saved.Version, saved.Wait, saved.Progress = r.Version, r.Wait, cmp.Or(r.Progress, saved.Progress)
	saved.Signals = filter(saved.Signals, func(s api.Signal) bool { return s.Number != r.ReadSignal })
	if r.Checkpoint != nil {
		saved.Checkpoint, saved.WaitFor = *r.Checkpoint, nil
	}
	j.Saved, j.allowsSiblings = &saved, j.allowsSiblings || r.AllowSiblings
	if r.FinishedStep {
		j.Attempts, j.LastError = 1, ""
	}
	if r.Wait != nil || r.WaitFor != nil {
		joined, place := j.joined, j.place
		f.restart(j)
		j.wakes, j.hasWaited, j.LastError = true, true, ""
		// In a group, it returns to its position.
		if j.Group != "" {
			j.joined, j.place = joined, place
		}
	}
	if r.WaitFor != nil {
		f.beginWait(j, *r.WaitFor)
	}
	// The job can have read the signal that had ended its wait.
	if wait := j.Saved.WaitFor; wait != nil && wait.State != api.WaitStateTimedOut {
		wait.State = api.WaitStateWaiting
		f.endWait(j)
	}
	if r.WaitFor != nil && j.waitsForSignal() && f.isOvertaken(j) {
		f.remove(j, &j.family().Skipped)
	}
	return &api.SaveResponse{Children: &j.children, Waits: r.WaitFor != nil}, nil
}

// beginWait goes on with an earlier wait for the same name, unless a checkpoint has ended that.
func (f *Fake) beginWait(j *job, wanted api.SignalWait) {
	if wait := j.Saved.WaitFor; wait == nil || wait.Name != wanted.Name {
		j.Saved.WaitFor = &api.SignalWait{Name: wanted.Name}
		if wanted.Timeout != nil {
			j.Saved.WaitFor.EndTime = f.now.Add(*wanted.Timeout)
		}
	}
}

// endWait reports whether a signal or the timeout has ended the job's wait just now.
func (f *Fake) endWait(j *job) bool {
	wait := value(j.Saved).WaitFor
	switch {
	case value(wait).State != api.WaitStateWaiting:
		return false
	case slices.ContainsFunc(j.Saved.Signals, func(s api.Signal) bool { return s.Name == wait.Name }):
		wait.State = api.WaitStateSignalled
	case !wait.EndTime.IsZero() && !wait.EndTime.After(f.now):
		wait.State = api.WaitStateTimedOut
	default:
		return false
	}
	return true
}

// withRef returns the jobs that a request names, the oldest first.
func (f *Fake) withRef(queue string, id *uint64, key *string, scope string) ([]*job, error) {
	if err := demand(id != nil || value(key) != "", "id", "or key must be set"); err != nil {
		return nil, err
	}
	if err := f.mustExist(queue); err != nil {
		return nil, err
	}
	all := filter(f.queues[queue].jobs, func(j *job) bool { return j.ID == value(id) || (key != nil && j.hasKey(*key, scope)) })
	// A superseded job also hides the older ones in its state.
	named := filter(all, func(j *job) bool {
		return scope == "" || !slices.ContainsFunc(all, func(o *job) bool { return o.isSuperseded && o.State == j.State && o.ID >= j.ID })
	})
	if len(named) == 0 {
		return nil, refusal("not_found", "ITEM_NOT_FOUND", "the queue has no such job")
	}
	return named, nil
}

func (f *Fake) signal(r *api.SendSignalRequest) (*api.SendSignalResponse, error) {
	signal := api.Signal{Name: r.Name, Body: slices.Concat(r.Body, []byte(r.Text)), SendTime: f.now}
	named, err := f.withRef(r.Queue, r.ID, r.Key, r.KeyScope)
	if err := cmp.Or(checkSignal(r), err); err != nil {
		return nil, err
	}
	live := filter(named, func(j *job) bool { return j.State != api.StateDead })
	if len(live) > 1 {
		return nil, refusal("failed_precondition", "KEY_AMBIGUOUS", "several jobs have this key")
	}
	if len(live) == 0 {
		return nil, refusal("failed_precondition", "JOB_DEAD", "the job is dead")
	}
	j, size := live[0], 0
	saved := value(j.Saved)
	signal.Number = j.lastSignal + 1
	saved.Signals = append(slices.Clip(saved.Signals), signal)
	for _, s := range saved.Signals {
		size += len(s.Body)
	}
	if len(saved.Signals) > 32 || size > 32<<10 {
		return nil, refusal("resource_exhausted", "SIGNALS_FULL", "a job keeps up to 32 unread signals, with 32 KiB")
	}
	j.Saved, j.lastSignal = &saved, signal.Number
	return &api.SendSignalResponse{ID: j.ID, EndedWait: f.endWait(j)}, nil
}

func (f *Fake) listResults(r *api.ListResultsRequest) (_ *api.ListResultsResponse, err error) {
	j := f.leased[value(r.Lease)]
	if r.Job != nil {
		j, err = f.get(&api.GetItemRequest{Queue: r.Job.Queue, ID: &r.Job.ID})
	}
	if j == nil {
		return nil, cmp.Or[error](err, errLost)
	}
	response := &api.ListResultsResponse{Results: j.results[min(r.After, uint64(len(j.results))):], Children: &j.children}
	if dead := filter(f.childrenOf(j), func(child *job) bool { return child.State == api.StateDead }); dead != nil {
		response.FirstFailure = dead[0].failure()
	}
	return response, nil
}

func (f *Fake) childrenOf(parent *job) (children []*job) {
	for _, q := range byName(f.queues) {
		children = append(children, filter(q.jobs, func(j *job) bool { return j.parent == parent })...)
	}
	return children
}

// descendants has the deepest first.
func (f *Fake) descendants(j *job) (all []*job) {
	for _, child := range f.childrenOf(j) {
		all = append(append(all, f.descendants(child)...), child)
	}
	return all
}

func (f *Fake) changeFlow(r *api.ChangeFlowRequest) (*api.ChangeFlowResponse, error) {
	named, err := f.withRef(r.Queue, r.ID, r.Key, r.KeyScope)
	if err := cmp.Or(inRange("action", &r.Action, api.FlowActionCancel, api.FlowActionRestart), err); err != nil {
		return nil, err
	}
	own, theirs := api.ActionCancel, api.ActionCancel
	if r.Action != api.FlowActionCancel {
		named, own, theirs = named[len(named)-1:], api.ActionRetry, api.ActionRetry
	}
	response := new(api.ChangeFlowResponse)
	skips := func(j *job, action api.Action) bool {
		// Of the dead jobs, a cancel changes only the roots.
		if action == api.ActionCancel {
			return j.State == api.StateDead && !slices.Contains(named, j)
		}
		isSkipped := action == api.ActionRetry && j.State == api.StateDead && f.isDuplicate(j, nil)
		if isSkipped {
			response.Skipped++
		}
		return isSkipped
	}
	for _, j := range named {
		if skips(j, own) {
			continue
		}
		if r.Action == api.FlowActionRestart {
			if theirs = api.ActionRemove; j.State != api.StateDead {
				continue
			}
			if slices.ContainsFunc(f.descendants(j), f.hasUnfinishedHandler) {
				return nil, refusal("failed_precondition", "HANDLER_UNFINISHED", "the failure handler of a descendant has not finished")
			}
		}
		for _, member := range append(f.descendants(j), j) {
			if r.Action == api.FlowActionRetry {
				response.Gone += member.children.Removed
			}
			if member != j && !skips(member, theirs) && f.act(member, theirs, false) {
				response.Descendants++
			}
		}
		if r.Action == api.FlowActionRestart && j.Saved != nil {
			j.Saved, j.children, j.results, j.allowsSiblings = &api.Saved{Version: j.Saved.Version}, api.Children{}, nil, false
			j.hasWaited = false
		}
		if f.act(j, own, true) {
			response.Jobs++
		}
	}
	return response, nil
}

func (j *job) failure() *api.Failure {
	return &api.Failure{Queue: j.Queue, ID: j.ID, Task: j.Task, Cause: j.cause, Error: j.LastError, Attempts: j.Attempts, Key: j.Key}
}

func (f *Fake) die(j *job, cause api.Cause, when time.Time, isHandled bool) {
	j.State, j.cause, j.firstCause, j.died, j.hasFailed = api.StateDead, cause, cause, when, cause != api.CauseCancelled
	j.family().Live--
	j.family().Dead++
	j.needsHandler = isHandled && j.Failure == nil
	f.handleDeath(j)
}

// handleDeath adds the job of the task's failure handler, if it has one.
func (f *Fake) handleDeath(j *job) {
	if q := f.queues[j.Queue]; j.needsHandler && j.State == api.StateDead && slices.Contains(q.OnFailure, j.Task) {
		headers := maps.Clone(j.Headers)
		headers["task"] = j.Task + ".on_failure"
		handler := f.newJob(api.Batch{Queue: j.Queue}, api.NewItem{Body: j.Body, Headers: headers})
		handler.Failure, j.needsHandler = j.failure(), false
		f.add(q, handler)
		j.handlers, handler.handles = append(j.handlers, handler), j
		q.handlers[j.Key] = append(q.handlers[j.Key], handler)
	}
}
