package ftqueue_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/ftqueuetest"
)

type number struct {
	N int `json:"n"`
}

// A site is a queue of one test, with a worker.
type site struct {
	*testing.T
	ctx    context.Context
	client *ftqueue.Client
	worker *ftqueue.Worker
	queue  string
	log    logBuffer
}

// A logBuffer can be read while its worker runs.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func newSite(t *testing.T, client *ftqueue.Client) *site {
	t.Parallel()
	return siteOf(t, client)
}

func siteOf(t *testing.T, client *ftqueue.Client) *site {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	s := &site{T: t, ctx: ctx, client: client, queue: rand.Text()}
	s.configure(ftqueue.WorkerConfig{})
	return s
}

func endpoint(t *testing.T) string {
	if os.Getenv("FTQ_TEST_ENDPOINT") == "" {
		t.Skip("set FTQ_TEST_ENDPOINT to a replica that tests can fill")
	}
	return os.Getenv("FTQ_TEST_ENDPOINT")
}

// connect is patient, so that a busy machine causes no failover.
func connect(t *testing.T, endpoints ...string) *ftqueue.Client {
	client := must(ftqueue.NewClient(ftqueue.Config{Endpoints: endpoints, Timeout: time.Minute, FailoverAfter: time.Minute}))
	t.Cleanup(client.Close)
	return client
}

func onCluster(t *testing.T) *site { return newSite(t, connect(t, endpoint(t))) }

// A proxy lets a test change or refuse the requests to a fake.
type proxy struct {
	*ftqueuetest.Fake
	hook func(request any) error
}

func (p *proxy) intercept(hook func(request any) error) { p.hook = hook }

func (p *proxy) Call(ctx context.Context, call api.Call, response any) error {
	if err := p.hook(call.Request); err != nil {
		return err
	}
	return p.Fake.Call(ctx, call, response)
}

func onFake(t *testing.T) (*site, *proxy) {
	// This comes first, so that no process runs for a test that waits for its turn.
	t.Parallel()
	fake := &proxy{ftqueuetest.New(t), func(any) error { return nil }}
	return siteOf(t, must(ftqueue.NewClient(ftqueue.Config{Caller: fake}))), fake
}

// onBoth also covers what a fake lacks: the client's connection, and a clock that runs.
func onBoth(t *testing.T, test func(*site)) {
	t.Parallel()
	t.Run("fake", func(t *testing.T) { s, _ := onFake(t); test(s) })
	t.Run("cluster", func(t *testing.T) { test(onCluster(t)) })
}

// with returns another program of the same site, whose client has these settings.
func (s *site) with(config ftqueue.Config) *site {
	config.Caller = s.client.API.Caller
	other := &site{T: s.T, ctx: s.ctx, client: must(ftqueue.NewClient(config)), queue: s.queue}
	other.configure(ftqueue.WorkerConfig{})
	return other
}

// deploy returns another program of the site's app.
func (s *site) deploy() *site { return s.with(ftqueue.Config{App: s.queue}) }

// bubble runs a test in a time that passes at once. It begins now, as the clock of a fake does, and not in 2000.
func bubble(t *testing.T, test func(*testing.T)) {
	now := time.Now().Round(0)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now))
		test(t)
	})
}

// inBubble runs a test on a fake, in a bubble.
func inBubble(t *testing.T, test func(*site, *proxy)) {
	bubble(t, func(t *testing.T) {
		fake := &proxy{ftqueuetest.New(t), func(any) error { return nil }}
		s := &site{T: t, ctx: t.Context(), client: must(ftqueue.NewClient(ftqueue.Config{Caller: fake})), queue: "q"}
		s.configure(ftqueue.WorkerConfig{})
		test(s, fake)
	})
}

// start is for a bubble. It returns once the worker is idle.
func (s *site) start() (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var running sync.WaitGroup
	running.Go(func() { s.is(s.worker.Run(ctx), nil) })
	synctest.Wait()
	stop = func() { cancel(); running.Wait() }
	s.Cleanup(stop)
	return stop
}

func (s *site) settings() api.Queue {
	return must(s.client.API.GetQueue(s.ctx, api.GetQueueRequest{Queue: s.queue})).Queue
}

func (s *site) configure(config ftqueue.WorkerConfig) {
	config.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(s.Output(), &s.log), nil))
	s.worker = ftqueue.NewWorker(s.client, config)
}

type task = ftqueue.ResultTask[number, int]

func (s *site) task(name string, function func(context.Context, *ftqueue.Job, int) (int, error), options ...ftqueue.TaskOption) task {
	t := ftqueue.NewResultTask[number, int](name, ftqueue.Queue(s.queue)).Using(options...)
	t.Handle(s.worker, func(ctx context.Context, job *ftqueue.Job, args number) (int, error) {
		return function(ctx, job, args.N)
	})
	return t
}

func (s *site) send(t task, n int, options ...ftqueue.Option) uint64 {
	return must(t.Send(s.ctx, s.client, number{n}, options...))
}

func (s *site) drain() {
	s.Helper()
	s.is(errors.Join(s.worker.RunUntilEmpty(s.ctx), s.ctx.Err()), nil)
}

func (s *site) job(id uint64) api.Item {
	return must(s.client.API.GetItem(s.ctx, api.GetItemRequest{Queue: s.queue, ID: &id})).Item
}

func (s *site) equal(got, want any) {
	s.Helper()
	if !reflect.DeepEqual(got, want) {
		s.Errorf("got %+v, want %+v", got, want)
	}
}

func (s *site) is(err, want error) {
	s.Helper()
	if !errors.Is(err, want) {
		s.Errorf("got %v, want %v", err, want)
	}
}

func (s *site) isDead(id uint64, text string) {
	s.Helper()
	if job := s.job(id); job.State != api.StateDead || !strings.Contains(job.LastError, text) {
		s.Errorf("the job has state %d and the error %q, but should be dead with %q", job.State, job.LastError, text)
	}
}

// isOffered checks that the job comes again later, and has spent no attempt.
func (s *site) isOffered(id uint64, text string) {
	s.Helper()
	job := s.job(id)
	s.equal([]any{job.State, job.Attempts}, []any{api.StateDelayed, uint32(0)})
	s.has(job.LastError, text)
}

func (s *site) has(text, part string) {
	s.Helper()
	if !strings.Contains(text, part) {
		s.Errorf("%q lacks %q", text, part)
	}
}

const day = 24 * time.Hour

var keep = ftqueue.KeepResult(time.Hour)

// square rejects a negative number.
func square(_ context.Context, _ *ftqueue.Job, n int) (int, error) {
	if n < 0 {
		return 0, ftqueue.Reject(errors.New("negative"))
	}
	return n * n, nil
}

func numbers(count int) (list []number) {
	for n := range count {
		list = append(list, number{n})
	}
	return list
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func failure[T any](_ T, err error) error { return err }
