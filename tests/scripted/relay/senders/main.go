// A sender in Go, with database/sql and lib/pq, or with pgx: see plain.py.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"ftqueue"

	"github.com/jackc/pgx/v4"
	_ "github.com/lib/pq"
)

type arguments struct {
	Order   string `json:"order"`
	Padding string `json:"padding"`
}

type line struct {
	arguments
	Topic           *string
	Rollback        bool
	Call, Key, Name string
	Value           any
	Options         struct {
		Queue            *string
		Key, Group, Once string
		Delay, TTL       *time.Duration
		MaxDelay         *time.Duration `json:"max_delay"`
		DueTime          int64          `json:"due_time"`
		Priority         int32
		Replace          bool
		Headers          map[string]string
	}
}

const insert = "INSERT INTO orders VALUES ($1)"

var (
	ctx    = context.Background()
	charge = ftqueue.NewTask[arguments]("charge")
)

func (l line) job() ftqueue.NewJob {
	o := l.Options
	options := []ftqueue.Option{
		ftqueue.Key(o.Key), ftqueue.Group(o.Group), ftqueue.IdempotencyKey(o.Once), ftqueue.Priority(o.Priority), ftqueue.Headers(o.Headers),
	}
	if o.Queue != nil {
		options = append(options, ftqueue.Queue(*o.Queue))
	}
	if o.Delay != nil {
		options = append(options, ftqueue.Delay(*o.Delay*time.Millisecond))
	}
	if o.TTL != nil {
		options = append(options, ftqueue.TTL(*o.TTL*time.Millisecond))
	}
	if o.MaxDelay != nil {
		options = append(options, ftqueue.MaxDelay(*o.MaxDelay*time.Millisecond))
	}
	if o.DueTime != 0 {
		options = append(options, ftqueue.DueTime(time.UnixMilli(o.DueTime)))
	}
	if o.Replace {
		options = append(options, ftqueue.Replace())
	}
	if l.Topic != nil {
		return ftqueue.Event(*l.Topic, l.arguments, options...)
	}
	return charge.With(l.arguments, options...)
}

func (l line) write(outbox ftqueue.Outbox) error {
	job := charge.ByKey(l.Key)
	if l.Options.Queue != nil {
		job.Queue = *l.Options.Queue
	}
	switch l.Call {
	case "signal":
		return ftqueue.NewSignal[any](l.Name).SendVia(ctx, outbox, job, l.Value)
	case "cancel":
		return outbox.Cancel(ctx, job)
	}
	return outbox.Send(ctx, l.job())
}

func withSQL(client *ftqueue.Client, db *sql.DB, l line) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, insert, l.Order); err != nil {
		return err
	}
	if err := l.write(ftqueue.SQLOutbox(client, tx)); err != nil || l.Rollback {
		return err
	}
	return tx.Commit()
}

func withPgx(client *ftqueue.Client, db *pgx.Conn, l line) error {
	tx, err := db.Begin(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback(ctx)
	if _, err := tx.Exec(ctx, insert, l.Order); err != nil {
		return err
	}
	if err := l.write(ftqueue.PgxOutbox(client, tx).InTable("public.ftqueue_outbox")); err != nil || l.Rollback {
		return err
	}
	return tx.Commit(ctx)
}

func main() {
	client, err := ftqueue.NewClient(ftqueue.Config{})
	url := os.Args[2] + "?sslmode=disable"
	db, openErr := sql.Open("postgres", url)
	if err = errors.Join(err, openErr); err != nil {
		log.Fatal(err)
	}
	var connection *pgx.Conn
	send := func(l line) (err error) {
		if os.Args[1] == "pq" {
			return withSQL(client, db, l)
		}
		if connection == nil || connection.IsClosed() {
			if connection, err = pgx.Connect(ctx, url); err != nil {
				return err
			}
		}
		return withPgx(client, connection, l)
	}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var l line
		if err := input.Decode(&l); err != nil {
			log.Fatal(err)
		}
		if err := send(l); errors.Is(err, ftqueue.ErrInvalidRequest) {
			fmt.Println("invalid")
		} else if err != nil {
			fmt.Printf("failed %q\n", err)
		} else {
			fmt.Println("ok")
		}
	}
}
