// Command order charges a card, waits for an approval, and then ships or refunds.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"flowfabric"
)

type Order struct {
	Card  string `json:"card"`
	Cents int    `json:"cents"`
}

// A failing step is retried for 5 hours.
var forHours = &flowfabric.TaskOptions{Retries: 30, Backoff: flowfabric.Backoff{Max: 15 * time.Minute}}

var orderTask = flowfabric.NewTask("order", forHours, processOrder).AfterFailure(refundOrder)

var workerConfig = flowfabric.WorkerConfig{Tasks: []flowfabric.AnyTask{orderTask}}

var errNotApproved = errors.New("the order was not approved")

func processOrder(ctx context.Context, order Order) (string, error) {
	receipt, err := flowfabric.Step(ctx, "charge", func(ctx context.Context) (string, error) {
		fmt.Printf("charging %d cents to %s\n", order.Cents, order.Card)
		return "receipt-1", nil
	})
	if err != nil {
		return "", err
	}
	approved, err := flowfabric.Approval(ctx, "review", "Ship it?", flowfabric.WithTimeout(7*24*time.Hour))
	if err != nil && !errors.Is(err, flowfabric.ErrTimeout) {
		return "", err
	}
	if !approved {
		return "", flowfabric.NonRetryable(errNotApproved)
	}
	return receipt, flowfabric.Do(ctx, "ship", announce("shipping"))
}

// refundOrder runs if the order fails, times out or is cancelled.
func refundOrder(ctx context.Context, _ flowfabric.FailedRun) error {
	receipt, _, err := flowfabric.StepResult[string](ctx, "charge")
	if err != nil {
		return err
	}
	return flowfabric.Do(ctx, "refund", refund(receipt), flowfabric.Undoes("charge"))
}

// refund gets no receipt if the charge wasn't saved. A real one would then look for the order's charge at the provider.
func refund(receipt string) func(context.Context) error {
	if receipt == "" {
		return announce("nothing to refund")
	}
	return announce("refunding " + receipt)
}

func announce(action string) func(context.Context) error {
	return func(context.Context) error {
		_, err := fmt.Println(action)
		return err
	}
}

func main() {
	if err := placeOrder(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func placeOrder(ctx context.Context) error {
	client, err := flowfabric.Open("shop.db", nil) // or postgres://…, valkey://…, https://…
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := client.StartWorker(ctx, workerConfig); err != nil {
		return err
	}

	run, err := orderTask.Submit(ctx, client, Order{"visa", 4200}, &flowfabric.SubmitOptions{Key: "order-7"})
	if err != nil {
		return err
	}
	if err := run.Approve(ctx, "review", nil); err != nil && !errors.Is(err, flowfabric.ErrRunFinished) {
		return err
	}
	receipt, err := run.Result(ctx)
	fmt.Println(receipt)
	return err
}
