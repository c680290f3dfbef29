package flowfabric_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"flowfabric"
)

func ExampleRequest() {
	const add = flowfabric.Request[int, int]("add")

	cart := flowfabric.NewJob("cart", nil, func(ctx context.Context, total int) error {
		for i := range 100 {
			request, err := add.Wait(ctx, flowfabric.WithKey(i))
			if err != nil {
				return err
			}
			total += request.Value
			if err := request.Reply(ctx, total); err != nil {
				return err
			}
		}
		return flowfabric.ContinueAsNew(ctx, total)
	})

	ctx, client, stop := startExample(cart)
	defer stop()
	run := must(cart.Submit(ctx, client, 0, nil))
	fmt.Println(add.Send(ctx, run, 500, nil))
	fmt.Println(add.Send(ctx, run, 250, nil))
	// Output:
	// 500 <nil>
	// 750 <nil>
}

func TestRequestOutcomes(t *testing.T) {
	double := flowfabric.Request[int, int](strings.Repeat("/", 128))
	_, run := start(t, nil, func(ctx context.Context) error {
		first := must(double.Wait(ctx))
		check(first.Reply(ctx, 2*first.Value))
		check(first.Reject(ctx, "too late"))
		check(must(double.Wait(ctx, flowfabric.WithKey(1))).Reject(ctx, "sold out"))
		return errorOf(double.Wait(ctx, flowfabric.WithKey(2)))
	})
	ctx, keyed := t.Context(), &flowfabric.SignalOptions{Key: "click"}
	matches(t, errorOf(flowfabric.Request[string, int](double).Send(ctx, run, "bad", nil)), flowfabric.ErrRequestRejected, "decode")
	equal(t, must(double.Send(ctx, run, 4, keyed)), 8)
	matches(t, errorOf(double.Send(ctx, run, 5, nil)), flowfabric.ErrRequestRejected, "sold out")
	matches(t, errorOf(double.Send(ctx, run, 6, nil)), flowfabric.ErrRequestUnanswered, "")
	equal(t, must(double.Send(ctx, run, 4, keyed)), 8)
}

func TestExposedValueNeverGoesBack(t *testing.T) {
	const stage = flowfabric.Value[int]("stage")
	env, run := start(t, nil, func(ctx context.Context) error {
		check(stage.Expose(ctx, 1))
		check(stage.Expose(ctx, 2))
		must(proceed.Wait(ctx))
		check(stage.Expose(ctx, 3))
		check(flowfabric.Do(ctx, "step", func(ctx context.Context) error { return stage.Expose(ctx, 4) }))
		check(flowfabric.Sleep(ctx, "nap", day))
		for i := range 99 {
			check(flowfabric.Value[any](fmt.Sprint(i)).Expose(ctx, nil))
		}
		return flowfabric.Value[int]("extra").Expose(ctx, 0)
	})
	ctx := t.Context()
	_, ok, err := stage.Wait(ctx, run)
	equal(t, must(ok, err), true)
	env.Advance(0)
	equal(t, fmt.Sprint(stage.Get(ctx, run)), "2 true <nil>")
	check(proceed.Send(ctx, run, 0, nil))
	env.Advance(day)
	matches(t, errorOf(run.Result(ctx)), flowfabric.ErrInvalid, "100 names")
	equal(t, fmt.Sprint(stage.Get(ctx, run)), "4 true <nil>")
	equal(t, fmt.Sprint(flowfabric.Value[any]("98").Get(ctx, run)), "<nil> true <nil>")
	equal(t, fmt.Sprint(flowfabric.Value[int]("extra").Wait(ctx, run)), "0 false <nil>")
}
