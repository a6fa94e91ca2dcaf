package client

import (
	"context"
	"fmt"
	"net"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
)

// How long a replica has to accept a connection, with the lookup of its name and TLS.
const connectTime = 5 * time.Second

// endpoint is a HOST:PORT. It can stand for several replicas: a name with many addresses, or a load balancer.
type endpoint struct {
	target string
	turn   atomic.Uint32
}

// connection leads to one replica.
type connection struct {
	*grpc.ClientConn
	calls sync.WaitGroup
}

// connect does not wait for the connection.
func (e *endpoint) connect(options []grpc.DialOption) (*connection, error) {
	params := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: connectTime}
	own := []grpc.DialOption{grpc.WithConnectParams(params), grpc.WithContextDialer(e.dial)}
	conn, err := grpc.Dial(e.target, append(own, options...)...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e.target, err)
	}
	return &connection{ClientConn: conn}, nil
}

// dial looks the name up, and tries its addresses in turn. gRPC's own dialer always begins with the first address, so it
// would return to a replica that accepts connections but cannot serve.
func (e *endpoint) dial(ctx context.Context, target string) (conn net.Conn, err error) {
	host, port, err := net.SplitHostPort(target)
	if err != nil {
		return nil, err
	}
	addresses, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	// Name servers shuffle their answers.
	sort.Strings(addresses)
	// A machine that is off neither accepts nor refuses. It must not use up connectTime.
	dialer := net.Dialer{Timeout: probeTime}
	for range addresses {
		address := addresses[e.turn.Add(1)%uint32(len(addresses))]
		conn, err = dialer.DialContext(ctx, "tcp", net.JoinHostPort(address, port))
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return conn, err
}

// connecting lasts for at most connectTime. Then gRPC fails the calls that wait.
func (c *connection) connecting() bool {
	return c.GetState() == connectivity.Connecting
}

// take returns the current connection. Call its calls.Done afterwards.
func (c *Client) take() *connection {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.current.calls.Add(1)
	return c.current
}

// leave replaces a connection that has failed by a new one to the next endpoint. To keep it for later would not do: only a
// new connection reaches another replica behind the same endpoint.
func (c *Client) leave(failed *connection) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	// Calls that fail together move on by one replica, not by one each.
	if c.current != failed || c.closed {
		return nil
	}
	c.index = (c.index + 1) % len(c.endpoints)
	next, err := c.endpoints[c.index].connect(c.options)
	if err != nil {
		return err
	}
	c.current = next
	go func() {
		// Other calls can still succeed there, such as a Receive that waits at an overloaded replica.
		failed.calls.Wait()
		failed.Close()
	}()
	return nil
}
