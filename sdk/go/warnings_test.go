package flowfabric_test

// These mistakes can't be rejected without breaking correct programs, so the worker warns about them.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	ff "flowfabric"
)

func quoteThenSleep[T any](quote T) *ff.Task[none, none] {
	return job("order", nil, func(ctx context.Context) error {
		must(ff.Step(ctx, "quote", func(context.Context) ([]T, error) { return []T{quote}, nil }))
		return ff.Sleep(ctx, "nap", day)
	})
}

func TestRenamedFieldIsReported(t *testing.T) {
	old, renamed := quoteThenSleep(struct{ ID, Cents int }{}), quoteThenSleep(struct{ ID, Amount int }{})
	env, log := newLoggedEnv(t)
	worker := env.StartWorker(workerFor(old))
	reaches(t, must(old.Submit(t.Context(), env.Client, none{}, nil)), ff.StatusSleeping)
	check(worker.Stop(t.Context()))
	for task, want := range map[ff.AnyTask]ff.Verdict{renamed: ff.VerdictChanged,
		quoteThenSleep(struct{ Id int }{}): ff.VerdictOK, quoteThenSleep(struct{ ID, Cents, Tax int }{}): ff.VerdictOK} {
		equal(t, must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{task}}))[0].Verdict, want)
	}
	env.StartWorker(workerFor(renamed))
	env.Advance(day)
	log.await(t, "Cents")
}

func TestNewInputFieldIsLeftForANewWorkerOrReported(t *testing.T) {
	type input struct{ Order, Cents int }
	var j journal
	options, ctx := &ff.TaskOptions{On: []string{"returned"}}, t.Context()
	old := ff.NewJob("refund", options, func(context.Context, struct{ Order int }) error { j.add("all"); return nil })
	current := ff.NewJob("refund", options, func(_ context.Context, in input) error { j.add(in.Cents); return nil })
	env, log := newLoggedEnv(t, old)
	must(current.Run(ctx, env.Client, input{7, 500}, nil))
	log.await(t, "field=Cents")
	env.Advance(time.Millisecond)
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{current}, Concurrency: 1})
	for range 3 {
		must(current.Submit(ctx, env.Client, input{7, 500}, nil))
		must(ff.Event[input]("returned").Publish(ctx, env.Client, input{7, 500}, nil))
	}
	env.Advance(time.Second)
	equal(t, j.String(), "all"+strings.Repeat(", 500", 6))
}

type responseError struct{ Response *http.Response }

func (e *responseError) Error() string { return fmt.Sprint("status ", e.Response.StatusCode) }

type savedResponseError struct{ responseError }

func (e *savedResponseError) MarshalFailure() ([]byte, error) {
	return fmt.Append(nil, e.Response.StatusCode), nil
}

func (e *savedResponseError) UnmarshalFailure(data []byte) error {
	e.Response = &http.Response{StatusCode: must(strconv.Atoi(string(data)))}
	return nil
}

func TestErrorIsRestoredFromItsOwnFormOrReportedAsIncomplete(t *testing.T) {
	env, log := newLoggedEnv(t)
	task := job("job", nil, func(ctx context.Context) error {
		original := responseError{&http.Response{StatusCode: 402}}
		err := ff.Do(ctx, "call", func(context.Context) error { return errors.Join(&original, &savedResponseError{original}) })
		var saved *savedResponseError
		equal(t, errors.As(err, &saved) && saved.Response.StatusCode == 402, true)
		equal(t, strings.Contains(log.String(), "errors.As"), false)
		equal(t, errors.As(err, new(*responseError)), true)
		return nil
	})
	env.StartWorker(workerFor(task))
	must(task.Run(t.Context(), env.Client, none{}, nil))
	log.await(t, "fields=[Response]")
}

func TestIdempotencyKeysFromTheTasksContext(t *testing.T) {
	task := ff.NewTask("job", nil, func(ctx context.Context, _ int) (string, error) {
		return ff.CurrentRun(ctx).IdempotencyKey, ff.Do(ctx, "insert", func(inner context.Context) error {
			equal(t, ff.CurrentStep(ctx), ff.CurrentStep(inner))
			return nil
		})
	})
	env, log := newLoggedEnv(t, task)
	equal(t, must(task.Run(t.Context(), env.Client, 0, nil)) != must(task.Run(t.Context(), env.Client, 1, nil)), true)
	equal(t, strings.Count(log.String(), "CurrentStep"), 1)
}

func TestBatchThatReturnsTheErrorOfSubmitManyIsReported(t *testing.T) {
	env, log := newLoggedEnv(t)
	task := ff.NewBatchTask("batch", ff.BatchOptions{Size: 1}, func(ctx context.Context, _ []int) ([]int, error) {
		_, err := ff.Remote[any, int]("notify").SubmitMany(ctx, env.Client, []ff.Submission[any]{{Input: succeed}})
		return nil, fmt.Errorf("notify: %w", err)
	})
	env.StartWorker(workerFor(task))
	must(task.Submit(t.Context(), env.Client, 0, nil))
	log.await(t, "the error of SubmitMany")
}

