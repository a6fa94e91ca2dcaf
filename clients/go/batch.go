package ftqueue

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
)

// After returns a batch: one job that runs the children, and then this task. A must have a slice "results" for what they return.
// All arguments can have 1 MiB together: use [Spawn] for more. The only option is [AllowFailures].
//
// The worker starts only jobs in the batch's queue, tasks that it handles in their queues, and jobs in [BatchQueues].
func (t Task[A]) After(children iter.Seq[NewJob], args A, options ...FlowOption) NewJob {
	return t.spec.defaults.with(newBatch{args, slices.Collect(children), optionsOf(options)}, nil)
}

var errNoBatch = errors.New(`only a task whose arguments have the field "results" can be a batch`)

// takesResults is how a task opts in.
func takesResults(args reflect.Type) bool {
	has := func(field string) bool {
		decoder := json.NewDecoder(strings.NewReader(`{"` + field + `": null}`))
		decoder.DisallowUnknownFields()
		return decoder.Decode(reflect.New(args).Interface()) == nil
	}
	// A map takes any field.
	return args != nil && has("results") && !has("")
}

// needsResults reports whether the elements of the field "results" promise a result.
func needsResults(args reflect.Type) bool {
	for args.Kind() == reflect.Pointer {
		args = args.Elem()
	}
	return args.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(args), func(field reflect.StructField) bool {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		return strings.EqualFold(cmp.Or(name, field.Name), "results") && field.Type.Kind() == reflect.Slice && promisesResult(field.Type.Elem())
	})
}

type newBatch struct {
	args     any
	children []NewJob
	options  flowOptions
}

// batchBody is explained in docs/reference/task-convention.md.
type batchBody struct {
	Arguments     map[string]json.RawMessage `json:"arguments"`
	AllowFailures bool                       `json:"allow_failures"`
	Jobs          []batchPart                `json:"jobs"`
}

type batchPart struct {
	batchShared
	Bodies []json.RawMessage `json:"bodies"`
	Keys   []string          `json:"keys,omitzero"`
	Groups []string          `json:"groups,omitzero"`
}

type batchShared struct {
	Queue     string            `json:"queue"`
	Headers   map[string]string `json:"headers"`
	Priority  int32             `json:"priority,omitzero"`
	Delay     float64           `json:"delay,omitzero"`
	TTL       float64           `json:"ttl,omitzero"`
	KeyScope  string            `json:"key_scope,omitzero"`
	KeepKey   float64           `json:"keep_key,omitzero"`
	KeyWindow float64           `json:"key_window,omitzero"`
	OnFailure bool              `json:"on_failure,omitzero"`
}

// MarshalJSON is for a hook that reads or wraps the arguments.
func (b newBatch) MarshalJSON() ([]byte, error) { return b.encode(marshal) }

func (b newBatch) encode(toJSON func(any) ([]byte, error)) ([]byte, error) {
	if b.options.noResults || b.options.window != optionsOf(nil).window {
		return nil, errors.New("a batch cannot have NoResults or Window: use Spawn")
	}
	if !takesResults(reflect.TypeOf(b.args)) {
		return nil, errNoBatch
	}
	body, last := batchBody{AllowFailures: b.options.allowFailures, Jobs: []batchPart{}}, NewJob{Task: "a batch", Args: b.args}
	if err := last.encode(toJSON); err != nil {
		return nil, err
	}
	_ = json.Unmarshal(last.Body, &body.Arguments)
	maps.DeleteFunc(body.Arguments, func(name string, _ json.RawMessage) bool { return strings.EqualFold(name, "results") })
	hasNames := slices.ContainsFunc(b.children, func(child NewJob) bool { return child.Key+child.Group != "" })
	for _, child := range b.children {
		if err := child.encode(toJSON); err != nil {
			return nil, err
		}
		if child.Topic != "" || child.Replace || !child.DueTime.IsZero() {
			return nil, errors.New("a job of a batch cannot be an event, or have Replace or DueTime")
		}
		shared := batchShared{
			child.Queue, child.Headers, child.Priority, value(child.Delay).Seconds(), value(child.TTL).Seconds(), child.KeyScope,
			value(child.KeepKey).Seconds(), value(child.KeyWindow).Seconds(), child.OnFailure,
		}
		if len(body.Jobs) == 0 || !reflect.DeepEqual(body.Jobs[len(body.Jobs)-1].batchShared, shared) {
			body.Jobs = append(body.Jobs, batchPart{batchShared: shared})
		}
		part := &body.Jobs[len(body.Jobs)-1]
		if part.Bodies = append(part.Bodies, child.Body); hasNames {
			part.Keys, part.Groups = append(part.Keys, child.Key), append(part.Groups, child.Group)
		}
	}
	encoded, err := marshal(body)
	if len(encoded) > maxBytes {
		return nil, fmt.Errorf("the batch has %d bytes, but can have only 1 MiB: use Spawn in a task", len(encoded))
	}
	return encoded, err
}

