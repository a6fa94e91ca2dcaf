// It makes the calls of tests/scripted/go/test_fakes.py on the fake. That file describes the lines.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"reflect"
	"time"

	"ftqueue"
	"ftqueue/ftqueuetest"
	"ftqueue/internal/wire"
)

func main() {
	fake := ftqueuetest.New(nil)
	for in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); ; {
		var order struct {
			Method  string
			Bytes   []byte
			Seconds float64
		}
		if err := in.Decode(&order); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		response := map[string]any{}
		switch order.Method {
		case "reset":
			fake = ftqueuetest.New(nil)
		case "advance":
			fake.Advance(time.Duration(order.Seconds * float64(time.Second)))
		default:
			response = call(fake.Client, order.Method, order.Bytes)
		}
		if err := out.Encode(response); err != nil {
			log.Fatal(err)
		}
	}
}

func call(client *ftqueue.Client, name string, data []byte) map[string]any {
	method := reflect.ValueOf(client.API).MethodByName(name)
	request := reflect.New(method.Type().In(1))
	if err := wire.Unmarshal(data, request.Interface()); err != nil {
		log.Fatal(err)
	}
	results := method.Call([]reflect.Value{reflect.ValueOf(context.Background()), request.Elem()})
	if err, failed := results[1].Interface().(*ftqueue.Error); failed {
		return map[string]any{"reason": err.Reason, "message": err.Message}
	}
	return map[string]any{"bytes": wire.Marshal(results[0].Interface())}
}
