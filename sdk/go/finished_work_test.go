package flowfabric_test

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func returning[T any](name string, result T) *ff.Task[none, T] {
	return ff.NewTask(name, nil, func(context.Context, none) (T, error) { return result, nil })
}

func TestRunWithAnUnstorableResultCompletes(t *testing.T) {
	post := returning("post", &http.Response{StatusCode: 201, Request: &http.Request{}})
	ratio := returning[any]("ratio", math.NaN())
	env, parent := start(t, nil, func(ctx context.Context) error {
		return errorOf(ratio.RunChild(ctx, "ratio", none{}))
	}, post, ratio)
	equal(t, must(post.Run(t.Context(), env.Client, none{}, nil)), &http.Response{StatusCode: 201})
	run := must(ratio.Submit(t.Context(), env.Client, none{}, nil))
	reaches(t, run, ff.StatusCompleted)
	matches(t, errorOf(run.Result(t.Context())), ff.ErrInvalid, "NaN")
	matches(t, errorOf(parent.Result(t.Context())), ff.ErrInvalid, "NaN")
}

func TestUntypedReaderGetsTheRestOfAnotherSDKsResult(t *testing.T) {
	invoice := map[string]any{"cents": 4200.0, "growth": map[string]any{"$flowfabric.unsaved": "NaN"}}
	untyped := ff.Remote[none, any]("invoice")
	env, parent := start(t, nil, func(ctx context.Context) error {
		return errorOf(untyped.RunChild(ctx, "invoice", none{}))
	}, returning("invoice", invoice))
	must(parent.Result(t.Context()))
	equal(t, must(untyped.Run(t.Context(), env.Client, none{}, nil)), any(invoice))
	equal(t, must(ff.Remote[none, map[string]any]("invoice").Run(t.Context(), env.Client, none{}, nil)), invoice)
	typed := ff.Remote[none, struct{ Growth struct{ Percent int } }]("invoice")
	matches(t, errorOf(typed.Run(t.Context(), env.Client, none{}, nil)), ff.ErrInvalid, "NaN")
}

func TestProgressIsClamped(t *testing.T) {
	for percent, want := range map[int]string{-1: "{0 rows}", 101: "{100 rows}"} {
		_, run := start(t, nil, func(ctx context.Context) error {
			check(ff.Progress(ctx, 5, strings.Repeat("x", 65_537)))
			return ff.Progress(ctx, percent, "rows")
		})
		equal(t, fmt.Sprint(reaches(t, run, ff.StatusCompleted).Progress), want)
	}
}

type journalWriter struct{ journal }

func (w *journalWriter) Write(line []byte) (int, error) {
	w.add(string(line))
	return len(line), nil
}

func TestOneofGetsAWarningAndAdvice(t *testing.T) {
	type charge struct {
		Method fmt.Stringer `protobuf_oneof:"method"`
	}
	pay := ff.NewJob("pay", nil, func(ctx context.Context, _ []charge) error {
		return errorOf(ff.Step(ctx, "charge", func(context.Context) (*charge, error) { return &charge{&http.Cookie{}}, nil }))
	})
	var logs journalWriter
	client := ff.Config{Logger: slog.New(slog.NewTextHandler(&logs, nil))}
	env := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Client: client, Worker: workerFor(pay)})
	equal(t, strings.Count(logs.String(), "field=flowfabric_test.charge.Method"), 1)
	for range 2 {
		matches(t, errorOf(pay.Run(t.Context(), env.Client, nil, nil)), ff.ErrInvalid, "concrete type and retry the run")
	}
	equal(t, strings.Count(logs.String(), "field=flowfabric_test.charge.Method"), 2)
}

func TestEmittingLessInAReplayWarns(t *testing.T) {
	advise := ff.NewJob("advise", nil, func(ctx context.Context, hasSource bool) error {
		check(ff.Do(ctx, "search", func(context.Context) error { hasSource = true; return nil }))
		if hasSource {
			check(ff.Emit(ctx, "source"))
		}
		if err := ff.Sleep(ctx, "think", time.Hour); err != nil {
			return err
		}
		return ff.Emit(ctx, "answer")
	})
	var logs journalWriter
	client := ff.Config{Logger: slog.New(slog.NewTextHandler(&logs, nil))}
	env := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Client: client, Worker: workerFor(advise)})
	for warnings, isReplayed := range []bool{true, false} {
		run := must(advise.Submit(t.Context(), env.Client, isReplayed, nil))
		env.Advance(2 * time.Hour)
		reaches(t, run, ff.StatusCompleted)
		equal(t, strings.Count(logs.String(), "fewer stream items"), warnings)
	}
}
