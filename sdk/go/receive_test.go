package flowfabric_test

import (
	"context"
	"fmt"

	"flowfabric"
)

func ExampleReceive() {
	const add = flowfabric.Signal[int]("add")
	const checkout = flowfabric.Request[string, int]("checkout")

	cart := flowfabric.NewJob("cart", nil, func(ctx context.Context, total int) error {
		for turn := 0; ; turn++ {
			message, err := flowfabric.Receive(ctx, "inbox", []flowfabric.AnyMessage{add, checkout}, flowfabric.WithKey(turn))
			if err != nil {
				return err
			}
			if cents, ok := add.From(message); ok {
				total += cents
			} else if request, ok := checkout.From(message); ok {
				return request.Reply(ctx, total)
			}
		}
	})

	ctx, client, stop := startExample(cart)
	defer stop()
	for _, message := range []*flowfabric.StartSignal{add.With(450), add.With(900), checkout.With("visa")} {
		run, err := cart.Submit(ctx, client, 0, &flowfabric.SubmitOptions{Key: "ann", Signal: message})
		if err != nil {
			panic(err)
		}
		if total, err := checkout.Result(ctx, run); err == nil { // Only the last submission has that request.
			fmt.Println(total)
		}
	}
	// Output: 1350
}
