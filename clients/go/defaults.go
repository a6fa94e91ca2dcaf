package ftqueue

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"ftqueue/api"
)

func (c *Client) hasDefaults() bool { return c.config.Defaults != "" }

// scope leaves the key's text as it is, so jobs and keys without a scope still count.
func (c *Client) scope(job *NewJob) {
	if c.hasDefaults() && job.Key != "" && job.KeyScope == "" {
		job.KeyScope = shortened(cmp.Or(job.Topic, job.Task))
	}
	// With an idempotency key, the body must be that which code without scopes sends. The batch's worker then gives the scopes.
	if batch, ok := job.Args.(newBatch); ok && c.hasDefaults() && job.once == "" {
		batch.children = slices.Clone(batch.children)
		for i := range batch.children {
			c.scope(&batch.children[i])
		}
		job.Args = batch
	}
}

func (s spec) byKey(key string) JobRef {
	return JobRef{Queue: s.defaults.Queue, Key: key, Scope: cmp.Or(s.defaults.KeyScope, s.defaults.Task), Topics: slices.Clone(s.topics)}
}

func (c *Client) scopeOf(job JobRef) string {
	if !c.hasDefaults() || job.Key == "" {
		return ""
	}
	return shortened(job.Scope)
}

func inScope(item api.Item, scope string) bool {
	return scope == "" || item.KeyScope == "" || item.KeyScope == scope
}

func within(scope string) func(api.Item) bool {
	return func(item api.Item) bool { return inScope(item, scope) }
}

// warnOfCaps names the tasks that get fewer attempts than they ask for.
func (w *Worker) warnOfCaps() {
	served, queues := w.served(), map[string]*api.GetQueueResponse{}
	for _, name := range slices.Sorted(maps.Keys(w.handlers)) {
		h, queue := w.handlers[name], w.handlers[name].defaults.Queue
		if !w.client.hasDefaults() || h.maxAttempts < 2 || !slices.Contains(served, queue) {
			continue
		}
		if _, isRead := queues[queue]; !isRead {
			queues[queue], _ = call(w.accepting, w, w.client.API.GetQueue, api.GetQueueRequest{Queue: queue})
		}
		q := value(queues[queue]).Queue
		// The cluster finds a task's own limit by the job's header, and events have none.
		if q.MaxAttempts > 0 && q.MaxAttempts < h.maxAttempts && (!q.DefaultAttempts || len(name) > longestHandled || len(h.topics) > 0) {
			w.config.Logger.Warn("the queue's max attempts cap those of a task: raise them where they are declared, or with ftqueue set --max-attempts",
				"task", name, "wanted", h.maxAttempts, "queue", queue, "max_attempts", q.MaxAttempts)
		}
	}
}

// warnOfOlderCluster makes the only call of 0.6.0 that each worker can make and that changes nothing: no job has this lease.
func (w *Worker) warnOfOlderCluster() {
	if !w.client.hasDefaults() {
		return
	}
	probe := api.AddTracebacksRequest{Queue: w.served()[0], Tracebacks: []api.Traceback{{Leases: []uint64{0}, Digest: make([]byte, 8)}}}
	// During an upgrade a replica drops each such call, but a busy one drops some too.
	for dropped := 0; dropped < 3; dropped++ {
		response, err := w.client.API.AddTracebacks(w.accepting, probe)
		if errors.Is(err, ErrUnsupported) || reason(err) == "UPGRADE_UNDER_WAY" {
			break
		}
		if err != nil || response.Sequence != 0 || !sleep(w.accepting, tracebackPause) {
			return
		}
	}
	w.config.Logger.Warn("the cluster is not yet at 0.6.0, so tasks still share their keys, and have at most their queue's attempts: finish the upgrade")
}
