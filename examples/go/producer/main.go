// Sends each line of its standard input as an item, and prints the item's id.
//
//	echo 'report-7 2s' | go run ./producer reports 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"

	"example/client"
	"example/ftqueue/v1/pb"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: producer QUEUE HOST:PORT,...")
	}
	cluster, err := client.Dial(strings.Split(os.Args[2], ","), grpc.WithInsecure())
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()

	lines := bufio.NewScanner(os.Stdin)
	// A body has at most 1 MiB, and a line ends with up to two more bytes.
	lines.Buffer(nil, 1<<20+2)
	for lines.Scan() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		ids, err := cluster.Push(ctx, os.Args[1], &pb.NewItem{Body: []byte(lines.Text())})
		cancel()
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(ids[0])
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
