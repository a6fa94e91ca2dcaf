package ftqueuetest

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"ftqueue/api"
)

const maxTouched = 1000

func (f *Fake) search(queue string, wanted api.ItemFilter) ([]*job, error) {
	if wanted.ErrorPattern != nil {
		return nil, unsupported("the filter ErrorPattern")
	}
	if err := f.mustExist(queue); err != nil {
		return nil, err
	}
	return filter(f.queues[queue].jobs, func(j *job) bool {
		for name, text := range wanted.Headers {
			if present, has := j.Headers[name]; !has || present != text {
				return false
			}
		}
		return among(wanted.States, f.state(j)) && among(wanted.SourceIDs, value(j.Source).ID) &&
			is(wanted.Group, j.Group) && is(wanted.Key, j.Key) && is(wanted.Task, j.Task) && is(wanted.Cause, j.cause) &&
			strings.Contains(j.LastError, wanted.Error) && bytes.Contains(j.Body, []byte(wanted.Body)) &&
			!j.PushTime.Before(wanted.SinceTime) && (wanted.BeforeTime.IsZero() || j.PushTime.Before(wanted.BeforeTime)) &&
			(wanted.SourceQueue == nil || (j.Source != nil && is(*wanted.SourceQueue, j.Source.Queue))) &&
			is(value(wanted.Parent), value(f.view(j).Parent)) && is(wanted.HasChildren, j.hasChildren())
	}), nil
}

// A filter's field that is not set matches any value.
func is[T comparable](wanted, present T) bool { return cmp.Or(wanted, present) == present }

func among[T comparable](wanted []T, present T) bool {
	return len(wanted) == 0 || slices.Contains(wanted, present)
}

func inState(state api.State) []api.State {
	return filter([]api.State{state}, func(s api.State) bool { return s != api.StateUnspecified })
}

func (f *Fake) find(r *api.FindItemsRequest) (*api.FindItemsResponse, error) {
	found, err := f.search(r.Queue, value(r.Filter))
	after, _ := strconv.ParseUint(r.PageToken, 10, 64)
	response := &api.FindItemsResponse{NextLease: f.lastLease + 1}
	for _, j := range filter(found, func(j *job) bool { return j.ID > after }) {
		switch size := len(response.Items); {
		case r.IDsOnly:
			response.IDs = append(response.IDs, j.ID)
		case size < min(max(cmp.Or(int(r.PageSize), 100), 1), maxTouched):
			response.Items = append(response.Items, f.view(j))
		default:
			response.NextPageToken = strconv.FormatUint(response.Items[size-1].ID, 10)
		}
	}
	return response, err
}

// isDuplicate reports whether a dead job stays, because its key or that of an ancestor was used since. Of the chosen, the newest comes back.
func (f *Fake) isDuplicate(j *job, chosen []*job) bool {
	if j.parent != nil && f.isDuplicate(j.parent, nil) {
		return true
	}
	q := f.queues[j.Queue]
	if j.State != api.StateDead || j.Key == "" || q == nil || *q.Policy.KeepKeys == 0 || *q.Policy.KeyWindow > 0 || !slices.Contains(q.jobs, j) {
		return false
	}
	last, isHeld := j, q.keeps(j, f.now)
	for _, o := range filter(q.jobs, func(o *job) bool { return o.hasKey(j.Key, j.KeyScope) }) {
		if o.State == api.StateDead {
			last = o
		} else if !j.Replace || !o.Replace {
			isHeld = true
		}
	}
	hasLater := last != j && (last.firstCause == api.CauseFailed || last.isSuperseded || slices.Contains(chosen, last))
	return isHeld || (!j.Replace && (j.isSuperseded || hasLater))
}

// change returns how many jobs it has changed, and skipped. Without ids, it takes the first 1,000 that match.
func (f *Fake) change(r *api.ChangeItemsRequest, key string) (changed, skipped uint32, err error) {
	found, err := f.search(r.Queue, api.ItemFilter{States: r.States, Key: key})
	found = filter(found, func(j *job) bool { return among(r.IDs, j.ID) && (r.BeforeLease == 0 || j.Lease < r.BeforeLease) })
	isRetry := r.Action == api.ActionRetry || r.Action == api.ActionRetryNow
	duplicates := filter(found, func(j *job) bool { return isRetry && j.State == api.StateDead && f.isDuplicate(j, found) })
	for _, j := range found {
		if slices.Contains(duplicates, j) {
			skipped++
		} else if changed < maxTouched && f.act(j, r.Action, true) {
			changed++
		}
	}
	return changed, skipped, err
}

func (f *Fake) act(j *job, action api.Action, isHandled bool) bool {
	switch isDead := j.State == api.StateDead; {
	case action == api.ActionRemove:
		f.remove(j, &j.family().Removed)
	case action == api.ActionCancel && !isDead:
		if j.State == api.StateLeased {
			f.cancelled[j.Lease] = true
			delete(f.leased, j.Lease)
		}
		if j.LastError = "cancelled"; j.isOutdated {
			f.remove(j, &j.family().Skipped)
		} else {
			f.die(j, api.CauseCancelled, f.now, isHandled)
		}
	case action == api.ActionCancel && j.cause == api.CauseFailed:
		j.LastError = strings.TrimSuffix("cancelled; last error: "+j.LastError, "; last error: ")
		j.cause, j.hasFailed = api.CauseCancelled, false
	case action != api.ActionCancel && isDead:
		if f.isOutdatedHandler(j) {
			return false
		}
		f.restart(j)
		j.awaited = nil
		for above := j; above != nil; above = above.parent {
			j.awaited = append(j.awaited, above.handlers...)
		}
	case action == api.ActionRetryNow && j.due.After(f.now):
		if j.due = f.now; j.joined.After(f.now) {
			j.joined = f.now
		}
	default:
		return false
	}
	return true
}

func (f *Fake) get(r *api.GetItemRequest) (*job, error) {
	named, err := f.withRef(r.Queue, r.ID, r.Key, r.KeyScope)
	if err != nil {
		return nil, err
	}
	return named[len(named)-1], nil
}

func (f *Fake) getKey(r *api.GetKeyRequest) (*api.GetKeyResponse, error) {
	if err := f.mustExist(r.Queue); err != nil {
		return nil, err
	}
	q, response := f.queues[r.Queue], new(api.GetKeyResponse)
	hasWindow := *q.Policy.KeyWindow > 0
	for _, k := range q.kept[r.Key] {
		if overlap(k.scope, r.KeyScope) && k.until.After(f.now) {
			if response.KeptFor = new(k.until.Sub(f.now)); hasWindow {
				response.Holder = k.id
			}
		}
	}
	for _, j := range q.jobs {
		holds := *q.Policy.KeepKeys > 0 || (j.State == api.StateReady && !j.hasSaved()) || j.waitsForSignal()
		if !hasWindow && holds && j.hasKey(r.Key, r.KeyScope) && j.State != api.StateDead {
			response.Holder = j.ID
		}
	}
	response.Taken = response.Holder > 0 || response.KeptFor != nil
	return response, nil
}
