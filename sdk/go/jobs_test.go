package flowfabric_test

// These tests cover tasks without steps. sdk/conformance has the rules for snoozing.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestJobsAndBatchesMaySubmitAndSnooze(t *testing.T) {
	env, options := flowfabrictest.New(t), ff.TaskOptions{Retries: 1}
	var mails, calls, batches atomic.Int32
	var j journal
	mail := job("mail", nil, func(context.Context) error { mails.Add(1); return nil })
	outcomes := []error{ff.Snooze(time.Minute), errors.New("down"), nil}
	order := job("order", &options, func(ctx context.Context) error {
		must(mail.Submit(ctx, env.Client, none{}, nil))
		j.add(ff.CurrentRun(ctx).RetriesLeft)
		return outcomes[calls.Add(1)-1]
	})
	flush := ff.NewBatchTask("flush", ff.BatchOptions{Size: 1, TaskOptions: options},
		func(ctx context.Context, items []none) ([]none, error) {
			must(mail.Submit(ctx, env.Client, none{}, nil))
			return items, ff.ItemErrors{outcomes[batches.Add(1)-1]}
		})
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{mail, order, flush}})
	for _, task := range []*ff.Task[none, none]{order, flush} {
		run := must(task.Submit(t.Context(), env.Client, none{}, nil))
		env.Advance(time.Hour)
		must(run.Result(t.Context()))
	}
	equal(t, j.String(), "1, 1, 0")
	equal(t, mails.Load(), 6)
}

func TestTimedOutDistinguishesACancellation(t *testing.T) {
	equal(t, ff.TimedOut(t.Context()), false)
	for _, timeout := range []time.Duration{2 * time.Second, time.Hour} {
		var j journal
		slow := job("slow", &ff.TaskOptions{Timeout: timeout, Retries: 100}, func(ctx context.Context) error {
			j.add("started")
			<-ctx.Done()
			j.add(fmt.Sprint(ff.TimedOut(ctx), context.Cause(ctx) == ff.ErrInterrupted))
			return ctx.Err()
		})
		ctx, client, stop := startExample(slow)
		run := must(slow.Submit(ctx, client, none{}, nil))
		if j.await(t, "started"); timeout == time.Hour {
			check(run.Cancel(ctx, "unwanted"))
		}
		j.await(t, fmt.Sprint(timeout != time.Hour, true))
		stop()
	}
}

func TestInputAndFailureOfARunThatNeverStarted(t *testing.T) {
	var j journal
	order := ff.NewJob("order", nil, func(context.Context, []int64) error { return nil })
	order.AfterFailure(func(ctx context.Context, run ff.FailedRun) error {
		j.add(fmt.Sprint(run.NeverStarted, run.Tags, ff.CurrentRun(ctx).Tags))
		return nil
	})
	env, tagged := flowfabrictest.New(t, order), ff.RunOptions{Tags: map[string]string{"tenant": "acme"}}
	run := must(order.Submit(t.Context(), env.Client, []int64{1<<53 - 1}, &ff.SubmitOptions{Delay: time.Hour, RunOptions: tagged}))
	var input []int64
	check(must(env.Client.Find(t.Context(), run.ID())).Input(t.Context(), &input))
	equal(t, input, []int64{1<<53 - 1})
	for _, target := range []any{new(string), input, nil} {
		matches(t, run.Input(t.Context(), target), ff.ErrInvalid, "input")
	}
	check(run.Cancel(t.Context(), "unwanted"))
	j.await(t, "true map[tenant:acme] map[]")
}

func TestWorkerOfAnUnusedDefaultQueueWarns(t *testing.T) {
	env, log := newLoggedEnv(t)
	for _, queue := range []string{"default", ""} {
		mail := job("mail"+queue, &ff.TaskOptions{Queue: queue}, func(context.Context) error { return nil })
		env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{mail}, Queues: []string{"default"}})
		equal(t, strings.Contains(log.String(), "serves only the queue"), queue == "")
	}
}

func TestScheduleAcceptsADurationString(t *testing.T) {
	options := ff.TaskOptions{Schedules: []ff.Schedule{{Cron: "every " + time.Hour.String()}}}
	declared, dynamic := job("declared", &options, func(context.Context) error { return nil }), ff.Remote[int, int]("dynamic")
	env, random := flowfabrictest.New(t, declared), rand.New(rand.NewPCG(1, 2))
	stored := func(task string) (cron string) {
		for schedule, err := range env.Client.Schedules(t.Context(), task) {
			cron = must(schedule, err).Cron
		}
		return strings.TrimPrefix(cron, "every ")
	}
	schedule := func(interval string) error {
		return dynamic.Schedule(t.Context(), env.Client, 0, ff.ScheduleOptions{Name: "tick", Cron: "every " + interval})
	}
	equal(t, stored("declared"), "1h")
	for i := range 30 {
		interval := time.Duration(1+random.IntN(5000)) * []time.Duration{time.Second, time.Minute, time.Hour}[i%3]
		check(schedule(interval.String()))
		equal(t, must(time.ParseDuration(stored("dynamic"))), interval)
	}
	check(schedule("60m"))
	equal(t, stored("dynamic"), "60m")
	for _, interval := range []string{"1m0.5s", "-1h0m0s", "0s"} {
		matches(t, schedule(interval), nil, interval)
	}
}

