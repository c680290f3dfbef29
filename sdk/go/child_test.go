package flowfabric_test

import (
	"context"
	"errors"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestGroupWaitsForARetriedChildUntilItHasReportedTheFailure(t *testing.T) {
	for _, moment := range []string{"suspended", "invoked", "received"} {
		env, failed := flowfabrictest.New(t), make(chan string, 1)
		retryIf := func(now string) {
			if now == moment && len(failed) > 0 {
				check(must(env.Client.Find(t.Context(), <-failed)).Retry(t.Context(), nil))
			}
		}
		chunk := ff.NewJob("chunk", nil, func(ctx context.Context, delay time.Duration) error {
			if run := ff.CurrentRun(ctx); delay == 0 && run.Attempt == 0 {
				failed <- run.ID
				return errors.New("down")
			}
			return ff.Sleep(ctx, "work", delay)
		})
		load := ff.NewTask("load", nil, func(ctx context.Context, _ none) (bool, error) {
			retryIf("invoked") // The invocation's history already has the failure.
			_, err := chunk.RunChildren(ctx, "chunks", []time.Duration{0, time.Hour})
			return err != nil, ff.Sleep(ctx, "rest", day)
		})
		env.StartWorker(workerFor(chunk, load))
		run := must(load.Submit(t.Context(), env.Client, none{}, nil))
		env.Advance(30 * time.Minute)
		retryIf("suspended")
		env.Advance(time.Hour)
		retryIf("received")
		env.Advance(day)
		equal(t, must(run.Result(t.Context())), moment == "received")
	}
}
