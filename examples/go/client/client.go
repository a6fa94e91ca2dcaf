// Package client calls a cluster of FTQueue as docs/clients.md asks: it leaves a replica that fails or hangs, a repeated
// push counts once, and a worker renews its leases. Copy it into your program. ../README.md says how to build it.
package client

import (
	"context"
	"errors"
	"math/rand"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"example/ftqueue/v1/pb"
)

const (
	// While a call waits, its replica is probed this often, and has this long to answer. So one that hangs costs 2 s.
	// gRPC's keepalive is too slow for this: grpc-go pings at most every 10 s.
	probeTime = time.Second
	// The longest pause after all endpoints have failed.
	maxPause = time.Second
	// The deadline of one try. It must be longer than the wait of a Receive.
	tryTime = 30 * time.Second
)

// Client calls one replica until that fails, and then the next one. Goroutines can share it.
type Client struct {
	endpoints []*endpoint
	options   []grpc.DialOption

	mutex     sync.Mutex
	current   *connection
	index     int // of the current connection's endpoint
	closed    bool
	idleNames []*pb.RequestName
}

// Dial takes HOST:PORT of each replica, or one that stands for all of them. It does not wait for a connection. The options
// must choose the transport's security: grpc.WithInsecure(), or TLS and a token as in ../secure.go.
func Dial(endpoints []string, options ...grpc.DialOption) (*Client, error) {
	if len(endpoints) == 0 {
		return nil, errors.New("no endpoints")
	}
	c := &Client{options: options, index: random().Intn(len(endpoints))}
	for _, target := range endpoints {
		e := &endpoint{target: target}
		e.turn.Store(uint32(random().Int31()))
		c.endpoints = append(c.endpoints, e)
	}
	var err error
	if c.current, err = c.endpoints[c.index].connect(options); err != nil {
		return nil, err
	}
	return c, nil
}

// Close ends the connection.
func (c *Client) Close() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.closed = true
	c.current.Close()
}

// Call repeats try, at one replica after the other, until one answers or ctx ends. It returns the error of the last try.
// A try that fails may have been executed all the same, so use Call only for what is safe to repeat. Send items by Push.
func (c *Client) Call(ctx context.Context, try func(context.Context, pb.QueuesClient) error) error {
	pause := 50 * time.Millisecond
	for tries := 1; ; tries++ {
		replica := c.take()
		err := tryAt(ctx, replica, try)
		if !temporary(err) || ctx.Err() != nil && replica.connecting() {
			return err
		}
		// Also if ctx has ended. Otherwise calls with short deadlines would stay at a replica that hangs.
		if err := c.leave(replica); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return err
		}
		if tries%len(c.endpoints) != 0 {
			continue
		}
		// At random, so that clients that failed together do not return together.
		if !sleep(ctx, time.Duration(random().Int63n(int64(pause)))) {
			return err
		}
		if pause *= 2; pause > maxPause {
			pause = maxPause
		}
	}
}

// tryAt makes one try, and abandons it if the replica stops answering probes. A short deadline could not do that: it
// cannot tell a replica that hangs from a Receive that waits.
func tryAt(ctx context.Context, replica *connection, try func(context.Context, pb.QueuesClient) error) error {
	defer replica.calls.Done()
	ctx, cancel := context.WithTimeout(ctx, tryTime)
	defer cancel()
	var abandoned atomic.Bool
	go func() {
		for sleep(ctx, probeTime) {
			if !replica.connecting() && !serves(ctx, replica) && ctx.Err() == nil {
				abandoned.Store(true)
				cancel()
			}
		}
	}()
	err := try(ctx, pb.NewQueuesClient(replica))
	if err != nil && abandoned.Load() {
		return status.Errorf(codes.Unavailable, "%s does not serve", replica.Target())
	}
	return err
}

func serves(ctx context.Context, replica *connection) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	answer, err := health.NewHealthClient(replica).Check(ctx, &health.HealthCheckRequest{Service: "ftqueue.v1.FTQueue"})
	return err == nil && answer.Status == health.HealthCheckResponse_SERVING
}

// temporary reports whether another replica, or a later try, can do better.
func temporary(err error) bool {
	code, reason := status.Code(err), Reason(err)
	// During an upgrade, some replicas do not know the new calls yet.
	return code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.Unimplemented ||
		reason == "OVERLOADED" || reason == "STORAGE_FULL"
}

// Reason returns the reason of a replica's error, such as "ITEMS_FULL", or "" for other errors. See docs/errors.md.
func Reason(err error) string {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Domain == "ftqueue.v1" {
			return info.Reason
		}
	}
	return ""
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// Before Go 1.20, the global generator gives every process the same numbers.
func random() *rand.Rand {
	return rand.New(rand.NewSource(time.Now().UnixNano()))
}
