package ftqueue_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"ftqueue"
	"ftqueue/api"
)

// A price needs its field also if that is 0.
type price struct{ cents int }

func (p *price) UnmarshalJSON(encoded []byte) error {
	var fields struct{ Cents *int }
	if err := json.Unmarshal(encoded, &fields); err != nil || fields.Cents == nil {
		return errors.New("no cents")
	}
	p.cents = *fields.Cents
	return nil
}

func TestAnUnknownFieldIsIgnoredIfItIsEmptyOrHasItsDefault(t *testing.T) {
	type line struct {
		N    int
		Gift *bool
	}
	type order struct {
		Lines   []line
		ByShop  map[string]line
		Price   price
		Comment any
	}
	const defaults = `[{"defaults":["lines/Line.wrap","byshop/Line.wrap"]},"byshop","lines"]`
	s, _ := onFake(t)
	ran := map[uint64]order{}
	s.configure(ftqueue.WorkerConfig{Concurrency: 1})
	ftqueue.NewTask[order]("order", ftqueue.Queue(s.queue)).Handle(s.worker, func(_ context.Context, job *ftqueue.Job, args order) error {
		ran[job.ID] = args
		return nil
	})
	for _, c := range []struct {
		body, typed, misfit string
		want                order
	}{
		{body: `{"gift": false, "lines": [{"n": 1, "gift": false, "note": "", "tags": []}]}`, want: order{Lines: []line{{1, new(false)}}}},
		{body: `{"a": 0.0, "b": -0, "c": null, "d": {}, "comment": 1234567890123456789}`, want: order{Comment: int64(1234567890123456789)}},
		{body: `{"price": {"cents": 0}, "gift": false}`},
		{body: `{"lines": [{"wrap": "red"}], "byshop": {"x": {"wrap": "red"}}}`, typed: defaults, want: order{Lines: []line{{}}, ByShop: map[string]line{"x": {}}}},
		{body: `{"lines": [{"wrap": "red"}]}`, typed: `["lines"]`, misfit: `"wrap"`},
		{body: `{"lines": [], "wrap": "red"}`, typed: defaults, misfit: `"wrap"`},
		{body: `{"lines": [{"note": ""}, {"note": "fragile"}]}`, misfit: `"note"`},
		{body: `{"gift": false, "tags": [0]}`, misfit: `"tags"`},
		{body: `{"box": {"box": 0}}`, misfit: `"box"`},
		{body: `{"gift": false, "lines": 7}`, misfit: "cannot unmarshal number"},
	} {
		item := api.NewItem{Text: c.body, Headers: map[string]string{"task": "order", "ftqueue-typed": c.typed}}
		id := must(s.client.API.Push(s.ctx, api.PushRequest{Queue: s.queue, Items: []api.NewItem{item}})).IDs[0]
		s.drain()
		got, hasRun := ran[id]
		if s.equal([]any{c.body, got, hasRun}, []any{c.body, c.want, c.misfit == ""}); c.misfit != "" {
			s.isOffered(id, c.misfit)
		}
	}

	// The check at a send has the same rule.
	send := func(gift bool) error {
		return failure(s.client.Send(s.ctx, ftqueue.NewJob{Task: "order", Queue: s.queue, Args: map[string]any{"gift": gift}}))
	}
	s.is(send(false), nil)
	s.has(fmt.Sprint(send(true)), `unknown field "gift"`)
}
