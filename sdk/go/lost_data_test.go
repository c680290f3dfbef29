package flowfabric_test

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"strings"
	"sync"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

type opaquePrice struct{ cents int }

type opaqueMetadata struct{ values map[string]int }

type emptyMessage struct{ state int }

func (*emptyMessage) ProtoMessage() {}

func stepReturning[T any](ctx context.Context, name string, result T) error {
	return errorOf(ff.Step(ctx, name, func(context.Context) (T, error) { return result, nil }))
}

func TestValueWithOnlyUnexportedFieldsIsAnError(t *testing.T) {
	const problem = "opaquePrice has no exported fields"
	price := opaquePrice{cents: 4200}
	quote := returning("quote", price)
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error { return stepReturning(ctx, "struct", price) },
		func(ctx context.Context) error { return stepReturning(ctx, "slice", []*opaquePrice{nil, {}, &price}) },
		func(ctx context.Context) error {
			return stepReturning(ctx, "field", struct{ Total opaquePrice }{price})
		},
		func(ctx context.Context) error { return stepReturning[any](ctx, "untyped", price) },
		func(ctx context.Context) error {
			return stepReturning(ctx, "map", map[string]opaquePrice{"tea": price})
		},
	} {
		_, run := start(t, nil, step)
		reaches(t, run, ff.StatusFailed)
		if err := errorOf(run.Result(t.Context())); !strings.Contains(err.Error(), problem) {
			t.Errorf("got %v, want %q", err, problem)
		}
		equal(t, must(run.Steps(t.Context()))[0].Status, "completed") // A retry must not repeat the effect.
	}
	env, _ := start(t, nil, func(context.Context) error { return nil }, quote)
	matches(t, errorOf(quote.Run(t.Context(), env.Client, none{}, nil)), ff.ErrInvalid, problem)
	matches(t, errorOf(ff.Remote[opaquePrice, none]("pay").Submit(t.Context(), env.Client, price, nil)), ff.ErrInvalid, problem)
}

func TestValuesThatLoseNothingReadableAreSaved(t *testing.T) {
	type response struct {
		ID       int
		Metadata opaqueMetadata
		Lock     *sync.Mutex
	}
	locked := new(sync.Mutex)
	locked.Lock()
	_, run := start(t, nil, func(ctx context.Context) error {
		check(stepReturning(ctx, "zero", opaquePrice{}))
		check(stepReturning(ctx, "set", map[string]struct{}{"tea": {}}))
		check(stepReturning(ctx, "own encoding", []map[string]time.Time{{}, {"now": time.Now()}}))
		check(stepReturning(ctx, "opaque field", response{7, opaqueMetadata{map[string]int{"attempts": 1}}, locked}))
		check(stepReturning(ctx, "protobuf", &emptyMessage{state: 1}))
		return stepReturning(ctx, "truncated text", "5 €"[:4])
	})
	must(run.Result(t.Context()))
}

func TestBinaryDataInAStringIsAnError(t *testing.T) {
	const digest = "\xff\xfe\x00a"
	_, run := start(t, nil, func(ctx context.Context) error {
		matches(t, errorOf(ff.Remote[string, none]("store").RunChild(ctx, "store", digest)), ff.ErrInvalid, "not valid UTF-8")
		return stepReturning(ctx, "hash", []string{digest})
	})
	matches(t, errorOf(run.Result(t.Context())), nil, "not valid UTF-8")
}

func TestLargeIntegersInInterfacesAreExact(t *testing.T) {
	type event struct {
		Fields map[string]any
		Text   json.Number
	}
	want := event{map[string]any{"id": int64(1<<62 + 1), "list": []any{uint64(1<<63 + 1), 7.0, 0.1, 1.7e18}}, "1"}
	forward := ff.NewTask("forward", nil, func(ctx context.Context, input event) (event, error) {
		saved := must(ff.Step(ctx, "read", func(context.Context) (event, error) { return input, nil }))
		return saved, ff.Sleep(ctx, "nap", day)
	})
	env := flowfabrictest.New(t, forward)
	run := must(forward.Submit(t.Context(), env.Client, want, nil))
	env.Advance(day)
	equal(t, must(run.Result(t.Context())), want)
}

// streamedPrice has only the methods of encoding/json/v2, which encoding/json also calls.
type streamedPrice struct{ cents int }

func (p streamedPrice) MarshalJSONTo(encoder *jsontext.Encoder) error {
	return jsonv2.MarshalEncode(encoder, map[string]int{"cents": p.cents})
}

func (p *streamedPrice) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	var fields map[string]int
	err := jsonv2.UnmarshalDecode(decoder, &fields)
	p.cents = fields["cents"]
	return err
}

type appendedCode struct{ text string }

func (c appendedCode) AppendText(to []byte) ([]byte, error) { return append(to, c.text...), nil }

func (c *appendedCode) UnmarshalText(text []byte) error {
	c.text = string(text)
	return nil
}

type invoice struct {
	Total  streamedPrice
	Code   appendedCode
	Notes  struct{}
	Buyer  struct{ Name string } `json:",embed"`
	Extras struct {
		Others map[string]int `json:",embed"`
	}
}

func sampleInvoice() invoice {
	sample := invoice{Total: streamedPrice{4200}, Code: appendedCode{"EUR"}}
	sample.Buyer.Name, sample.Extras.Others = "Ann", map[string]int{"tip": 3}
	return sample
}

func TestResultKeepsItsOwnEncodingAndEmbeddedFields(t *testing.T) {
	type withCallback struct {
		Invoice invoice
		Refresh func()
	}
	want := sampleInvoice()
	_, run := start(t, nil, func(ctx context.Context) error {
		equal(t, must(ff.Step(ctx, "whole", func(context.Context) (invoice, error) { return want, nil })), want)
		partial := must(ff.Step(ctx, "partial", func(context.Context) (withCallback, error) {
			return withCallback{want, func() {}}, nil
		}))
		equal(t, partial.Invoice, want)
		return nil
	})
	reaches(t, run, ff.StatusCompleted)
}

func TestOwnEncodingAndEmbeddedFieldsAreKnownToAnOlderWorker(t *testing.T) {
	accept := func(context.Context, invoice) error { return nil }
	old, current := ff.NewJob("bill", nil, accept), ff.NewJob("bill", &ff.TaskOptions{Version: "2"}, accept)
	env, log := newLoggedEnv(t, old)
	must(current.Run(t.Context(), env.Client, sampleInvoice(), nil))
	equal(t, log.String(), "")
}
