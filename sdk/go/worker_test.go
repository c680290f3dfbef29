package flowfabric_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func succeed(context.Context) error { return nil }

func TestInvalidWorkerConfig(t *testing.T) {
	client, task := flowfabrictest.New(t).Client, job("a", nil, succeed)
	for text, config := range map[string]ff.WorkerConfig{
		"is empty":        {},
		"has no function": workerFor(ff.Remote[int, int]("a")),
		"two tasks":       workerFor(task, task),
		"Concurrency":     {Tasks: []ff.AnyTask{task}, Concurrency: -1},
		"HealthAddr":      {Tasks: []ff.AnyTask{task}, HealthAddr: "127.0.0.1:65536"},
		"but is 15ns":     {Tasks: []ff.AnyTask{task}, Lease: 15},
		"Timeout":         workerFor(job("b", &ff.TaskOptions{Timeout: -1}, succeed)),
		`task "b"`:        workerFor(task, job("b", &ff.TaskOptions{Schedules: []ff.Schedule{{Cron: "never"}}}, succeed)),
	} {
		matches(t, errorOf(client.StartWorker(t.Context(), config)), ff.ErrInvalid, text)
	}
}

func TestWorkerFinishesItsRunsWhenItsContextEnds(t *testing.T) {
	type key struct{}
	workerCtx, cancel := context.WithCancel(context.WithValue(t.Context(), key{}, "inherited"))
	defer cancel()
	task := ff.NewTask("job", nil, func(ctx context.Context, _ int) (any, error) {
		cancel()
		time.Sleep(50 * time.Millisecond)
		return ctx.Value(key{}), ctx.Err()
	})
	client := flowfabrictest.New(t).Client
	runs := must(task.SubmitMany(t.Context(), client, make([]ff.Submission[int], 2)))
	<-must(client.StartWorker(workerCtx, ff.WorkerConfig{Tasks: []ff.AnyTask{task}, Concurrency: 1, Grace: time.Hour})).Stopped()
	equal(t, must(runs[0].Result(t.Context())), "inherited")
	reaches(t, runs[1], ff.StatusQueued)
}

func TestWaitingForAnotherRunFreesTheSlot(t *testing.T) {
	env, inner := flowfabrictest.New(t), job("inner", nil, succeed)
	outer := job("outer", nil, func(ctx context.Context) error { return errorOf(inner.Run(ctx, env.Client, none{}, nil)) })
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{inner, outer}, Concurrency: 1})
	must(outer.Run(t.Context(), env.Client, none{}, nil))
}

func TestCancelEndsTheContextAndStartsAfterFailure(t *testing.T) {
	var j journal
	task := ff.NewJob("job", nil, func(ctx context.Context, _ int) error {
		j.add("started")
		<-ctx.Done()
		j.add(context.Cause(ctx))
		return nil
	}).AfterFailure(func(ctx context.Context, run ff.FailedRun) error {
		return j.step(ctx, fmt.Sprintf("undo %s %s %s %s", run.Key, run.Status, run.Input, run.Message))
	})
	run := must(task.Submit(t.Context(), flowfabrictest.New(t, task).Client, 7, &ff.SubmitOptions{Key: "k"}))
	j.await(t, "started")
	check(run.Cancel(t.Context(), "obsolete"))
	check(run.Cancel(t.Context(), "again"))
	matches(t, errorOf(run.Result(t.Context())), nil, "cancelled: obsolete")
	j.await(t, "interrupted")
	j.await(t, "undo k cancelled 7 obsolete")
}

