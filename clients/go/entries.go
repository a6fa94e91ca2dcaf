package ftqueue

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"ftqueue/api"
)

// A checkpoint has the end of a flow's log, and the job's archive has the rest.
// docs/reference/task-convention.md explains the fields and the rules.
type checkpoint struct {
	Flow int     `json:"flow"`
	Log  []entry `json:"log"`
	// The steps that a worker of 0.6.0 has taken back.
	Kept []entry `json:"kept,omitempty"`
}

// Entries move to the archive before a checkpoint gets longer than this.
const longestTail = 16 << 10

// A callID is the kind of a call, and its name.
type callID struct {
	Call string `json:"call"`
	Name string `json:"name"`
}

func (c callID) String() string { return fmt.Sprintf("%s %q", c.Call, c.Name) }

// isUnique reports whether a run can use this call's name only once.
func (c callID) isUnique() bool {
	return slices.Contains([]string{"step", "send", "spawn", "fold"}, c.Call)
}

type entry struct {
	callID
	Value     json.RawMessage `json:"value,omitzero"`
	Sent      int             `json:"sent,omitzero"`
	Checked   int             `json:"checked,omitzero"`
	NoResults bool            `json:"no_results,omitzero"`
	// Only an entry of 0.6.0 or earlier has it: see checksOnlyCount.
	Head []byte `json:"head,omitzero"`
	// The hashes of the first Checked inputs, and those of the last one sent if it is not among them.
	HeadFields fields `json:"head_fields,omitempty"`
	LastFields fields `json:"last_fields,omitempty"`
	Ended      bool   `json:"ended,omitzero"`
	Through    uint64 `json:"through,omitzero"`
	Got        int    `json:"got,omitzero"`
	Lost       int    `json:"lost,omitzero"`
	Bad        int    `json:"bad,omitzero"`
	Skipped    *int   `json:"skipped,omitzero"`
	Failed     *int   `json:"failed,omitzero"`
	Excused    int    `json:"excused,omitzero"`
	Sender     string `json:"sender,omitzero"`
	TimedOut   bool   `json:"timed_out,omitzero"`
	// The end of a wait that a save by a worker of 0.6.0 has made the cluster forget.
	Until time.Time `json:"until,omitzero"`
}

// id is that of the call which takes the entry.
func (e *entry) id() callID {
	if e.Call == "failed" {
		return callID{"step", e.Name}
	}
	return e.callID
}

// failures leaves out the children without a result that were excused. Failed includes them, because any further gap is a lost result.
func (e *entry) failures() int { return value(e.Failed) - e.Excused }

// entries is the log of a flow.
type entries struct {
	// log has the entries that count, and tail those of the checkpoint, as they are stored.
	log, tail []entry
	// The steps and sends that were taken back.
	kept map[callID]entry
	// Whether the checkpoint must shut out a worker of 0.6.0, which would miss the archive, or use entries that were taken back.
	isMarked bool
}

var archiveMark = entry{callID: callID{Call: "archive"}}

// parse reads an archive, and then the checkpoint that follows it.
func (l *entries) parse(archive, encoded []byte) error {
	var saved checkpoint
	if len(encoded) > 0 && (json.Unmarshal(encoded, &saved) != nil || saved.Flow != 1) {
		return errors.New("the checkpoint has another format")
	}
	l.kept = map[callID]entry{}
	for line := range bytes.Lines(archive) {
		var e entry
		if json.Unmarshal(line, &e) != nil {
			return errors.New("the archive has another format")
		}
		l.add(e)
	}
	l.tail, l.isMarked = nil, len(archive) > 0
	if len(saved.Kept) > 0 {
		l.add(saved.Kept...)
		l.takeBack(0)
	}
	isMarked := len(saved.Log) > 0 && saved.Log[0].callID == archiveMark.callID
	if isMarked {
		saved.Log = saved.Log[1:]
	}
	if l.add(saved.Log...); isMarked && !l.isMarked {
		return errors.New("the archive of its checkpoint is missing")
	}
	return nil
}

// add appends entries, which the next checkpoint stores.
func (l *entries) add(more ...entry) {
	for _, e := range more {
		if l.tail = append(l.tail, e); e.Call != "again" {
			l.log = append(l.log, e)
			continue
		}
		count, _ := strconv.Atoi(string(e.Value))
		count = min(max(count, 0), len(l.log))
		for _, later := range l.log[count:] {
			if later.Call == "step" || later.Call == "send" {
				l.kept[later.callID] = later
			}
		}
		l.log, l.isMarked = l.log[:count], true
	}
}

