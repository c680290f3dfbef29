package flowfabric_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestRetryRedoesUndoneStepsWithNewKeys(t *testing.T) {
	var charges, refunds, kept journal
	task := job("order", nil, func(ctx context.Context) error {
		matches(t, ff.Do(ctx, "refund", succeed, ff.Undoes("charge")), ff.ErrInvalid, "AfterFailure")
		for i := range 2 {
			must(ff.Step(ctx, "charge", func(ctx context.Context) (string, error) {
				charges.add(ff.CurrentStep(ctx).IdempotencyKey)
				return ff.CurrentStep(ctx).IdempotencyKey, nil
			}, ff.WithKey(i)))
		}
		if check(kept.step(ctx, "email")); refunds.String() == "" {
			return errDeclined
		}
		return nil
	}).AfterFailure(func(ctx context.Context, run ff.FailedRun) error {
		matches(t, ff.Do(ctx, "refund", succeed, ff.UndoesAll(make([]string, 33)...)), ff.ErrInvalid, "at most 32")
		_, ok, err := ff.StepResult[string](ctx, "ship")
		equal(t, must(ok, err), false)
		for _, key := range must(ff.StepKeys(ctx, "charge")) {
			id, _, err := ff.StepResult[string](ctx, "charge", ff.WithKey(key))
			check(ff.Do(ctx, "refund", func(context.Context) error { refunds.add(id); return err }, ff.Undoes("charge"), ff.WithKey(key)))
		}
		return ff.Sleep(ctx, "nap", day)
	})
	env, log := newLoggedEnv(t, task)
	run := must(task.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(0)
	equal(t, must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{task}}))[0].Verdict, ff.VerdictOK)
	env.Advance(day)
	equal(t, refunds.String(), charges.String())
	equal(t, must(run.PreviewRetry(t.Context(), nil)), ff.RetryPreview{Kept: 1, Repeated: 2})
	check(run.Retry(t.Context(), nil))
	reaches(t, run, ff.StatusCompleted)
	equal(t, strings.Count(charges.String(), ", "), 3)
	equal(t, strings.Count(charges.String(), charges.String()[:32]), 1)
	equal(t, kept.String(), "email")
	equal(t, strings.Contains(log.String(), "level=WARN"), false)
}

func TestHandlerUndoesEveryKeyOrNothing(t *testing.T) {
	for writes, option := range map[int]ff.Option{4: ff.UndoesAll("write"), 2: ff.Undoes()} {
		var keys journal
		var isHandled atomic.Bool
		write := func(ctx context.Context) error { keys.add(ff.CurrentStep(ctx).IdempotencyKey); return nil }
		task := job("load", nil, func(ctx context.Context) error {
			for i := range 2 {
				check(ff.Do(ctx, "write", write, ff.WithKey(i)))
			}
			if !isHandled.Load() {
				return errDeclined
			}
			return nil
		}).AfterFailure(func(ctx context.Context, _ ff.FailedRun) error {
			isHandled.Store(true)
			return ff.Do(ctx, "clean up", succeed, option)
		})
		env := flowfabrictest.New(t, task)
		run := must(task.Submit(t.Context(), env.Client, none{}, nil))
		env.Advance(0)
		check(run.Retry(t.Context(), nil))
		reaches(t, run, ff.StatusCompleted)
		equal(t, strings.Count(keys.String(), ", ")+1, writes)
		equal(t, strings.Count(keys.String(), keys.String()[:32]), 1)
		equal(t, len(must(run.Describe(t.Context())).Warnings), 0)
		matches(t, run.Retry(t.Context(), nil), nil, "has completed")
		check(run.Retry(t.Context(), &ff.RetryOptions{Rerun: true}))
	}
}

func TestImmediateHandlerCanStopAHungStep(t *testing.T) {
	var j journal
	stopped := make(chan struct{})
	task := job("render", &ff.TaskOptions{ImmediateAfterFailure: true}, func(ctx context.Context) error {
		return ff.Do(ctx, "poll", func(context.Context) error { j.add("polling"); <-stopped; return nil })
	}).AfterFailure(func(context.Context, ff.FailedRun) error { close(stopped); j.add("stopped"); return nil })
	env := flowfabrictest.New(t)
	config := workerFor(task)
	config.Grace = time.Hour
	env.StartWorker(config)
	run := must(task.Submit(t.Context(), env.Client, none{}, nil))
	j.await(t, "polling")
	check(run.Cancel(t.Context(), "enough"))
	j.await(t, "stopped")
}

