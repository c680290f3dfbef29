package flowfabric_test

import (
	"context"
	"strings"
	"testing"
	"time"

	ff "flowfabric"
)

type opaquePrice struct{ cents int }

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
		Metadata opaquePrice
	}
	_, run := start(t, nil, func(ctx context.Context) error {
		check(stepReturning(ctx, "zero", opaquePrice{}))
		check(stepReturning(ctx, "set", map[string]struct{}{"tea": {}}))
		check(stepReturning(ctx, "own encoding", []map[string]time.Time{{}, {"now": time.Now()}}))
		check(stepReturning(ctx, "opaque field", response{7, opaquePrice{1}}))
		check(stepReturning(ctx, "protobuf", &emptyMessage{state: 1}))
		return stepReturning[any](ctx, "untyped", opaquePrice{1})
	})
	must(run.Result(t.Context()))
}
