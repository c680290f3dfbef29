package flowfabric_test

import (
	"context"
	"errors"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func branch(ctx context.Context, fn func(context.Context) error) *ff.Future[none] {
	return ff.Go(ctx, func(ctx context.Context) (none, error) { return none{}, fn(ctx) })
}

func TestForgottenBranchFinishesBeforeTheRunCompletes(t *testing.T) {
	var j journal
	child := job("child", nil, func(ctx context.Context) error { return j.step(ctx, "child") })
	env, run := start(t, nil, func(ctx context.Context) error {
		loser := branch(ctx, func(ctx context.Context) error { check(ff.Sleep(ctx, "due", time.Hour)); return j.step(ctx, "loser") })
		must(ff.Select(ctx, loser, branch(ctx, succeed)))
		branch(ctx, func(ctx context.Context) error { return j.step(ctx, "cancelled") }).Cancel()
		branch(ctx, func(ctx context.Context) error {
			check(ff.Parallel(ctx, func(ctx context.Context) error { return j.step(ctx, "mail") }))
			check(ff.Sleep(ctx, "pause", 2*time.Hour))
			return errorOf(child.RunChild(ctx, "child", none{}))
		})
		return nil
	}, child)
	env.Advance(day)
	reaches(t, run, ff.StatusCompleted)
	equal(t, j.String(), "mail, child")
}

func TestListenersAndRemindersDoNotOutliveTheTask(t *testing.T) {
	var j journal
	env, run := start(t, nil, func(ctx context.Context) error {
		branch(ctx, func(ctx context.Context) error { return errorOf(proceed.Wait(ctx)) })
		branch(ctx, func(ctx context.Context) error { check(ff.Sleep(ctx, "due", day)); return j.step(ctx, "remind") })
		return ff.Sleep(ctx, "work", time.Hour)
	})
	env.Advance(time.Hour)
	equal(t, must(run.Describe(t.Context())).Status, ff.StatusCompleted)
	equal(t, j.String(), "")
}

func TestAbandonedBranchStartsNothingAfterTheTaskReturns(t *testing.T) {
	awaitTimeout := func(ctx context.Context) error { return errorOf(proceed.Wait(ctx, ff.WithTimeout(time.Hour))) }
	for name, abandon := range map[string]func(ctx context.Context, work func(context.Context) error){
		"timeout": func(ctx context.Context, work func(context.Context) error) {
			branch(ctx, work)
			_ = awaitTimeout(ctx)
		},
		"timeout of a future": func(ctx context.Context, work func(context.Context) error) {
			branch(ctx, work)
			_, _ = branch(ctx, awaitTimeout).Wait(ctx)
		},
		"started by a loser": func(ctx context.Context, work func(context.Context) error) {
			loser := branch(ctx, func(ctx context.Context) error { branch(ctx, work); return ff.Sleep(ctx, "rest", day) })
			must(ff.Select(ctx, loser, branch(ctx, func(ctx context.Context) error { return ff.Sleep(ctx, "due", time.Hour) })))
		},
	} {
		var j journal
		reserve := job("reserve", nil, func(ctx context.Context) error { return ff.Sleep(ctx, "work", 2*time.Hour) })
		env, run := start(t, nil, func(ctx context.Context) error {
			abandon(ctx, func(ctx context.Context) error {
				must(reserve.RunChild(ctx, "reserve", none{}))
				return j.step(ctx, "ship")
			})
			branch(ctx, func(ctx context.Context) error { return j.step(ctx, "refund") })
			return nil
		}, reserve)
		env.Advance(day)
		reaches(t, run, ff.StatusCompleted)
		equal(t, name+": "+j.String(), name+": refund")
	}
}

func TestForgottenLoopStopsWhereItRepeatsASleep(t *testing.T) {
	env, run := start(t, nil, func(ctx context.Context) error {
		branch(ctx, func(ctx context.Context) error {
			for beat := 0; ; beat++ {
				check(ff.Sleep(ctx, "pause", time.Hour, ff.WithKey(beat)))
			}
		})
		return nil
	})
	env.Advance(3 * time.Hour)
	equal(t, must(run.Describe(t.Context())).Status, ff.StatusCompleted)
}

func TestUnobservedErrorOfABranchFailsTheRun(t *testing.T) {
	for _, failsEarly := range []bool{false, true} {
		env, run := start(t, nil, func(ctx context.Context) error {
			branch(ctx, func(ctx context.Context) error {
				return ff.Do(ctx, "mail", func(context.Context) error { return errDeclined })
			})
			if failsEarly {
				return ff.Sleep(ctx, "work", time.Hour)
			}
			return nil
		})
		env.Advance(day)
		matches(t, errorOf(run.Result(t.Context())), errDeclined, "declined")
	}
}

func TestContinueAsNewFinishesForgottenSteps(t *testing.T) {
	var j journal
	task := ff.NewJob("hasty", nil, func(ctx context.Context, hasContinued bool) error {
		if hasContinued {
			return j.step(ctx, "continued")
		}
		branch(ctx, func(ctx context.Context) error { return errors.Join(j.step(ctx, "mail"), ff.Sleep(ctx, "nap", day)) })
		return ff.ContinueAsNew(ctx, true)
	})
	env := flowfabrictest.New(t, task)
	must(task.Run(t.Context(), env.Client, false, nil))
	equal(t, j.String(), "mail, continued")
}

func TestRunningStepOfAGoroutineFinishes(t *testing.T) {
	started := make(chan none)
	_, run := start(t, nil, func(ctx context.Context) error {
		go ff.Do(ctx, "mail", func(ctx context.Context) error {
			close(started)
			time.Sleep(50 * time.Millisecond)
			return ctx.Err()
		})
		<-started
		return nil
	})
	must(run.Result(t.Context()))
	equal(t, stepStatuses(t, run), map[string]string{"mail": "completed"})
}