func TestHandlerWaitsForARunningStepAndReadsItsLateResult(t *testing.T) {
	var j journal
	task := job("order", nil, func(taskCtx context.Context) error {
		return errorOf(ff.Step(taskCtx, "charge", func(context.Context) (string, error) {
			j.add("start")
			<-taskCtx.Done()
			time.Sleep(100 * time.Millisecond)
			return "ch_1", nil
		}))
	}).AfterFailure(func(ctx context.Context, run ff.FailedRun) error {
		id, _, err := ff.StepResult[string](ctx, "charge")
		j.add("refund ", id, run.Interrupted)
		return err
	})
	run := must(task.Submit(t.Context(), flowfabrictest.New(t, task).Client, none{}, nil))
	j.await(t, "start")
	check(run.Cancel(t.Context(), ""))
	j.await(t, "refund")
	equal(t, j.String(), "start, refund ch_1[]")
}

// abortWait is longer than a worker takes to notice a cancellation and to abort the run.
const abortWait = 3 * time.Second

// startCheckout starts a parent whose child charges until the returned channel is closed.
func startCheckout(t *testing.T, j *journal, hasHandler, hasStep bool) (*ff.Worker, chan struct{}) {
	t.Helper()
	mayReturn := make(chan struct{})
	charge := func(ctx context.Context) error {
		j.add("start")
		select {
		case <-mayReturn:
			j.add("charged")
		case <-ctx.Done():
			j.add("aborted")
		}
		return nil
	}
	pay := job("pay", nil, func(ctx context.Context) error {
		if hasStep {
			return ff.Do(ctx, "charge", charge)
		}
		return charge(ctx)
	})
	checkout := job("checkout", nil, func(ctx context.Context) error { return errorOf(pay.RunChild(ctx, "pay", none{})) })
	if hasHandler {
		checkout.AfterFailure(func(context.Context, ff.FailedRun) error { j.add("undo"); return nil })
	}
	env := flowfabrictest.New(t)
	config := workerFor(checkout, pay)
	config.Grace = time.Hour
	worker := env.StartWorker(config)
	run := must(checkout.Submit(t.Context(), env.Client, none{}, nil))
	j.await(t, "start")
	check(run.Cancel(t.Context(), ""))
	return worker, mayReturn
}

func TestHandlerWaitsForAChildWithoutSteps(t *testing.T) {
	var j journal
	_, mayReturn := startCheckout(t, &j, true, false)
	time.Sleep(abortWait)
	close(mayReturn)
	j.await(t, "undo")
	equal(t, j.String(), "start, charged, undo")
}

func TestChildWithoutStepsIsAbortedIfNoHandlerWaits(t *testing.T) {
	var j journal
	startCheckout(t, &j, false, false)
	j.await(t, "aborted")
}

func TestStoppingWorkerWaitsForAChildThatItsParentWillUndo(t *testing.T) {
	for _, hasStep := range []bool{true, false} {
		var j journal
		worker, mayReturn := startCheckout(t, &j, true, hasStep)
		time.AfterFunc(abortWait, func() { close(mayReturn) })
		check(worker.Stop(t.Context()))
		equal(t, strings.HasPrefix(j.String(), "start, charged"), true)
	}
}

func TestStoppingWorkerWarnsAboutAStepThatItAbandons(t *testing.T) {
	var j journal
	task := job("order", nil, func(ctx context.Context) error {
		return ff.Do(ctx, "charge", func(ctx context.Context) error {
			j.add("start")
			<-ctx.Done()
			j.add("lost")
			<-t.Context().Done()
			return nil
		})
	})
	env, log := newLoggedEnv(t)
	config := workerFor(task)
	config.Grace = time.Hour
	worker := env.StartWorker(config)
	run := must(task.Submit(t.Context(), env.Client, none{}, nil))
	j.await(t, "start")
	check(run.Cancel(t.Context(), ""))
	j.await(t, "lost")
	check(worker.Stop(t.Context()))
	log.await(t, "without the result of a step")
}

func TestRunningCleanupStepOutlivesItsRun(t *testing.T) {
	var j journal
	_, run := start(t, nil, func(ctx context.Context) error {
		return ff.Do(ff.Cleanup(ctx), "unlock", func(inner context.Context) error {
			j.add("start")
			<-ctx.Done()
			return inner.Err()
		})
	})
	j.await(t, "start")
	check(run.Cancel(t.Context(), ""))
	eventually(t, "the late result", func() bool { return stepStatuses(t, run)["unlock"] == "completed" })
}

