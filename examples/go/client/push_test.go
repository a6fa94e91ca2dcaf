package client

import (
	"context"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"

	"example/ftqueue/v1/pb"
)

// oldReplica is of release 0.2.0: it has no Commit, and takes any Push.
type oldReplica struct{ pb.UnimplementedQueuesServer }

func (oldReplica) Push(context.Context, *pb.PushRequest) (*pb.PushResponse, error) {
	return &pb.PushResponse{Ids: []uint64{1}}, nil
}

type newReplica struct{ oldReplica }

func (newReplica) Commit(context.Context, *pb.CommitRequest) (*pb.CommitResponse, error) {
	return &pb.CommitResponse{Ids: []uint64{2}}, nil
}

func serve(t *testing.T, replica pb.QueuesServer) string {
	return serveAt(t, "127.0.0.1:0", replica)
}

func serveAt(t *testing.T, address string, replica pb.QueuesServer) string {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterQueuesServer(server, replica)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

func TestAnOldReplicaNeverSwallowsOptions(t *testing.T) {
	cluster, err := Dial([]string{serve(t, oldReplica{}), serve(t, newReplica{})}, grpc.WithInsecure())
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	for want, item := range map[uint64]*pb.NewItem{1: {Body: []byte("plain")}, 2: {Key: "once"}} {
		if cluster.index != 0 {
			cluster.leave(cluster.current)
		}
		if ids, err := cluster.Push(ctx, "q", item); err != nil || ids[0] != want {
			t.Errorf("%v: got %v and %v, want the id %d", item, ids, err, want)
		}
	}
}

// textless is of release 0.3.0. It answers the length of the body that it would store.
type textless struct{ pb.UnimplementedQueuesServer }

func (textless) Push(_ context.Context, request *pb.PushRequest) (*pb.PushResponse, error) {
	return &pb.PushResponse{Ids: []uint64{uint64(len(request.Items[0].Body))}}, nil
}

func (r textless) Commit(ctx context.Context, request *pb.CommitRequest) (*pb.CommitResponse, error) {
	answer, err := r.Push(ctx, &pb.PushRequest{Items: request.Pushes[0].Items})
	return &pb.CommitResponse{Ids: answer.Ids}, err
}

func TestAnOldReplicaNeverSwallowsText(t *testing.T) {
	cluster, err := Dial([]string{serve(t, textless{})}, grpc.WithInsecure())
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	item := &pb.NewItem{Text: "hello"}
	if lengths, err := cluster.Push(ctx, "q", item); err != nil || lengths[0] != 5 || item.Text != "hello" {
		t.Errorf("%v: got %v and %v, want a body of 5 bytes", item, lengths, err)
	}
}
