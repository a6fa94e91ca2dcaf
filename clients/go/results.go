package ftqueue

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ftqueue/api"
)

// ErrNoResult means that there is neither the job nor its result. One was removed, the job's worker kept no result,
// or the job has a new id because it was moved or retried as a dead letter.
var ErrNoResult = errors.New("ftqueue: there is neither the job nor its result. " +
	"A retried dead letter has a new id: ask by key, or follow it with `ftqueue events QUEUE --id ID`")

// JobFailedError means that the job is dead. Item.LastError says why.
type JobFailedError struct{ Item api.Item }

func (e *JobFailedError) Error() string {
	return fmt.Sprintf("ftqueue: job %d of queue %q is dead: %s", e.Item.ID, e.Item.Queue, e.Item.LastError)
}

// Status says how far a job is.
type Status struct {
	// State is "ready", "running", "delayed", "waiting" for children or a signal, or "dead". A job that sleeps is delayed.
	// Afterwards it is "done" if the job has a kept result. Otherwise it is "gone": the job has succeeded or was removed.
	State string
	// Done and Total are from [Job.Progress]. While the job waits for children, they count those. Both are 0 once it is done.
	// A dead or removed child is done only once a join has let it pass.
	Done, Total uint64
	Children    api.Children
	// Error is that of the last attempt.
	Error string
	// Signal is the name of the signal that it waits for. Until is when that wait or its sleep ends, if it has a limit.
	Signal string
	Until  time.Time
}

// Fraction is for a progress bar: 0 to 1.
func (s Status) Fraction() float64 {
	if s.State == "done" {
		return 1
	}
	return float64(min(s.Done, s.Total)) / float64(max(s.Total, 1))
}

// Status reads the state and the progress of a job in the task's queue.
func (t Task[A]) Status(ctx context.Context, client *Client, id uint64) (Status, error) {
	if id == 0 {
		return Status{}, invalid("no job has the id 0: its send was skipped, so use StatusByKey")
	}
	f := finder{ctx: ctx, client: client, spec: t.spec}
	return f.status(f.byID(id))
}

// StatusByKey is [Task.Status] for the newest job with this deduplication key.
func (t Task[A]) StatusByKey(ctx context.Context, client *Client, key string) (Status, error) {
	if key == "" {
		return Status{}, invalid("the key is empty")
	}
	f := finder{ctx: ctx, client: client, spec: t.spec}
	return f.status(f.byKey(shortened(key), 1))
}

func (f *finder) status(item *api.Item) (Status, error) {
	switch {
	case f.err != nil:
		return Status{}, f.err
	case item == nil:
		return Status{State: "gone"}, nil
	case item.Queue != f.defaults.Queue:
		return Status{State: "done"}, nil
	}
	states := map[api.State]string{api.StateReady: "ready", api.StateLeased: "running", api.StateDelayed: "delayed", api.StateDead: "dead"}
	saved := value(item.Saved)
	status := Status{State: states[item.State], Done: value(saved.Progress).Done, Total: value(saved.Progress).Total, Children: value(saved.Children), Error: item.LastError}
	c := status.Children
	if item.State == api.StateDelayed && saved.Wait != nil && c.Live > *saved.Wait {
		status.State = "waiting"
	}
	if status.State == "waiting" || saved.Progress == nil {
		status.Done = c.Done + c.Skipped + passedFailures(saved)
		status.Total = c.Done + c.Skipped + c.Dead + c.Removed + c.Live
	}
	if wait := value(saved.WaitFor); item.State == api.StateDelayed && wait.State == api.WaitStateWaiting {
		if status.Signal, status.Until = wait.Name, wait.EndTime; wait.Name != "" {
			status.State = "waiting"
		}
	}
	return status, nil
}

// passedFailures counts the dead and removed children that a join has allowed.
func passedFailures(saved api.Saved) uint64 {
	var stored checkpoint
	if c := value(saved.Children); c.Dead+c.Removed > 0 && json.Unmarshal(saved.Checkpoint, &stored) == nil {
		for _, e := range slices.Backward(stored.Log) {
			if e.Failed != nil && e.Bad > 0 {
				return min(uint64(max(e.Bad-*cmp.Or(e.Skipped, new(int(c.Skipped))), 0)), c.Dead+c.Removed)
			}
		}
	}
	return 0
}

// Result waits for a job in the task's queue, also through an outage, until ctx ends. The task needs [KeepResult].
// It returns the job's value, a [JobFailedError] or [ErrNoResult]. Any number of callers can wait for one job.
func (t ResultTask[A, R]) Result(ctx context.Context, client *Client, id uint64) (R, error) {
	return t.wait(ctx, client, id, "")
}

// ResultByKey is [ResultTask.Result] for the newest job with this deduplication key. Use it if a send can be skipped or replaced.
func (t ResultTask[A, R]) ResultByKey(ctx context.Context, client *Client, key string) (R, error) {
	return t.wait(ctx, client, 0, shortened(key))
}

