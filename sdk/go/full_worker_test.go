package flowfabric_test

import (
	"context"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

// If the clock waited 30 seconds for the worker's next claim before each wake-up, this test would time out.
func TestClockMovesWhileWaitingRunsFillTheWorker(t *testing.T) {
	task := job("nap", nil, func(ctx context.Context) error {
		done := make(chan error)
		go func() { done <- ff.Sleep(ctx, "nap", time.Minute) }()
		return <-done
	})
	env := flowfabrictest.New(t)
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{task}, Concurrency: 1})
	var last *ff.Run[none]
	for range 25 {
		last = must(task.Submit(t.Context(), env.Client, none{}, nil))
	}
	env.Advance(time.Hour)
	equal(t, must(last.Describe(t.Context())).Status, ff.StatusCompleted)
}
