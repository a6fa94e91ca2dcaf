package ftqueue_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

func panicOf(function func()) (text string) {
	defer func() { text = fmt.Sprint(recover()) }()
	function()
	return ""
}

func TestEachRefusalAtASendOrADefinitionHasItsCure(t *testing.T) {
	s, _ := onFake(t)
	type texts struct {
		Text    string
		Results []int
	}
	large, squares := ftqueue.NewTask[texts]("large"), s.task("square", square, keep, ftqueue.Topics("order.*"))
	half := texts{Text: strings.Repeat("x", 600<<10)}
	s.worker.Schedule("daily", "@daily", squares.With(number{}))
	for cure, got := range map[string]any{
		"object storage, and pass its name": failure(large.Send(s.ctx, s.client, texts{Text: half.Text + half.Text})),
		"use Spawn in a task":               failure(s.client.Send(s.ctx, large.After(large.Each([]texts{half, half}), texts{}))),
		"use ResultByKey":                   failure(squares.Result(s.ctx, s.client, 0)),
		"use StatusByKey":                   failure(squares.Status(s.ctx, s.client, 0)),
		"give one of them another Queue":    panicOf(func() { s.task("other", square, ftqueue.Topics("order.paid")) }),
		"to its queue, with SetQueue":       panicOf(func() { s.task("kept", square, ftqueue.Topics("news"), ftqueue.KeepKeys(day)) }),
		`task "square" already: give`:       panicOf(func() { s.task("square", square) }),
		`schedule "daily" already: give`:    panicOf(func() { s.worker.Schedule("daily", "@daily", squares.With(number{})) }),
		"use client.API.SetQueue":           panicOf(func() { s.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, AsOverride: true}) }),
	} {
		s.has(fmt.Sprint(got), cure)
	}
}

func TestEachRefusalInAJobHasItsCure(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		text := ftqueue.NewResultTask[number, string]("text", ftqueue.Queue(s.queue), keep)
		text.Handle(s.worker, func(_ context.Context, _ *ftqueue.Job, size number) (string, error) {
			return strings.Repeat("x", size.N), nil
		})
		s.isDeadAfterwards(must(text.Send(s.ctx, s.client, number{1 << 20})), "only 1 MiB: put large data into")
		s.isDeadAfterwards(s.send(s.task("parent", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
			return 0, failure(text.FanOut(ctx, job, "texts", []number{{64 << 10}}))
		}), 0), "only 64 KiB: put large data into")
		s.isDeadAfterwards(s.send(s.task("loop", func(ctx context.Context, job *ftqueue.Job, _ int) (_ int, err error) {
			for range 2 {
				_, err = ftqueue.Step(ctx, job, "row", func() (int, error) { return 0, nil })
			}
			return 0, err
		}), 0), "used twice: give each step and spawn its own")
	})
}

func TestAParentWhoseChildWasRemovedNamesTheRetryFromTheStart(t *testing.T) {
	s, _ := onFake(t)
	child := s.task("square", square)
	id := s.send(s.task("parent", func(ctx context.Context, job *ftqueue.Job, _ int) (int, error) {
		return 0, ftqueue.Spawn(ctx, job, "one", slices.Values([]ftqueue.NewJob{child.With(number{}, ftqueue.Delay(time.Hour))}))
	}), 0)
	s.drain()
	must(s.client.API.RemoveItems(s.ctx, api.RemoveItemsRequest{Queue: s.queue, IDs: []uint64{id + 1}}))
	s.isDeadAfterwards(id, "retry from the start")
}

func (s *site) isDeadAfterwards(id uint64, text string) {
	s.Helper()
	s.drain()
	s.isDead(id, text)
}

// A client connects only at its first call, and these make none.
func TestATokenWithoutTLSIsRefusedAwayFromLoopback(t *testing.T) {
	for _, endpoint := range []string{"127.0.0.1:1", "[::1]:1", "localhost:1"} {
		must(ftqueue.NewClient(ftqueue.Config{Endpoints: []string{endpoint}, Token: "ftq_test"})).Close()
	}
	away := ftqueue.Config{Endpoints: []string{"queue.invalid:1"}, Token: "ftq_test"}
	if _, err := ftqueue.NewClient(away); err == nil || !strings.Contains(err.Error(), "unencrypted to queue.invalid:1") {
		t.Fatal(err)
	}
	t.Setenv("FTQUEUE_TRUSTED_NETWORK", "true")
	must(ftqueue.NewClient(away)).Close()
}
