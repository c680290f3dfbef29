package flowfabric_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestAdministration(t *testing.T) {
	send := job("send", &ff.TaskOptions{Queue: "mail"}, func(context.Context) error { return nil })
	now := time.Date(2032, time.January, 1, 0, 0, 0, 0, time.UTC).Local()
	client, ctx := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Now: now, Worker: workerFor(send)}).Client, t.Context()
	for _, target := range []ff.Target{{Queue: "mail"}, {Task: "send"}} {
		run := must(send.Submit(ctx, client, none{}, &ff.SubmitOptions{StartAt: now.Add(day)}))
		check(client.Pause(ctx, target))
		check(run.StartNow(ctx))
		equal(t, must(client.IsPaused(ctx, target)), true)
		counts := must(client.CountRuns(ctx, ff.RunFilter{Statuses: []ff.Status{"paused", "scheduled"}}))
		equal(t, counts.ByStatus, map[ff.Status]int{"paused": 1})
		check(client.Resume(ctx, target))
		equal(t, must(client.IsPaused(ctx, target)), false)
		must(run.Result(ctx))
	}
	equal(t, must(client.IsPaused(ctx, ff.Target{Queue: "missing"})), false)
	matches(t, client.Pause(ctx, ff.Target{}), ff.ErrInvalid, "exactly one")

	options := ff.ScheduleOptions{Name: "monthly", Cron: "0 0 L * *", StartAt: now.Add(31 * day), EndAt: now}
	matches(t, send.Schedule(ctx, client, none{}, options), ff.ErrInvalid, "before start_at")
	options.EndAt = time.Time{}
	check(send.Schedule(ctx, client, none{}, options))
	for schedule, err := range client.Schedules(ctx, "") {
		equal(t, must(schedule, err).NextAt, now.Add(59*day))
	}
	check(client.Pause(ctx, ff.Target{Schedule: "monthly"}))
	equal(t, must(client.IsPaused(ctx, ff.Target{Schedule: "monthly"})), true)
	must(must(client.RunSchedule(ctx, "monthly")).Result(ctx))
}

func TestPauseAWorkersQueueBeforeItsFirstRun(t *testing.T) {
	env, ctx := flowfabrictest.New(t), t.Context()
	send := job("send", nil, func(context.Context) error { return nil })
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{send}, Queues: []string{"acme", "globex"}})
	check(env.Client.Resume(ctx, ff.Target{Queue: "globex"}))
	check(env.Client.Pause(ctx, ff.Target{Queue: "acme"}))
	matches(t, env.Client.Pause(ctx, ff.Target{Queue: "acne"}), nil, `the queue "acne"`)
	run := must(send.Submit(ctx, env.Client, none{}, &ff.SubmitOptions{Queue: "acme"}))
	env.Advance(0)
	equal(t, must(run.Describe(ctx)).Status, "paused")
	check(env.Client.Resume(ctx, ff.Target{Queue: "acme"}))
	must(run.Result(ctx))
}

func TestExitWhenIdle(t *testing.T) {
	slow := job("slow", nil, func(ctx context.Context) error {
		time.Sleep(300 * time.Millisecond)
		return ctx.Err()
	})
	client, ctx := must(ff.Open(filepath.Join(t.TempDir(), "app.db"), nil)), t.Context()
	defer client.Close()
	run := must(slow.Submit(ctx, client, none{}, nil))
	config := ff.WorkerConfig{Tasks: []ff.AnyTask{slow}, Grace: time.Millisecond, ExitWhenIdle: 20 * time.Millisecond}
	<-must(client.StartWorker(ctx, config)).Stopped()
	equal(t, must(run.Describe(ctx)).Status, "completed")
}