func TestCleanupSurvivesAShortBackoffAndIsReportedAfterALongOne(t *testing.T) {
	for backoff, want := range map[time.Duration]ff.Status{time.Second: ff.StatusFailed, day: ff.StatusCompleted} {
		var invocations atomic.Int64
		task := job("trip", &ff.TaskOptions{Retries: 1}, func(ctx context.Context) error {
			if invocations.Add(1) > 1 {
				return nil
			}
			return ff.Do(ff.Cleanup(ctx), "unlock", func(context.Context) error { return ff.RetryAfter(backoff, errDeclined) })
		})
		env, log := newLoggedEnv(t, task)
		env.Advance(day) // The server's clock is now ahead of the worker's.
		run := must(task.Submit(t.Context(), env.Client, none{}, nil))
		env.Advance(day)
		if d := reaches(t, run, want); backoff == day {
			log.await(t, d.Warnings[0].Code)
		}
	}
}

func TestRetryOptionsAndWarnings(t *testing.T) {
	var j journal
	task := job("order", nil, func(ctx context.Context) error {
		check(ff.Do(ctx, "charge", succeed))
		return ff.Do(ctx, "ship", func(context.Context) error { j.add("ship"); return errDeclined })
	}).AfterFailure(func(ctx context.Context, _ ff.FailedRun) error { return ff.Do(ctx, "refund", succeed) })
	env, log := newLoggedEnv(t, task)
	run := must(task.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(0)
	matches(t, run.Retry(t.Context(), nil), nil, "needs force")
	for range 10 {
		env.Advance(0)
		check(run.Retry(t.Context(), &ff.RetryOptions{Keep: true, Force: true}))
	}
	env.Advance(0)
	equal(t, j.String(), "ship")
	matches(t, run.Retry(t.Context(), nil), nil, "10 of 10")
	warnings := must(run.PreviewRetry(t.Context(), &ff.RetryOptions{Force: true})).Warnings
	check(run.Retry(t.Context(), &ff.RetryOptions{Force: true}))
	log.await(t, warnings[0].Code)
}

func TestCancellationRequestComesBeforeALaterTimeout(t *testing.T) {
	task := job("order", nil, func(ctx context.Context) error { return errorOf(proceed.Wait(ctx, ff.WithTimeout(time.Minute))) })
	env := flowfabrictest.New(t)
	worker := env.StartWorker(workerFor(task))
	run := must(task.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(0)
	check(worker.Stop(t.Context()))
	check(run.RequestCancel(t.Context(), ""))
	env.Advance(time.Hour)
	env.StartWorker(workerFor(task))
	reaches(t, run, ff.StatusCancelled)
	equal(t, stepStatuses(t, run)["proceed"], "withdrawn")
}

func TestUndoWaitsForACallThatTimedOut(t *testing.T) {
	t.Run("failed child", func(t *testing.T) { checkUndoWaits(t, func(err error) error { return err }) })
	t.Run("completed child", func(t *testing.T) { checkUndoWaits(t, func(error) error { return nil }) })
}

func checkUndoWaits(t *testing.T, handleTimeout func(error) error) {
	var j, handled journal
	mayReturn := make(chan struct{})
	pay := job("pay", nil, func(ctx context.Context) error {
		charge := func(context.Context) error { <-mayReturn; j.add("charge"); return nil }
		return handleTimeout(ff.Do(ctx, "charge", charge, ff.WithTimeout(10*time.Millisecond)))
	})
	task := job("order", nil, func(ctx context.Context) error {
		return errors.Join(errorOf(pay.RunChild(ctx, "charge", none{})), errors.New("out of stock"))
	}).AfterFailure(func(ctx context.Context, _ ff.FailedRun) error {
		handled.add("handler")
		return ff.Do(ctx, "refund", func(context.Context) error { j.add("refund"); return nil }, ff.Undoes("charge"))
	})
	env := flowfabrictest.New(t, task, pay)
	must(task.Submit(t.Context(), env.Client, none{}, nil))
	handled.await(t, "handler")
	env.Advance(0)
	close(mayReturn)
	for j.await(t, "charge"); !strings.Contains(j.String(), "refund"); {
		env.Advance(time.Second)
	}
	equal(t, j.String(), "charge, refund")
}

// An unexported field makes go-cmp panic, and makes reflect.DeepEqual with a literal false.
func TestFailuresHaveOnlyExportedFields(t *testing.T) {
	for _, value := range []any{ff.FailedRun{}, ff.Failure{}} {
		for _, field := range reflect.VisibleFields(reflect.TypeOf(value)) {
			equal(t, field.PkgPath, "")
		}
	}
}
