package flowfabric_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestTaskReadsItsTimeoutAfterALongerSleep(t *testing.T) {
	for want, options := range map[time.Duration]*ff.TaskOptions{0: nil, time.Hour: {Timeout: time.Hour}, day: {Deadline: 2 * day}} {
		task := ff.NewTask("export", options, func(ctx context.Context, _ none) (time.Time, error) {
			err := ff.Sleep(ctx, "snooze", day)
			return ff.CurrentRun(ctx).TimeoutAt, err
		})
		env := flowfabrictest.New(t, task)
		run := must(task.Submit(t.Context(), env.Client, none{}, nil))
		env.Advance(day + time.Minute)
		timeoutAt := must(run.Result(t.Context()))
		equal(t, timeoutAt.IsZero(), want == 0)
		equal(t, max(0, time.Until(timeoutAt)).Round(time.Hour), want)
	}
}

func TestRetryOnAndRetriesLeft(t *testing.T) {
	options := &ff.TaskOptions{Retries: 2, RetryOn: func(err error) bool { return errors.Is(err, io.EOF) }}
	errs, left := []error{io.EOF, errDeclined, ff.RetryAfter(time.Second, errDeclined)}, make(chan int, 10)
	plain := ff.NewJob("plain", options, func(ctx context.Context, index int) error {
		left <- ff.CurrentRun(ctx).RetriesLeft
		return errs[index]
	})
	flow := ff.NewJob("flow", options, func(ctx context.Context, index int) error {
		return ff.Do(ctx, "fail", func(ctx context.Context) error {
			left <- ff.CurrentStep(ctx).RetriesLeft
			return errs[index]
		})
	})
	env := flowfabrictest.New(t, plain, flow)
	for _, task := range []*ff.Task[int, none]{plain, flow} {
		for index, want := range [][]int{{2, 1, 0}, {2}, {2, 1, 0}} {
			must(task.Submit(t.Context(), env.Client, index, nil))
			env.Advance(time.Minute)
			var got []int
			for len(left) > 0 {
				got = append(got, <-left)
			}
			equal(t, got, want)
		}
	}
	_, err := plain.Run(t.Context(), env.Client, 2, &ff.SubmitOptions{Retries: new(int)})
	equal(t, strings.Contains(err.Error(), "set Retries"), true)
}

func TestUndoIgnoresRetryOn(t *testing.T) {
	var attempts journal
	options := &ff.TaskOptions{RetryOn: func(error) bool { return false }}
	order := job("order", options, func(ctx context.Context) error {
		return ff.Do(ctx, "charge", func(context.Context) error { return errDeclined })
	})
	order.AfterFailure(func(ctx context.Context, _ ff.FailedRun) error {
		return ff.Do(ctx, "refund", func(context.Context) error {
			attempts.add("refund")
			return io.EOF
		}, ff.Undoes("charge"), ff.WithRetries(1))
	})
	env := flowfabrictest.New(t, order)
	must(order.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(time.Minute)
	equal(t, attempts.String(), "refund, refund")
}

func TestClockReplayedLogsAndMiddlewareTags(t *testing.T) {
	var log journal
	var config ff.Config
	config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	config.Middleware = []ff.Middleware{func(ctx context.Context, activity *ff.Activity, next func(context.Context) error) error {
		activity.Tags["tenant"] = string(activity.Kind)
		return ff.NonRetryable(next(ctx))
	}}
	env := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Client: config})
	child := job("child", nil, func(ctx context.Context) error {
		ff.Logger(ctx).Info("child", "tenant", ff.CurrentRun(ctx).Tags["tenant"])
		return errDeclined
	})
	remind := job("remind", &ff.TaskOptions{InheritTags: []string{"tenant"}}, func(ctx context.Context) error {
		logger := ff.Logger(ctx)
		for _, name := range []string{"a", "b"} {
			logger.Info("reminder", "age", must(ff.Now(ctx, "now "+name)).Sub(ff.CurrentRun(ctx).CreatedAt))
			check(ff.Sleep(ctx, name, time.Hour))
		}
		return errorOf(child.RunChild(ctx, "child", none{}))
	})
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{child, remind}, OmitReplayedLogs: true})
	must(remind.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(2 * time.Hour)
	for _, text := range []string{"age=0s", "age=1h0m0s", "tenant=submit"} {
		if strings.Count(log.String(), text) != 1 {
			t.Errorf("want %q once in %s", text, log.String())
		}
	}
	eventually(t, "a warning", func() bool { return strings.Contains(log.String(), "RetryOn") })
}

func TestTaskExpiryAndFailureRetention(t *testing.T) {
	options := &ff.TaskOptions{ExpiresIn: time.Minute, Retention: time.Minute, FailureRetention: day}
	scan := job("scan", options, func(context.Context) error { return nil })
	env, log := newLoggedEnv(t, scan)
	existed := func() bool {
		return must(scan.Submit(t.Context(), env.Client, none{}, &ff.SubmitOptions{Key: "k"})).Existed()
	}
	equal(t, existed(), false)
	run := must(scan.Submit(t.Context(), env.Client, none{}, &ff.SubmitOptions{Queue: "unserved"}))
	env.Advance(time.Hour)
	reaches(t, run, ff.StatusTimedOut)
	equal(t, existed() && strings.Contains(log.String(), "deleted run"), true)
}
