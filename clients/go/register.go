package ftqueue

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"ftqueue/api"
)

// A register is the queue in which the workers of an app note their releases, as in all libraries. Each note is a delayed job with a key.
//
//   - release/…, whose id is its rank: release, the queues that it claims, and code, a digest of its declarations
//   - worker/…, whose push time is its last sign of life: release, and the queues that it serves
//   - stored/…, for each queue that a release has stored: queue, release, schedules and patterns
//   - setting/…, for each declared setting: queue, setting, and the value that it had before
//   - deleted/…, for each deleted schedule until its jobs are settled: queue, task, group, job_key, fired in ms, and successor
//   - tasks/…, for each queue: a [taskNote], which read skips
//   - moves/tasks: the app's [places], which read skips too
type register struct {
	api   api.Client
	queue string
}

type note struct {
	Release   string          `json:"release,omitzero"`
	Queues    []string        `json:"queues,omitzero"`
	Code      string          `json:"code,omitzero"`
	Queue     string          `json:"queue,omitzero"`
	Schedules []string        `json:"schedules,omitzero"`
	Patterns  []string        `json:"patterns,omitzero"`
	Setting   string          `json:"setting,omitzero"`
	Value     json.RawMessage `json:"value,omitzero"`
	Task      string          `json:"task,omitzero"`
	Group     string          `json:"group,omitzero"`
	JobKey    string          `json:"job_key,omitzero"`
	Fired     int64           `json:"fired,omitzero"`
	Successor string          `json:"successor,omitzero"`

	id   uint64
	key  string
	time time.Time
}

const (
	registerPrefix = "ftqueue.releases."
	mostNotes      = 20_000
)

func newRegister(client *Client) register {
	return register{client.API, shortened(registerPrefix + client.config.App)}
}

// item has the note under this key. Without replace, the first note of a key stays.
func (n note) item(key string, replace bool) api.NewItem { return noteItem(n, key, replace) }

func noteItem(fields any, key string, replace bool) api.NewItem {
	body, _ := marshal(fields)
	// Ready jobs would set off the alert for jobs that wait.
	return api.NewItem{Key: shortened(key), Body: body, Replace: replace, Delay: new(365 * 24 * time.Hour)}
}

func (r register) write(ctx context.Context, items ...api.NewItem) error {
	_, err := r.api.Push(ctx, api.PushRequest{Queue: r.queue, Items: items})
	return err
}

// remove goes by id, so that a note that was written again meanwhile stays.
func (r register) remove(ctx context.Context, notes []note) error {
	for some := range slices.Chunk(notes, maxItems) {
		request := api.RemoveItemsRequest{Queue: r.queue}
		for _, n := range some {
			request.IDs = append(request.IDs, n.id)
		}
		if _, err := r.api.RemoveItems(ctx, request); err != nil {
			return err
		}
	}
	return nil
}

func (r register) removeKey(ctx context.Context, key string) error {
	_, err := r.api.RemoveItems(ctx, api.RemoveItemsRequest{Queue: r.queue, Key: shortened(key)})
	return unless(err, ErrNotFound)
}

// read returns the notes by kind, the oldest first. It skips jobs that it does not understand.
func (r register) read(ctx context.Context) (map[string][]note, error) {
	notes, count, anyDue := map[string][]note{}, 0, false
	request := api.ListItemsRequest{Queue: r.queue, PageSize: 1000}
	for more := true; more; more = request.PageToken != "" && count < mostNotes {
		page, err := r.api.ListItems(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, item := range page.Items {
			n := note{id: item.ID, key: item.Key, time: item.PushTime}
			if kind, _, _ := strings.Cut(item.Key, "/"); json.Unmarshal(item.Body, &n) == nil && n.isWhole(kind) {
				notes[kind] = append(notes[kind], n)
			}
			anyDue = anyDue || item.State == api.StateReady
		}
		request.PageToken, count = page.NextPageToken, count+len(page.Items)
	}
	if anyDue {
		return notes, unless(r.delayAgain(ctx), ErrDenied)
	}
	return notes, nil
}

func (n note) isWhole(kind string) bool {
	switch kind {
	case "release":
		return n.Release != "" && n.Queues != nil
	case "stored":
		return n.Release != "" && n.Queue != ""
	case "deleted":
		return n.Queue != "" && n.Task != ""
	case "setting":
		return n.Queue != "" && n.Setting != "" && n.Value != nil
	}
	return kind == "worker" && n.Release != ""
}

// delayAgain is for notes whose year is over. They keep their ids.
func (r register) delayAgain(ctx context.Context) error {
	due, err := r.api.Receive(ctx, api.ReceiveRequest{Queues: []string{r.queue}, MaxItems: maxItems, Wait: new(time.Duration)})
	if err == nil && len(due.Items) > 0 {
		_, err = r.api.Release(ctx, api.ReleaseRequest{Leases: leasesOf(due.Items), Untried: true, Delay: new(12 * time.Hour)})
	}
	return err
}

// remember notes the present values of these settings. An earlier note of a setting stays.
func (r register) remember(ctx context.Context, queue string, declared settings) error {
	if len(declared) == 0 {
		return nil
	}
	// This creates a queue that is missing, so its defaults can be read.
	response, err := r.api.SetQueue(ctx, api.SetQueueRequest{Queue: queue})
	if err != nil {
		return err
	}
	_, plain := settingsOf(response.Queue)
	var items []api.NewItem
	for name := range declared {
		items = append(items, note{Queue: queue, Setting: name, Value: []byte(plain[name])}.item("setting/"+name+"/"+queue, false))
	}
	return r.write(ctx, items...)
}

// keepsKeys reports whether the note is of a setting that keeps keys.
func (n note) keepsKeys() bool { return n.Setting == "keep_keys" || n.Setting == "key_window" }

// freesKeys reports whether the queue would keep its keys for a shorter time with the note's value.
func (r register) freesKeys(ctx context.Context, n note) (bool, error) {
	var noted, present float64
	if !n.keepsKeys() || json.Unmarshal(n.Value, &noted) != nil {
		return false, nil
	}
	response, err := r.api.SetQueue(ctx, api.SetQueueRequest{Queue: n.Queue, MustExist: true})
	if err != nil {
		return false, err
	}
	_, plain := settingsOf(response.Queue)
	return json.Unmarshal([]byte(plain[n.Setting]), &present) == nil && noted < present, nil
}

// rememberIfKept is for a deploy step that stores settings before its workers start.
func (r register) rememberIfKept(ctx context.Context, queue string, declared settings) error {
	_, err := r.api.GetQueue(ctx, api.GetQueueRequest{Queue: r.queue})
	if err == nil {
		err = r.remember(ctx, queue, declared)
	}
	return unless(err, ErrNotFound, ErrDenied)
}

// unless returns nil for an error of these kinds.
func unless(err error, kinds ...error) error {
	if slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) }) {
		return nil
	}
	return err
}
