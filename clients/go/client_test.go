package ftqueue_test

import (
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/internal/wire"
)

func http2() *http.Protocols {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	return protocols
}

// mock is a replica with these methods. It gives all others an empty response.
func mock(t *testing.T, methods map[string]http.HandlerFunc) string {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/proto")
		if method := methods[path.Base(r.URL.Path)]; method != nil {
			method(w, r)
		}
	}))
	server.Config.Protocols = http2()
	server.Start()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func respond(message any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(wire.Marshal(message)) }
}

func refuse(code, reason string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = fmt.Fprintf(w, `{"code": %q, "reason": %q, "metadata": {"outcome": "not_executed"}}`, code, reason)
	}
}

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// inTurn repeats its last handler.
func inTurn(handlers ...http.HandlerFunc) http.HandlerFunc {
	var calls atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) { handlers[min(int(calls.Add(1)), len(handlers))-1](w, r) }
}

func outcome(err error) ftqueue.Outcome {
	if refusal, ok := errors.AsType[*ftqueue.Error](err); ok {
		return refusal.Outcome
	}
	return ""
}

func TestConcurrentSendsCountOnceAlthoughResponsesAreLost(t *testing.T) {
	s := onCluster(t)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: endpoint(t)})
	proxy.Transport = &http.Transport{Protocols: http2(), MaxConnsPerHost: 1}
	var calls atomic.Int32
	s.client = connect(t, mock(t, map[string]http.HandlerFunc{"Push": func(w http.ResponseWriter, r *http.Request) {
		if calls.Add(1)%5 == 0 {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			hangUp(w, r)
		}
		w.Header().Del("Content-Type")
		proxy.ServeHTTP(w, r)
	}}))
	task, ids := s.task("square", square), make([]uint64, 200)
	var senders sync.WaitGroup
	for n := range ids {
		senders.Go(func() { ids[n] = s.send(task, n) })
	}
	senders.Wait()
	slices.Sort(ids)
	s.equal(ids[199], uint64(200))
	s.equal(len(slices.Compact(ids)), 200)
}

func TestOnlyASafeCallIsRepeatedAfterAnUnknownOutcome(t *testing.T) {
	s := newSite(t, nil)
	for action, want := range map[api.Action]ftqueue.Outcome{api.ActionRetry: ftqueue.OutcomeUnknown, api.ActionCancel: ""} {
		client := connect(t, mock(t, map[string]http.HandlerFunc{"ChangeItems": inTurn(hangUp, respond(&api.ChangeItemsResponse{}))}))
		s.equal(outcome(failure(client.API.ChangeItems(s.ctx, api.ChangeItemsRequest{Action: action}))), want)
	}
}

func TestAForgottenNameIsReplacedOnlyIfNoTryCanHaveCounted(t *testing.T) {
	var names []api.RequestName
	forgotten := refuse("failed_precondition", "REQUEST_FORGOTTEN")
	note := func(_ http.ResponseWriter, r *http.Request) {
		var request api.PushRequest
		_ = wire.Unmarshal(must(io.ReadAll(r.Body)), &request)
		names = append(names, *request.Request)
	}
	s := newSite(t, connect(t, mock(t, map[string]http.HandlerFunc{"Push": inTurn(note, note, forgotten, note, hangUp, forgotten, note)})))
	for _, want := range []ftqueue.Outcome{"", "", "", ftqueue.OutcomeUnknown} {
		s.equal(outcome(failure(s.client.API.Push(s.ctx, api.PushRequest{}))), want)
	}
	s.equal(names[1], api.RequestName{Client: names[0].Client, Number: 2})
	s.equal(names[2].Number == 1 && names[2].Client != names[0].Client, true)
}

func TestAServerWithoutConnectIsPassed(t *testing.T) {
	grpc := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", "12")
	}
	other := mock(t, map[string]http.HandlerFunc{"health": grpc, "CheckRelease": grpc})
	s := newSite(t, nil)
	s.is(connect(t, other, mock(t, nil)).Publish(s.ctx, "news", nil), nil)
}

func TestAResponseThatAProxyHasCompressedIsRead(t *testing.T) {
	s := newSite(t, connect(t, mock(t, map[string]http.HandlerFunc{"Push": func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/proto")
		w.Header().Set("Content-Encoding", "gzip")
		compressed := gzip.NewWriter(w)
		must(compressed.Write(wire.Marshal(&api.PushResponse{Sequence: 7})))
		_ = compressed.Close()
	}})))
	s.equal(must(s.client.API.Push(s.ctx, api.PushRequest{})).Sequence, uint64(7))
}