// takeBack keeps only so many entries.
func (l *entries) takeBack(count int) {
	l.add(entry{callID: callID{Call: "again"}, Value: []byte(strconv.Itoa(count))})
}

// encode returns the checkpoint with these entries after its own.
func (l *entries) encode(more ...entry) *[]byte {
	log := []entry{}
	if l.isMarked {
		log = append(log, archiveMark)
	}
	return new(mustMarshal(checkpoint{Flow: 1, Log: append(append(log, l.tail...), more...)}))
}

// mustMarshal fails the attempt rather than save a log that has lost entries.
func mustMarshal(value any) []byte {
	encoded, err := marshal(value)
	if err != nil {
		panic(err)
	}
	return encoded
}

// archive empties the checkpoint, and returns its entries as lines.
func (l *entries) archive() (lines []byte) {
	for _, e := range l.tail {
		lines = append(append(lines, mustMarshal(e)...), '\n')
	}
	l.tail, l.isMarked = nil, true
	return lines
}

func (j *Job) readArchive(ctx context.Context, size uint64, ofFailure bool) (archive []byte, _ error) {
	for uint64(len(archive)) < size {
		page, err := call(ctx, j.worker, j.Client().API.ReadArchive, api.ReadArchiveRequest{Lease: j.Lease, Offset: uint64(len(archive)), OfFailure: ofFailure})
		if err == nil && len(page.Data) == 0 {
			err = errors.New("it ends early")
		}
		if err != nil {
			return nil, j.failed("read the archive", err)
		}
		archive = append(archive, page.Data...)
	}
	return archive, nil
}

// spawned is a child, and the entry once it is sent.
type spawned struct {
	job   NewJob
	entry entry
}

// record saves the entry of the current call, which is the last one. It adds that to the request, which has these children.
func (j *Job) record(ctx context.Context, e *entry, request api.SaveRequest, children ...spawned) error {
	// After a mistake inside a step, a retry must run the step again.
	if verdict := j.decide(nil); verdict != nil {
		return verdict
	}
	f := &j.flow
	stored := slices.Clone(f.log[f.cursor:])
	f.log, f.tail = f.log[:f.cursor], f.tail[:len(f.tail)-len(stored)]
	if len(f.tail) > 0 && len(*f.encode(*e)) > longestTail {
		// A request with an archive can have no children, and not much more than one large value.
		if request.Archive = f.archive(); len(children) > 0 || len(e.Value) > maxSaved {
			if err := j.save(ctx, api.SaveRequest{Archive: request.Archive, Checkpoint: f.encode(stored...)}); err != nil {
				return cannotSave(e, err)
			}
			request.Archive = nil
		}
	}
	f.add(*e)
	// Only a value can make an entry long, and only that of a fold can still change.
	if request.Checkpoint = f.encode(); len(*request.Checkpoint) > longestTail && len(children) == 0 && e.Value != nil && (e.Call != "fold" || e.Failed != nil) {
		request.Archive = append(request.Archive, f.archive()...)
		request.Checkpoint = f.encode()
	}
	if size := len(*request.Checkpoint); size > maxSaved {
		return j.mistake("%v has %d bytes, but can have only 64 KiB until it is finished: %s", e.callID, size, storeElsewhere)
	}
	request.FinishedStep = request.FinishedStep && !j.hasSingleAttempt()
	if err := j.save(ctx, request, children...); err != nil {
		return cannotSave(e, err)
	}
	if request.FinishedStep {
		f.advanced.Store(true)
	}
	return nil
}

// cannotSave names the call in an error that can kill its job.
func cannotSave(e *entry, err error) error {
	if IsFailure(err) {
		return fmt.Errorf("%v: %w", e.callID, err)
	}
	return err
}

func (j *Job) setValue(e *entry, value any) (err error) {
	if e.Value, err = marshalValue(value); err != nil {
		return j.mistake("the value of %v is not JSON: %w", e.callID, err)
	}
	if len(e.Value) > maxBytes {
		return j.mistake("the value of %v has %d bytes, but can have only 1 MiB: %s", e.callID, len(e.Value), storeElsewhere)
	}
	return nil
}

func readValue[T any](job *Job, e *entry) (value T, err error) {
	if err := job.unmarshal(e.Value, &value); err != nil {
		return value, misfit("the saved value of %v does not fit: %w", e.callID, err)
	}
	return value, nil
}
