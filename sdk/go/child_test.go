package flowfabric_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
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

// runWithLists runs a parent whose list of children is first in its first invocation, and later in the others.
func runWithLists(t *testing.T, first, later []int, options ...ff.Option) (results []int, started string, err error) {
	var j journal
	var invocations atomic.Int32
	square := ff.NewTask("square", nil, func(ctx context.Context, n int) (int, error) {
		check(ff.Do(ctx, "start", func(context.Context) error { j.add(n); return nil }))
		if check(ff.Sleep(ctx, "work", time.Hour)); n < 0 {
			return 0, errDeclined
		}
		return n * n, nil
	})
	parent := ff.NewTask("parent", &ff.TaskOptions{Retries: 3}, func(ctx context.Context, _ none) ([]int, error) {
		if invocations.Add(1) == 1 {
			return square.RunChildren(ctx, "squares", first, options...)
		}
		return square.RunChildren(ctx, "squares", later, options...)
	})
	env := flowfabrictest.New(t, square, parent)
	run := must(parent.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(day)
	results, err = run.Result(t.Context())
	d := must(run.Describe(t.Context()))
	equal(t, []int{d.Attempt, d.ChildCount, d.FinishedChildCount}, []int{0, len(j.entries), len(j.entries)})
	slices.Sort(j.entries)
	return results, j.String(), err
}

func TestChildrenAreMatchedByInput(t *testing.T) {
	for _, c := range []struct {
		first, later, results []int
		concurrency           int
		started               string
	}{
		{[]int{1, 2, 3}, []int{3, 1, 2}, []int{9, 1, 4}, 3, "1, 2, 3"},
		{[]int{1, 2, 3}, []int{3, 2, 1}, []int{9, 4, 1}, 1, "1, 2, 3"},
		{[]int{1, 2, 2}, []int{2, 4, 1, 2}, []int{4, 16, 1, 4}, 9, "1, 2, 2, 4"},
		{[]int{1, 2, 3}, []int{2, 3}, []int{4, 9}, 1, "1, 2, 3"},
		{[]int{1, 2}, []int{2}, []int{4}, 2, "1, 2"},
	} {
		results, started, err := runWithLists(t, c.first, c.later, ff.WithConcurrency(c.concurrency))
		equal(t, []any{results, started, err}, []any{c.results, c.started, nil})
	}
}

func TestOmittedChildStillFailsItsParent(t *testing.T) {
	_, _, err := runWithLists(t, []int{1, -2}, nil)
	matches(t, err, errDeclined, "declined")
}

func TestInputThatReplacesAStartedOneFailsTheRun(t *testing.T) {
	_, started, err := runWithLists(t, []int{1, 2}, []int{1, 3})
	matches(t, err, nil, "compute the inputs in a step")
	equal(t, started, "1, 2")
}

func TestChildrenAreMatchedAfterADeployAddsAField(t *testing.T) {
	var invocations atomic.Int32
	echo := ff.NewTask("echo", nil, func(ctx context.Context, row map[string]int) (int, error) {
		return row["id"], ff.Sleep(ctx, "work", time.Hour)
	})
	parent := ff.NewTask("parent", nil, func(ctx context.Context, _ none) ([]int, error) {
		if invocations.Add(1) == 1 {
			return echo.RunChildren(ctx, "rows", []map[string]int{{"id": 1}, {"id": 2}})
		}
		return echo.RunChildren(ctx, "rows", []map[string]int{{"id": 2, "priority": 0}, {"id": 1, "priority": 0}})
	})
	env := flowfabrictest.New(t, echo, parent)
	run := must(parent.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(day)
	equal(t, must(run.Result(t.Context())), []int{2, 1})
	equal(t, must(run.Describe(t.Context())).ChildCount, 2)
}

func TestReturnBeforeAStartedListStillAwaitsItsChildren(t *testing.T) {
	for status, outcome := range map[ff.Status]error{ff.StatusCompleted: nil, ff.StatusFailed: errDeclined} {
		var invocations atomic.Int32
		child := job("child", nil, func(ctx context.Context) error { return errors.Join(ff.Sleep(ctx, "work", day), outcome) })
		env, run := start(t, nil, func(ctx context.Context) error {
			if invocations.Add(1) > 1 {
				return nil
			}
			return ff.Parallel(ctx,
				func(ctx context.Context) error { return errorOf(child.RunChildren(ctx, "rows", make([]none, 2))) },
				func(ctx context.Context) error { return ff.Sleep(ctx, "wake", time.Hour) })
		}, child)
		env.Advance(2 * time.Hour)
		equal(t, []any{invocations.Load() > 1, must(run.Describe(t.Context())).Status.Finished()}, []any{true, false})
		env.Advance(day)
		reaches(t, run, status)
	}
}

func TestRetryOfPendingRowsAcceptsNewRows(t *testing.T) {
	var j journal
	var isFixed atomic.Bool
	var invocations atomic.Int32
	child := ff.NewJob("child", nil, func(ctx context.Context, row int) error {
		if check(ff.Sleep(ctx, "work", time.Hour)); row == 2 && !isFixed.Load() {
			return errDeclined
		}
		j.add(row)
		return nil
	})
	env, run := start(t, nil, func(ctx context.Context) error {
		rows := []int{1, 2, 3}
		if isFixed.Load() {
			rows = []int{2, 4}[min(1, invocations.Add(1)-1):]
		}
		return errorOf(child.RunChildren(ctx, "rows", rows, ff.WithConcurrency(1)))
	}, child)
	env.Advance(day)
	reaches(t, run, ff.StatusFailed)
	isFixed.Store(true)
	check(run.Retry(t.Context(), nil))
	env.Advance(day)
	reaches(t, run, ff.StatusCompleted)
	equal(t, j.String(), "1, 3, 2, 4")
}
