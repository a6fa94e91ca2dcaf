package client

import (
	"context"
	"fmt"
	"log"
	"runtime/debug"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"example/ftqueue/v1/pb"
)

const (
	receiveWait = 20 * time.Second
	// How long a worker tries to report the end of a job. If it cannot, the job runs again.
	reportTime = time.Minute
	// The replicas keep this much of an error, and refuse a request of more than 64 KiB.
	maxErrorBytes = 1000
)

// Handler does the job of an item. An error or a panic gives the item back for another attempt. A job can run more than
// once, so it must be idempotent. ctx ends if the lease is lost: another worker may have the item by then.
type Handler func(ctx context.Context, item *pb.Item) error

// Work does the jobs of a queue, one at a time. Call it from several goroutines for more. When stop ends, it finishes its
// job and returns nil. It waits out any outage, and returns an error only if it is refused, as for a missing right.
func (c *Client) Work(stop context.Context, queue string, handle Handler) error {
	// One item: the lease of a second one would run while it waits here.
	request := &pb.ReceiveRequest{Queues: []string{queue}, MaxItems: 1, Wait: durationpb.New(receiveWait)}
	for stop.Err() == nil {
		var answer *pb.ReceiveResponse
		// With a limit, so that an outage shows in the log.
		ctx, cancel := context.WithTimeout(stop, tryTime)
		err := c.Call(ctx, func(ctx context.Context, queues pb.QueuesClient) (err error) {
			answer, err = queues.Receive(ctx, request)
			return err
		})
		cancel()
		switch {
		case err == nil:
			for _, item := range answer.Items {
				c.report(item, c.run(item, handle))
			}
		case stop.Err() != nil:
		case temporary(err):
			log.Printf("cannot receive from %s, trying again: %v", queue, err)
		default:
			return err
		}
	}
	return nil
}

// run does one job, and renews its lease meanwhile.
func (c *Client) run(item *pb.Item, handle Handler) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		c.renew(ctx, item)
		cancel()
	}()
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
	}()
	return handle(ctx, item)
}

// renew returns when ctx ends or the lease is lost. It does not give up in an outage, because leases stand still while
// the cluster is down.
func (c *Client) renew(ctx context.Context, item *pb.Item) {
	// After a third of the lease, which leaves time to find another replica.
	interval := item.TimeLeft.AsDuration() / 3
	if interval < 300*time.Millisecond {
		interval = 300 * time.Millisecond
	}
	for sleep(ctx, interval) {
		var answer *pb.RenewResponse
		err := c.Call(ctx, func(ctx context.Context, queues pb.QueuesClient) (err error) {
			answer, err = queues.Renew(ctx, &pb.RenewRequest{Leases: []uint64{item.Lease}})
			return err
		})
		switch {
		case ctx.Err() != nil:
		case err != nil:
			log.Printf("cannot renew the lease of item %d: %v", item.Id, err)
		case len(answer.Lost) > 0:
			log.Printf("the lease of item %d is lost: stopping its job", item.Id)
			return
		}
	}
}

// report acks the item, or gives it back if its job has failed. Both are safe to repeat. It ignores the answer's lost
// leases, because a repeated call finds the lease lost that its first try has ended.
func (c *Client) report(item *pb.Item, failure error) {
	// Not the worker's context: a job that ends during a shutdown must be reported too.
	ctx, cancel := context.WithTimeout(context.Background(), reportTime)
	defer cancel()
	leases := []uint64{item.Lease}
	err := c.Call(ctx, func(ctx context.Context, queues pb.QueuesClient) (err error) {
		if failure == nil {
			_, err = queues.Ack(ctx, &pb.AckRequest{Leases: leases})
		} else {
			_, err = queues.Release(ctx, &pb.ReleaseRequest{Leases: leases, Error: errorText(failure)})
		}
		return err
	})
	if failure != nil {
		log.Printf("item %d failed: %q", item.Id, failure)
	}
	if err != nil {
		log.Printf("cannot report the end of item %d, so it can run again: %v", item.Id, err)
	}
}

// errorText is short, and valid UTF-8 as protobuf demands.
func errorText(err error) string {
	text := err.Error()
	if len(text) > maxErrorBytes {
		text = text[:maxErrorBytes]
	}
	return strings.ToValidUTF8(text, "?")
}
