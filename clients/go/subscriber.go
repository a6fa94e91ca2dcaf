package ftqueue

import (
	"context"
	"errors"
	"slices"
	"strings"

	"ftqueue/api"
)

// A subscriber chooses the scopes of calls by key for a task with topics. A call takes one scope, but each event has its
// topic's. An empty scope would reach the jobs of all other tasks too.
type subscriber struct {
	finder
	key, own string
}

// subscriberOf is nil if one scope is enough.
func (c *Client) subscriberOf(ctx context.Context, job JobRef) *subscriber {
	if job.scope() == "" || len(job.Topics) == 0 {
		return nil
	}
	f := finder{ctx: ctx, client: c, spec: spec{defaults: NewJob{Queue: job.Queue}, topics: job.Topics}}
	return &subscriber{f, shortened(job.Key), job.scope()}
}

func (s *subscriber) sees(job api.Item) bool {
	return inScope(job, s.own) || job.Topic != "" && s.matches(job.Topic)
}

func (s *subscriber) scopeOf(job api.Item) string {
	if job.KeyScope == "" {
		return s.own
	}
	return job.KeyScope
}

func isPattern(topic string) bool { return strings.HasSuffix(topic, "*") }

func (s *subscriber) known() []string {
	return append(slices.DeleteFunc(slices.Clone(s.topics), isPattern), s.own)
}

// unlessDenied is for changes, which need no permission read. But only the jobs can tell which topics a pattern has matched.
func (s *subscriber) unlessDenied(scopes ...string) ([]string, error) {
	switch {
	case !errors.Is(s.err, ErrDenied):
		return scopes, s.err
	case slices.ContainsFunc(s.topics, isPattern):
		return []string{""}, nil
	}
	return s.known(), nil
}

// toChange returns the scopes of its jobs. With oneJob, it returns only that of the job that is not dead.
func (s *subscriber) toChange(oneJob bool) ([]string, error) {
	jobs := where(s.all(), s.sees)
	if live := where(jobs, func(job api.Item) bool { return job.State != api.StateDead }); oneJob && len(live) > 0 {
		if jobs = live; len(live) > 1 {
			// The cluster then refuses the call as ambiguous.
			return s.unlessDenied("")
		}
	}
	if len(jobs) == 0 {
		return s.unlessDenied(s.own)
	}
	var scopes []string
	for _, job := range jobs {
		if scope := s.scopeOf(job); !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	return s.unlessDenied(scopes...)
}

// toRepeat is for a signal with an idempotency key, which counts only within a scope. So it names none, unless the signal
// could only go astray.
func (s *subscriber) toRepeat() ([]string, error) {
	live := where(s.all(), func(job api.Item) bool { return job.State != api.StateDead })
	switch {
	case s.err != nil && !errors.Is(s.err, ErrDenied):
		return nil, s.err
	case len(live) > 0 && !slices.ContainsFunc(live, s.sees):
		return []string{s.own}, nil
	}
	return []string{""}, nil
}

// toRetry returns the scope of its newest job, also if only a dead letter is left.
func (s *subscriber) toRetry() ([]string, error) {
	var found *api.GetJobResponse
	// Its scope stands for its task. Without a task, another's result would count if its name fits a pattern.
	found, s.err = s.client.API.GetJob(s.ctx, api.GetJobRequest{Queue: s.defaults.Queue, Key: s.key, Task: s.own, Topics: s.topics})
	return s.unlessDenied(s.scopeOf(value(value(found).Item)))
}

// all returns the newest first.
func (s *subscriber) all() (items []api.Item) {
	request := api.FindItemsRequest{Queue: s.defaults.Queue, Filter: &api.ItemFilter{Key: s.key}}
	for more := s.err == nil; more; more = request.PageToken != "" {
		page, err := s.client.API.FindItems(s.ctx, request)
		items, request.PageToken, s.err = append(items, value(page).Items...), value(page).NextPageToken, unless(err, ErrNotFound)
	}
	slices.Reverse(items)
	return items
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
