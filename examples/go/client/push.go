package client

import (
	"context"
	"crypto/rand"
	"encoding/hex"

	"google.golang.org/protobuf/proto"

	"example/ftqueue/v1/pb"
)

// Push adds 1 to 100 items to a queue, all or none, and returns their ids. It tries until ctx ends. However many tries
// that takes, the items are added once. After an error they may have been added: another Push could double them.
// An item that is skipped because of its key has the id 0.
func (c *Client) Push(ctx context.Context, queue string, items ...*pb.NewItem) ([]uint64, error) {
	items = withBodies(items)
	for {
		name, err := c.takeName()
		if err != nil {
			return nil, err
		}
		var ids []uint64
		tries := 0
		err = c.Call(ctx, func(ctx context.Context, queues pb.QueuesClient) (err error) {
			tries++
			ids, err = push(ctx, queues, name, queue, items)
			return err
		})
		if err == nil {
			c.keepName(&pb.RequestName{Client: name.Client, Number: name.Number + 1})
			return ids, nil
		}
		// The replicas forget clients that have long been idle. A request that was sent only once was then not executed.
		if Reason(err) != "REQUEST_FORGOTTEN" || tries > 1 {
			return nil, err
		}
	}
}

// withBodies moves each item's text to its body. A replica of release 0.3.0 would ignore the text, and store an empty body.
func withBodies(items []*pb.NewItem) []*pb.NewItem {
	var moved []*pb.NewItem
	for _, item := range items {
		if item.GetText() != "" && len(item.Body) == 0 {
			item = proto.Clone(item).(*pb.NewItem)
			item.Body, item.Text = []byte(item.Text), ""
		}
		moved = append(moved, item)
	}
	return moved
}

// push makes one try. A replica of release 0.2.0 would take a Push and ignore the items' options. It refuses a Commit.
func push(ctx context.Context, queues pb.QueuesClient, name *pb.RequestName, queue string, items []*pb.NewItem) ([]uint64, error) {
	for _, item := range items {
		if !proto.Equal(item, &pb.NewItem{Body: item.GetBody(), Headers: item.GetHeaders()}) {
			answer, err := queues.Commit(ctx, &pb.CommitRequest{Pushes: []*pb.Batch{{Queue: queue, Items: items}}, Request: name})
			return answer.GetIds(), err
		}
	}
	answer, err := queues.Push(ctx, &pb.PushRequest{Queue: queue, Items: items, Request: name})
	return answer.GetIds(), err
}

// takeName returns a name that no other request has. Each random client has one request in flight, and is dropped if
// that fails. This keeps all rules for the numbers of requests without counting.
func (c *Client) takeName() (*pb.RequestName, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if last := len(c.idleNames) - 1; last >= 0 {
		name := c.idleNames[last]
		c.idleNames = c.idleNames[:last]
		return name, nil
	}
	var bits [16]byte
	if _, err := rand.Read(bits[:]); err != nil {
		return nil, err
	}
	return &pb.RequestName{Client: hex.EncodeToString(bits[:]), Number: 1}, nil
}

func (c *Client) keepName(name *pb.RequestName) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.idleNames = append(c.idleNames, name)
}
