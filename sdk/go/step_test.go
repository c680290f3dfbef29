package flowfabric_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

type paymentError struct {
	Status int
	Secret string `json:"-"`
	Err    error
}

func (e *paymentError) Error() string { return fmt.Sprint("status ", e.Status, ": ", e.Err.Error()) }
func (e *paymentError) Unwrap() error { return e.Err }

func TestErrorsMatchInEveryInvocationAndProcess(t *testing.T) {
	var checks atomic.Int64
	verify := func(err error) error {
		checks.Add(1)
		matches(t, err, errDeclined, "charging: status 402: card declined")
		matches(t, err, fs.ErrNotExist, "")
		equal(t, errors.Is(err, fs.ErrPermission) || errors.As(err, new(*os.LinkError)), false)
		payment := new(paymentError)
		equal(t, errors.As(err, &payment), true)
		equal(t, *payment, paymentError{402, "", errDeclined})
		return err
	}
	missing := errorOf(os.Stat(filepath.Join(t.TempDir(), "missing")))
	child := job("child", &ff.TaskOptions{Retries: 5}, func(ctx context.Context) error {
		err := verify(ff.Do(ctx, "charge", func(context.Context) error {
			return fmt.Errorf("charging: %w, %w", ff.NonRetryable(&paymentError{402, "key", errDeclined}), missing)
		}))
		equal(t, err.(*ff.StepError).Type, "paymentError")
		return errors.Join(ff.Sleep(ctx, "nap", day), err)
	})
	env, run := start(t, nil, func(ctx context.Context) error { return verify(errorOf(child.RunChild(ctx, "pay", none{}))) }, child)
	env.Advance(2 * day)
	equal(t, verify(errorOf(run.Result(t.Context()))).(*ff.RunError).Type, "paymentError")
	equal(t, checks.Load(), 4)
}

func TestStepRetriesFollowTheBackoffAndKeepTheirKey(t *testing.T) {
	var j, keys journal
	env, run := start(t, nil, func(ctx context.Context) error {
		return ff.Do(ctx, "call", func(ctx context.Context) error {
			step := ff.CurrentStep(ctx)
			keys.add(step.IdempotencyKey)
			if j.add(step.Attempt); step.Attempt == 1 {
				return ff.RetryAfter(day, errDeclined)
			}
			return errors.New("bad \x00\xff" + strings.Repeat("é", 50_000*step.Attempt))
		}, ff.WithRetries(2), ff.WithBackoff(ff.Backoff{Initial: time.Hour}))
	})
	env.Advance(59 * time.Minute)
	equal(t, j.String(), "0")
	env.Advance(day)
	equal(t, j.String(), "0, 1")
	env.Advance(time.Minute)
	equal(t, strings.HasPrefix(reaches(t, run, ff.StatusFailed).Failure.Message, "bad \\0\uFFFDé"), true)
	equal(t, strings.Count(keys.String(), keys.String()[:32]), 3)
}

func TestTimeoutOfAStepMatchesBothErrors(t *testing.T) {
	_, run := start(t, nil, func(ctx context.Context) error {
		return ff.Do(ctx, "slow", func(ctx context.Context) error { <-ctx.Done(); return nil }, ff.WithTimeout(20*time.Millisecond))
	})
	err := errorOf(run.Result(t.Context()))
	matches(t, err, ff.ErrTimeout, "20ms")
	matches(t, err, context.DeadlineExceeded, "")
}

func TestNameConflictWithAnApprovalNamesTheApproval(t *testing.T) {
	_, run := start(t, nil, func(ctx context.Context) error {
		must(ff.Approval(ctx, "publish", "Publish it?"))
		err := ff.Do(ctx, "publish", func(context.Context) error { return nil })
		matches(t, err, ff.ErrInvalid, "already has an approval with that name")
		return nil
	})
	reaches(t, run, ff.StatusAwaitingApproval)
	check(run.Approve(t.Context(), "publish", nil))
	must(run.Result(t.Context()))
}

