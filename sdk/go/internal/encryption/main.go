// Command encryption is the Go version of test/encryption/driver.py.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	ff "flowfabric"
)

type input struct {
	Text   string `json:"text"`
	Tenant string `json:"tenant,omitempty"`
}

// NonRetryable has the name of the error that the other programs raise.
type NonRetryable struct{ Details string }

func (NonRetryable) Error() string { return mark("error") }

const (
	state       ff.Value[string]           = "state"
	start, note ff.Signal[string]          = "start", "note"
	add, remove ff.Request[string, string] = "add", "remove"
	paid        ff.Event[string]           = "paid"
)

var byTenant = &ff.TaskOptions{LimitBy: map[string]string{"tenant": "/tenant"}}

func mark(kind string) string { return "secretgo" + kind + "x" }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

var ship = ff.NewTask("ship", byTenant, func(_ context.Context, in input) ([]string, error) {
	return []string{in.Text, mark("childresult")}, nil
})

var refund = ff.NewJob("refund", nil, func(ctx context.Context, _ input) error {
	return ff.Do(ctx, "decline", func(context.Context) error { return NonRetryable{mark("details")} })
}).AfterFailure(func(ctx context.Context, failure ff.FailedRun) error {
	return ff.Value[[]any]("failure").Expose(ctx, []any{failure.Input, failure.ErrorType, failure.Message})
})

var welcome = ff.NewBatchTask("welcome",
	ff.BatchOptions{Size: 2, Wait: time.Millisecond, On: []string{"signup"}},
	func(_ context.Context, names []string) ([]string, error) { return names, nil })

func lookUp(ctx context.Context) (string, error) {
	if ff.CurrentStep(ctx).Attempt == 0 {
		return "", ff.RetryAfter(0, errors.New(mark("steperror")+strings.Repeat("é", 40_000)))
	}
	return mark("step"), ff.Emit(ctx, mark("stepstream"))
}

var order = ff.NewTask("order", byTenant, func(ctx context.Context, in input) ([]string, error) {
	if in.Tenant == "first" {
		return nil, ff.ContinueAsNew(ctx, input{in.Text + " " + mark("continued"), "second"})
	}
	seen := []string{in.Text, must(ff.Step(ctx, "look up", lookUp, ff.WithRetries(1)))}
	check(errors.Join(ff.Log(ctx, mark("log")), ff.Emit(ctx, mark("stream")), state.Expose(ctx, mark("exposed"))))
	seen = append(seen, must(ship.RunChild(ctx, "ship", input{mark("childinput"), "Acme Ltd"}))...)
	var failure *ff.StepError
	if _, err := refund.RunChild(ctx, "refund", input{}); errors.As(err, &failure) && errors.As(err, new(NonRetryable)) {
		seen = append(seen, failure.Type, failure.Message)
	}
	request, _ := add.From(must(ff.Receive(ctx, "inbox", []ff.AnyMessage{add})))
	check(request.Reply(ctx, mark("reply")))
	check(must(remove.Wait(ctx)).Reject(ctx, mark("rejection")))
	seen = append(append(seen, request.Value, must(start.Wait(ctx))), must(note.Drain(ctx))...)
	return append(seen, must(paid.Listen(ctx)), mark("result")), nil
})

var resume = ff.NewTask("resume", nil, func(ctx context.Context, _ struct{}) (struct{}, error) {
	check(ff.Emit(ctx, "started"))
	must(ff.Step(ctx, "charge", func(context.Context) (string, error) { return rand.Text(), nil }))
	check(state.Expose(ctx, "charged"))
	return refund.RunChild(ctx, "refund", input{Text: "again"})
})

var parallel = ff.NewTask("parallel", nil, func(ctx context.Context, in struct{ Folder string }) (signal string, err error) {
	work := func(context.Context) error {
		check(os.WriteFile(filepath.Join(in.Folder, rand.Text()), nil, 0o600))
		for ; ; time.Sleep(10 * time.Millisecond) {
			if _, err := os.Stat(filepath.Join(in.Folder, "finish")); err == nil {
				return nil
			}
		}
	}
	wait := func(ctx context.Context) (err error) {
		signal, err = ff.Signal[string]("go").Wait(ctx)
		return err
	}
	err = ff.Parallel(ctx, func(ctx context.Context) error { return ff.Do(ctx, "work", work) }, wait)
	return signal, err
})

func call(ctx context.Context, client *ff.Client) []string {
	key := rand.Text()
	options := &ff.SubmitOptions{Key: key, Subject: key, Signal: start.With(mark("startsignal"))}
	run := must(order.Submit(ctx, client, input{mark("input"), "first"}, options))
	check(note.Send(ctx, run, mark("signal"), nil))
	options.Signal = add.With(mark("request"))
	run = must(order.Submit(ctx, client, input{mark("input"), "first"}, options))
	seen := []string{key, must(add.Result(ctx, run))}
	_, err := remove.Send(ctx, run, "", nil)
	seen = append(seen, strings.TrimPrefix(err.Error(), ff.ErrRequestRejected.Error()+": "))
	must(paid.Publish(ctx, client, mark("event"), &ff.PublishOptions{Subject: key}))
	seen = append(seen, must(run.Result(ctx))...)
	exposed, _, err := state.Get(ctx, run)
	seen = append(seen, must(exposed, err))
	for event, err := range ff.Stream[string](ctx, run, 0) {
		seen = append(seen, must(event, err).Value)
	}
	seen = append(seen, strings.Trim(string(must(run.Steps(ctx))[0].Result), `"`))
	must(refund.Submit(ctx, client, input{}, &ff.SubmitOptions{Key: key, Debounce: time.Hour}))
	_, err = refund.Run(ctx, client, input{Text: mark("debounced")}, &ff.SubmitOptions{Key: key, Debounce: time.Millisecond})
	if failure := new(ff.RunError); errors.As(err, &failure) {
		seen = append(seen, failure.Type, failure.Message, string(failure.Details))
	}
	must(ff.Event[string]("signup").Publish(ctx, client, mark("trigger"), nil))
	check(ship.Schedule(ctx, client, input{mark("schedule"), "acme"}, ff.ScheduleOptions{Name: key, Cron: "0 0 29 2 *"}))
	for listed, err := range client.Runs(ctx, ff.RunFilter{Task: "refund", Key: key}) {
		seen = append(seen, must(listed, err).Failure.Message)
	}
	return seen
}

func main() {
	ctx, client := context.Background(), must(ff.Open(os.Getenv("FF_URL"), nil))
	defer client.Close()
	tasks, output := []ff.AnyTask{ship, refund, welcome, order, resume, parallel}, json.NewEncoder(os.Stdout)
	switch os.Args[1] {
	case "call":
		check(output.Encode(call(ctx, client)))
	case "check":
		results := must(client.Check(ctx, ff.CheckOptions{Tasks: tasks, Run: os.Args[2]}))
		check(output.Encode([]ff.Verdict{results[0].Verdict}))
	default:
		if os.Getenv("OMISSIONS") != "" {
			tasks = omissionTasks(client)
		}
		limits := []ff.Limit{{Name: "tenant", Each: true, Running: 100}}
		must(client.StartWorker(ctx, ff.WorkerConfig{Tasks: tasks, Limits: limits}))
		fmt.Println("ready")
		must(io.Copy(io.Discard, os.Stdin))
	}
}
