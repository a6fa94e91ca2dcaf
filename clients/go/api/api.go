// Package api has every call and message of the service Queues. Reach it through the field API of a client.
//
// A pointer is nil if its field is not set. Set one with new, as in new(time.Minute). Messages gain fields with new
// releases, so name the fields in literals. The API calls a job an item.
package api

import (
	"context"
	"reflect"
	"strconv"
)

// Client has a method for each call.
type Client struct{ Caller Caller }

// A Caller executes calls: on a cluster, or on a fake.
type Caller interface {
	// Call fills the message to which response points.
	Call(ctx context.Context, call Call, response any) error
}

// A Call is a request, and what the protos say about it.
type Call struct {
	// Path is "/SERVICE/METHOD".
	Path string
	// Request points to a shallow copy of the message.
	Request any
	// Name points to the request's idempotency key, if it can have one. The Caller sets one that is missing.
	Name **RequestName
	// Repeatable is whether another try can follow one whose outcome is unknown.
	Repeatable bool
}

func invoke[Response any](ctx context.Context, client Client, call Call) (*Response, error) {
	response := new(Response)
	if err := client.Caller.Call(ctx, call, response); err != nil {
		return nil, err
	}
	return response, nil
}

func word[Enum ~int32](value Enum, words map[Enum]string) string {
	if known, ok := words[value]; ok {
		return known
	}
	return strconv.Itoa(int(value))
}

func isSet(field any) bool {
	value := reflect.ValueOf(field)
	return !value.IsZero() && (value.Kind() != reflect.Slice || value.Len() > 0)
}
