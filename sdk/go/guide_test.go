package flowfabric_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"flowfabric"
	"flowfabric/flowfabrictest"
)

// doc/guides/go.md quotes these tests, which need a test clock.

func TestTimeoutOfAnApprovalUsesNoRetries(t *testing.T) {
	var timeouts journal
	options := &flowfabric.TaskOptions{Retries: 2}
	review := func(ctx context.Context) (bool, error) {
		approved, err := flowfabric.Approval(ctx, "review", "Publish it?", flowfabric.WithTimeout(24*time.Hour))
		if errors.Is(err, flowfabric.ErrTimeout) {
			return false, flowfabric.NonRetryable(err)
		}
		return approved, err
	}
	wrapped := job("wrapped", options, func(ctx context.Context) error {
		err := errorOf(review(ctx))
		timeouts.add("wrapped")
		return err
	})
	unchanged := job("unchanged", options, func(ctx context.Context) error {
		err := errorOf(flowfabric.Approval(ctx, "review", "", flowfabric.WithTimeout(day)))
		timeouts.add("unchanged")
		return err
	})
	env := flowfabrictest.New(t, wrapped, unchanged)
	for _, task := range []*flowfabric.Task[none, none]{wrapped, unchanged} {
		run := must(task.Submit(t.Context(), env.Client, none{}, nil))
		env.Advance(day + time.Hour)
		reaches(t, run, flowfabric.StatusFailed)
	}
	equal(t, timeouts.String(), "wrapped, unchanged")
}

func TestEachCustomerHasItsOwnLimit(t *testing.T) {
	type Export struct {
		Customer string `json:"customer"`
	}
	options := &flowfabric.TaskOptions{LimitBy: map[string]string{"customer": "/customer"}}
	export := flowfabric.NewJob("export", options, func(ctx context.Context, _ Export) error {
		return flowfabric.Sleep(ctx, "wait for the archive", time.Hour)
	})
	config := flowfabric.WorkerConfig{
		Tasks:  []flowfabric.AnyTask{export},
		Limits: []flowfabric.Limit{{Name: "customer", Each: true, Open: 2}},
	}
	env := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Worker: config})
	var statuses []flowfabric.Status
	for _, customer := range []string{"acme", "acme", "acme", "globex"} {
		run := must(export.Submit(t.Context(), env.Client, Export{customer}, nil))
		env.Advance(0)
		statuses = append(statuses, must(run.Describe(t.Context())).Status)
	}
	equal(t, statuses, []flowfabric.Status{"sleeping", "sleeping", "throttled", "sleeping"})
}
