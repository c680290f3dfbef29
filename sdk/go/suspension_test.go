package flowfabric_test

import (
	"context"
	"errors"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestSuspensionRunsNoCompensation(t *testing.T) {
	nap := func(ctx context.Context) error { return ff.Sleep(ctx, "nap", day) }
	patterns := map[string]func(context.Context, *journal) error{
		"error check": func(ctx context.Context, j *journal) error {
			if err := nap(ctx); err != nil {
				j.add("refund")
			}
			return nil
		},
		"deferred error check": func(ctx context.Context, j *journal) (err error) {
			defer func() {
				if recover() != nil || err != nil {
					j.add("refund")
				}
			}()
			return nap(ctx)
		},
		"deferred step": func(ctx context.Context, j *journal) error {
			shipped := false
			defer func() {
				if !shipped {
					j.add("the refund returned ", j.step(ff.Cleanup(ctx), "refund"))
				}
			}()
			shipped = nap(ctx) == nil
			return nil
		},
		"deferred branches": func(ctx context.Context, j *journal) error {
			shipped := false
			defer func() {
				if !shipped {
					j.add(ff.Parallel(ff.Cleanup(ctx), func(ctx context.Context) error { return j.step(ctx, "refund") }))
				}
			}()
			shipped = nap(ctx) == nil
			return nil
		},
		"error check after branches": func(ctx context.Context, j *journal) error {
			if ff.Parallel(ctx, nap, func(ctx context.Context) error { return ff.Sleep(ctx, "rest", time.Hour) }) != nil {
				j.add("refund")
			}
			return nil
		},
		"deep stack": func(ctx context.Context, _ *journal) error { return recurse(300, func() error { return nap(ctx) }) },
	}
	for name, pattern := range patterns {
		t.Run(name, func(t *testing.T) {
			var j journal
			env, run := start(t, nil, func(ctx context.Context) error { return errors.Join(j.step(ctx, "charge"), pattern(ctx, &j)) })
			reaches(t, run, ff.StatusSleeping)
			env.Advance(day)
			reaches(t, run, ff.StatusCompleted)
			equal(t, j.String(), "charge")
		})
	}
}

func recurse(depth int, fn func() error) error {
	if depth == 0 {
		return fn()
	}
	return recurse(depth-1, fn)
}

// This is the documented limit of the guarantee.
func TestDeferredCodeOutsideStepsRunsAtEverySuspension(t *testing.T) {
	var j journal
	env, run := start(t, nil, func(ctx context.Context) error {
		defer func() { j.add(ff.Unwinding(ctx), ctx.Err()) }()
		defer j.step(ctx, "unlock")
		return ff.Sleep(ctx, "nap", day)
	})
	j.await(t, "true")
	env.Advance(day)
	reaches(t, run, ff.StatusCompleted)
	equal(t, j.String(), "true context canceled, unlock, false <nil>")
}

func TestContinueAsNewRunsDeferredFunctions(t *testing.T) {
	var j journal
	poll := ff.NewJob("poll", nil, func(ctx context.Context, isLast bool) error {
		if isLast {
			return nil
		}
		defer func() { j.add("unwinding ", ff.Unwinding(ctx)) }()
		return ff.ContinueAsNew(ctx, true)
	})
	must(poll.Run(t.Context(), flowfabrictest.New(t, poll).Client, false, nil))
	j.await(t, "unwinding true")
}

func TestSuspendedRunsHoldNoGoroutineOrMemory(t *testing.T) {
	const count = 100
	var freed atomic.Int64
	task := job("sleeper", nil, func(ctx context.Context) error {
		local := new([1024]byte)
		runtime.AddCleanup(local, func(int) { freed.Add(1) }, 0)
		ctx = context.WithValue(ctx, local, local)
		return ff.Parallel(ctx, func(ctx context.Context) error { return ff.Sleep(ctx, "nap", day) },
			func(ctx context.Context) error { return errorOf(proceed.Wait(ctx)) })
	})
	env := flowfabrictest.New(t, task)
	runs := must(task.SubmitMany(t.Context(), env.Client, make([]ff.Submission[none], count)))
	env.Advance(0)
	eventually(t, "the invocations to be freed", func() bool {
		runtime.GC()
		var stacks strings.Builder
		check(pprof.Lookup("goroutine").WriteTo(&stacks, 1))
		return freed.Load() == count && !strings.Contains(stacks.String(), "markBranch")
	})
	check(proceed.Send(t.Context(), runs[0], 1, nil))
	env.Advance(day)
	reaches(t, runs[0], ff.StatusCompleted)
}

func TestForgottenGoroutineSeesNoErrorAfterASuspension(t *testing.T) {
	var j journal
	start(t, nil, func(ctx context.Context) error {
		go func() {
			defer j.add("exited")
			<-ctx.Done()
			j.add("returned ", j.step(ff.Cleanup(ctx), "refund"))
		}()
		return ff.Sleep(ctx, "nap", day)
	})
	j.await(t, "exited")
	equal(t, j.String(), "exited")
}

func TestStoppingAWorkerRunsNoCompensation(t *testing.T) {
	var j journal
	var calls atomic.Int64
	task := job("ship", nil, func(ctx context.Context) error {
		err := ff.Do(ctx, "ship", func(ctx context.Context) error {
			if j.add("ship ", ff.CurrentStep(ctx).Attempt); calls.Add(1) == 1 {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		if err != nil {
			j.add("refund")
		}
		return err
	})
	env := flowfabrictest.New(t)
	worker := env.StartWorker(workerFor(task))
	run := must(task.Submit(t.Context(), env.Client, none{}, nil))
	eventually(t, "the step to be listed", func() bool { return stepStatuses(t, run)["ship"] == "running" })
	stopAtOnce(worker)
	equal(t, stepStatuses(t, run)["ship"], "interrupted")
	env.StartWorker(workerFor(task))
	reaches(t, run, ff.StatusCompleted)
	equal(t, j.String(), "ship 0, ship 0")
}

func TestPanicFailsOnlyItsOwnRun(t *testing.T) {
	explode := func(context.Context) error { panic("boom") }
	places := map[string]func(context.Context) error{
		"task":   explode,
		"step":   func(ctx context.Context) error { return ff.Do(ctx, "step", explode) },
		"branch": func(ctx context.Context) error { _ = ff.Parallel(ctx, explode); return nil },
		"before a deferred wait": func(ctx context.Context) error {
			defer ff.Sleep(ctx, "nap", time.Hour)
			panic("boom")
		},
		"nil error": func(context.Context) error { return (*paymentError)(nil) },
		"goexit":    func(context.Context) error { runtime.Goexit(); return nil },
		"nowhere":   func(context.Context) error { return nil },
	}
	task := ff.NewJob("panic", nil, func(ctx context.Context, place string) error { return places[place](ctx) })
	env := flowfabrictest.New(t, task)
	for place, want := range map[string]string{"task": "boom", "step": "boom", "branch": "boom", "before a deferred wait": "boom",
		"nil error": "nil pointer", "goexit": "Goexit"} {
		run := must(task.Submit(t.Context(), env.Client, place, nil))
		env.Advance(time.Hour)
		matches(t, errorOf(run.Result(t.Context())), nil, want)
		if d := reaches(t, run, ff.StatusFailed); place == "task" {
			equal(t, d.Failure.Type+" "+d.Failure.Message, "PanicError panic: boom")
			equal(t, strings.Contains(d.Reason, "suspension_test.go"), true)
		}
	}
	must(task.Run(t.Context(), env.Client, "nowhere", nil))
}

func TestContextDeadlineHasTheSameOutcomeInEveryInvocation(t *testing.T) {
	var j journal
	var invocations atomic.Int64
	env, run := start(t, nil, func(ctx context.Context) error {
		short, long := 50*time.Millisecond, time.Hour
		if invocations.Add(1) > 1 {
			short, long = long, -1
		}
		limited := func(timeout time.Duration) context.Context {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			t.Cleanup(cancel)
			return ctx
		}
		hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		matches(t, errorOf(proceed.Wait(limited(short))), context.DeadlineExceeded, "")
		matches(t, ff.Do(limited(short), "slow", hang), context.DeadlineExceeded, "")
		return errors.Join(j.step(limited(long), "quick"), ff.Sleep(ctx, "nap", day))
	})
	reaches(t, run, ff.StatusSleeping)
	env.Advance(day)
	reaches(t, run, ff.StatusCompleted)
	equal(t, invocations.Load(), 2)
	equal(t, j.String(), "quick")
}
