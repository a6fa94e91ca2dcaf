package ftqueue

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
	"ftqueue/internal/wire"
)

// The cluster's limits.
const (
	maxItems     = 100
	maxQueues    = 8
	maxBytes     = 1 << 20
	maxSaved     = 64 << 10
	longestDelay = 366 * 24 * time.Hour
)

// The headers of docs/reference/task-convention.md.
const taskHeader, childHeader, batchHeader, typedHeader, zoneHeader = "task", "ftqueue-child", "ftqueue-batch", "ftqueue-typed", "ftqueue-time-zone"

// A NewJob is a job that has not been sent. [Task.With], [Task.After] and [Event] make one.
type NewJob struct {
	// A job has a Task and a Queue. An event has a Topic.
	Task, Queue, Topic string
	// Args becomes the Body, as a JSON object.
	Args any
	api.NewItem
	// The idempotency key.
	once string
	// Whether it comes out of a batch, whose sender has encoded it.
	isForwarded bool
	// The task that made it, if any.
	reader reader
}

// Event returns an event for a topic, to send it with others or as a follow-up.
func Event(topic string, args any, options ...Option) NewJob {
	return NewJob{Topic: topic}.with(args, options)
}

// IdempotencyKey returns the key that the job was given, if any. A hook must then do the same at each repeat.
func (j NewJob) IdempotencyKey() string { return j.once }

func (j NewJob) with(args any, options []Option) NewJob {
	j.Args = args
	for _, option := range options {
		option(&j)
	}
	return j
}

// complete makes the job ready for a request.
func (j *NewJob) complete() error {
	if j.KeyScope = j.scope(); j.isForwarded {
		return j.encode(marshal)
	}
	return j.encode(marshalValue)
}

// encode sets the body and the headers. toJSON gets the arguments; for a batch, those of each of its jobs.
func (j *NewJob) encode(toJSON func(any) ([]byte, error)) (err error) {
	batch, isBatch := j.Args.(newBatch)
	if isBatch {
		j.Body, err = batch.encode(toJSON)
	} else {
		j.Body, err = toJSON(j.Args)
	}
	if _, isOfPart := err.(*Error); isOfPart {
		return err
	} else if err != nil {
		return invalid("cannot encode a job of %s: %v", cmp.Or(j.Task, j.Topic), err)
	}
	if string(j.Body) == "null" {
		j.Body = []byte("{}")
	}
	if j.Body[0] != '{' {
		return invalid("the arguments of %s must be a struct or a map, not %T", cmp.Or(j.Task, j.Topic), j.Args)
	}
	if len(j.Body) > maxBytes {
		return invalid("the arguments of %s have %d bytes, but can have up to 1 MiB: %s", cmp.Or(j.Task, j.Topic), len(j.Body), storeElsewhere)
	}
	Headers(nil)(j)
	// A job can pass its headers on, but these describe only that job.
	maps.DeleteFunc(j.Headers, func(name, _ string) bool {
		return !j.isForwarded && slices.Contains([]string{taskHeader, childHeader, batchHeader, typedHeader, zoneHeader}, name)
	})
	if j.Task != "" {
		j.Headers[taskHeader] = j.Task
	}
	if isBatch {
		j.Headers[batchHeader] = "1"
	}
	j.Key, j.Group = shortened(j.Key), shortened(j.Group)
	return nil
}

// marshal leaves <, > and & as they are. Escapes would hide them from a search, and take six bytes each.
func marshal(value any) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSpace(buffer.Bytes()), err
}

// shortened fits a name into 100 bytes, in the same way as the cluster and the other libraries.
func shortened(name string) string {
	if len(name) <= 100 {
		return name
	}
	return fmt.Sprintf("%s#%x", strings.ToValidUTF8(name[:35], ""), sha256.Sum256([]byte(name)))
}

// An Option applies to one job. As a [TaskOption], it is the default for all jobs of the task.
type Option func(*NewJob)

// Queue chooses the queue: 1 to 100 bytes. The default is "default".
func Queue(name string) Option { return func(j *NewJob) { j.Queue = name } }

// Delay runs the job no sooner than this: up to 366 days.
// A send is refused if the job's MaxAge, or the one that a worker of the client declares for its queue, would remove it first.
func Delay(delay time.Duration) Option {
	return func(j *NewJob) { j.Delay, j.DueTime = new(max(delay, 0)), time.Time{} }
}

// DueTime runs the job no sooner than this: up to 366 days ahead.
func DueTime(due time.Time) Option { return func(j *NewJob) { j.Delay, j.DueTime = nil, due } }

// Priority is -9 to 9. Higher ones run first.
func Priority(priority int32) Option { return func(j *NewJob) { j.Priority = priority } }

// Group names a group, such as a customer. Groups take turns, and by default each runs one job at a time, in order.
func Group(group string) Option { return func(j *NewJob) { j.Group = group } }

// Key skips the job if one with this deduplication key waits in the queue. Jobs with one key run one after the other.
// Each task and each topic has its own keys, unless it has a [KeyScope].
// It is plain text. A send is refused if its key or group names an argument in braces, as a template would.
func Key(key string) Option { return func(j *NewJob) { j.Key = key } }

// Replace debounces: the job replaces a waiting one that has the same [Key] and this option.
func Replace() Option { return func(j *NewJob) { j.Replace = true } }

// MaxDelay bounds a debounce. With [Replace], the job is due at most this long after the first send that it replaces: 1 ms to 366 days.
func MaxDelay(delay time.Duration) Option { return func(j *NewJob) { j.MaxDelay = &delay } }

// TTL makes the job dead if no worker has it this long after it is due: 1 ms to 366 days.
func TTL(ttl time.Duration) Option { return func(j *NewJob) { j.TTL = &ttl } }

// IdempotencyKey makes a send count once even if another process repeats it, with the same arguments and headers.
// The cluster remembers only recent keys: see docs/reference/clients.md.
func IdempotencyKey(key string) Option { return func(j *NewJob) { j.once = key } }

// Headers adds headers. A job can have 16, including those of this library.
func Headers(headers map[string]string) Option {
	return func(j *NewJob) {
		merged := map[string]string{}
		maps.Copy(merged, j.Headers)
		maps.Copy(merged, headers)
		j.Headers = merged
	}
}

// A bundle collects the encoded jobs of one request.
type bundle struct {
	batches      []api.Batch
	count, bytes int
}

// add reports whether the job fitted. The first one always does.
func (b *bundle) add(job NewJob, sibling bool) bool {
	if job.Topic != "" {
		job.Queue = "" // A batch with both would reach no subscriber.
	}
	size := len(wire.Marshal(&job.NewItem)) + len(job.Topic)
	i := slices.IndexFunc(b.batches, func(batch api.Batch) bool {
		return batch.Queue == job.Queue && batch.Topic == job.Topic && batch.Siblings == sibling
	})
	if b.count == maxItems || (b.count > 0 && b.bytes+size > maxBytes) || (i < 0 && len(b.batches) == maxQueues) {
		return false
	}
	if i < 0 {
		i, b.batches = len(b.batches), append(b.batches, api.Batch{Queue: job.Queue, Topic: job.Topic, Siblings: sibling})
	}
	b.batches[i].Items = append(b.batches[i].Items, job.NewItem)
	b.count, b.bytes = b.count+1, b.bytes+size
	return true
}
