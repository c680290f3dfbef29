package flowfabric_test

import (
	"context"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestSchedulesAtRunTime(t *testing.T) {
	var j journal
	digest := ff.NewJob("digest", nil, func(ctx context.Context, user string) error {
		j.add(user, ff.CurrentRun(ctx).Tags["plan"])
		return nil
	})
	midnight := time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC).Local()
	env, ctx := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Now: midnight, Worker: workerFor(digest)}), t.Context()
	options := ff.ScheduleOptions{Name: "user/7", Cron: "0 9 * * *", Zone: "Europe/Berlin"}
	check(digest.Schedule(ctx, env.Client, "old", options))
	options.RunOptions = ff.RunOptions{Tags: map[string]string{"plan": "+pro"}, Share: "acme", ExpiresIn: time.Hour}
	check(digest.Schedule(ctx, env.Client, "ann", options))
	matches(t, digest.Schedule(ctx, env.Client, "", ff.ScheduleOptions{Name: "bad", Cron: "never"}), ff.ErrInvalid, "never")
	var listed []ff.ScheduleDescription
	for schedule, err := range env.Client.Schedules(ctx, "") {
		listed = append(listed, must(schedule, err))
	}
	equal(t, listed, []ff.ScheduleDescription{
		{Name: "user/7", Cron: "0 9 * * *", Zone: "Europe/Berlin", Task: "digest", NextAt: midnight.Add(8 * time.Hour)},
	})
	env.Advance(day)
	equal(t, must(env.Client.Unschedule(ctx, "user/7")), true)
	equal(t, must(env.Client.Unschedule(ctx, "user/7")), false)
	env.Advance(day)
	equal(t, j.String(), "ann+pro")
}

func TestDeclaredScheduleGetsZeroValue(t *testing.T) {
	var j journal
	options := &ff.TaskOptions{Schedules: []ff.Schedule{{Cron: "@daily"}}}
	flowfabrictest.New(t, ff.NewJob("digest", options, func(_ context.Context, user string) error {
		j.add("user=", user)
		return nil
	})).Advance(day)
	equal(t, j.String(), "user=")
}

func TestStartTimeAndExpiry(t *testing.T) {
	env := flowfabrictest.New(t)
	submit := func(delay time.Duration, options ff.RunOptions) (*ff.Run[int], error) {
		return echo.Submit(t.Context(), env.Client, 1, &ff.SubmitOptions{Delay: delay, RunOptions: options})
	}
	tomorrow := env.Now().Add(day)
	relative := must(submit(0, ff.RunOptions{StartAt: tomorrow, ExpiresIn: time.Hour}))
	absolute := must(submit(0, ff.RunOptions{ExpiresAt: tomorrow}))
	matches(t, errorOf(submit(day, ff.RunOptions{StartAt: tomorrow})), ff.ErrInvalid, "StartAt")
	matches(t, errorOf(submit(0, ff.RunOptions{StartAt: tomorrow, ExpiresAt: env.Now()})), ff.ErrInvalid, "ExpiresAt")
	reaches(t, relative, ff.StatusScheduled)
	env.Advance(day + time.Minute)
	reaches(t, absolute, ff.StatusTimedOut)
	reaches(t, relative, ff.StatusQueued)
	env.Advance(time.Hour)
	reaches(t, relative, ff.StatusTimedOut)
}
