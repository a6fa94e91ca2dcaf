// Two applications of the Go module 0.6.0: "plain" has no Defaults, and "switched" has them.
//
// With that module, `begin` leaves their work half done. With this one, `finish` must complete it, and repeat nothing.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"reflect"
	"time"

	"ftqueue"
	"ftqueue/api"
)

var begins = os.Args[1] == "begin"

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancel()
	for _, name := range []string{"plain", "switched"} {
		if app := newApp(name); begins {
			app.begin(ctx)
		} else {
			app.finish(ctx)
		}
	}
	fmt.Println("ok")
}

func (a *app) begin(ctx context.Context) {
	a.client.API.Caller = ageless{a.client.API.Caller}
	policy := api.Policy{MaxLeased: new(uint32(4))}
	reflect.ValueOf(&policy).Elem().FieldByName("PrivateResults").Set(reflect.ValueOf(new(true)))
	a.worker.SetQueue(api.SetQueueRequest{Queue: a.name, Policy: &policy})
	a.declare("old")
	a.sendAll(ctx)
	must(approval.Send(ctx, a.client, a.order.ByKey("7"), "early"))
	check(a.worker.RunUntilEmpty(ctx))
}

// sendAll returns the same ids at a repeat.
func (a *app) sendAll(ctx context.Context) []uint64 {
	pages := func(yield func(ftqueue.NewJob) bool) {
		for n := 0; n < 5 && yield(a.page.With(page{N: n}, ftqueue.Key(fmt.Sprint("page-", n)))); n++ {
		}
	}
	once := ftqueue.IdempotencyKey(a.name)
	return must(a.client.Send(ctx,
		a.quote.With(none{}, ftqueue.Key("quote"), once),
		a.order.With(order{Customer: largeID}, ftqueue.Key("7"), once),
		a.sum.With(none{}, once),
		a.twins.With(none{}, ftqueue.Key("twins"), once),
		a.nap.With(none{}, once),
		a.report.Using(once).After(pages, report{Title: "Größe"}),
	))
}

func (a *app) finish(ctx context.Context) {
	// A worker would give the results their age limit again, so these come first.
	kept := parcel{Weight: 3, Customer: largeID}
	equal(must(a.quote.Result(ctx, a.client, 1)), kept)
	equal(must(a.quote.ResultByKey(ctx, a.client, "quote")), kept)
	equal(a.sendAll(ctx), []uint64{1, 2, 3, 4, 5, 6})
	equal(must(a.twins.Send(ctx, a.client, none{}, ftqueue.Key("twins"))), uint64(0))
	must(approval.Send(ctx, a.client, a.twins.ByKey("twins"), "late"))

	a.declare("new")
	running, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- a.worker.Run(running) }()
	equal(must(a.order.Result(ctx, a.client, 2)), "3 kg, early, [0 10 20 30 40]")
	equal(must(a.sum.Result(ctx, a.client, 3)), "450")
	// The verdict of a join stays as it was saved.
	equal(must(a.twins.Result(ctx, a.client, 4)), map[string]string{"plain": "1 failed, late", "switched": "0 failed, late"}[a.name])
	equal(must(a.nap.Result(ctx, a.client, 5)), "rested")
	equal(must(a.report.Result(ctx, a.client, 6)), "Größe [0 10 20 30 40]")
	stop()
	check(<-ended)

	// Only the notes tell what the earlier deploy has declared.
	equal(must(a.worker.Drift(ctx)), []string(nil))
	equal(*must(a.client.API.GetQueue(ctx, api.GetQueueRequest{Queue: a.name})).Queue.Policy.MaxLeased, uint32(0))
}

// ageless keeps results from expiring. The backup would otherwise lose them a year after it was made.
type ageless struct{ api.Caller }

func (c ageless) Call(ctx context.Context, call api.Call, response any) error {
	switch request := call.Request.(type) {
	case *api.SetQueueRequest:
		if request.Policy != nil {
			request.Policy.MaxAge = nil
		}
	case *api.CommitRequest:
		for _, batch := range request.Pushes {
			for i := range batch.Items {
				batch.Items[i].MaxAge = nil
			}
		}
	}
	return c.Caller.Call(ctx, call, response)
}

func equal(got, want any) {
	if !reflect.DeepEqual(got, want) {
		log.Panicf("got %#v, want %#v", got, want)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
