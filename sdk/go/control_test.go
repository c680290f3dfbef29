package flowfabric_test

import (
	"context"
	"errors"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestAPauseSavesTheRunningStepAndStartsNothing(t *testing.T) {
	for name, next := range map[string]func(context.Context) error{
		"step":  func(ctx context.Context) error { return new(journal).step(ctx, "second") },
		"child": func(ctx context.Context) error { return errorOf(echo.RunChild(ctx, "second", 1)) },
		"start": func(ctx context.Context) error { return errorOf(echo.StartChild(ctx, "second", 1)) },
	} {
		t.Run(name, func(t *testing.T) {
			var effects journal
			paused := make(chan struct{})
			_, run := start(t, nil, func(ctx context.Context) error {
				if err := ff.Do(ff.Cleanup(ctx), "tidy", succeed); err != nil {
					return err
				}
				if err := ff.Do(ctx, "first", func(context.Context) error { effects.add("first"); <-paused; return nil }); err != nil {
					return err
				}
				return next(ctx)
			}, echo)
			effects.await(t, "first")
			check(run.Pause(t.Context(), "review"))
			close(paused)
			reaches(t, run, ff.StatusPaused)
			equal(t, stepStatuses(t, run), map[string]string{"tidy": "completed", "first": "completed"})
			check(run.Unpause(t.Context()))
			equal(t, reaches(t, run, ff.StatusCompleted).Attempt, 0)
			equal(t, effects.String(), "first")
		})
	}
}

func TestAnEditReplacesTheInputAndTheStartTime(t *testing.T) {
	env, ctx := flowfabrictest.New(t), t.Context()
	env.StartWorker(workerFor(echo))
	run := must(echo.Submit(ctx, env.Client, 1, &ff.SubmitOptions{Delay: time.Hour}))
	equal(t, run.Edit(ctx, nil).(*ff.Error).Code, "invalid_input")
	check(must(env.Client.Find(ctx, run.ID())).Edit(ctx, &ff.EditOptions{Input: 2}))
	check(run.Edit(ctx, &ff.EditOptions{StartAt: time.Unix(0, 0)}))
	equal(t, must(run.Result(ctx)), 2)
	equal(t, run.Edit(ctx, &ff.EditOptions{Input: 3}).(*ff.Error).Code, "execution_not_eligible")
}

func TestADismissedRunNeedsForceToRetryItsFailedSteps(t *testing.T) {
	var effects journal
	env, run := start(t, nil, func(ctx context.Context) error {
		err := ff.Do(ctx, "charge", func(context.Context) error {
			if effects.String() == "" {
				return ff.NonRetryable(errors.New("declined"))
			}
			return nil
		})
		return errors.Join(err, effects.step(ctx, "report"))
	})
	ctx := t.Context()
	reaches(t, run, ff.StatusFailed)
	check(run.Dismiss(ctx, "duplicate"))
	for dismissed, want := range map[bool]string{true: "manual", false: ""} {
		reasons := ""
		for found, err := range env.Client.Runs(ctx, ff.RunFilter{Dismissed: &dismissed}) {
			reasons += must(found, err).Dismissed
		}
		equal(t, reasons, want)
	}
	equal(t, must(run.PreviewRetry(ctx, &ff.RetryOptions{FailedSteps: true})).Reason, "manual")
	check(run.Retry(ctx, &ff.RetryOptions{FailedSteps: true, Force: true}))
	must(run.Result(ctx))
	equal(t, effects.String(), "report")
}
