// Sends an item to a secured cluster. FTQUEUE_TLS_CA and FTQUEUE_TOKEN_FILE name its CA and the caller's token.
//
// README.md says how to build it.
//
//	go run . mail 'to ada' 127.0.0.1:7001
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"example/ftqueue/v1/pb"
)

// tokenFile is read for each call, so the token can be replaced while the program runs.
type tokenFile string

func (path tokenFile) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	token, err := os.ReadFile(string(path))
	return map[string]string{"authorization": "Bearer " + strings.Trim(string(token), "\ufeff \r\n")}, err
}

func (tokenFile) RequireTransportSecurity() bool { return true }

func send(queue, body, endpoint string) error {
	tls, err := credentials.NewClientTLSFromFile(os.Getenv("FTQUEUE_TLS_CA"), "")
	if err != nil {
		return err
	}
	token := tokenFile(os.Getenv("FTQUEUE_TOKEN_FILE"))
	connection, err := grpc.Dial(endpoint, grpc.WithTransportCredentials(tls), grpc.WithPerRPCCredentials(token))
	if err != nil {
		return err
	}
	defer connection.Close()

	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	request := &pb.PushRequest{Queue: queue, Items: []*pb.NewItem{{Body: []byte(body)}}}
	answer, err := pb.NewQueuesClient(connection).Push(ctx, request)
	if err != nil {
		return err
	}
	fmt.Println(answer.Ids[0])
	return nil
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: secure QUEUE BODY HOST:PORT")
	}
	if err := send(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		log.Fatal(err)
	}
}