func TestBatchRetriesOnlyFailedItems(t *testing.T) {
	var j journal
	options := ff.BatchOptions{Size: 4, Retries: 1}
	task := ff.NewBatchTask("batch", options, func(ctx context.Context, items []int) ([]int, error) {
		j.add(items)
		matches(t, j.step(ctx, "step"), ff.ErrInvalid, "batch")
		if len(items) == 1 {
			panic("poison")
		}
		return items, ff.ItemErrors{nil, errDeclined, nil}
	})
	env := flowfabrictest.New(t, task)
	runs := must(ff.Remote[any, int]("batch").SubmitMany(t.Context(), env.Client,
		[]ff.Submission[any]{{Input: "text"}, {Input: 1}, {Input: 2}, {Input: 3}}))
	env.Advance(time.Hour)
	matches(t, errorOf(runs[0].Result(t.Context())), nil, "cannot decode")
	matches(t, errorOf(runs[2].Result(t.Context())), nil, "poison")
	equal(t, must(runs[3].Result(t.Context())), 3)
	equal(t, j.String(), "[1 2 3], [2]")
}

func TestDiscardedResultIsNotMistakenForZero(t *testing.T) {
	options := &ff.TaskOptions{NoHistory: true}
	ping, count := job("ping", options, succeed), ff.NewTask("count", options, func(context.Context, int) (int, error) { return 7, nil })
	client := flowfabrictest.New(t, ping, count).Client
	must(ping.Run(t.Context(), client, none{}, nil))
	matches(t, errorOf(count.Run(t.Context(), client, 0, nil)), nil, "NoHistory")
}

func TestScheduleFollowsItsZone(t *testing.T) {
	var j journal
	options := &ff.TaskOptions{Schedules: []ff.Schedule{{Cron: "0 9 * * mon-fri", Zone: "Europe/Berlin"}}}
	task := job("report", options, func(ctx context.Context) error {
		j.add(ff.CurrentRun(ctx).ScheduledFor.UTC().Format("Mon 15:04"))
		return nil
	})
	friday := time.Date(2030, time.March, 29, 0, 0, 0, 0, time.UTC)
	flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Now: friday, Worker: workerFor(task)}).Advance(4 * day)
	equal(t, j.String(), "Fri 08:00, Mon 07:00")
}

func TestLimitByAndDeadline(t *testing.T) {
	options := &ff.TaskOptions{LimitBy: map[string]string{"tenant": "/0"}, Deadline: day}
	task := ff.NewJob("sync", options, func(ctx context.Context, _ [1]string) error { return ff.Sleep(ctx, "nap", 2*day) })
	env := flowfabrictest.New(t)
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{task}, Limits: []ff.Limit{{Name: "tenant", Each: true, Open: 1}}})
	submit := func(tenant string) *ff.Run[none] {
		return must(task.Submit(t.Context(), env.Client, [1]string{tenant}, nil))
	}
	first := submit("a")
	reaches(t, first, ff.StatusSleeping)
	reaches(t, submit("a"), ff.StatusThrottled)
	reaches(t, submit("b"), ff.StatusSleeping)
	env.Advance(day)
	reaches(t, first, ff.StatusTimedOut)
}

func TestOldWorkerLeavesNewInputForANewWorker(t *testing.T) {
	old := ff.NewJob("job", nil, func(context.Context, struct{ ID int }) error { return errDeclined })
	current := ff.NewJob("job", nil, func(context.Context, struct{ ID string }) error { return nil })
	env := flowfabrictest.New(t)
	worker := env.StartWorker(workerFor(old))
	run := must(current.Submit(t.Context(), env.Client, struct{ ID string }{"a"}, nil))
	env.Advance(0)
	check(worker.Stop(t.Context()))
	env.StartWorker(workerFor(current))
	env.Advance(time.Hour)
	reaches(t, run, ff.StatusCompleted)
}

func chargeThenSleep[T any](j *journal, receipt T) *ff.Task[none, none] {
	return job("order", nil, func(ctx context.Context) error {
		if _, err := ff.Step(ctx, "charge", func(context.Context) (T, error) { j.add("charge"); return receipt, nil }); err != nil {
			j.add("refund")
		}
		return ff.Sleep(ctx, "nap", day)
	})
}

