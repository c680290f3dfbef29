package flowfabric_test

// The worker can't tell these mistakes from correct programs, or notices them too late, so it warns about them.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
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
		var running sync.WaitGroup
		running.Add(3)
		insert := func(key int) func(context.Context) error {
			return func(ctx context.Context) error {
				return ff.Do(ctx, "insert", func(inner context.Context) error {
					running.Done()
					running.Wait()
					equal(t, ff.CurrentStep(ctx), ff.CurrentStep(inner))
					return nil
				}, ff.WithKey(key))
			}
		}
		equal(t, ff.CurrentStep(ctx), ff.StepInfo{})
		return ff.CurrentRun(ctx).IdempotencyKey, ff.Parallel(ctx, insert(0), insert(1), insert(2))
	})
	env, log := newLoggedEnv(t, task)
	equal(t, must(task.Run(t.Context(), env.Client, 0, nil)) != must(task.Run(t.Context(), env.Client, 1, nil)), true)
	equal(t, strings.Count(log.String(), "CurrentStep"), 1)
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

func TestStepAfterTheEndOfTheRunIsReported(t *testing.T) {
	finished := make(chan none)
	task := job("hasty", nil, func(ctx context.Context) error {
		go func() {
			<-finished
			_ = ff.Do(ctx, "mail", succeed)
		}()
		return nil
	})
	env, log := newLoggedEnv(t, task)
	must(task.Run(t.Context(), env.Client, none{}, nil))
	close(finished)
	log.await(t, "after its run had completed")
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
