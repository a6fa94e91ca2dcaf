package ftqueue

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"ftqueue/internal/wire"
)

// An Outbox writes jobs to a table in PostgreSQL, in the caller's transaction. They are sent if, and only if, that commits.
// The command "ftqueue outbox-schema" prints the table, and "ftqueue relay" sends its rows.
type Outbox struct {
	client *Client
	table  string
	exec   func(ctx context.Context, query, rows string) error
}

// SQLOutbox returns the outbox for a transaction of database/sql, such as a *sql.Tx.
// The client is never called. It gives its [Config.OnSend] hook.
func SQLOutbox[R any](client *Client, tx interface {
	ExecContext(context.Context, string, ...any) (R, error)
},
) Outbox {
	return newOutbox(client, tx.ExecContext)
}

// PgxOutbox is [SQLOutbox] for a pgx.Tx, or anything else with its Exec.
func PgxOutbox[R any](client *Client, tx interface {
	Exec(context.Context, string, ...any) (R, error)
},
) Outbox {
	return newOutbox(client, tx.Exec)
}

func newOutbox[R any](client *Client, exec func(context.Context, string, ...any) (R, error)) Outbox {
	return Outbox{client, "ftqueue_outbox", func(ctx context.Context, query, rows string) error {
		_, err := exec(ctx, query, rows)
		return err
	}}
}

// InTable returns a copy that writes to another table than ftqueue_outbox: NAME or SCHEMA.NAME, as the relay's --table.
func (o Outbox) InTable(name string) Outbox {
	o.table = name
	return o
}

// One text is the only parameter, so all drivers and poolers pass it alike. Python's table has no defaults for the last columns.
const insertRows = `INSERT INTO "%s" (target, item, event_group, request_id, refusals, dead, error)
SELECT r->>0, decode(r->>1, 'base64'), nullif(r->>2, ''), nullif(r->>3, ''), 0, FALSE, ''
FROM json_array_elements($1::text::json) WITH ORDINALITY AS given (r, place) ORDER BY place`

// Send writes jobs and events in order, by one statement. [Task.With], [Task.After] and [Event] make them.
//
// A job that the cluster would refuse as invalid is an [*Error] here, and then nothing is written.
// A [Delay] counts from now, by this machine's clock. With an [IdempotencyKey] it counts from the relay's request.
func (o Outbox) Send(ctx context.Context, jobs ...NewJob) error {
	if len(jobs) == 0 {
		return nil
	}
	rows, parts := make([][4]string, len(jobs)), map[string]int{}
	for i, job := range jobs {
		if err := o.client.prepare(ctx, &job, false); err != nil {
			return err
		}
		target, group, once := "queue:"+job.Queue, "", ""
		if job.once != "" {
			once = partName(job.once, parts[job.once])
			parts[job.once]++
		}
		if mistake := job.mistake(); mistake != "" {
			return invalid("cannot send %s: %s", cmp.Or(job.Task, job.Topic), mistake)
		}
		if job.Topic != "" {
			target = "topic:" + job.Topic
			if job.Group != "" {
				group = columnHash(job.Group)
			}
		}
		// A repeat must be the same request, so it cannot have the time of its send.
		if once == "" {
			job.countFromNow()
		}
		rows[i] = [4]string{target, base64.StdEncoding.EncodeToString(wire.Marshal(&job.NewItem)), group, once}
	}
	return o.insert(ctx, rows...)
}

// Cancel writes a cancel of all jobs with a key: see [Task.ByKey]. If there are none, it does nothing.
// It comes after the earlier sends to its queue, and before the later ones.
func (o Outbox) Cancel(ctx context.Context, job JobRef) error {
	return o.call(ctx, job, "cancel", "", nil)
}

// SendVia is [Signal.Send] through an outbox, in order like [Outbox.Cancel]. The job must be named by its key.
// If the relay finds no such job, the row stays in the table as dead.
func (s Signal[T]) SendVia(ctx context.Context, outbox Outbox, job JobRef, value T) error {
	body, err := marshalValue(value)
	if err != nil {
		return invalid("cannot encode the signal %q: %v", s.name, err)
	} else if s.name == "" || len(s.name) > 100 || len(body) > 16<<10 {
		return invalid("a signal needs a name of 1 to 100 bytes, and can have 16 KiB")
	}
	return outbox.call(ctx, job, "signal", s.name, body)
}