func (t ResultTask[A, R]) wait(ctx context.Context, client *Client, id uint64, key string) (none R, _ error) {
	if t.spec.keepResult == 0 {
		return none, invalid("a result of %s needs the option KeepResult", t.Name())
	}
	if id == 0 && key == "" {
		return none, invalid("no job has the id 0 or an empty key: if its send was skipped, use ResultByKey with that send's key")
	}
	for began := time.Now(); ; {
		f := finder{ctx: ctx, client: client, spec: t.spec}
		item := f.byID(id)
		// A dead letter that is retried between two calls is missed in both queues.
		for looks := 0; item == nil && key != "" && looks < 2; looks++ {
			item = f.byKey(key, max(id, 1))
		}
		switch {
		case errors.Is(f.err, ErrUnavailable):
		case f.err != nil:
			return none, f.err
		case item == nil || item.BodyLost || (item.Topic == "" && cmp.Or(item.Headers[taskHeader], t.Name()) != t.Name()):
			return none, ErrNoResult
		case item.Queue != f.defaults.Queue:
			var result struct{ Value R }
			err := unmarshal(item.Body, &result)
			return result.Value, err
		case item.State == api.StateDead:
			return none, &JobFailedError{*item}
		default:
			// Otherwise it would never end for a key that is sent again and again.
			id = item.ID
			warnOfWaitInJob(ctx)
		}
		if !sleep(ctx, min(max(time.Since(began)/5, 10*time.Millisecond), time.Second)) {
			if ctx.Err() == context.Canceled {
				return none, ctx.Err()
			}
			return none, errors.Join(ctx.Err(), f.err)
		}
	}
}

// jobKey finds the running job in its context.
type jobKey struct{}

// warnOfWaitInJob is no refusal, because it works while other slots are free.
func warnOfWaitInJob(ctx context.Context) {
	if job, ok := ctx.Value(jobKey{}).(*Job); ok {
		if _, isTold := job.worker.waiters.LoadOrStore(job.handler, true); !isTold {
			job.log(slog.LevelWarn, "waits for a result in its slot. If all slots do, the workers deadlock: use FanOut, or Spawn and Join")
		}
	}
}

// A finder looks for a job or its result, as docs/reference/results.md describes. After an error it finds nothing.
type finder struct {
	spec
	ctx    context.Context
	client *Client
	err    error
}

func (f *finder) get(request api.GetItemRequest) *api.Item {
	if f.err != nil {
		return nil
	}
	response, err := f.client.API.GetItem(f.ctx, request)
	if err == nil {
		return &response.Item
	}
	if !errors.Is(err, ErrNotFound) {
		f.err = err
	}
	return nil
}

func (f *finder) kept(kind string, name any, scope string) *api.Item {
	item := f.get(api.GetItemRequest{Queue: resultsOf(f.defaults.Queue), Key: new(resultKey(kind, name)), KeyScope: scope})
	// The cluster can be late in removing it. Its delay shows the cluster's time, so this machine's clock does not matter.
	if it := value(item); !it.RemoveTime.IsZero() && it.TimeLeft != nil && !it.DueTime.Add(-*it.TimeLeft).Before(it.RemoveTime) {
		return nil
	}
	return item
}

// byID asks for the job first. In another order, its ack or its death could fall between two calls.
func (f *finder) byID(id uint64) *api.Item {
	if id == 0 {
		return nil
	}
	item := f.get(api.GetItemRequest{Queue: f.defaults.Queue, ID: &id})
	if item == nil && f.keepResult > 0 {
		item = f.kept("id", id, "")
	}
	if item == nil {
		item = f.letter(api.ItemFilter{SourceIDs: []uint64{id}}, "")
	}
	return item
}

// byKey ignores ids below least, because those jobs had other arguments.
func (f *finder) byKey(key string, least uint64) (newest *api.Item) {
	ref := f.spec.byKey(key)
	scope := ref.scope()
	if s := f.client.subscriberOf(f.ctx, ref); s != nil {
		s.finder = *f
		scope = s.toRead()
		f.err = s.err
	}
	if job := f.get(api.GetItemRequest{Queue: f.defaults.Queue, Key: &key, KeyScope: scope}); job != nil && job.ID >= least {
		if newest, least = job, job.ID+1; job.State != api.StateDead {
			return job
		}
	}
	if letter := f.letter(api.ItemFilter{Key: key}, scope); letter != nil && letter.ID >= least {
		newest, least = letter, letter.ID+1
	}
	if f.keepResult > 0 {
		if done := linkedID(value(f.kept("key", key, scope))); done >= least {
			return f.kept("id", done, "")
		}
	}
	return f.unlessOutdated(newest, scope)
}

