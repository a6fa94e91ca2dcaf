package ftqueue

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"ftqueue/api"
)

// A JobRef names a stored job by its ID or by its deduplication Key. [Task.ByID] and [Task.ByKey] make one.
type JobRef struct {
	Queue string
	ID    uint64
	Key   string
	// Scope is the task or topic that has the Key. If empty, any can have it.
	Scope string
	// Topics are the patterns of the task. Events that match them count too, whatever their scope.
	Topics []string
}

// ByID names a job in the task's queue.
func (t Task[A]) ByID(id uint64) JobRef { return JobRef{Queue: t.spec.defaults.Queue, ID: id} }

// ByKey names a job in the task's queue by its deduplication key.
func (t Task[A]) ByKey(key string) JobRef { return t.spec.byKey(key) }

func (r JobRef) target() (id *uint64, key *string, err error) {
	switch {
	case (r.ID == 0) == (r.Key == ""):
		return nil, nil, invalid("name a job either by a key, or by an id other than 0, which a skipped send returns")
	case r.ID != 0:
		return &r.ID, nil, nil
	}
	return nil, new(shortened(r.Key)), nil
}

func (r JobRef) amongLetters() api.ItemFilter {
	if r.ID != 0 {
		return api.ItemFilter{SourceIDs: []uint64{r.ID}}
	}
	return api.ItemFilter{Key: shortened(r.Key)}
}

func (c *Client) finderOf(ctx context.Context, job JobRef) *finder {
	return &finder{spec: spec{defaults: NewJob{Queue: job.Queue}}, ctx: ctx, client: c}
}

// Cancel makes a job dead, and stops it if it runs. Its children go on. By key, it cancels all jobs with that key.
// A dead job that has failed becomes cancelled too. So does a ready dead letter, if the caller may read and manage it.
// It reports whether there was a job to cancel.
func (c *Client) Cancel(ctx context.Context, job JobRef) (cancelled bool, err error) {
	_, key, err := job.target()
	search := api.FindItemsRequest{Queue: job.Queue, IDsOnly: job.scope() == "", Filter: &api.ItemFilter{Key: value(key)}}
	for more := true; more && err == nil; more = search.PageToken != "" {
		page := &api.FindItemsResponse{IDs: []uint64{job.ID}}
		if key != nil {
			page, err = c.API.FindItems(ctx, search)
		}
		f := c.finderOf(ctx, job)
		changed := f.cancel(job.Queue, append(value(page).IDs, f.reached(job, value(page).Items)...))
		cancelled, search.PageToken, err = cancelled || changed > 0, value(page).NextPageToken, cmp.Or(err, f.err)
	}
	if err = unless(err, ErrNotFound); err != nil || (cancelled && key == nil) {
		return cancelled, err
	}
	letters, _, err := c.cancelLetters(ctx, job)
	return cancelled || letters > 0, err
}

// cancelLetters cancels the ready dead letters of a job. found is whether it has any letter that the caller may read and manage.
func (c *Client) cancelLetters(ctx context.Context, job JobRef) (changed uint64, found bool, _ error) {
	f := c.finderOf(ctx, job)
	for queue, letters := range f.letters(job.amongLetters()) {
		ids := f.reached(job, letters)
		changed += f.cancel(queue, ids, api.StateReady)
		found, f.err = found || (len(ids) > 0 && f.err == nil), unless(f.err, ErrNotFound, ErrDenied)
	}
	return changed, found, f.err
}

// reached leaves out the items of other tasks, and superseded ones. Filters still find those, but their key and scope do not.
func (f *finder) reached(job JobRef, items []api.Item) (ids []uint64) {
	scope, newest := job.scope(), map[string]uint64{}
	isWanted := within(scope)
	if s := f.client.subscriberOf(f.ctx, job); s != nil {
		isWanted = s.sees
	}
	for _, item := range where(items, isWanted) {
		its := cmp.Or(item.KeyScope, scope)
		if _, isKnown := newest[its]; !isKnown && scope != "" {
			newest[its] = value(f.get(api.GetItemRequest{Queue: item.Queue, Key: &item.Key, KeyScope: its})).ID
		}
		if scope == "" || item.ID <= newest[its] {
			ids = append(ids, item.ID)
		}
	}
	return ids
}

func (f *finder) cancel(queue string, ids []uint64, states ...api.State) (changed uint64) {
	for part := range slices.Chunk(ids, 1000) {
		if f.err == nil {
			response, err := f.client.API.ChangeItems(f.ctx, api.ChangeItemsRequest{Queue: queue, Action: api.ActionCancel, IDs: part, States: states})
			changed, f.err = changed+uint64(value(response).Changed), err
		}
	}
	return changed
}

