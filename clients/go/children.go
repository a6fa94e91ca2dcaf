package ftqueue

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"ftqueue/api"
)

// A FlowOption is an option of [Spawn], [Join] or [Fold].
type FlowOption func(*flowOptions)

type flowOptions struct {
	window                             int
	noResults, siblings, allowFailures bool
	// The function cannot do without a child's result, so a skip or a plain ack is a failure.
	needsResults bool
}

// Window is how many children a spawn or a fold keeps live: at least 1. The default is 10,000.
func Window(children int) FlowOption { return func(o *flowOptions) { o.window = max(children, 1) } }

// NoResults lets a spawn ask for no results. Use it for children whose workers only ack, such as those of SQS.
func NoResults() FlowOption { return func(o *flowOptions) { o.noResults = true } }

// AllowSiblings lets the children of a spawn or a fold add further children: see [Job.Sibling].
func AllowSiblings() FlowOption { return func(o *flowOptions) { o.siblings = true } }

// AllowFailures lets a join, a fold or a batch go on although children failed: see [Job.FailedChildren].
func AllowFailures() FlowOption { return func(o *flowOptions) { o.allowFailures = true } }

func optionsOf(options []FlowOption) flowOptions {
	o := flowOptions{window: 10_000}
	for _, option := range options {
		option(&o)
	}
	return o
}

type childResult struct {
	Child    string          `json:"child"`
	Value    json.RawMessage `json:"value"`
	Siblings int             `json:"siblings,omitzero"`
}

// family is what a run knows of its children.
type family struct {
	// The next label.
	label int
	// The previous join or fold in the log.
	joined entry
	// What the next join covers.
	unjoined cover
	// Whether later runs can need the results of a join.
	keepsResults bool
	// Of this run's latest join or fold: how many children have failed or were skipped, and the positions without a result.
	failures, skipped int
	missing           []int
}

// A cover has the spawns of one join.
type cover struct {
	spans []span
	// How many labels they have, and the result that precedes theirs.
	labels int
	after  uint64
	// The sums of the joins that the run has passed over since the first of them.
	failed, excused int
}

// A span has the labels of one spawn, and the position of the first one in its join.
type span struct{ first, count, position int }

// number gives labels to the children of a spawn or a fold, and returns how many.
func (f *family) number(e *entry) int {
	if e.NoResults {
		return 0
	}
	f.label, f.keepsResults = f.label+e.Sent, f.keepsResults || (e.Call == "spawn" && e.Sent > 0)
	return e.Sent
}

// skip notes an entry that no call has taken.
func (f *family) skip(e *entry) {
	if f.number(e); e.Failed != nil {
		f.joined = *e
	}
	if e.Call == "join" && f.unjoined.spans != nil {
		f.unjoined.failed, f.unjoined.excused = f.unjoined.failed+value(e.Failed), f.unjoined.excused+e.Excused
	}
}

// Spawn sends jobs as children, each exactly once. They must be the same in every run, so do not range over a map.
// It returns [ErrWaiting] while the window or their queue is full. An iterator that fails must panic: a return ends the input for good.
// Once all are sent, later runs read no iterator again. They still compare the list of [Task.Each], and wait for other code if it differs.
func Spawn(ctx context.Context, job *Job, name string, children iter.Seq[NewJob], options ...FlowOption) error {
	o := optionsOf(options)
	if o.allowFailures {
		return job.mistake("spawn %q has AllowFailures: give that to Join", name)
	}
	return job.logged(ctx, callID{"spawn", name}, func(e *entry) error { return job.spawn(ctx, e, children, o) })
}

func (j *Job) spawn(ctx context.Context, e *entry, children iter.Seq[NewJob], o flowOptions) error {
	if e.NoResults = o.noResults; !e.Ended || isList(children) {
		if err := j.sendChildren(ctx, e, children, o); err != nil {
			return err
		}
	}
	f, c := &j.flow, &j.flow.unjoined
	if c.spans == nil {
		c.after = f.joined.Through
	}
	first := f.label
	count := f.number(e)
	c.spans, c.labels = append(c.spans, span{first, count, c.labels}), c.labels+count
	return nil
}