// unlessOutdated returns nil if a dead job's kept key shows that another job has come after it, and is gone.
func (f *finder) unlessOutdated(dead *api.Item, scope string) *api.Item {
	// A key that was kept before a job with Replace does not skip that job.
	if dead == nil || dead.Replace || f.err != nil {
		return dead
	}
	key, err := f.client.API.GetKey(f.ctx, api.GetKeyRequest{Queue: dead.Queue, Key: dead.Key, KeyScope: scope})
	if err != nil && !errors.Is(err, ErrNotFound) {
		f.err = err
	}
	if err == nil && key.KeptFor != nil && (key.Holder == 0 || key.Holder > dead.ID) {
		return nil
	}
	return dead
}

// letter returns a dead letter as a dead job of its own queue.
func (f *finder) letter(filter api.ItemFilter, scope string) *api.Item {
	item := f.currentLetter(filter, scope)
	if item != nil {
		item.Queue, item.ID, item.Attempts, item.State = f.defaults.Queue, value(item.Source).ID, value(item.Source).Attempts, api.StateDead
	}
	return item
}

// currentLetter leaves out a letter that a later job has superseded. Filters still find that, but its key and scope do not.
func (f *finder) currentLetter(filter api.ItemFilter, scope string) *api.Item {
	item := f.locateLetter(filter, within(scope))
	if item != nil && filter.Key != "" && scope != "" && f.get(api.GetItemRequest{Queue: item.Queue, Key: &item.Key, KeyScope: scope}) == nil {
		return nil
	}
	return item
}

// locateLetter returns the newest one in the first dead-letter queue that has any.
func (f *finder) locateLetter(filter api.ItemFilter, isWanted func(api.Item) bool) *api.Item {
	for _, letters := range f.letters(filter) {
		if found := where(letters, isWanted); len(found) > 0 {
			return &found[len(found)-1]
		}
	}
	return nil
}

// letters searches up to four dead-letter queues in a row, and yields each with its matches.
func (f *finder) letters(filter api.ItemFilter) iter.Seq2[string, []api.Item] {
	filter.SourceQueue = &f.defaults.Queue
	return func(yield func(string, []api.Item) bool) {
		request := api.FindItemsRequest{Queue: f.defaults.Queue, Filter: &filter}
		for depth := 0; depth < 4 && f.err == nil && request.Queue != ""; depth++ {
			queue, err := f.client.API.GetQueue(f.ctx, api.GetQueueRequest{Queue: request.Queue})
			request.Queue = value(value(value(queue).Queue.Policy).DeadQueue)
			var found []api.Item
			for more := request.Queue != ""; more; more = request.PageToken != "" {
				var page *api.FindItemsResponse
				page, err = f.client.API.FindItems(f.ctx, request)
				found, request.PageToken = append(found, value(page).Items...), value(page).NextPageToken
			}
			if f.err = unless(err, ErrNotFound, ErrDenied); !yield(request.Queue, found) {
				return
			}
		}
	}
}

func resultsOf(queue string) string { return shortened("ftqueue.results." + queue) }

func resultKey(kind string, name any) string { return shortened(fmt.Sprintf("%s/%v", kind, name)) }

// keep adds the job's result to its follow-ups. The delay keeps alerts from taking results for a backlog.
func (j *Job) keep(encoded []byte) {
	add := func(item api.NewItem) {
		item.Delay, item.MaxAge = new(longestDelay), new(max(j.handler.keepResult, time.Second))
		j.add(NewJob{Queue: resultsOf(j.Queue), NewItem: item}, false)
	}
	add(api.NewItem{Key: resultKey("id", j.ID), Body: fmt.Appendf(nil, `{"value":%s}`, encoded), Headers: map[string]string{taskHeader: j.Task}})
	if j.Key != "" {
		add(api.NewItem{Key: resultKey("key", j.Key), KeyScope: j.KeyScope, Body: fmt.Append(nil, j.ID), Replace: true})
	}
}

// bounds makes sure that no result goes to a queue without max_age. It never lowers one, so releases cannot fight over it.
type bounds struct {
	mu      sync.Mutex
	checked map[string]bound
}

type bound struct {
	age time.Duration
	at  time.Time
}

// check asks again after a minute, because the queue of results can be deleted.
func (b *bounds) check(ctx context.Context, client *Client, queue string, age time.Duration) error {
	if age == 0 {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	last := b.checked[queue]
	if age = max(age, last.age); age == last.age && time.Since(last.at) < time.Minute {
		return nil
	}
	response, err := client.API.GetQueue(ctx, api.GetQueueRequest{Queue: resultsOf(queue)})
	if err != nil && !errors.Is(err, ErrNotFound) {
		return err
	}
	if present := value(value(value(response).Queue.Policy).MaxAge); present < age {
		_, err := client.API.SetQueue(ctx, api.SetQueueRequest{Queue: resultsOf(queue), Policy: &api.Policy{MaxAge: &age}})
		if err != nil && (present == 0 || !errors.Is(err, ErrDenied)) {
			return err
		}
	}
	b.checked[queue] = bound{age, time.Now()}
	return nil
}