func TestCancelResolvesAKey(t *testing.T) {
	env := flowfabrictest.New(t)
	order := job("order", nil, func(context.Context) error { return errors.New("down") })
	env.StartWorker(workerFor(order))
	options := &ff.SubmitOptions{Key: "7", UniqueUntil: ff.UntilResolved, OnConflict: ff.ConflictReject}
	run := must(order.Submit(t.Context(), env.Client, none{}, options))
	env.Advance(2 * day)
	matches(t, errorOf(order.Submit(t.Context(), env.Client, none{}, options)), nil, "already has the key")
	check(run.Cancel(t.Context(), "unwanted"))
	must(order.Submit(t.Context(), env.Client, none{}, options))
}

func TestStrictAcceptsOnlyZeroAndOne(t *testing.T) {
	env := flowfabrictest.New(t)
	for level, isValid := range map[int]bool{-1: false, 0: true, 1: true, 2: false} {
		_, err := env.Client.StartWorker(t.Context(), ff.WorkerConfig{Tasks: []ff.AnyTask{echo}, Strict: level})
		equal(t, errors.Is(err, ff.ErrInvalid), !isValid)
	}
}

func TestOneBadItemDoesNotFailItsBatch(t *testing.T) {
	flush := ff.NewBatchTask("flush", ff.BatchOptions{Size: 3}, func(_ context.Context, items []int) ([]int, error) {
		if slices.Contains(items, 2) {
			return nil, errDeclined
		}
		return items, nil
	})
	env := flowfabrictest.New(t, flush)
	runs := must(flush.SubmitMany(t.Context(), env.Client, []ff.Submission[int]{{Input: 1}, {Input: 2}, {Input: 3}}))
	env.Advance(time.Hour)
	for i, status := range []ff.Status{ff.StatusCompleted, ff.StatusFailed, ff.StatusCompleted} {
		reaches(t, runs[i], status)
	}
}

func TestErrorThatBelongsToNoItemFailsTheBatch(t *testing.T) {
	for _, isFromSubmission := range []bool{false, true} {
		env := flowfabrictest.New(t)
		flush := ff.NewBatchTask("flush", ff.BatchOptions{Size: 2}, func(ctx context.Context, items []int) ([]int, error) {
			if isFromSubmission {
				return nil, errorOf(ff.Remote[any, int]("notify").SubmitMany(ctx, env.Client, []ff.Submission[any]{{Input: succeed}, {Input: 1}}))
			}
			return nil, errors.Join(append(ff.ItemErrors{errDeclined}, make([]error, len(items)-1)...), errors.New("the commit failed"))
		})
		env.StartWorker(workerFor(flush))
		runs := must(flush.SubmitMany(t.Context(), env.Client, []ff.Submission[int]{{Input: 1}, {Input: 2}}))
		env.Advance(time.Hour)
		reaches(t, runs[1], ff.StatusFailed)
	}
}

func TestReplayDoesNotMoveProgressBackwards(t *testing.T) {
	env, run := start(t, nil, func(ctx context.Context) error {
		check(ff.Progress(ctx, 10, "loading"))
		check(ff.Do(ctx, "load", func(ctx context.Context) error { return ff.Progress(ctx, 60, "checking") }))
		check(ff.Sleep(ctx, "check", time.Hour))
		return ff.Sleep(ctx, "rest", day)
	})
	env.Advance(2 * time.Hour)
	equal(t, must(run.Describe(t.Context())).Progress.Percent, 60)
}

func TestUncaughtTimeoutOfAWaitIsFinalAndAManualRetryWaitsAgain(t *testing.T) {
	env, run := start(t, &ff.TaskOptions{Retries: 5}, func(ctx context.Context) error {
		if _, err := proceed.Wait(ctx, ff.WithTimeout(time.Hour)); err != nil {
			return fmt.Errorf("no answer: %w", err)
		}
		return nil
	})
	env.Advance(time.Hour)
	equal(t, must(run.Describe(t.Context())).Status, ff.StatusFailed)
	matches(t, errorOf(run.Result(t.Context())), ff.ErrTimeout, "no answer")
	check(run.Retry(t.Context(), nil))
	reaches(t, run, ff.StatusAwaitingSignal)
}

func TestUndoIsRetriedAndSkippedIfTheRunNeverStarted(t *testing.T) {
	var j journal
	order := job("order", nil, func(context.Context) error { return errDeclined })
	order.AfterFailure(func(ctx context.Context, _ ff.FailedRun) error {
		refunded, err := ff.Step(ctx, "refund", func(ctx context.Context) (int, error) {
			if step := ff.CurrentStep(ctx); step.Attempt == 0 {
				j.add("retries: ", step.RetriesLeft)
				return 0, errors.New("down")
			}
			return 42, nil
		}, ff.Undoes("charge"))
		j.add(refunded)
		return err
	})
	env := flowfabrictest.New(t, order)
	check(must(order.Submit(t.Context(), env.Client, none{}, &ff.SubmitOptions{Delay: day})).Cancel(t.Context(), "unwanted"))
	env.Advance(time.Hour)
	must(order.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(time.Hour)
	equal(t, j.String(), "0, retries: 30, 42")
}