func TestChangedResultTypeFailsTheRunWithoutCompensation(t *testing.T) {
	var j journal
	env, old := flowfabrictest.New(t), chargeThenSleep(&j, "text")
	worker := env.StartWorker(workerFor(old))
	run := must(old.Submit(t.Context(), env.Client, none{}, nil))
	reaches(t, run, ff.StatusSleeping)
	check(worker.Stop(t.Context()))
	worker = env.StartWorker(workerFor(chargeThenSleep(&j, 7)))
	env.Advance(day)
	matches(t, errorOf(run.Result(t.Context())), ff.ErrInvalid, "charge: cannot decode")
	check(worker.Stop(t.Context()))
	env.StartWorker(workerFor(old))
	check(run.Retry(t.Context(), nil))
	reaches(t, run, ff.StatusCompleted)
	equal(t, j.String(), "charge")
}

func TestMiddlewareAndFailureHook(t *testing.T) {
	var j journal
	record := func(ctx context.Context, activity *ff.Activity, next func(context.Context) error) error {
		if activity.Step == "skipped" {
			return nil
		}
		err := next(ctx)
		j.add(activity.Kind, ":", activity.Outcome, ":", err != nil)
		return nil
	}
	task := job("job", nil, func(ctx context.Context) error {
		check(ff.Sleep(ctx, "nap", day))
		matches(t, ff.Do(ctx, "skipped", succeed), nil, "middleware returned nil")
		return ff.Do(ctx, "charge", func(context.Context) error { return errDeclined })
	})
	hook := func(_ context.Context, failure ff.FailedAttempt) {
		j.add("hook:", failure.Step, ":", errors.Is(failure.Err, errDeclined) && !failure.WillRetry)
		panic("a hook changes nothing")
	}
	env := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Client: ff.Config{Middleware: []ff.Middleware{record}},
		Worker: ff.WorkerConfig{Tasks: []ff.AnyTask{task}, OnFailure: hook}})
	must(task.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(day)
	eventually(t, "all entries", func() bool { return strings.Count(j.String(), ", ") >= 6 })
	equal(t, slices.Sorted(strings.SplitSeq(j.String(), ", ")), []string{"hook::true", "hook:charge:true", "hook:skipped:false",
		"invocation:failed:true", "invocation:suspended:false", "step::true", "submit::false"})
}

func TestLargeBacklogKeepsTheCommandsOfEachRunInOrder(t *testing.T) {
	env := flowfabrictest.New(t)
	task := ff.NewJob("job", nil, func(ctx context.Context, _ int) error { return ff.Emit(ctx, "done") })
	runs := must(task.SubmitMany(t.Context(), env.Client, make([]ff.Submission[int], 300)))
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{task}, Concurrency: 128}) // enough slots for two senders
	for _, run := range runs {
		var values []string
		for event, err := range ff.Stream[string](t.Context(), run, 0) {
			values = append(values, must(event, err).Value)
		}
		equal(t, values, []string{"done"})
	}
}

func TestStopWaitsForCancelledFunctions(t *testing.T) {
	var j journal
	task := job("job", nil, func(ctx context.Context) error {
		j.add("start")
		<-ctx.Done()
		time.Sleep(100 * time.Millisecond)
		j.add("end")
		return ctx.Err()
	})
	env, log := newLoggedEnv(t)
	worker := env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{task}, Grace: time.Millisecond})
	must(task.Submit(t.Context(), env.Client, none{}, nil))
	j.await(t, "start")
	check(worker.Stop(t.Context()))
	equal(t, j.String(), "start, end")
	equal(t, strings.Count(log.String(), "the grace period ended"), 1)
}

func TestTransactionsInTheTestEnvironment(t *testing.T) {
	var j journal
	task := ff.NewJob("welcome", nil, func(ctx context.Context, name string) error { return j.step(ctx, name) })
	env, ctx := flowfabrictest.New(t, task), t.Context()
	discarded := must(task.SubmitTx(ctx, env.Client, nil, "ann", nil))
	env.Rollback()
	matches(t, errorOf(discarded.Result(ctx)), ff.ErrNotFound, "")
	must(must(task.SubmitTx(ctx, env.Client, nil, "bob", &ff.SubmitOptions{Key: "bob"})).Result(ctx))
	id := must(task.SubmitTx(ctx, env.Client, nil, "cy", nil)).ID()
	env.Advance(0)
	equal(t, j.String(), "bob, cy")
	must(task.Find(ctx, env.Client, id))
}

