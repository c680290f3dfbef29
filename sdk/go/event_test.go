package flowfabric_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"flowfabric"
	"flowfabric/flowfabrictest"
)

func ExampleEvent() {
	const signedUp, ordered = flowfabric.Event[string]("user.created"), flowfabric.Event[int]("order.placed")
	sent := make(chan string, 1)
	thank := func(email string, cents int) error { sent <- fmt.Sprintln(email, cents); return nil }

	options := &flowfabric.TaskOptions{On: []string{string(signedUp)}, CancelOn: []string{"user.deleted"}}
	onboard := flowfabric.NewJob("onboard", options, func(ctx context.Context, email string) error {
		cents, err := ordered.Listen(ctx)
		if err != nil {
			return err
		}
		return flowfabric.Do(ctx, "thank", func(context.Context) error { return thank(email, cents) })
	})

	ctx, client, stop := startExample(onboard)
	defer stop()
	must(signedUp.Publish(ctx, client, "ann@example.com", &flowfabric.PublishOptions{Subject: "user-7"}))
	must(ordered.Publish(ctx, client, 4200, &flowfabric.PublishOptions{Subject: "user-7"}))
	fmt.Print(<-sent)
	// Output: ann@example.com 4200
}

func TestEventsMatchBySubject(t *testing.T) {
	ordered := flowfabric.Event[int](strings.Repeat("n", 128))
	task := job("listen", &flowfabric.TaskOptions{CancelOn: []string{"deleted"}}, func(ctx context.Context) error {
		equal(t, flowfabric.CurrentRun(ctx).Subject, "ann")
		equal(t, must(ordered.Listen(ctx)), 2)
		equal(t, must(ordered.Listen(ctx, flowfabric.WithKey(1), flowfabric.WithSubject(""))), 1)
		_, err := ordered.Listen(ctx, flowfabric.WithKey(2), flowfabric.WithTimeout(day))
		equal(t, errors.Is(err, flowfabric.ErrTimeout), true)
		return flowfabric.Sleep(ctx, "nap", day)
	})
	env, ctx := flowfabrictest.New(t, task), t.Context()
	run := must(task.Submit(ctx, env.Client, none{}, &flowfabric.SubmitOptions{Subject: "ann"}))
	keyed := &flowfabric.PublishOptions{Subject: "ann", Key: "k"}
	must(ordered.Publish(ctx, env.Client, 1, nil))
	must(flowfabric.Event[string](ordered).Publish(ctx, env.Client, "bad", &flowfabric.PublishOptions{Subject: "ann"}))
	equal(t, must(ordered.Publish(ctx, env.Client, 2, keyed)), must(ordered.Publish(ctx, env.Client, 3, keyed)))
	matches(t, errorOf((ordered+"n").Publish(ctx, env.Client, 1, nil)), flowfabric.ErrInvalid, "129")
	env.Advance(day)
	reaches(t, run, flowfabric.StatusSleeping)
	must(flowfabric.Event[none]("deleted").Publish(ctx, env.Client, none{}, keyed))
	equal(t, reaches(t, run, flowfabric.StatusCancelled).Reason, "deleted")
}
