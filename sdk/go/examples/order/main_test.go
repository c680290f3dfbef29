package main

import (
	"errors"
	"slices"
	"testing"
	"time"

	"flowfabric"
	"flowfabric/flowfabrictest"
)

func TestOrderFailsAfterAWeek(t *testing.T) {
	env := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Worker: workerConfig})
	run, err := orderTask.Submit(t.Context(), env.Client, Order{"visa", 4200}, nil)
	if err != nil {
		t.Fatal(err)
	}
	env.Advance(7 * 24 * time.Hour)
	if result, err := run.Result(t.Context()); !errors.Is(err, errNotApproved) {
		t.Fatalf("got %q, %v", result, err)
	}
}

func TestCancelledOrderIsRefundedAndFinishesAsCancelled(t *testing.T) {
	env := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Worker: workerConfig})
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
	env.Advance(0)
	if description, err := run.Describe(t.Context()); err != nil || len(description.Warnings) > 0 {
		t.Fatalf("got %v, %v, want a run without warnings", description, err)
	}
	var steps []flowfabric.StepDescription
	for handler := range env.Client.Runs(t.Context(), flowfabric.RunFilter{Task: "order.after_failure"}) {
		found, err := env.Client.Find(t.Context(), handler.ID)
		if err == nil {
			steps, err = found.Steps(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !slices.ContainsFunc(steps, func(step flowfabric.StepDescription) bool { return step.Name == "refund" }) {
		t.Fatalf("no refund among the steps %v", steps)
	}
}
