package flowfabric_test

import (
	"context"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

// The first wait loses a Select after an hour, the second starts after two hours, and the loser is read after three.
func TestNewWaitGetsTheMessageOfASelectsLoser(t *testing.T) {
	const paid = ff.Event[int]("paid")
	for _, isEvent := range []bool{false, true} {
		for _, firstMessageAt := range []time.Duration{90 * time.Minute, 150 * time.Minute} {
			wait := proceed.Wait
			if isEvent {
				wait = paid.Listen
			}
			invoice := ff.NewTask("invoice", nil, func(ctx context.Context, _ none) ([]int, error) {
				loser := ff.Go(ctx, func(ctx context.Context) (int, error) { return must(wait(ctx, ff.WithKey(0))), nil })
				must(ff.Select(ctx, loser, branch(ctx, func(ctx context.Context) error { return ff.Sleep(ctx, "due", time.Hour) })))
				check(ff.Sleep(ctx, "grace", time.Hour))
				first := must(wait(ctx, ff.WithKey(1)))
				check(ff.Sleep(ctx, "rest", time.Hour))
				second := must(loser.Wait(ctx))
				return []int{first, second}, ff.Sleep(ctx, "replay", time.Hour)
			})
			env := flowfabrictest.New(t, invoice)
			run := must(invoice.Submit(t.Context(), env.Client, none{}, nil))
			for i, delay := range []time.Duration{firstMessageAt, day} {
				if env.Advance(delay); isEvent {
					must(paid.Publish(t.Context(), env.Client, i+1, nil))
				} else {
					check(proceed.Send(t.Context(), run, i+1, nil))
				}
			}
			env.Advance(day)
			equal(t, must(run.Describe(t.Context())).Status, ff.StatusCompleted)
			equal(t, len(reaches(t, run, ff.StatusCompleted).Warnings), 0)
			equal(t, must(run.Result(t.Context())), []int{1, 2})
		}
	}
}

func TestLoserThatIsSelectedAgainKeepsItsPlace(t *testing.T) {
	task := ff.NewTask("pair", nil, func(ctx context.Context, _ none) (int, error) {
		older := ff.Go(ctx, func(ctx context.Context) (int, error) { return proceed.Wait(ctx, ff.WithKey(0)) })
		must(ff.Select(ctx, older, branch(ctx, succeed)))
		newer := ff.Go(ctx, func(ctx context.Context) (int, error) { return proceed.Wait(ctx, ff.WithKey(1)) })
		return ff.Select(ctx, older, newer)
	})
	env := flowfabrictest.New(t, task)
	run := must(task.Submit(t.Context(), env.Client, none{}, nil))
	env.Advance(0)
	check(proceed.Send(t.Context(), run, 1, nil))
	equal(t, must(run.Result(t.Context())), 0)
}