func TestMistakesAreRejectedBeforeTheEffect(t *testing.T) {
	var j journal
	effect := func(context.Context) error { j.add("effect"); return nil }
	_, run := start(t, nil, func(ctx context.Context) error {
		longest := strings.Repeat("n", 128)
		check(ff.Do(ctx, longest, func(inner context.Context) error {
			matches(t, ff.Do(inner, "inner", effect), ff.ErrInvalid, "nested")
			matches(t, ff.Do(ctx, "outer", effect), ff.ErrInvalid, "nested")
			matches(t, ff.Emit(ctx, 1), ff.ErrInvalid, "context of a step")
			return nil
		}, ff.WithKey(longest+longest)))
		for text, err := range map[string]error{
			"used twice":         ff.Do(ctx, longest, effect, ff.WithKey(longest+longest)),
			"already has a step": ff.Sleep(ctx, longest, 1, ff.WithKey(longest+longest)),
			"has 129":            ff.Do(ctx, longest+"n", effect),
			"has 257":            ff.Do(ctx, "a", effect, ff.WithKey(longest+longest+"n")),
			"has 0":              ff.Do(ctx, "", effect),
			"UTF-8":              ff.Do(ctx, "\xff", effect),
			"WithRetries":        ff.Do(ctx, "a", effect, ff.WithRetries(-1)),
			"never retried":      ff.Do(ctx, "a", effect, ff.WithRetries(1), ff.AtMostOnce()),
			"Backoff":            ff.Do(ctx, "a", effect, ff.WithBackoff(ff.Backoff{Multiplier: math.NaN()})),
			"Detached":           ff.Do(ctx, "a", effect, ff.Detached()),
			"limit":              ff.Do(ctx, "a", effect, ff.WithLimits("no spaces")),
			"belong to a run":    ff.Do(context.Background(), "a", effect),
			"limit is 10000":     errorOf(ff.Remote[int, int]("child").RunChildren(ctx, "all", make([]int, 10_000))),
			"limit is 65536":     ff.Emit(ctx, strings.Repeat("x", 65_535)),
			"futures":            errorOf(ff.Race[int](ctx)),
		} {
			matches(t, err, ff.ErrInvalid, text)
		}
		return nil
	})
	reaches(t, run, ff.StatusCompleted)
	equal(t, j.String(), "")
}

func TestUnstorableResultIsNotRetried(t *testing.T) {
	type outcome struct {
		Err   error
		Retry func()
	}
	t.Run("NaN", failsOnReading(math.NaN(), "NaN"))
	t.Run("NaN in any", failsOnReading(map[string]any{"ratio": math.NaN()}, "NaN"))
	t.Run("error", failsOnReading(outcome{Err: errDeclined}, "an error value"))
	t.Run("panic", failsOnReading(struct{ *time.Time }{}, "panic"))
}

func failsOnReading[T any](result T, reason string) func(*testing.T) {
	return func(t *testing.T) {
		_, run := start(t, &ff.TaskOptions{Retries: 3}, func(ctx context.Context) error {
			return errorOf(ff.Step(ctx, "read", func(context.Context) (T, error) { return result, nil }))
		})
		reaches(t, run, ff.StatusFailed)
		matches(t, errorOf(run.Result(t.Context())), ff.ErrInvalid, reason)
		equal(t, stepStatuses(t, run)["read"], "completed")
	}
}

func TestStorablePartsOfAResultAreSaved(t *testing.T) {
	type node struct {
		*http.Response
		ID   int64 `json:"id,string"`
		Next []*node
	}
	_, run := start(t, nil, func(ctx context.Context) error {
		header := http.Header{"Location": {"/7"}}
		original := &node{Response: &http.Response{StatusCode: 201, Header: header, Body: http.NoBody, Request: &http.Request{}}, ID: 7}
		original.Next = []*node{original}
		saved, err := ff.Step(ctx, "post", func(context.Context) (*node, error) { return original, nil })
		equal(t, saved, &node{&http.Response{StatusCode: 201, Header: header}, 7, []*node{nil}})
		return err
	})
	reaches(t, run, ff.StatusCompleted)
}

func TestParallelLimit(t *testing.T) {
	env, run := start(t, nil, func(ctx context.Context) error {
		var naps []func(context.Context) error
		for i := range 5 {
			naps = append(naps, func(ctx context.Context) error {
				return errors.Join(ff.Sleep(ctx, "nap", day, ff.WithKey(i)), errDeclined)
			})
		}
		matches(t, ff.ParallelLimit(ctx, 0, naps...), ff.ErrInvalid, "limit")
		return ff.ParallelLimit(ctx, 2, naps...)
	})
	env.Advance(day)
	equal(t, len(must(run.Steps(t.Context()))), 4)
	env.Advance(2 * day)
	equal(t, strings.Count(reaches(t, run, ff.StatusFailed).Failure.Message, "declined"), 5)
}