func TestItLearnsOnlyEndpointsThatLeadToTheExpectedReplica(t *testing.T) {
	replica := func(incarnation uint64) api.Place {
		return api.Place{Incarnation: 7, Endpoint: mock(t, map[string]http.HandlerFunc{
			"Status": respond(&api.StatusResponse{Incarnation: incarnation}), "Push": respond(&api.PushResponse{Sequence: incarnation}),
		})}
	}
	status := api.StatusResponse{Configuration: &api.Configuration{Number: 2, Places: []api.Place{replica(8), replica(7)}}}
	s := newSite(t, connect(t, mock(t, map[string]http.HandlerFunc{"Status": respond(&status), "Push": refuse("unavailable", "REMOVED")})))
	s.equal(must(s.client.API.Push(s.ctx, api.PushRequest{})).Sequence, uint64(7))
}

func TestATokenFileIsCheckedAndReadAgainAfterARefusal(t *testing.T) {
	s, file := newSite(t, nil), filepath.Join(t.TempDir(), "token")
	write := func(token string) { s.is(os.WriteFile(file, []byte(token), 0o600), nil) }
	config := ftqueue.Config{TokenFile: file, Endpoints: []string{mock(t, map[string]http.HandlerFunc{"Publish": func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer ftq_new" {
			write("ftq_new\n")
			refuse("unauthenticated", "TOKEN_INVALID")(w, r)
		}
	}})}}
	write("another secret")
	for _, wrong := range []ftqueue.Config{config, {TLSName: "ftqueue"}, {TLSCA: file}, {Endpoints: []string{"localhost"}}, {Timeout: 10}} {
		s.equal(failure(ftqueue.NewClient(wrong)) != nil, true)
	}
	write("ftq_old")
	client := must(ftqueue.NewClient(config))
	defer client.Close()
	s.is(client.Publish(s.ctx, "news", nil), nil)
}

func TestTheLastGoodTokenOutlastsItsFile(t *testing.T) {
	s, file := newSite(t, nil), filepath.Join(t.TempDir(), "token")
	endpoints := []string{mock(t, map[string]http.HandlerFunc{"Publish": func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer ftq_good" {
			refuse("unauthenticated", "TOKEN_INVALID")(w, r)
		}
	}})}
	config := ftqueue.Config{TokenFile: file, Endpoints: endpoints}
	for _, spoil := range []func() error{func() error { return os.Truncate(file, 0) }, func() error { return os.Remove(file) }} {
		s.is(os.WriteFile(file, []byte("ftq_good"), 0o600), nil)
		client := must(ftqueue.NewClient(config))
		defer client.Close()
		s.is(spoil(), nil)
		s.is(client.Publish(s.ctx, "news", nil), nil)
		s.equal(failure(ftqueue.NewClient(config)) != nil, true)
	}
}

// A lineWriter passes on each line of a log.
type lineWriter chan string

func (w lineWriter) Write(line []byte) (int, error) { w <- string(line); return len(line), nil }

// It replaces the default logger's output, so it cannot run in parallel.
func TestAnEmptiedTokenFileIsWarnedOf(t *testing.T) {
	said, file := make(lineWriter, 100), filepath.Join(t.TempDir(), "token")
	log.SetOutput(said)
	defer log.SetOutput(os.Stderr)
	s := &site{T: t}
	s.is(os.WriteFile(file, []byte("ftq_good"), 0o600), nil)
	endpoint := mock(t, map[string]http.HandlerFunc{"Publish": respond(&api.PublishResponse{})})
	client := must(ftqueue.NewClient(ftqueue.Config{TokenFile: file, Endpoints: []string{endpoint}}))
	defer client.Close()
	s.is(os.Truncate(file, 0), nil)
	s.is(client.Publish(t.Context(), "news", nil), nil)
	select {
	case line := <-said:
		s.has(line, "WARN ftqueue: cannot use the token file, so the last good token stays in use")
		s.has(line, file)
		s.equal(strings.Contains(line, "ftq_good"), false)
	case <-time.After(10 * time.Second):
		t.Error("no warning")
	}
}

func TestMutualTLSChecksTheName(t *testing.T) {
	s, file := newSite(t, nil), filepath.Join(t.TempDir(), "all.pem")
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/proto")
	}))
	server.EnableHTTP2, server.TLS = true, &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	certificate := pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}
	key := pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey))}
	s.is(os.WriteFile(file, slices.Concat(pem.EncodeToMemory(&certificate), pem.EncodeToMemory(&key)), 0o600), nil)
	publish := func(name string, timeout time.Duration) error {
		endpoints := []string{server.Listener.Addr().String()}
		client := must(ftqueue.NewClient(ftqueue.Config{Endpoints: endpoints, TLSCA: file, TLSCert: file, TLSKey: file, TLSName: name, Timeout: timeout}))
		defer client.Close()
		return client.Publish(s.ctx, "news", nil)
	}
	s.is(publish("", time.Minute), nil)
	s.equal(outcome(publish("other", time.Second)), ftqueue.OutcomeNotExecuted)
}

