package flowfabric_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestStrictWorkerChecksItsConfig(t *testing.T) {
	env := flowfabrictest.New(t)
	flush := ff.NewBatchTask("flush", ff.BatchOptions{Size: 2}, func(context.Context, []int) ([]none, error) { return nil, nil })
	for level, text := range map[int]string{-1: "Strict", 1: "strict mode", 2: "Strict"} {
		_, err := env.Client.StartWorker(t.Context(), ff.WorkerConfig{Tasks: []ff.AnyTask{flush}, Strict: level})
		matches(t, err, ff.ErrInvalid, text)
	}
}

func TestStrictViolationFailsTheRunEvenIfIgnored(t *testing.T) {
	env, options := flowfabrictest.New(t), ff.TaskOptions{Retries: 3}
	var mails, invocations atomic.Int32
	mail := ff.NewJob("mail", nil, func(context.Context, int32) error { mails.Add(1); return nil })
	submit := func(ctx context.Context, key string) error {
		_, _ = mail.Submit(ctx, env.Client, 1, &ff.SubmitOptions{Key: key})
		return nil
	}
	order := job("order", &options, func(ctx context.Context) error {
		return errors.Join(ff.Sleep(ctx, "pause", time.Minute), submit(ctx, ""))
	})
	parent := job("parent", &options, func(ctx context.Context) error {
		_ = errors.Join(submit(ctx, ""), errorOf(mail.RunChildren(ctx, "child", []int32{0})))
		return nil
	})
	payroll := job("payroll", &options, func(ctx context.Context) error {
		_, _ = mail.RunChildren(ctx, "pay", []int32{invocations.Add(1), 0}, ff.WithConcurrency(1))
		return nil
	})
	correct := job("correct", nil, func(ctx context.Context) error {
		return errors.Join(submit(ctx, "once"), ff.Do(ctx, "mail", func(inner context.Context) error {
			return errors.Join(submit(inner, ""), submit(ctx, ""))
		}))
	})
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{mail, order, parent, payroll, correct}, Strict: 1})
	var runs []*ff.Run[none]
	for _, task := range []*ff.Task[none, none]{correct, order, parent, payroll} {
		runs = append(runs, must(task.Submit(t.Context(), env.Client, none{}, nil)))
	}
	env.Advance(time.Hour)
	must(runs[0].Result(t.Context()))
	for _, run := range runs[1:] {
		matches(t, errorOf(run.Result(t.Context())), nil, "strict")
		equal(t, must(run.Describe(t.Context())).Attempt, 0)
	}
	matches(t, errorOf(runs[1].Result(t.Context())), nil, "all other side effects into steps")
	equal(t, mails.Load(), 5)
}

func TestStrictCancelResolvesAKey(t *testing.T) {
	env := flowfabrictest.New(t)
	order := job("order", nil, func(context.Context) error { return errors.New("down") })
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{order}, Strict: 1})
	options := &ff.SubmitOptions{Key: "7", UniqueUntil: ff.UntilResolved, OnConflict: ff.ConflictReject}
	run := must(order.Submit(t.Context(), env.Client, none{}, options))
	env.Advance(2 * day)
	matches(t, errorOf(order.Submit(t.Context(), env.Client, none{}, options)), nil, "already has the key")
	check(run.Cancel(t.Context(), "unwanted"))
	must(order.Submit(t.Context(), env.Client, none{}, options))
}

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
