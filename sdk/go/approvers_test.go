package flowfabric_test

import (
	"context"
	"testing"

	ff "flowfabric"
)

func TestApproversSetAsideAnEarlyAnswer(t *testing.T) {
	approvers := []string{"group:finance", "token:bot"}
	_, run := start(t, nil, func(ctx context.Context) error {
		if _, err := proceed.Wait(ctx); err != nil {
			return err
		}
		approved, err := ff.Approval(ctx, "pay", "Pay?", ff.WithApprovers(approvers...))
		equal(t, approved, false)
		return err
	})
	check(run.Approve(t.Context(), "pay", nil))
	check(proceed.Send(t.Context(), run, 1, nil))
	reaches(t, run, "awaiting_approval")
	check(run.Reject(t.Context(), "pay", nil))
	reaches(t, run, "completed")
	steps := must(run.Steps(t.Context()))
	equal(t, steps[1].Name, "rejected signal")
	equal(t, steps[2].Approvers, approvers)
	equal(t, steps[2].Actor, "local")
}

func TestInvalidApprovers(t *testing.T) {
	_, run := start(t, nil, func(ctx context.Context) error {
		for _, approvers := range [][]string{nil, {"finance"}, {"user:a\nuser:b"}} {
			matches(t, errorOf(ff.Approval(ctx, "pay", "Pay?", ff.WithApprovers(approvers...))), ff.ErrInvalid, "WithApprovers")
		}
		matches(t, errorOf(proceed.Wait(ctx, ff.WithApprovers("group:finance"))), ff.ErrInvalid, "doesn't apply")
		return nil
	})
	reaches(t, run, "completed")
}
