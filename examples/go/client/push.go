package client

import (
	"context"
	"crypto/rand"
	"encoding/hex"

	"example/ftqueue/v1/pb"
)

// Push adds 1 to 100 items to a queue, all or none, and returns their ids. It tries until ctx ends. However many tries
// that takes, the items are added once. After an error they may have been added: another Push could double them.
func (c *Client) Push(ctx context.Context, queue string, items ...*pb.NewItem) ([]uint64, error) {
	for {
		name, err := c.takeName()
		if err != nil {
			return nil, err
		}
		var answer *pb.PushResponse
		tries := 0
		err = c.Call(ctx, func(ctx context.Context, queues pb.QueuesClient) (err error) {
			tries++
			answer, err = queues.Push(ctx, &pb.PushRequest{Queue: queue, Items: items, Request: name})
			return err
		})
		if err == nil {
			c.keepName(&pb.RequestName{Client: name.Client, Number: name.Number + 1})
			return answer.Ids, nil
		}
		// The replicas forget clients that have long been idle. A request that was sent only once was then not executed.
		if Reason(err) != "REQUEST_FORGOTTEN" || tries > 1 {
			return nil, err
		}
	}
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
