// Package ftqueue sends and runs the jobs of an FTQueue cluster.
//
// A [Task] names a function and the type of its arguments. A [Client] sends jobs, and a [Worker] runs each at least once.
// README.md is the guide.
package ftqueue

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"

	"ftqueue/api"
)

// A Client calls a cluster. It fails over between replicas, and its retries count once. Goroutines can share it.
type Client struct {
	// API has every call of the cluster, with the same failover and retries.
	API    api.Client
	config Config
	close  func()
	// The spec of each task that its workers handle, by queue and name; and the names for which checkFit has warned.
	handled, unfit sync.Map
	// The tasks whose failure handlers its workers have, by queue and name.
	onFailure sync.Map
	// By queue, the MaxAge that its workers declare, and their Policy if that has KeepKeys or KeyWindow.
	maxAges, keyPolicies sync.Map
}

// NewClient checks the settings and their files. It connects at the first call.
func NewClient(config Config) (*Client, error) {
	c := &Client{API: api.Client{Caller: config.Caller}, config: config, close: func() {}}
	if config.Caller == nil {
		tokens := &tokenSource{}
		if err := c.config.complete(tokens); err != nil {
			return nil, fmt.Errorf("ftqueue: %w", err)
		}
		session := newSession(&c.config, tokens)
		c.API.Caller, c.close = session, session.close
	}
	return c, nil
}

// Format prints only the endpoints. By default, fmt and slog would print the token too.
func (c *Client) Format(state fmt.State, _ rune) {
	_, _ = fmt.Fprint(state, "ftqueue.Client", c.config.Endpoints)
}

// Close ends the client's connection. Later calls fail.
func (c *Client) Close() { c.close() }

// Send stores jobs in order, and returns their ids. An id is 0 for an event, or if the job's deduplication key was taken.
//
// Up to 100 jobs in a row for one queue, with 1 MiB, are stored together or not at all.
// With an error, it returns the ids of the jobs that were stored before.
func (c *Client) Send(ctx context.Context, jobs ...NewJob) (ids []uint64, err error) {
	jobs = slices.Clone(jobs)
	for i := range jobs {
		if err := c.prepare(ctx, &jobs[i], false); err != nil {
			return nil, err
		}
	}
	parts := map[string]int{}
	for len(jobs) > 0 {
		var part bundle
		first, rest := jobs[0], jobs
		for len(jobs) > 0 && jobs[0].Queue == first.Queue && jobs[0].Topic == first.Topic && jobs[0].once == first.once && part.add(jobs[0], false) {
			jobs = jobs[1:]
		}
		var name *api.RequestName
		if first.once != "" {
			name = &api.RequestName{Client: partName(first.once, parts[first.once]), Number: 1}
			parts[first.once]++
		}
		stored, err := c.store(ctx, part.batches[0], name)
		if name != nil && reason(err) == "REQUEST_REUSED" {
			if earlier, differs := withoutPointerMethods(part.batches[0], rest); differs {
				stored, err = c.store(ctx, earlier, name)
			}
		}
		if err != nil {
			return ids, err
		}
		ids = append(ids, stored...)
	}
	return ids, nil
}

// withoutPointerMethods encodes the jobs of a batch as a first try can have, whose request the cluster has stored:
// a client of 0.6.0 could skip each MarshalJSON with a pointer receiver. A repeat stores nothing, so no job gets such a body.
func withoutPointerMethods(batch api.Batch, jobs []NewJob) (_ api.Batch, differs bool) {
	batch.Items = slices.Clone(batch.Items)
	for i, job := range jobs[:len(batch.Items)] {
		if job.encode(marshal) == nil && !slices.Equal(job.Body, batch.Items[i].Body) {
			batch.Items[i].Body, differs = job.Body, true
		}
	}
	return batch, differs
}

// partName is the same in each process and language. It names one of the requests or rows of a send.
func partName(idempotencyKey string, part int) string {
	return columnHash(fmt.Sprintf("%d:%s", part, idempotencyKey))
}

// The headers of W3C, Zipkin, Jaeger, OpenTracing, X-Ray, Google, Datadog and Sentry.
var traceHeader = regexp.MustCompile(`(?i)trace|baggage|^b3$|^x-b3-|^uberctx-|^x-datadog-`)

// untrace undoes what a hook did to the headers of traces. They differ at each send, but a repeat must be the same request.
// Other headers stay, because a job can depend on them.
func untrace(headers, given map[string]string) {
	maps.DeleteFunc(headers, func(name, _ string) bool { return traceHeader.MatchString(name) })
	for name, text := range given {
		if traceHeader.MatchString(name) {
			headers[name] = text
		}
	}
}

func (c *Client) store(ctx context.Context, batch api.Batch, name *api.RequestName) ([]uint64, error) {
	ids := make([]uint64, len(batch.Items))
	if batch.Topic != "" {
		_, err := c.API.Publish(ctx, api.PublishRequest{Topic: batch.Topic, Items: batch.Items, Request: name})
		return ids, err
	}
	pushed, err := c.API.Push(ctx, api.PushRequest{Queue: batch.Queue, Items: batch.Items, Request: name})
	copy(ids, value(pushed).IDs)
	return ids, err
}

// Publish sends an event to every queue that subscribes to the topic, if any does.
func (c *Client) Publish(ctx context.Context, topic string, args any, options ...Option) error {
	_, err := c.Send(ctx, Event(topic, args, options...))
	return err
}

func (c *Client) prepare(ctx context.Context, job *NewJob, inJob bool) error {
	given := *job
	if c.config.OnSend != nil {
		Headers(nil)(job)
		if err := c.config.OnSend(ctx, job); err != nil {
			return err
		}
	}
	if err := c.checkUse(*job); err != nil {
		return err
	}
	if err := job.complete(); err != nil {
		return err
	}
	if job.once != "" && !inJob {
		untrace(job.Headers, given.Headers)
	}
	c.addRules(job)
	return c.checkFit(given, *job, inJob || ctx.Value(jobKey{}) != nil)
}

// addRules gives a job what this program knows of its task and its queue. The queue learns that only when a worker starts.
func (c *Client) addRules(job *NewJob) {
	if job.Topic != "" {
		return
	}
	if _, has := c.onFailure.Load([2]string{job.Queue, job.Task}); has {
		job.OnFailure = true
	}
	if stored, has := c.keyPolicies.Load(job.Queue); has && job.KeepKey == nil && job.KeyWindow == nil {
		policy := stored.(*api.Policy)
		job.KeepKey, job.KeyWindow = unlessZero(value(policy.KeepKeys)), unlessZero(value(policy.KeyWindow))
	}
	if job.Key == "" {
		job.KeepKey, job.KeyWindow = nil, nil
	}
}