// sendChildren checks the inputs that were sent before, and sends the next ones.
func (j *Job) sendChildren(ctx context.Context, e *entry, children iter.Seq[NewJob], o flowOptions) error {
	if e.Checked == 0 {
		e.Checked = max(o.window, 1000)
	}
	differs := func(where string) error {
		return misfit("%v: its input differs from that of an earlier run, in %s: read what can change in a step", e.callID, where)
	}
	part := bundle{bytes: maxSaved}
	var taken []spawned
	flush := func() error {
		err := j.record(ctx, e, api.SaveRequest{Children: part.batches, AllowSiblings: o.siblings}, taken...)
		part, taken = bundle{bytes: maxSaved}, taken[:0]
		return err
	}
	headFields := newTally(e.HeadFields)
	seen, limit := 0, e.Sent+o.window-int(j.saver.counts().Live)
	for child := range children {
		if seen++; seen > e.Checked && seen < e.Sent {
			continue
		}
		// The hash comes before OnSend, whose changes can differ between runs.
		// Stored hashes are of values that are not addressable, so this is not the encoding that prepare gives the child.
		if err := child.encode(marshal); err != nil {
			return Reject(err)
		}
		lastFields := newTally(e.LastFields)
		if seen <= e.Checked {
			headFields.addChild(seen, child)
		} else {
			lastFields.addChild(seen, child)
		}
		if seen == e.Sent && !j.flow.checksOnlyCount(e) {
			if path := cmp.Or(headFields.sums.difference(e.HeadFields), lastFields.sums.difference(e.LastFields)); path != "" {
				return differs(fmt.Sprintf("the field %q", path))
			}
		}
		switch {
		case seen > e.Sent && e.Ended:
			return differs("its length")
		case seen <= e.Sent:
			continue
		case seen > limit:
			if err := flush(); err != nil {
				return err
			}
			return waiting{children: uint64(o.window / 2)}
		}
		if err := j.Client().prepare(ctx, &child, true); err != nil {
			return refusedSend(err)
		}
		if !o.noResults {
			child.Headers[childHeader] = strconv.Itoa(j.flow.label + e.Sent)
		}
		for !part.add(child, false) {
			if err := flush(); err != nil {
				return err
			}
		}
		e.Sent, e.Head = seen, nil
		e.HeadFields, e.LastFields = maps.Clone(headFields.sums), lastFields.sums
		taken = append(taken, spawned{child, *e})
	}
	// An iterator that watches the context ends early, and has no way to say so.
	if err := ctx.Err(); err != nil {
		return err
	}
	if seen < e.Sent {
		return differs("its length")
	}
	if e.Ended {
		return nil
	}
	e.Ended = true
	return flush()
}

// Join returns the results of the children since the previous join, in the order of their spawns. Those of siblings follow.
// It returns [ErrWaiting] while a child is live.
//
// If a child has failed, this job is dead. With [AllowFailures], that child's result is the zero R instead.
// A child that was skipped for its key gives that key's kept result. See [Job.MissingResults] for children without any.
// Those are no failures if R promises no result: any, struct{} or [json.RawMessage].
//
// The worker needs the permission read or work on the queues of children with results. Without it, the job waits until that is granted.
func Join[R any](ctx context.Context, job *Job, options ...FlowOption) (results []R, err error) {
	f := &job.flow
	err = job.logged(ctx, callID{Call: "join"}, func(e *entry) error {
		if e.Failed == nil && job.saver.counts().Live > 0 {
			return waiting{}
		}
		c, labels := f.unjoined, f.unjoined.labels
		values, has := make([]R, labels), make([]bool, labels)
		reading := entry{Through: c.after}
		counts, err := readResults(ctx, job, &reading, e, c, func() error { return nil }, func(index int, result R) {
			if index < 0 {
				values = append(values, result)
			} else {
				values[index], has[index] = result, true
			}
		})
		var gaps []int
		for index := range labels {
			if !has[index] {
				gaps = append(gaps, index)
			}
		}
		if err == nil && e.Failed == nil {
			e.Through = max(reading.Through, f.joined.Through)
			o := optionsOf(options)
			join := api.Join{Missing: uint64(max(labels-reading.Got-c.failed, 0)), Lost: uint64(reading.Lost), AllowFailures: o.allowFailures}
			if o.needsResults || promisesResult(reflect.TypeFor[R]()) {
				join.Needed = uint64(max(len(gaps)-c.failed, 0))
			}
			err = job.judgeAndSave(ctx, e, counts, labels, join)
		}
		if err == nil && labels-reading.Got > *e.Failed+c.failed {
			err = job.mistake("results that an earlier run has joined are lost: see `ftqueue check-bodies`")
		}
		if err == nil {
			results = values
			f.pass(e, gaps)
		}
		return err
	})
	return results, err
}

// joinAtEnd waits for the children that the function has not joined. It reads no result, and so needs no permission for any.
// It saves no entry, because a Join that a deploy adds in its place would miss those results.
func (j *Job) joinAtEnd(ctx context.Context) error {
	return j.alone(callID{Call: "join"}, func() error {
		f := &j.flow
		if f.seek(func(e *entry) bool { return e.Call == "join" }) && j.reopened(f.log[f.cursor]).Failed != nil {
			return nil
		}
		if f.passOver(len(f.log)); j.saver.counts().Live > 0 {
			return waiting{}
		}
		return j.askVerdict(ctx, &entry{}, afterAll, api.Join{})
	})
}