func TestValuesKeepTheirPrecision(t *testing.T) {
	type record struct {
		ID   uint64
		At   time.Time
		Data []byte
		Text string
		Next *record
	}
	echo := ff.NewTask("echo", nil, func(ctx context.Context, in record) (record, error) {
		out, err := ff.Step(ctx, "copy", func(context.Context) (record, error) { return in, nil })
		return out, errors.Join(err, ff.SleepUntil(ctx, "nap", in.At))
	})
	env := flowfabrictest.New(t, echo)
	want := record{math.MaxUint64, env.Now().Add(day + 1).UTC(), make([]byte, 100_000), "<\x00💶>", &record{}}
	run := must(echo.Submit(t.Context(), env.Client, want, nil))
	equal(t, reaches(t, run, ff.StatusSleeping).ResumesAt, env.Now().Add(day))
	env.Advance(day)
	equal(t, must(run.Result(t.Context())), want)
}

func TestBranchesRunTheirStepsInParallelWithinLimits(t *testing.T) {
	var arrived sync.WaitGroup
	arrived.Add(5)
	var running atomic.Int64
	task := job("parallel", nil, func(ctx context.Context) error {
		var branches []func(context.Context) error
		for i := range 5 {
			branches = append(branches, func(ctx context.Context) error {
				check(ff.Do(ctx, "meet", func(context.Context) error { arrived.Done(); arrived.Wait(); return nil }, ff.WithKey(i)))
				return ff.Do(ctx, "limited", func(context.Context) error {
					defer running.Add(-1)
					equal(t, running.Add(1), 1)
					time.Sleep(5 * time.Millisecond)
					return nil
				}, ff.WithKey(i), ff.WithLimits("api"))
			})
		}
		return ff.Parallel(ctx, branches...)
	})
	env := flowfabrictest.New(t)
	limit := ff.Limit{Name: "api", Running: 1, Per: map[time.Duration]int{time.Minute: 3}}
	env.StartWorker(ff.WorkerConfig{Tasks: []ff.AnyTask{task}, Limits: []ff.Limit{limit}})
	run := must(task.Submit(t.Context(), env.Client, none{}, nil))
	reaches(t, run, ff.StatusThrottled)
	env.Advance(time.Hour)
	reaches(t, run, ff.StatusCompleted)
}

func TestSignalsSurviveContinueAsNewAndBadValuesAreSetAside(t *testing.T) {
	sum := ff.NewTask("sum", nil, func(ctx context.Context, total int) ([]int, error) {
		if total == 0 {
			matches(t, ff.ContinueAsNew(ctx, "text"), ff.ErrInvalid, "input")
			return nil, ff.ContinueAsNew(ctx, must(proceed.Wait(ctx)))
		}
		return append([]int{total}, must(proceed.Drain(ctx))...), nil
	})
	env, ctx := flowfabrictest.New(t), t.Context()
	run := must(sum.Submit(ctx, env.Client, 0, nil))
	for _, value := range []any{"bad", 1, 2, "worse", 2, 3} {
		check(ff.Signal[any](proceed).Send(ctx, run, value, &ff.SignalOptions{Key: fmt.Sprint("a b+", value)}))
	}
	env.StartWorker(workerFor(sum))
	equal(t, must(run.Result(ctx)), []int{1, 2, 3})
	matches(t, proceed.Send(ctx, run, 4, nil), ff.ErrRunFinished, "")
}

func TestApprovalsAndProgress(t *testing.T) {
	env, run := start(t, nil, func(ctx context.Context) error {
		check(ff.Progress(ctx, 40, "in review"))
		equal(t, must(ff.Approval(ctx, "first", "Ship?")), true)
		equal(t, must(ff.Approval(ctx, "second", "Really?")), false)
		return errorOf(ff.Approval(ctx, "third", "Sure?", ff.WithTimeout(day)))
	})
	d := reaches(t, run, ff.StatusAwaitingApproval)
	equal(t, fmt.Sprint(d.Progress, d.Approvals), "{40 in review} [{first  Ship?}]")
	check(run.Approve(t.Context(), "first", &ff.AnswerOptions{By: "ann"}))
	check(run.Reject(t.Context(), "second", nil))
	matches(t, run.Reject(t.Context(), "first", nil), ff.ErrAlreadyAnswered, "")
	env.Advance(day)
	matches(t, errorOf(run.Result(t.Context())), ff.ErrTimeout, "third")
	equal(t, must(run.Steps(t.Context()))[0].By, "ann")
}

