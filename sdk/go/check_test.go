package flowfabric_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestCheckGivesEachVerdictWithoutEffects(t *testing.T) {
	var j journal
	current := chargeThenSleep(&j, "receipt")
	env := flowfabrictest.New(t, current)
	runs := must(current.SubmitMany(t.Context(), env.Client, make([]ff.Submission[none], 2)))
	env.Advance(0)
	variant := func(fn func(context.Context) error) ff.AnyTask { return job("order", nil, fn) }
	nap := func(ctx context.Context) error { return ff.Sleep(ctx, "nap", day) }
	for _, c := range []struct {
		task ff.AnyTask
		want string
	}{
		{current, "ok"},
		{chargeThenSleep(&j, 7), "undecodable charge"},
		{ff.NewJob("order", nil, func(context.Context, int) error { return nil }), "undecodable  flowfabric: input"},
		{variant(func(context.Context) error { panic("boom") }), "raises  PanicError: panic: boom"},
		{variant(func(ctx context.Context) error { return j.step(ctx, "charge") }), "changed nap"},
		{variant(func(ctx context.Context) error { return ff.Sleep(ctx, "charge", day) }), "changed charge the code uses"},
		{variant(func(ctx context.Context) error { return j.step(ctx, "pay") }),
			`changed charge the code doesn't reach the stored step "charge", and stops at the new step "pay"`},
		{variant(func(ctx context.Context) error {
			defer j.step(ff.Cleanup(ctx), "refund")
			check(errors.Join(ff.Emit(ctx, 1), j.step(ctx, "charge")))
			return ff.Parallel(ctx, func(ctx context.Context) error { return errorOf(echo.StartChild(ctx, "new", 1)) }, nap)
		}), "ok"},
	} {
		results := must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{c.task, echo}}))
		equal(t, len(results), 2)
		if got := fmt.Sprintln(results[0].Verdict, results[0].Step, results[0].Message); !strings.HasPrefix(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	equal(t, len(must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{current}, Limit: 1}))), 1)
	check(runs[0].Cancel(t.Context(), ""))
	check(runs[1].RequestCancel(t.Context(), ""))
	for _, run := range runs {
		reaches(t, run, ff.StatusCancelled)
		equal(t, must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{current}, Run: run.ID()})),
			[]ff.CheckResult{{RunID: run.ID(), Task: "order", Verdict: ff.VerdictOK}})
	}
	equal(t, j.String(), "charge, charge")
}

func TestCheckWarnsAboutUnstartedRunsOfARenamedTask(t *testing.T) {
	old := job("old", nil, succeed)
	env, log := newLoggedEnv(t, old, job("unused", nil, succeed))
	must(old.Submit(t.Context(), env.Client, none{}, &ff.SubmitOptions{Delay: day}))
	equal(t, len(must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{echo}}))), 0)
	equal(t, strings.Count(log.String(), "task=old"), 1)
	equal(t, strings.Count(log.String(), "task=unused"), 0)
}

func TestCheckReadsLongHistoriesAndDoesNotRepeatJobs(t *testing.T) {
	var j journal
	plain := job("plain", &ff.TaskOptions{Retries: 1}, func(context.Context) error { j.add("sent"); return errDeclined })
	long := job("long", nil, func(ctx context.Context) error {
		for i := range 1010 {
			check(ff.Do(ctx, "step", succeed, ff.WithKey(i)))
		}
		return ff.Sleep(ctx, "nap", day)
	})
	env := flowfabrictest.New(t, plain, long)
	reaches(t, must(plain.Submit(t.Context(), env.Client, none{}, nil)), ff.StatusRetrying)
	run := must(long.Submit(t.Context(), env.Client, none{}, nil))
	reaches(t, run, ff.StatusSleeping)
	for _, result := range must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{plain, long}})) {
		j.add(result.Verdict)
	}
	equal(t, j.String(), "sent, ok, ok")
	equal(t, len(must(run.Steps(t.Context()))), 1011)
	env.Advance(day)
	reaches(t, run, ff.StatusCompleted)
}

func TestCheckComparesTheSubjectsOfOpenListens(t *testing.T) {
	const paid = ff.Event[int]("paid")
	listener := func(options ...ff.Option) *ff.Task[none, none] {
		return job("order", nil, func(ctx context.Context) error {
			return errors.Join(errorOf(paid.Listen(ctx, options...)), errorOf(proceed.Wait(ctx)))
		})
	}
	env := flowfabrictest.New(t, listener())
	must(listener().Submit(t.Context(), env.Client, none{}, &ff.SubmitOptions{Subject: "a"}))
	env.Advance(0)
	verdict := func(options ...ff.Option) string {
		result := must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{listener(options...)}}))[0]
		return strings.TrimSpace(fmt.Sprintln(result.Verdict, result.Message))
	}
	equal(t, verdict(), "ok")
	equal(t, verdict(ff.WithSubject("a")), "ok")
	for _, other := range []string{"b", ""} {
		equal(t, verdict(ff.WithSubject(other)),
			`changed the code listens for the subject "`+other+`", but the open step "event paid" still waits for "a"`)
	}
	must(paid.Publish(t.Context(), env.Client, 1, &ff.PublishOptions{Subject: "a"}))
	eventually(t, "the end of the wait", func() bool { return verdict(ff.WithSubject("b")) == "ok" })
}

func TestCheckReportsAQueueThatTheNewCodeLacks(t *testing.T) {
	nap := func(ctx context.Context) error { return ff.Sleep(ctx, "nap", day) }
	current, next := job("order", nil, nap), job("order", &ff.TaskOptions{Queue: "new"}, nap)
	env := flowfabrictest.New(t, current)
	must(current.Submit(t.Context(), env.Client, none{}, &ff.SubmitOptions{Queue: "order"}))
	env.Advance(0)
	result := must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{next}}))[0]
	equal(t, result.Verdict, ff.VerdictOK)
	equal(t, strings.Contains(result.Message, `queue "order"`), true)
}