// promisesResult reports whether a zero value would pass for a result. A pointer counts, because callers expect none to be nil without an error.
func promisesResult(result reflect.Type) bool {
	return result.Size() > 0 && result.Kind() != reflect.Interface && result != reflect.TypeFor[json.RawMessage]()
}

// FanOut is a [Spawn] of one child for each element, and its [Join]. So the compiler checks the types of arguments and results.
// Earlier spawns must be joined first. Give the children options with [ResultTask.Using].
func (t ResultTask[A, R]) FanOut(ctx context.Context, job *Job, name string, args []A, options ...FlowOption) ([]R, error) {
	err := job.logged(ctx, callID{"spawn", name}, func(e *entry) error {
		if job.flow.unjoined.spans != nil {
			return job.mistake("earlier spawns must be joined before the fan-out %q", name)
		}
		return job.spawn(ctx, e, t.Each(args), optionsOf(options))
	})
	if err != nil {
		return nil, err
	}
	return Join[R](ctx, job, options...)
}

// Fold is a [Spawn] and its [Join] for more results than fit into memory. It saves one value in their place: up to 60 KiB as JSON.
// The function gets each result once, by arrival. Earlier spawns must be joined first.
func Fold[T, R any](ctx context.Context, job *Job, name string, children iter.Seq[NewJob], initial T, function func(T, R) T, options ...FlowOption) (total T, err error) {
	f, o := &job.flow, optionsOf(options)
	err = job.logged(ctx, callID{"fold", name}, func(e *entry) (err error) {
		if f.unjoined.spans != nil || o.noResults {
			return job.mistake("fold %q needs results, and earlier spawns must be joined first", name)
		}
		if e.Value == nil {
			if e.Through = f.joined.Through; f.keepsResults {
				job.log(slog.LevelWarn, "a fold after a join cannot free its results", "fold", name)
			}
			if err = job.setValue(e, initial); err != nil {
				return err
			}
		}
		savePage := func() error {
			if err := job.setValue(e, total); err != nil {
				return err
			}
			if f.keepsResults {
				return job.record(ctx, e, api.SaveRequest{})
			}
			return job.record(ctx, e, api.SaveRequest{DropResultsThrough: e.Through})
		}
		var counts api.Children
		sent := e.Sent
		if total, err = readValue[T](job, e); err == nil && e.Failed == nil {
			counts, err = readResults(ctx, job, e, e, cover{spans: []span{{first: f.label, count: sent}}, labels: sent}, savePage, func(_ int, result R) { total = function(total, result) })
		}
		if err == nil {
			err = job.spawn(ctx, e, children, o)
		}
		if err == nil && e.Failed == nil {
			counts.Live += uint64(e.Sent - sent)
			join := api.Join{Missing: uint64(max(e.Sent-e.Got, 0)), Lost: uint64(e.Lost), AllowFailures: o.allowFailures}
			if promisesResult(reflect.TypeFor[R]()) {
				join.Needed, join.HasSiblings = join.Missing, o.siblings
			}
			err = job.judgeAndSave(ctx, e, counts, e.Sent, join)
		}
		if err == nil {
			f.pass(e, nil)
			total, err = readValue[T](job, e)
		}
		return err
	})
	return total, err
}

// FailedChildren returns how many children of the latest [Join], [Fold] or batch have failed.
func (j *Job) FailedChildren() int { return j.flow.failures }

// SkippedChildren returns how many children of the latest [Join], [Fold] or batch were skipped for their keys.
func (j *Job) SkippedChildren() int { return j.flow.skipped }

// MissingResults returns the positions at which the latest [Join] or batch has no result, because the child failed, was skipped, or returned none.
func (j *Job) MissingResults() []int { return slices.Clone(j.flow.missing) }

// pass makes this the latest join or fold.
func (f *family) pass(e *entry, missing []int) {
	f.failures, f.missing = e.failures()+f.unjoined.failed-f.unjoined.excused, missing
	// An entry of 0.5.0 has its skipped children only among the bad ones.
	f.skipped = max(value(e.Skipped)-*cmp.Or(f.joined.Skipped, &f.joined.Bad), 0)
	f.joined, f.unjoined = *e, cover{}
}

func badOf(counts api.Children) int { return int(counts.Dead + counts.Removed + counts.Skipped) }

// reopened returns the entry at the cursor. It takes back the verdict of a join or fold whose failed children were retried,
// unless more than steps has built on it.
func (j *Job) reopened(e entry) entry {
	f, counts := &j.flow, j.saver.counts()
	buildsOn := func(later entry) bool { return !slices.Contains([]string{"step", "send", "added"}, later.Call) }
	if e.failures() == 0 || (counts.Live == 0 && badOf(counts) >= e.Bad) || slices.ContainsFunc(f.log[f.cursor+1:], buildsOn) {
		return e
	}
	f.takeBack(f.cursor)
	if e.Failed, e.Excused = nil, 0; e.Call == "fold" {
		f.add(e)
	}
	return e
}

