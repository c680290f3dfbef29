// The Go tasks of upgrade.py. Both releases run this file, and worker.py has the same tasks.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"time"

	"flowfabric"
)

type input struct {
	Status string `json:"status"`
}

const paid = flowfabric.Signal[int]("paid")

var retryLater = flowfabric.Backoff{Delays: []time.Duration{time.Hour}}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func assertEqual[T any](actual, expected T) {
	if !reflect.DeepEqual(actual, expected) {
		panic(fmt.Sprintf("got %v instead of %v", actual, expected))
	}
}

func isUpgraded() bool {
	_, err := os.Stat("upgraded")
	return err == nil
}

func record(step, status string) (string, error) {
	effects := must(os.OpenFile("effects.txt", os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600))
	must(fmt.Fprintf(effects, "go-%s %s\n", status, step))
	return step + " ✓", effects.Close()
}

func work(status string) error {
	must(record("work", status))
	if isUpgraded() {
		return nil
	}
	switch status {
	case "running":
		select {}
	case "retrying":
		return errors.New("try again later")
	case "failed":
		return flowfabric.NonRetryable(errors.New("fixed in the next deploy"))
	}
	return nil
}

func waitInStatus(ctx context.Context, status string) error {
	switch status {
	case "sleeping", "child":
		return flowfabric.Sleep(ctx, "nap", time.Hour)
	case "awaiting_signal", "cancelled":
		assertEqual(must(paid.Wait(ctx)), 42)
	case "awaiting_approval":
		assertEqual(must(flowfabric.Approval(ctx, "ship", "Ship it?")), true)
	case "awaiting_children":
		results := must(flowfabric.Remote[input, []string]("go").RunChildren(ctx, "children", []input{{"child"}}))
		assertEqual(results, [][]string{{"first ✓", "last ✓"}})
	}
	return nil
}

func job(ctx context.Context, in input) ([]string, error) {
	first := must(flowfabric.Step(ctx, "first", func(context.Context) (string, error) { return record("first", in.Status) }))
	retries := []flowfabric.Option{flowfabric.WithRetries(1), flowfabric.WithBackoff(retryLater)}
	if err := flowfabric.Do(ctx, "work", func(context.Context) error { return work(in.Status) }, retries...); err != nil {
		return nil, err
	}
	if err := waitInStatus(ctx, in.Status); err != nil {
		return nil, err
	}
	last, err := flowfabric.Step(ctx, "last", func(context.Context) (string, error) { return record("last", in.Status) })
	return []string{first, last}, err
}

func late(ctx context.Context, _ input) (int, error) { return paid.Wait(ctx) }

func main() {
	config := flowfabric.WorkerConfig{
		Tasks: []flowfabric.AnyTask{
			flowfabric.NewTask("go", &flowfabric.TaskOptions{Retries: 1, Backoff: retryLater}, job),
			flowfabric.NewTask("go-late", &flowfabric.TaskOptions{Queue: "go", Deadline: time.Second}, late),
		},
		Queues: []string{"go", "go-paused"},
		Lease:  10 * time.Minute,
	}
	if isUpgraded() {
		config.Queues = append(config.Queues, "go-unserved")
	}
	client := must(flowfabric.Open(os.Getenv("SERVER_URL"), nil))
	worker := must(client.StartWorker(context.Background(), config))
	assertEqual(os.WriteFile("go.ready", nil, 0o600), nil)
	<-worker.Stopped()
}
