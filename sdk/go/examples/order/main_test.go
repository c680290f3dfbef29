package main

import (
	"errors"
	"slices"
	"testing"
	"time"

	"flowfabric"
	"flowfabric/flowfabrictest"
)

func TestOrderIsRefundedAfterAWeek(t *testing.T) {
	env := flowfabrictest.New(t, orderTask)
	run, err := orderTask.Submit(t.Context(), env.Client, Order{"visa", 4200}, nil)
	if err != nil {
		t.Fatal(err)
	}
	env.Advance(7 * 24 * time.Hour)
	if result, err := run.Result(t.Context()); result != "refunded" {
		t.Fatalf("got %q, %v", result, err)
	}
}

func TestCancelledOrderIsRefundedAndFinishesAsCancelled(t *testing.T) {
	env := flowfabrictest.New(t, orderTask)
	run, err := orderTask.Submit(t.Context(), env.Client, Order{"visa", 4200}, nil)
	if err != nil {
		t.Fatal(err)
	}
	env.Advance(0)
	if err := run.RequestCancel(t.Context(), "plans changed"); err != nil {
		t.Fatal(err)
	}
	var failure *flowfabric.RunError
	if _, err := run.Result(t.Context()); !errors.As(err, &failure) || failure.Status != flowfabric.StatusCancelled {
		t.Fatalf("got %v, want a cancelled run", err)
	}
	steps, err := run.Steps(t.Context())
	if !slices.ContainsFunc(steps, func(step flowfabric.StepDescription) bool { return step.Name == "refund" }) {
		t.Fatalf("no refund among the steps %v, %v", steps, err)
	}
}
