package ftqueue

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"ftqueue/api"
)

// A subscriber chooses the scopes of calls by key for a task with topics. A call takes one scope, but each event has its
// topic's. An empty scope would reach the jobs of all other tasks too.
type subscriber struct {
	spec
	ctx      context.Context
	client   *Client
	key, own string
}

// scopesOf calls choose only if one scope is not enough.
func (c *Client) scopesOf(ctx context.Context, job JobRef, choose func(*subscriber) ([]string, error)) ([]string, error) {
	if job.scope() == "" || len(job.Topics) == 0 {
		return []string{job.scope()}, nil
	}
	scopes, err := choose(&subscriber{spec{defaults: NewJob{Queue: job.Queue}, topics: job.Topics}, ctx, c, shortened(job.Key), job.scope()})
	// A change needs no permission read. But only the jobs can tell which topics a pattern has matched.
	switch {
	case !errors.Is(err, ErrDenied):
		return scopes, err
	case slices.ContainsFunc(job.Topics, func(topic string) bool { return strings.HasSuffix(topic, "*") }):
		return []string{""}, nil
	}
	return append(slices.Clone(job.Topics), job.scope()), nil
}

// sees is true in each scope for a job that was stored without one.
func (s *subscriber) sees(job api.Item) bool {
	return job.KeyScope == "" || job.KeyScope == s.own || job.Topic != "" && s.matches(job.Topic)
}

// among returns the scopes of its jobs among these, in their order.
func (s *subscriber) among(jobs []api.Item) (scopes []string) {
	for _, job := range where(jobs, s.sees) {
		if scope := cmp.Or(job.KeyScope, s.own); !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	if scopes == nil {
		return []string{s.own}
	}
	return scopes
}

func (s *subscriber) toCancel() ([]string, error) {
	jobs, err := s.all()
	return s.among(jobs), err
}

// toSignal puts the scopes into the order in which the cluster chooses a job: the oldest live one, or else the newest dead one.
// An idempotency key counts only within a scope. So a signal with one names no scope, unless it could then reach another task.
func (s *subscriber) toSignal(canRepeat bool) ([]string, error) {
	jobs, err := s.all()
	isLive := func(job api.Item) bool { return job.State != api.StateDead && job.Queue == s.defaults.Queue }
	live, dead := where(jobs, isLive), slices.DeleteFunc(jobs, isLive)
	slices.Reverse(dead)
	if canRepeat && ((len(live) > 0 && s.sees(live[0])) || (len(live) == 0 && len(where(dead, s.sees)) == len(dead))) {
		return []string{""}, err
	}
	return s.among(append(live, dead...)), err
}

// toRetry returns the scope of its newest job, also if only a dead letter is left.
func (s *subscriber) toRetry() ([]string, error) {
	// Its scope stands for its task. Without a task, another's result would count if its name fits a pattern.
	found, err := s.client.API.GetJob(s.ctx, api.GetJobRequest{Queue: s.defaults.Queue, Key: s.key, Task: s.own, Topics: s.topics})
	return []string{cmp.Or(value(value(found).Item).KeyScope, s.own)}, err
}

// all returns the dead letters with the key that the caller can read, and then the jobs. Each part has the oldest first.
func (s *subscriber) all() ([]api.Item, error) {
	home := s.defaults.Queue
	jobs, err := s.find(home, api.ItemFilter{Key: s.key})
	// A dead-letter queue can have one too.
	for queue, depth := home, 0; err == nil && depth < 4; depth++ {
		var settings *api.GetQueueResponse
		var letters []api.Item
		settings, err = s.client.API.GetQueue(s.ctx, api.GetQueueRequest{Queue: queue})
		if queue = value(value(value(settings).Queue.Policy).DeadQueue); queue == "" {
			return jobs, unless(err, ErrNotFound, ErrDenied)
		}
		letters, err = s.find(queue, api.ItemFilter{Key: s.key, SourceQueue: &home})
		jobs, err = append(letters, jobs...), unless(err, ErrDenied)
	}
	return jobs, err
}

func (s *subscriber) find(queue string, filter api.ItemFilter) (items []api.Item, _ error) {
	for request := (api.FindItemsRequest{Queue: queue, Filter: &filter}); ; {
		page, err := s.client.API.FindItems(s.ctx, request)
		if items, request.PageToken = append(items, value(page).Items...), value(page).NextPageToken; request.PageToken == "" {
			return items, unless(err, ErrNotFound)
		}
	}
}

// inScopes makes the call in each scope that has a job for it, or only in the first. It fails if none has.
func inScopes(scopes []string, all bool, call func(scope string) error) (refusal error) {
	found := false
	for _, scope := range scopes {
		switch err := call(scope); {
		case err == nil && all:
			found = true
		case !errors.Is(err, ErrNotFound) && reason(err) != "JOB_DEAD":
			return err
		case reason(refusal) != "JOB_DEAD":
			refusal = err
		}
	}
	if found {
		return nil
	}
	return refusal
}

// where returns the elements that match, in a new slice.
func where[T any](all []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !matches(one) })
}
