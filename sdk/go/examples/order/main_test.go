package main

import (
	"testing"
	"time"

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
