package flowfabric_test

import (
	"context"
	"errors"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

// expiringContext has a deadline that passes when the test says so.
type expiringContext struct{ context.Context }

func (expiringContext) Deadline() (time.Time, bool) { return time.Now().Add(day), true }

func (c expiringContext) Err() error {
	if c.Context.Err() != nil {
		return context.DeadlineExceeded
	}
	return nil
}

func TestDeadlineThatFailsTheAttemptReopensItsStep(t *testing.T) {
	for how, want := range map[string]string{
		"plain":        "charge, returned, charged, unlock, charge",
		"at most once": "charge, returned, charged, unlock, handler",
		"fallback":     "charge, returned, charged, unlock, fallback, handler",
		"handler":      "charge, returned, charged, handler",
	} {
		var j journal
		task := job("order", &ff.TaskOptions{Retries: 1}, func(ctx context.Context) error {
			limited, expire := context.WithCancelCause(ctx)
			isFirst := ff.CurrentRun(ctx).Attempt == 0
			err := ff.Do(expiringContext{limited}, "charge", func(context.Context) error {
				if j.add("charge"); isFirst {
					expire(context.DeadlineExceeded)
					j.await(t, "returned")
					time.Sleep(50 * time.Millisecond)
					j.add("charged")
				}
				return nil
			}, map[string][]ff.Option{"at most once": {ff.AtMostOnce()}}[how]...)
			if expire(nil); isFirst {
				j.add("returned")
			}
			if how == "handler" {
				return ff.NonRetryable(err)
			}
			if check(j.step(ff.Cleanup(ctx), "unlock")); how == "fallback" {
				return errors.Join(j.step(ctx, "fallback"), context.DeadlineExceeded)
			}
			return err
		}).AfterFailure(func(ctx context.Context, _ ff.FailedRun) error { return j.step(ctx, "handler") })
		env := flowfabrictest.New(t, task)
		must(task.Submit(t.Context(), env.Client, none{}, nil))
		env.Advance(time.Hour)
		equal(t, j.String(), want)
	}
}

func TestManualRetryResumesAChildThatADeadlineCancelled(t *testing.T) {
	expiries := make(chan context.CancelCauseFunc, 10)
	child := job("child", nil, func(ctx context.Context) error { return ff.Sleep(ctx, "nap", day) })
	env, run := start(t, nil, func(ctx context.Context) error {
		defer ff.Do(ff.Cleanup(ctx), "unlock", succeed)
		limited, expire := context.WithCancelCause(ctx)
		expiries <- expire
		return errorOf(child.RunChild(expiringContext{limited}, "child", none{}))
	}, child)
	env.Advance(0)
	(<-expiries)(context.DeadlineExceeded)
	reaches(t, run, ff.StatusFailed)
	check(run.Retry(t.Context(), nil))
	env.Advance(2 * day)
	reaches(t, run, ff.StatusCompleted)
}

func TestDeadlineIsRetriedAlthoughAnotherBranchContinued(t *testing.T) {
	env, run := start(t, &ff.TaskOptions{Retries: 1}, func(ctx context.Context) error {
		return ff.Parallel(ctx, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, time.Duration(ff.CurrentRun(ctx).Attempt)*day)
			defer cancel()
			return ff.Do(ctx, "call", succeed)
		}, func(ctx context.Context) error {
			return errors.Join(ff.Do(ctx, "a", succeed), ff.Do(ctx, "b", succeed))
		})
	})
	env.Advance(time.Hour)
	reaches(t, run, ff.StatusCompleted)
}

func TestGoroutineSeesAWithdrawalOnlyAfterItsCause(t *testing.T) {
	env, run := start(t, nil, func(ctx context.Context) error {
		group, cancel := context.WithCancel(ctx)
		errs := make(chan error, 2)
		go func() { errs <- errorOf(proceed.Wait(group)) }()
		go func() {
			defer cancel()
			time.Sleep(20 * time.Millisecond)
			errs <- ff.Do(group, "flight", func(context.Context) error { return errDeclined })
		}()
		matches(t, <-errs, errDeclined, "")
		matches(t, <-errs, context.Canceled, "")
		return ff.Sleep(ctx, "nap", day)
	})
	reaches(t, run, ff.StatusSleeping)
	env.Advance(day)
	reaches(t, run, ff.StatusCompleted)
}

func TestStoppingWorkerKeepsARunWhoseAbandonedCallIsRunning(t *testing.T) {
	var j journal
	task := job("order", nil, func(ctx context.Context) error {
		limited, expire := context.WithCancelCause(ctx)
		defer expire(nil)
		_ = ff.Do(expiringContext{limited}, "charge", func(context.Context) error {
			j.add("charge")
			j.await(t, "stop")
			time.Sleep(800 * time.Millisecond) // The worker learns of its successor.
			expire(context.DeadlineExceeded)
			time.Sleep(time.Second)
			j.add("charged")
			return nil
		})
		return errors.Join(ff.Do(ctx, "notify", succeed), j.step(ff.Cleanup(ctx), "refund"))
	})
	env := flowfabrictest.New(t)
	worker := env.StartWorker(workerFor(task))
	run := must(task.Submit(t.Context(), env.Client, none{}, nil))
	j.await(t, "charge")
	env.StartWorker(workerFor(task))
	j.add("stop")
	check(worker.Stop(t.Context()))
	reaches(t, run, ff.StatusCompleted)
	equal(t, j.String(), "charge, stop, charged, refund")
}
