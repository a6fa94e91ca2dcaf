package ftqueue_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"testing"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/internal/wire"
)

func counted(calls *atomic.Int32, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { calls.Add(1); next(w, r) }
}

func TestNoCallIsSentUntilTheClusterHasAgreedOnce(t *testing.T) {
	for _, refusal := range []http.HandlerFunc{refuse("unimplemented", "METHOD_UNKNOWN"), refuse("failed_precondition", "UPGRADE_UNDER_WAY")} {
		var isUpgraded atomic.Bool
		var agreed, sent atomic.Int32
		s := &site{T: t, ctx: t.Context()}
		s.client = connect(t, mock(t, map[string]http.HandlerFunc{
			"Publish": counted(&sent, respond(&api.PublishResponse{})),
			"CheckRelease": func(w http.ResponseWriter, r *http.Request) {
				if !isUpgraded.Load() {
					refusal(w, r)
					return
				}
				agreed.Add(1)
				var request api.CheckReleaseRequest
				s.is(wire.Unmarshal(must(io.ReadAll(r.Body)), &request), nil)
				s.has(string(must(os.ReadFile("../../Cargo.toml"))), fmt.Sprintf("\nversion = %q", request.Release))
			},
		}))
		err := s.client.Publish(s.ctx, "news", nil)
		s.is(err, ftqueue.ErrUnsupported)
		s.has(fmt.Sprint(err), "upgrade the replicas first")
		s.equal([]any{outcome(err), sent.Load()}, []any{ftqueue.OutcomeNotExecuted, int32(0)})
		isUpgraded.Store(true)
		for range 2 {
			s.is(s.client.Publish(s.ctx, "news", nil), nil)
		}
		s.equal([]int32{agreed.Load(), sent.Load()}, []int32{1, 2})
	}
}

func TestACallWhoseCheckGotNoResponseWasNotExecuted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s := newSite(t, connect(t, mock(t, map[string]http.HandlerFunc{"CheckRelease": func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}})))
	s.equal(outcome(s.client.Publish(ctx, "news", nil)), ftqueue.OutcomeNotExecuted)
}

func TestAWorkerWaitsForTheEndOfAnUpgrade(t *testing.T) {
	for _, app := range []string{"", "shop"} {
		t.Run(app, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			var checks atomic.Int32
			held := refuse("failed_precondition", "UPGRADE_UNDER_WAY")
			s := newSite(t, connect(t, mock(t, map[string]http.HandlerFunc{
				"CheckRelease": counted(&checks, inTurn(held, held, respond(&api.CheckReleaseResponse{}))),
				"Receive":      func(http.ResponseWriter, *http.Request) { stop() },
			}))).with(ftqueue.Config{App: app})
			s.task("square", square)
			s.is(s.worker.Run(ctx), nil)
			s.equal(checks.Load(), int32(3))
			s.has(s.log.String(), "upgrade the replicas first")
		})
	}
}