func TestChargesCountOnce(t *testing.T) {
	env, run := start(t, &ff.TaskOptions{Retries: 3, Budget: map[string]int64{"tokens": 10}}, func(ctx context.Context) error {
		equal(t, must(ff.Charge(ctx, "tokens", 10)), 10)
		equal(t, must(ff.Charge(ctx, "tokens", 0)), 10)
		check(ff.Sleep(ctx, "nap", day))
		return errorOf(ff.Charge(ctx, "tokens", 1))
	})
	env.Advance(day)
	matches(t, errorOf(run.Result(t.Context())), ff.ErrBudgetExceeded, "used 11 tokens")
}

func TestChildren(t *testing.T) {
	var isFixed atomic.Bool
	square := ff.NewTask("square", nil, func(ctx context.Context, n int) (int, error) {
		if n == 2 && !isFixed.Load() {
			return 0, errDeclined
		}
		return n * n, ff.Sleep(ctx, "nap", time.Duration(n)*time.Hour)
	})
	tags := map[string]string{"kind": "detached"}
	env, run := start(t, nil, func(ctx context.Context) error {
		detached := must(square.StartChild(ctx, "detached", 100, ff.Detached(), ff.WithRunOptions(ff.RunOptions{Tags: tags})))
		matches(t, errorOf(detached.Result(ctx)), ff.ErrInvalid, "detached")
		equal(t, must(must(square.StartChild(ctx, "one", 0)).Result(ctx)), 0)
		equal(t, must(square.RunChildren(ctx, "empty", nil)), []int{})
		results, err := square.RunChildren(ctx, "all", []int{1, 2, 3}, ff.WithConcurrency(1), ff.WithKey("<\"\n"))
		if equal(t, results[2], 9); err != nil {
			equal(t, err.(ff.ItemErrors)[1].(*ff.StepError).Key, `["<\"\n","1"]`)
		}
		return err
	}, square)
	env.Advance(3 * time.Hour)
	reaches(t, run, ff.StatusAwaitingChildren)
	env.Advance(time.Hour)
	matches(t, errorOf(run.Result(t.Context())), errDeclined, "1 of 3")
	isFixed.Store(true)
	check(run.Retry(t.Context(), nil))
	env.Advance(2 * time.Hour)
	reaches(t, run, ff.StatusCompleted)
	equal(t, countRuns(t, env, ff.RunFilter{Tags: tags, Statuses: []ff.Status{ff.StatusSleeping}}), 1)
}

func TestStreamHasEachEventOnceAndResetsRetriedSteps(t *testing.T) {
	env, run := start(t, &ff.TaskOptions{Retries: 1}, func(ctx context.Context) error {
		check(ff.Emit(ctx, "begin"))
		check(ff.Do(ctx, "answer", func(ctx context.Context) error {
			if check(ff.Emit(ctx, "token\n")); ff.CurrentStep(ctx).Attempt == 0 {
				return errDeclined
			}
			return nil
		}))
		return ff.Emit(ctx, "end")
	})
	var events []ff.StreamEvent[string]
	for event, err := range ff.Stream[string](t.Context(), run, 0) {
		events = append(events, must(event, err))
		break
	}
	env.Advance(time.Hour)
	for event, err := range ff.Stream[string](t.Context(), run, 1) {
		events = append(events, must(event, err))
	}
	equal(t, events, []ff.StreamEvent[string]{{ID: 1, Value: "begin"}, {ID: 2, Step: "answer", Value: "token\n"},
		{ID: 3, Step: "answer", Reset: true, DiscardFrom: 2}, {ID: 4, Step: "answer", Value: "token\n"}, {ID: 5, Value: "end"}})
	equal(t, must(run.Token(t.Context(), time.Minute)) != "", true)
}

func TestLateResultIsSavedWithItsEvents(t *testing.T) {
	var j journal
	_, run := start(t, nil, func(ctx context.Context) error {
		return ff.Do(ctx, "answer", func(ctx context.Context) error {
			j.add("emitted ", ff.Emit(ctx, 1))
			<-ctx.Done()
			matches(t, ff.Emit(ctx, 2), ff.ErrInterrupted, "")
			return nil
		})
	})
	j.await(t, "emitted")
	check(run.Cancel(t.Context(), ""))
	eventually(t, "the late result", func() bool { return stepStatuses(t, run)["answer"] == "completed" })
	check(run.Retry(t.Context(), &ff.RetryOptions{Force: true}))
	var values []int
	for event, err := range ff.Stream[int](t.Context(), run, 0) {
		if values = append(values, must(event, err).Value); event.Reset {
			values = nil
		}
	}
	equal(t, values, []int{1, 2})
	equal(t, j.String(), "emitted <nil>")
}
