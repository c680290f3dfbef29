package flowfabric_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

// mailsOf runs a task that calls send and then sleeps twice. It returns the inputs of the mails that were sent.
func mailsOf(t *testing.T, send func(mail func(input any, key string), invocation int)) (string, error) {
	var j journal
	var invocations atomic.Int32
	env := flowfabrictest.New(t)
	mail := ff.NewJob("mail", nil, func(_ context.Context, input any) error { j.add(input); return nil })
	order := job("order", &ff.TaskOptions{Retries: 1}, func(ctx context.Context) error {
		send(func(input any, key string) {
			_, _ = mail.Submit(ctx, env.Client, input, &ff.SubmitOptions{Key: key})
		}, int(invocations.Add(1)))
		return errors.Join(ff.Sleep(ctx, "first", 3*day), ff.Sleep(ctx, "second", 3*day))
	})
	env.StartWorker(workerFor(mail, order))
	run := must(order.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(7 * day)
	slices.Sort(j.entries)
	return j.String(), errorOf(run.Result(t.Context()))
}

func TestReplayDoesNotRepeatASubmission(t *testing.T) {
	for want, send := range map[string]func(func(any, string), int){
		"a, a, b": func(mail func(any, string), _ int) { mail("a", ""); mail("b", ""); mail("a", "") },
		"1":       func(mail func(any, string), invocation int) { mail(invocation, "bonus") },
		"1, 2, 3, 4": func(mail func(any, string), invocation int) { // The rows of a loop change.
			mail(invocation, "")
			mail(invocation+1, "")
		},
	} {
		mails, err := mailsOf(t, send)
		equal(t, []any{mails, err}, []any{want, nil})
	}
}

func TestCurrentTimeInAnInputDoesNotMakeANewCall(t *testing.T) {
	start := time.Now().UTC().Truncate(time.Second)
	mails, err := mailsOf(t, func(mail func(any, string), invocation int) {
		now := start.Add(time.Duration(invocation-1) * time.Second)
		mail([]any{now, now.UnixMilli()}, "")
	})
	equal(t, []any{strings.Count(mails, "["), err}, []any{1, nil})
}

func TestChangedInputOfALoneCallFailsTheRunEvenIfIgnored(t *testing.T) {
	mails, err := mailsOf(t, func(mail func(any, string), invocation int) { mail(invocation, "") })
	equal(t, mails, "1")
	matches(t, err, nil, "give the call a Key, or move it into a step")
}

type fields = map[string]any

func TestCallIsRecognizedAfterADeployChangesItsFields(t *testing.T) {
	mails, err := mailsOf(t, func(mail func(any, string), invocation int) {
		if invocation == 1 {
			mail(fields{"to": "a"}, "")
			mail(fields{"to": "b"}, "")
			return
		}
		for _, to := range []string{"c", "b", "a"} {
			mail(fields{"to": to, "locale": "en"}, "")
		}
	})
	equal(t, []any{mails, err}, []any{"map[locale:en to:c], map[to:a], map[to:b]", nil})
}

func TestRandomFieldInSeveralCallsFailsTheRun(t *testing.T) {
	mails, err := mailsOf(t, func(mail func(any, string), invocation int) {
		mail(fields{"to": "a", "token": invocation}, "")
		mail(fields{"to": "b", "token": -invocation}, "")
	})
	equal(t, strings.Count(mails, "map"), 2)
	matches(t, err, nil, "give the call a Key, or move it into a step")
}

func TestCallWithADateIsRecognizedAtAnotherPosition(t *testing.T) {
	var j journal
	var invocations atomic.Int32
	env := flowfabrictest.New(t)
	invite := ff.NewJob("invite", nil, func(context.Context, time.Time) error { j.add("invited"); return nil })
	order := job("order", nil, func(ctx context.Context) error {
		if invocations.Add(1) > 1 {
			check(j.step(ctx, "inserted"))
		}
		must(invite.Submit(ctx, env.Client, time.Now().Add(7*day), nil))
		return ff.Sleep(ctx, "rest", time.Hour)
	})
	env.StartWorker(workerFor(invite, order))
	run := must(order.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(day)
	reaches(t, run, ff.StatusCompleted)
	equal(t, j.String(), "invited, inserted")
}

func TestRetrySubmitsAgainIfTheSubmittedRunFailedTheAttempt(t *testing.T) {
	var quotes atomic.Int32
	env := flowfabrictest.New(t)
	quote := job("quote", nil, func(context.Context) error {
		if quotes.Add(1) == 1 {
			return errDeclined
		}
		return nil
	})
	order := job("order", &ff.TaskOptions{Retries: 1}, func(ctx context.Context) error {
		check(ff.Do(ctx, "load", succeed))
		return errorOf(quote.Run(ctx, env.Client, none{}, nil))
	})
	env.StartWorker(workerFor(quote, order))
	run := must(order.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(day)
	reaches(t, run, ff.StatusCompleted)
}

func TestReplayFindsTheSameRun(t *testing.T) {
	env := flowfabrictest.New(t)
	cart := job("cart", nil, func(ctx context.Context) error { return errorOf(proceed.Wait(ctx)) })
	checkout := job("checkout", nil, func(ctx context.Context) error {
		for _, user := range []string{"has a cart", "has none"} {
			if found, err := cart.Find(ctx, env.Client, user); !errors.Is(err, ff.ErrNotFound) {
				check(proceed.Send(ctx, must(found, err), 1, nil))
			}
		}
		return ff.Sleep(ctx, "rest", day)
	})
	open := func(user string) *ff.Run[none] {
		return must(cart.Submit(t.Context(), env.Client, none{}, &ff.SubmitOptions{Key: user, UniqueUntil: ff.UntilFinished}))
	}
	env.StartWorker(workerFor(cart, checkout))
	first, run := open("has a cart"), must(checkout.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(time.Hour)
	reaches(t, first, ff.StatusCompleted)
	later := []*ff.Run[none]{open("has a cart"), open("has none")}
	env.Advance(day)
	reaches(t, run, ff.StatusCompleted)
	for _, cart := range later {
		equal(t, must(cart.Describe(t.Context())).Status.Finished(), false)
	}
}

func TestReplayAndRetryDoNotRepeatEventsOrSignals(t *testing.T) {
	var j journal
	const packed = ff.Event[int]("packed")
	ship := ff.NewJob("ship", &ff.TaskOptions{On: []string{"packed"}}, func(context.Context, int) error { j.add("shipped"); return nil })
	inbox := ff.NewTask("inbox", nil, func(ctx context.Context, _ none) ([]int, error) {
		check(ff.Sleep(ctx, "rest", 7*day))
		return proceed.Drain(ctx)
	})
	env, ids := flowfabrictest.New(t), map[string]bool{}
	order := job("order", &ff.TaskOptions{Retries: 1}, func(ctx context.Context) error {
		receiver := must(inbox.Submit(ctx, env.Client, none{}, nil))
		ids[receiver.ID()] = true
		check(ff.Sleep(ctx, "pack", day))
		ids[must(packed.Publish(ctx, env.Client, 1, nil))] = true
		if check(proceed.Send(ctx, receiver, 7, nil)); ff.CurrentRun(ctx).Attempt == 0 {
			return errDeclined
		}
		return ff.Sleep(ctx, "rest", day)
	})
	env.StartWorker(workerFor(ship, inbox, order))
	run := must(order.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(36 * time.Hour)
	equal(t, must(env.Client.Check(t.Context(), ff.CheckOptions{Tasks: []ff.AnyTask{order}}))[0].Verdict, ff.VerdictOK)
	env.Advance(7 * day)
	equal(t, len(reaches(t, run, ff.StatusCompleted).Warnings), 0)
	equal(t, stepStatuses(t, run), map[string]string{"pack": "completed", "rest": "completed"})
	equal(t, []any{j.String(), len(ids)}, []any{"shipped", 2})
	for id := range ids {
		if receiver, err := inbox.Find(t.Context(), env.Client, id); err == nil {
			j.add(must(receiver.Result(t.Context())))
		}
	}
	equal(t, j.String(), "shipped, [7]")
}