func (o Outbox) call(ctx context.Context, job JobRef, call, name string, body []byte) error {
	if job.Key == "" || job.ID != 0 || job.Queue == "" || len(job.Queue) > 100 {
		return invalid("the outbox names a job by its key, and by a queue of 1 to 100 bytes")
	}
	item, err := marshalValue(map[string]any{
		"call": call, "key": shortened(job.Key), "key_scope": shortened(job.Scope), "topics": job.Topics, "name": name, "text": string(body),
	})
	if err != nil {
		return invalid("cannot write the %s: %v", call, err)
	}
	// No protobuf message begins with 0, so no relay takes it for a job. A row with a request_id is a batch of its own.
	return o.insert(ctx, [4]string{"queue:" + job.Queue, base64.StdEncoding.EncodeToString(append([]byte{0}, item...)), "", call})
}

func (o Outbox) insert(ctx context.Context, rows ...[4]string) error {
	query := fmt.Sprintf(insertRows, strings.NewReplacer(`"`, `""`, `.`, `"."`).Replace(o.table))
	if err := o.exec(ctx, query, string(mustMarshal(rows))); err != nil {
		return fmt.Errorf("ftqueue: cannot write to the outbox: %w", err)
	}
	return nil
}

// countFromNow sets a due time, because the cluster would count a delay and a TTL from the relay's request.
func (j *NewJob) countFromNow() {
	// Later jobs of a group can overtake one with a due time, even if that time has passed.
	if delay := value(j.Delay); delay > 0 || (j.TTL != nil && j.DueTime.IsZero() && j.Group == "") {
		j.Delay, j.DueTime = nil, time.Now().Add(delay)
	}
}

// mistake says why the cluster would refuse an encoded job. The relay would learn that only after the commit.
func (j *NewJob) mistake() string {
	name, size, texts := cmp.Or(j.Topic, j.Queue), len(j.Body), []string{j.Topic, j.Queue, j.Key, j.KeyScope, j.Group}
	for header, text := range j.Headers {
		size, texts = size+len(header)+len(text), append(texts, header, text)
	}
	switch all := strings.Join(texts, " "); {
	case name == "" || len(name) > 100:
		return "the name of a queue or a topic must have 1 to 100 bytes"
	case strings.Contains(j.Topic, "*"):
		return "a topic cannot have *"
	case strings.ToValidUTF8(all, "") != all:
		return "its names and headers must be UTF-8"
	case size > maxBytes+4<<10:
		return "its arguments can have up to 1 MiB, and 4 KiB more with its headers"
	case j.Text != "":
		return "it cannot have a Text beside its arguments"
	case len(j.Headers) > 16:
		return "it can have 16 headers, including the header task"
	case j.Priority < -9 || j.Priority > 9:
		return "its priority must be -9 to 9"
	case j.Delay != nil && !j.DueTime.IsZero():
		return "it cannot have both a delay and a due time"
	case value(j.Delay) < 0 || (!j.DueTime.IsZero() && j.DueTime.Unix() < 0):
		return "it cannot have a negative delay, or be due before 1970"
	case value(j.Delay) > longestDelay || time.Until(j.DueTime) > longestDelay:
		return "it cannot be due in more than 366 days"
	case j.TTL != nil && (*j.TTL < time.Millisecond || *j.TTL > longestDelay):
		return "its TTL must be 1 ms to 366 days"
	case min(value(j.KeepKey), value(j.KeyWindow)) < 0 || max(value(j.KeepKey), value(j.KeyWindow)) > longestDelay:
		return "its KeepKeys and KeyWindow must be 0 to 366 days"
	case j.MaxDelay != nil && (*j.MaxDelay < time.Millisecond || *j.MaxDelay > longestDelay || !j.Replace):
		return "its MaxDelay must be 1 ms to 366 days, and needs Replace"
	case j.Replace && j.Key == "":
		return "Replace needs a Key"
	}
	return ""
}

// columnHash fits a text into a column, in the same way as the other libraries.
func columnHash(text string) string {
	hash := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", hash[:16])
}
