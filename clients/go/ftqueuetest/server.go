package ftqueuetest

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/internal/version"
	"ftqueue/internal/wire"
)

const install = "install the program ftqueue " + version.Release + " or later, from a release or with `cargo install --locked --path .` " +
	"in FTQueue's repository. Put it in PATH, or set FTQUEUE_BINARY to its path"

// A server is a process of `ftqueue test-server`. No goroutine waits for it between calls: that would stop the clock of testing/synctest.
type server struct {
	address string
	stderr  *os.File
}

func start(t testing.TB) (s server, err error) {
	if s.stderr, err = os.CreateTemp("", "ftqueue-stderr-"); err != nil {
		return s, err
	}
	_ = os.Remove(s.stderr.Name())
	t.Cleanup(func() { _ = s.stderr.Close() })
	program := exec.Command(cmp.Or(os.Getenv("FTQUEUE_BINARY"), "ftqueue"), "test-server", "--stop-with-stdin")
	program.Stderr = s.stderr
	stdin, inErr := program.StdinPipe()
	stdout, outErr := program.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return s, err
	}
	if err := program.Start(); err != nil {
		return s, err
	}
	t.Cleanup(func() {
		_ = stdin.Close()
		go func() { _ = program.Wait() }()
	})
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		return s, s.failure(fmt.Errorf("%s has ended without an address", program))
	}
	s.address = strings.TrimSpace(line)
	return s, s.call("/ftqueue.v1.Queues/CheckRelease", &api.CheckReleaseRequest{Release: version.Release}, new(api.CheckReleaseResponse))
}

// call speaks Connect over HTTP/1.1. Unlike a client, it reads no FTQUEUE_* variable and makes no second try.
func (s server) call(path string, request, response any) error {
	reply, body, err := s.post(path, wire.Marshal(request))
	if err != nil {
		// It is no ErrUnavailable, because a worker would wait for the end of that outage.
		return s.failure(fmt.Errorf("the test server does not respond: %w", err))
	}
	if reply.StatusCode == http.StatusOK {
		return wire.Unmarshal(body, response)
	}
	refusal := &ftqueue.Error{Outcome: ftqueue.OutcomeNotExecuted}
	if err := json.Unmarshal(body, refusal); err != nil {
		return s.failure(fmt.Errorf("the test server responds with %s: %.100q", reply.Status, body))
	}
	if delete(refusal.Metadata, "outcome"); refusal.Metadata["sequence"] != "" {
		refusal.Outcome = ftqueue.OutcomeExecuted
	}
	return refusal
}

func (s server) post(path string, body []byte) (*http.Response, []byte, error) {
	request, err := http.NewRequest(http.MethodPost, "http://"+s.address+path, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	request.Header.Set("Content-Type", "application/proto")
	conn, err := net.Dial("tcp", s.address)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = conn.Close() }()
	// After a plain close the port stays taken for a while, and a long test could use them all.
	_ = conn.(*net.TCPConn).SetLinger(0)
	// The server refuses a request that is too long before its end, so its response can follow a failed write.
	_ = request.Write(conn)
	reply, err := http.ReadResponse(bufio.NewReader(conn), request)
	if err == nil {
		body, err = io.ReadAll(reply.Body)
	}
	return reply, body, err
}

// failure adds what the program has said.
func (s server) failure(err error) error {
	said, _ := io.ReadAll(io.NewSectionReader(s.stderr, 0, 64<<10))
	return fmt.Errorf("%w; its stderr: %s", err, cmp.Or(strings.TrimSpace(string(said)), "(empty)"))
}

// The messages of proto/ftqueue/v1/testing.proto, as far as they are used. The package api omits them, because no cluster has them.
type (
	advanceRequest struct {
		By         *time.Duration `wire:"1"`
		UntilReady []string       `wire:"2"`
	}
	advanceResponse struct {
		Passed time.Duration `wire:"1"`
	}
	listJobsRequest struct {
		PageToken string `wire:"1"`
	}
	listJobsResponse struct {
		Jobs          []listedJob `wire:"1"`
		NextPageToken string      `wire:"2"`
	}
	listedJob struct {
		api.Item `wire:"1"`
		End      int32 `wire:"2"`
	}
)

// Values of listedJob.End.
const stillThere, published = 0, 4

// listJobs returns all jobs and events so far.
func (s server) listJobs() (jobs []listedJob, err error) {
	for request := new(listJobsRequest); ; {
		var page listJobsResponse
		err := s.call("/ftqueue.v1.Testing/ListJobs", request, &page)
		if jobs, request.PageToken = append(jobs, page.Jobs...), page.NextPageToken; err != nil || page.NextPageToken == "" {
			return jobs, err
		}
	}
}