// A FlowChange counts what a call has done to a flow. With an error, it has the counts so far: repeat the call.
type FlowChange struct {
	// Jobs is how many of the named jobs have changed, and Descendants how many of their descendants.
	Jobs, Descendants uint64
	// Unreached descendants are in queues that the caller cannot manage. Gone ones were removed, and cannot be retried.
	Unreached, Gone uint64
	// Skipped jobs stay dead, because other jobs have used their keys since. That happens only in a queue with KeepKeys.
	Skipped uint64
}

// CancelFlow cancels a job and its descendants, also those that start meanwhile. By key, it cancels all jobs with that key.
// Like [Client.Cancel], it reaches failed jobs and dead letters. Dead descendants stay as they are.
// It needs the permission manage on each queue of the flow. It fails with [ErrNotFound] if there is no such job.
func (c *Client) CancelFlow(ctx context.Context, job JobRef) (sum FlowChange, err error) {
	scopes, err := c.scopesToChange(ctx, job, false)
	if err == nil {
		err = inScopes(scopes, true, func(scope string) error { return c.changeFlow(ctx, job, scope, api.FlowActionCancel, &sum) })
	}
	if errors.Is(err, ErrNotFound) || (err == nil && job.Key != "") {
		letters, found, failure := c.cancelLetters(ctx, job)
		if sum.Jobs += letters; found || failure != nil {
			err = failure
		}
	}
	return sum, err
}

// RetryFlow retries a job's dead descendants, and then the job if it is dead. Finished steps and children do not run again.
// By key, it takes the newest job. A dead letter moves back, and gets a new ID. Otherwise it is like [Client.CancelFlow].
func (c *Client) RetryFlow(ctx context.Context, job JobRef) (FlowChange, error) {
	return c.retry(ctx, job, func(scope string, sum *FlowChange) error { return c.retryFlow(ctx, job, scope, sum) })
}

func (c *Client) retryFlow(ctx context.Context, job JobRef, scope string, sum *FlowChange) error {
	err := c.changeFlow(ctx, job, scope, api.FlowActionRetry, sum)
	if !errors.Is(err, ErrNotFound) {
		return err
	}
	f := c.finderOf(ctx, job)
	letter := f.currentLetter(job.amongLetters(), scope)
	if letter == nil {
		return cmp.Or(f.err, err)
	}
	if letter.State != api.StateReady {
		return nil
	}
	response, err := c.API.MoveItemsByID(ctx, api.MoveItemsByIDRequest{Queue: letter.Queue, IDs: []uint64{letter.ID}})
	sum.Jobs, sum.Skipped = uint64(value(response).Moved), uint64(value(response).Skipped)
	return err
}

// RestartFlow is [Client.RetryFlow] from the start, for a dead job that is no dead letter: it first removes its descendants, steps and results.
func (c *Client) RestartFlow(ctx context.Context, job JobRef) (FlowChange, error) {
	return c.retry(ctx, job, func(scope string, sum *FlowChange) error {
		return c.changeFlow(ctx, job, scope, api.FlowActionRestart, sum)
	})
}

// retry makes the call in the scope of the newest job.
func (c *Client) retry(ctx context.Context, job JobRef, call func(scope string, sum *FlowChange) error) (sum FlowChange, err error) {
	scopes := []string{job.scope()}
	if s := c.subscriberOf(ctx, job); s != nil {
		scopes, err = s.toRetry()
	}
	if err == nil {
		err = inScopes(scopes, false, func(scope string) error { return call(scope, &sum) })
	}
	return sum, err
}

func (c *Client) scopesToChange(ctx context.Context, job JobRef, oneJob bool) ([]string, error) {
	if s := c.subscriberOf(ctx, job); s != nil {
		return s.toChange(oneJob)
	}
	return []string{job.scope()}, nil
}

// changeFlow adds its counts to sum.
func (c *Client) changeFlow(ctx context.Context, job JobRef, scope string, action api.FlowAction, sum *FlowChange) (err error) {
	request := api.ChangeFlowRequest{Queue: job.Queue, Action: action, KeyScope: scope}
	request.ID, request.Key, err = job.target()
	for more := true; more && err == nil; more = request.PageToken != "" {
		var response *api.ChangeFlowResponse
		response, err = c.API.ChangeFlow(ctx, request)
		page := value(response)
		*sum = FlowChange{
			sum.Jobs + page.Jobs, sum.Descendants + page.Descendants,
			sum.Unreached + page.Unreached, sum.Gone + page.Gone, sum.Skipped + page.Skipped,
		}
		request.PageToken = page.NextPageToken
	}
	return err
}
