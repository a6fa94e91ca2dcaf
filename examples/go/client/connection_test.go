package client

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"example/ftqueue/v1/pb"
)

// resolveAll gives every name the addresses 127.0.0.1 to 127.0.0.3, by a name server in this process.
func resolveAll(t *testing.T) {
	before := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = before })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answerQuery(server)
		return client, nil
	}}
}

func answerQuery(conn net.Conn) {
	defer conn.Close()
	var length uint16
	binary.Read(conn, binary.BigEndian, &length)
	query := make([]byte, length)
	if _, err := io.ReadFull(conn, query); err != nil || length == 0 {
		return
	}
	// A header of 12 bytes, the name, and two bytes each for type and class.
	end := 12
	for query[end] != 0 {
		end += 1 + int(query[end])
	}
	answer := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[12:end+5]...)
	for last := byte(1); last <= 3 && query[end+2] == 1; last++ {
		answer[7]++
		answer = append(answer, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, last)
	}
	conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...))
}

// partition cuts off the first replicas that are called.
type partition struct {
	mutex sync.Mutex
	size  int
	cut   map[string]bool
	hangs bool
}

func (p *partition) push(ctx context.Context, replica string) (*pb.PushResponse, error) {
	p.mutex.Lock()
	if len(p.cut) < p.size {
		p.cut[replica] = true
	}
	cut := p.cut[replica]
	p.mutex.Unlock()
	if !cut {
		return &pb.PushResponse{Ids: []uint64{1}}, nil
	}
	if p.hangs {
		<-ctx.Done()
	}
	return nil, status.Error(codes.Unavailable, "no majority")
}

// member is a replica. Without an address it is a load balancer, which has another replica for each connection.
type member struct {
	pb.UnimplementedQueuesServer
	partition *partition
	address   string
}

func (m member) Push(ctx context.Context, _ *pb.PushRequest) (*pb.PushResponse, error) {
	if caller, _ := peer.FromContext(ctx); m.address == "" {
		return m.partition.push(ctx, caller.Addr.String())
	}
	return m.partition.push(ctx, m.address)
}

// behindOneName starts three replicas on one port, and returns their endpoint.
func behindOneName(t *testing.T, p *partition) string {
	resolveAll(t)
	_, port, _ := net.SplitHostPort(serve(t, member{partition: p, address: "127.0.0.1"}))
	for _, address := range []string{"127.0.0.2", "127.0.0.3"} {
		serveAt(t, net.JoinHostPort(address, port), member{partition: p, address: address})
	}
	return net.JoinHostPort("replicas.test", port)
}

// pushes repeats a push with this timeout until it succeeds.
func pushes(t *testing.T, endpoint string, timeout time.Duration) {
	cluster, err := Dial([]string{endpoint}, grpc.WithInsecure())
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	for begun := time.Now(); time.Since(begun) < 30*time.Second; {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		_, err = cluster.Push(ctx, "q", &pb.NewItem{})
		cancel()
		if err == nil {
			return
		}
	}
	t.Fatalf("the client stays at a replica that is cut off: %v", err)
}

func TestOneNameLeadsToEachOfItsReplicas(t *testing.T) {
	pushes(t, behindOneName(t, &partition{size: 2, cut: map[string]bool{}}), 30*time.Second)
}

func TestAReplicaThatHangsIsLeft(t *testing.T) {
	// The second timeout ends each call before its first probe.
	for _, timeout := range []time.Duration{30 * time.Second, probeTime / 2} {
		pushes(t, behindOneName(t, &partition{size: 1, cut: map[string]bool{}, hangs: true}), timeout)
	}
}

func TestALoadBalancerGetsANewConnection(t *testing.T) {
	pushes(t, serve(t, member{partition: &partition{size: 2, cut: map[string]bool{}}}), 30*time.Second)
}