func TestListenAfterAnOpenLoserIsReported(t *testing.T) {
	const paid = ff.Event[int]("paid")
	task := ff.NewJob("remind", nil, func(ctx context.Context, cancels bool) error {
		loser := ff.Go(ctx, func(ctx context.Context) (int, error) { return paid.Listen(ctx) })
		must(ff.Select(ctx, loser, ff.Go(ctx, func(ctx context.Context) (int, error) { return 0, ff.Sleep(ctx, "nap", 0) })))
		if cancels {
			loser.Cancel()
		}
		return errorOf(paid.Listen(ctx, ff.WithKey(1)))
	})
	env, log := newLoggedEnv(t, task)
	for _, cancels := range []bool{true, false} {
		must(task.Submit(t.Context(), env.Client, cancels, nil))
		env.Advance(0)
		equal(t, strings.Contains(log.String(), "earlier Select"), !cancels)
	}
}

func TestReorderedInputsOfChildrenAreReported(t *testing.T) {
	child := ff.NewJob("child", nil, func(ctx context.Context, _ int64) error { return ff.Sleep(ctx, "nap", time.Hour) })
	for _, c := range []struct{ concurrency, warnings int }{{1, 0}, {1, 1}, {2, 1}} {
		var invocations atomic.Int64
		env, run := start(t, nil, func(ctx context.Context) error {
			first := invocations.Add(int64(c.warnings)) % 2
			return errorOf(child.RunChildren(ctx, "pay", []int64{first, 1 - first}, ff.WithConcurrency(c.concurrency)))
		}, child)
		env.Advance(day)
		equal(t, len(reaches(t, run, ff.StatusCompleted).Warnings), c.warnings)
	}
}

func TestBlockedBranchIsExplained(t *testing.T) {
	t.Parallel() // The worker waits ten seconds before it reports a block.
	var j journal
	gate := make(chan none)
	_, run := start(t, nil, func(ctx context.Context) error {
		check(ff.Parallel(ctx, func(context.Context) error { <-gate; return nil }, succeed))
		j.add("continued")
		<-ctx.Done()
		return nil
	})
	isBlocked := func() bool {
		time.Sleep(200 * time.Millisecond)
		return strings.Contains(must(run.Describe(t.Context())).Why, "blocked")
	}
	eventually(t, "the block", isBlocked)
	close(gate)
	j.await(t, "continued")
	eventually(t, "the end of the block", func() bool { return !isBlocked() })
}

func TestForgottenGoroutineIsReported(t *testing.T) {
	for _, startsLate := range []bool{false, true} {
		started, finished := make(chan none), make(chan none)
		task := job("hasty", nil, func(ctx context.Context) error {
			go func() {
				if startsLate {
					close(started)
					<-finished
				}
				_ = ff.Do(ctx, "mail", func(context.Context) error { close(started); <-finished; return nil })
			}()
			<-started
			return nil
		})
		env, log := newLoggedEnv(t, task)
		must(must(task.Submit(t.Context(), env.Client, none{}, nil)).Result(t.Context()))
		close(finished)
		log.await(t, "without waiting for a goroutine")
	}
}

func TestDroppedWorkIsReported(t *testing.T) {
	task := ff.NewJob("hasty", nil, func(ctx context.Context, hasContinued bool) error {
		ff.Go(ctx, func(ctx context.Context) (int, error) {
			return 0, ff.Do(ctx, "mail", func(context.Context) error { return errDeclined })
		})
		if !hasContinued {
			return ff.ContinueAsNew(ctx, true)
		}
		return ff.Sleep(ctx, "nap", time.Minute)
	})
	env, log := newLoggedEnv(t, task)
	must(task.Submit(t.Context(), env.Client, false, nil))
	env.Advance(time.Hour)
	for _, warning := range []string{"ContinueAsNew abandoned", "a branch that had failed"} {
		log.await(t, warning)
	}
}

func TestLosersAndCancelledGoroutinesAreNotReported(t *testing.T) {
	nap := func(d time.Duration) func(context.Context) error {
		return func(ctx context.Context) error { return ff.Sleep(ctx, d.String(), d) }
	}
	late := make(chan error, 1)
	task := job("race", nil, func(ctx context.Context) error {
		check(sync.OnceValue(func() error { return nap(time.Second)(ctx) })())
		loser := ff.Go(ctx, func(ctx context.Context) (int, error) { return 0, ff.Parallel(ctx, nap(day), nap(2*day)) })
		must(ff.Select(ctx, loser, ff.Go(ctx, func(ctx context.Context) (int, error) { return 0, nap(time.Minute)(ctx) })))
		cancelled, cancel := context.WithCancel(ctx)
		defer cancel()
		context.AfterFunc(ctx, func() { late <- nap(3 * day)(cancelled) })
		return nil
	})
	env, log := newLoggedEnv(t, task)
	must(task.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(time.Hour)
	<-late
	equal(t, log.String(), "")
}