// readResults passes the results that c covers to take, and advances Through and Got of reading.
// A sibling has the index -1. If saved was judged in an earlier run, it stops where that run did.
func readResults[R any](ctx context.Context, job *Job, reading, saved *entry, c cover, afterPage func() error, take func(int, R)) (api.Children, error) {
	for {
		after := reading.Through
		if c.labels == 0 {
			after = afterAll
		}
		page, err := job.listResults(ctx, after, nil)
		if err != nil {
			return api.Children{}, err
		}
		counts := value(page.Children)
		for _, row := range page.Results {
			if saved.Failed != nil && row.Number > saved.Through {
				return counts, nil
			}
			if reading.Through = row.Number; len(row.Body) == 0 {
				reading.Lost++
			}
			result, index, ok := parseResult(row.Body, c.spans)
			if !ok {
				continue
			}
			var typed R
			if err := job.unmarshal(result.Value, &typed); err != nil {
				return counts, misfit("the result of child %s does not fit: %w", result.Child, err)
			}
			take(index, typed)
			reading.Got += 1 - result.Siblings
		}
		if len(page.Results) > 0 {
			err = afterPage()
		}
		if err != nil || !page.More {
			return counts, err
		}
	}
}

// No result has a higher number, so the page after it has only the counts.
const afterAll = 1 << 62

// listResults ends the run at no cost if a permission is missing. The results stay, and an operator can grant it.
func (j *Job) listResults(ctx context.Context, after uint64, join *api.Join) (page *api.ListResultsResponse, _ error) {
	var denial error
	err := j.worker.persist(ctx, func() (err error) {
		page, err = j.Client().API.ListResults(ctx, api.ListResultsRequest{Lease: &j.Lease, After: after, PageSize: 1000, Join: join})
		if refusal, _ := errors.AsType[*Error](err); value(refusal).Code == "permission_denied" {
			denial, err = err, nil
		}
		return err
	})
	switch {
	case denial != nil:
		return nil, misfit("%w", denial)
	case err != nil:
		return nil, j.failed("list the results of its children", err)
	}
	j.saver.children.Store(page.Children)
	return page, nil
}

// parseResult refuses a result that is malformed, or whose child belongs to another join.
func parseResult(body []byte, spans []span) (result childResult, index int, ok bool) {
	ok = json.Unmarshal(body, &result) == nil && result.Value != nil && 0 <= result.Siblings && result.Siblings <= maxItems
	text, isSibling := strings.CutSuffix(result.Child, "+")
	label, err := strconv.Atoi(text)
	at := slices.IndexFunc(spans, func(s span) bool { return s.first <= label && label < s.first+s.count })
	if index = -1; at >= 0 && !isSibling {
		index = spans[at].position + label - spans[at].first
	}
	return result, index, ok && err == nil && at >= 0
}

// judgeAndSave saves nothing if the join fails, so that a retry judges again.
func (j *Job) judgeAndSave(ctx context.Context, e *entry, counts api.Children, labels int, join api.Join) (err error) {
	switch {
	case counts.Live > 0:
		return waiting{}
	case badOf(counts) == 0 && join.Missing == 0:
		e.Bad, e.Skipped, e.Failed = 0, nil, new(0)
	case labels == 0:
		err = j.askVerdict(ctx, e, afterAll, join)
	default:
		err = j.askVerdict(ctx, e, e.Through, join)
	}
	if err != nil {
		return err
	}
	return j.record(ctx, e, api.SaveRequest{})
}

// askVerdict notes the cluster's verdict in the entry. This run has read the results through the number after.
func (j *Job) askVerdict(ctx context.Context, e *entry, after uint64, join api.Join) error {
	before := &j.flow.joined
	join.BadBefore = uint64(before.Bad)
	join.SkippedBefore = min(uint64(*cmp.Or(before.Skipped, &before.Bad)), j.saver.counts().Skipped)
	page, err := j.listResults(ctx, after, &join)
	switch {
	case err != nil:
		return err
	case page.Verdict == nil:
		return waiting{}
	case page.Verdict.Error != "":
		return Reject(errors.New(page.Verdict.Error))
	}
	e.Bad, e.Skipped = int(page.Verdict.Bad), new(int(page.Verdict.Skipped))
	e.Failed, e.Excused = new(int(page.Verdict.Failed)), int(page.Verdict.Excused)
	return nil
}

// The error of a failed join has this.
const joinFailed = " of its children failed"
