// Works on the items of a queue, four at a time. At Ctrl-C or SIGTERM, it finishes its jobs and exits.
//
//	go run ./worker reports 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"example/client"
	"example/ftqueue/v1/pb"
)

const parallel = 4

// handle stands for your job. A body is a name and how long the job takes, such as "report-7 2s".
func handle(ctx context.Context, item *pb.Item) error {
	name, text, _ := strings.Cut(string(item.Body), " ")
	duration, err := time.ParseDuration(text)
	if err != nil {
		return err
	}
	fmt.Println("started", name)
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(duration):
		fmt.Println("finished", name)
		return nil
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: worker QUEUE HOST:PORT,...")
	}
	cluster, err := client.Dial(strings.Split(os.Args[2], ","), grpc.WithInsecure())
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()

	stop, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// From the first signal on, a second one ends the program at once.
	go func() {
		<-stop.Done()
		cancel()
	}()

	ended := make(chan error)
	for i := 0; i < parallel; i++ {
		go func() { ended <- cluster.Work(stop, os.Args[1], handle) }()
	}
	var refusal error
	for i := 0; i < parallel; i++ {
		if err := <-ended; err != nil {
			refusal = err
			cancel()
		}
	}
	if refusal != nil {
		log.Fatal(refusal)
	}
}