func TestACallEndsWithItsContextOrItsClient(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s := newSite(t, connect(t, mock(t, map[string]http.HandlerFunc{"Publish": func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}})))
	err := s.client.Publish(ctx, "news", nil)
	s.is(err, context.Canceled)
	s.equal(errors.Is(err, ftqueue.ErrUnavailable), false)
	s.equal(errors.Is(s.client.Publish(ctx, "news", nil), ftqueue.ErrUnavailable), false)
	s.equal(outcome(err), ftqueue.OutcomeUnknown)
	s.client.Close()
	s.equal(outcome(s.client.Publish(s.ctx, "news", nil)), ftqueue.OutcomeNotExecuted)
}

// down is a cluster in an outage.
type down func()

func (d down) Call(context.Context, api.Call, any) error {
	d()
	return &ftqueue.Error{Code: "unavailable", Reason: "NO_MAJORITY"}
}

func TestACancelledWaitForAResultIsNoOutage(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s := newSite(t, must(ftqueue.NewClient(ftqueue.Config{Caller: down(cancel)})))
	err := failure(s.task("square", square, keep).Result(ctx, s.client, 1))
	s.is(err, context.Canceled)
	s.equal(errors.Is(err, ftqueue.ErrUnavailable), false)
}

func TestASendWithATracingHookCanBeRepeated(t *testing.T) {
	s := onCluster(t)
	traces := 0
	s.client = must(ftqueue.NewClient(ftqueue.Config{Caller: s.client.API.Caller, OnSend: func(_ context.Context, job *ftqueue.NewJob) error {
		traces++
		for _, name := range []string{"traceparent", "baggage", "X-B3-SpanId", "trace", "tracestate"} {
			job.Headers[name] = fmt.Sprint(traces)
		}
		job.Headers["tenant"] = "acme"
		if job.IdempotencyKey() == "" {
			job.Headers["request"] = fmt.Sprint(traces)
		}
		return nil
	}}))
	task := s.task("square", square, ftqueue.Headers(map[string]string{"tracestate": "given"}))
	first := s.send(task, 1, ftqueue.IdempotencyKey(s.queue))
	again, err := task.Send(s.ctx, s.client, number{1}, ftqueue.IdempotencyKey(s.queue))
	s.equal([]any{again, err}, []any{first, nil})
	s.equal(s.job(first).Headers, map[string]string{"task": "square", "tenant": "acme", "tracestate": "given"})
	s.equal(s.job(s.send(task, 1)).Headers["traceparent"], "3")
}

func TestOptionsArrive(t *testing.T) {
	onBoth(t, func(s *site) {
		task, due := s.task("square", square, ftqueue.Priority(-3)), time.Unix(time.Now().Unix()+3600, 0)
		job := s.job(s.send(task, 1, ftqueue.DueTime(due), ftqueue.TTL(time.Hour), ftqueue.Group("ada"), ftqueue.Headers(map[string]string{"a": "b", "task": "other"})))
		s.equal([]any{job.State, job.Priority, job.DueTime, job.ExpireTime, job.Group}, []any{api.StateDelayed, int32(-3), due, due.Add(time.Hour), "ada"})
		s.equal(job.Headers, map[string]string{"a": "b", "task": "square"})

		long := ftqueue.Key(strings.Repeat("é", 60))
		first := s.send(task, 1, long, ftqueue.Replace())
		s.equal(s.send(task, 2, long), uint64(0))
		s.send(task, 3, long, ftqueue.Replace())
		s.equal(must(task.Status(s.ctx, s.client, first)).State, "gone")
		s.is(failure(ftqueue.NewTask[int]("number").Send(s.ctx, s.client, 7)), ftqueue.ErrInvalidRequest)
	})
}

func TestManyJobsAreSplitByCountAndSizeAndCanBeRepeated(t *testing.T) {
	onBoth(t, func(s *site) {
		args := make([]struct{ Text string }, 250)
		args[1].Text = strings.Repeat("<", 600_000)
		args[2] = args[1]
		task := ftqueue.NewTask[struct{ Text string }]("note", ftqueue.Queue(s.queue))
		for range 2 {
			ids := must(task.SendMany(s.ctx, s.client, args, ftqueue.IdempotencyKey(s.queue)))
			s.equal(ids[248:], []uint64{249, 250})
		}
	})
}

func TestAPrintedClientHidesItsToken(t *testing.T) {
	client := must(ftqueue.NewClient(ftqueue.Config{Token: "ftq_secret"}))
	if text := fmt.Sprintf("%v %+[1]v %#[1]v", client); strings.Contains(text, "secret") {
		t.Error(text)
	}
}