func TestBusyQueuesTakeTurnsAmongIdleOnes(t *testing.T) {
	env, started := flowfabrictest.New(t), make(chan int, 20)
	config := ff.WorkerConfig{Concurrency: 1}
	for number := range 30 {
		task := job(fmt.Sprintf("task-%02d", number), nil, func(context.Context) error {
			started <- number
			return nil
		})
		config.Tasks = append(config.Tasks, task)
		if number < 2 {
			must(task.SubmitMany(t.Context(), env.Client, make([]ff.Submission[none], 10)))
		}
	}
	env.StartWorker(config)
	second := 0
	for range 10 {
		second += <-started
	}
	if second < 4 || second > 6 {
		t.Errorf("the second queue got %d of the first 10 starts", second)
	}
}

func TestAdvanceRunsAChainOfTransactions(t *testing.T) {
	var j journal
	env, next := flowfabrictest.New(t), ff.Remote[int, none]("stage")
	stage := ff.NewJob("stage", nil, func(ctx context.Context, number int) error {
		j.add(number)
		submit := func(ctx context.Context) error {
			return errorOf(next.SubmitTx(ctx, env.Client, nil, number+1, &ff.SubmitOptions{Key: fmt.Sprint(number), Delay: time.Minute}))
		}
		switch number {
		case 1:
			return submit(ctx)
		case 2:
			return ff.Do(ctx, "submit", submit)
		}
		return errors.Join(submit(ctx), errors.New("rolled back"))
	})
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{stage}})
	must(next.Submit(t.Context(), env.Client, 1, nil))
	env.Advance(time.Hour)
	env.Rollback()
	env.Advance(time.Hour)
	equal(t, j.String(), "1, 2, 3")
}

func TestRollbackInATaskDiscardsItsSubmission(t *testing.T) {
	var j journal
	env := flowfabrictest.New(t)
	mail := job("mail", nil, func(context.Context) error { j.add("mail"); return nil })
	signUp := job("sign-up", nil, func(ctx context.Context) error {
		defer env.Rollback()
		return errorOf(mail.SubmitTx(ctx, env.Client, nil, none{}, nil))
	})
	env.StartWorker(workerFor(mail, signUp))
	must(signUp.Run(t.Context(), env.Client, none{}, nil))
	env.Advance(0)
	equal(t, j.String(), "")
}

func TestWorkersShareTheirProbes(t *testing.T) {
	env, config := flowfabrictest.New(t), workerFor(job("a", nil, succeed))
	occupant := must(net.Listen("tcp", "127.0.0.1:0"))
	config.HealthAddr = occupant.Addr().String()
	matches(t, errorOf(env.Client.StartWorker(t.Context(), config)), ff.ErrInvalid, "its own address")
	check(occupant.Close())
	for _, worker := range []*ff.Worker{env.StartWorker(config), env.StartWorker(config)} {
		response := must(http.Get("http://" + config.HealthAddr + "/readyz"))
		check(response.Body.Close())
		equal(t, response.StatusCode, http.StatusOK)
		check(worker.Stop(t.Context()))
	}
	check(must(net.Listen("tcp", config.HealthAddr)).Close())
}

func TestLiveWorkerKeepsTheSubscriptionThatASiblingOmits(t *testing.T) {
	var j journal
	env := flowfabrictest.New(t)
	report := job("report", &ff.TaskOptions{On: []string{"closed"}}, func(context.Context) error { j.add("report"); return nil })
	for _, task := range []ff.AnyTask{report, job("mail", nil, succeed)} {
		env.StartWorker(ff.WorkerConfig{App: "shop", Tasks: []ff.AnyTask{task}})
		env.Advance(time.Second)
	}
	must(ff.Event[none]("closed").Publish(t.Context(), env.Client, none{}, nil))
	env.Advance(time.Second)
	equal(t, j.String(), "report")
}