func (b batchBody) children(yield func(NewJob) bool) {
	for _, part := range b.Jobs {
		for i, body := range part.Bodies {
			child := NewJob{Task: part.Headers[taskHeader], Queue: part.Queue, Args: body, isForwarded: true}
			child.Headers, child.Priority, child.OnFailure = part.Headers, part.Priority, part.OnFailure
			child.Delay, child.TTL = fromSeconds(part.Delay), fromSeconds(part.TTL)
			child.KeepKey, child.KeyWindow = fromSeconds(part.KeepKey), fromSeconds(part.KeyWindow)
			if i < len(part.Keys) && part.Keys[i] != "" {
				child.Key, child.KeyScope = part.Keys[i], shortened(part.KeyScope)
			}
			if i < len(part.Groups) {
				child.Group = part.Groups[i]
			}
			if !yield(child) {
				return
			}
		}
	}
}

func fromSeconds(seconds float64) *time.Duration {
	return unlessZero(time.Duration(max(seconds, 0) * float64(time.Second)))
}

// canStart limits what the sender of a batch can push with the worker's permissions.
// That sender can already push to the batch's queue, and have this worker run any of its tasks.
// A nested batch is more than its task: it can start any job in its own queue.
func (j *Job) canStart(headers map[string]string, queue string) bool {
	_, isNested := headers[batchHeader]
	if known := j.worker.handlers[headers[taskHeader]]; !isNested && known != nil && known.defaults.Queue == queue {
		return true
	}
	return queue == cmp.Or(value(j.Source).Queue, j.Queue) || slices.Contains(j.handler.batchQueues, queue)
}

// runBatch runs the children of a batch, and fills the arguments of its task.
func (j *Job) runBatch(ctx context.Context, args any) error {
	if !takesResults(reflect.TypeOf(args)) {
		return misfit("%w", errNoBatch)
	}
	var body batchBody
	if err := json.Unmarshal(j.Body, &body); err != nil || body.Jobs == nil {
		return Reject(errors.Join(errors.New("its body is not a batch"), err))
	}
	for _, part := range body.Jobs {
		if task := part.Headers[taskHeader]; !j.canStart(part.Headers, part.Queue) {
			return misfit("this worker lets no batch start %.100q in %.100q: see BatchQueues", task, part.Queue)
		}
	}
	if len(body.Arguments) > 0 {
		arguments, _ := marshal(body.Arguments)
		if err := j.decode(arguments, args); err != nil {
			return err
		}
	}
	if err := Spawn(ctx, j, batchHeader, body.children, AllowSiblings()); err != nil {
		return err
	}
	results, err := Join[json.RawMessage](ctx, j, func(o *flowOptions) {
		o.allowFailures, o.needsResults = body.AllowFailures, needsResults(reflect.TypeOf(args))
	})
	if err != nil {
		return err
	}
	encoded, _ := marshal(map[string]any{"results": results})
	if err := j.unmarshal(encoded, args); err != nil {
		return misfit("the results of its children do not fit: %w", err)
	}
	return nil
}
