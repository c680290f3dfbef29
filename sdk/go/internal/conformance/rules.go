package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"flowfabric"
)

type ruleEntry struct {
	Call, Step, Signal         string
	All                        [][]ruleEntry
	Limits                     []string
	Retries                    *int
	Script                     []ruleEntry
	Emits, Children            int
	Cleanup, Unstorable, Catch bool
	AtMostOnce                 bool `json:"at_most_once"`
	TimeoutMS                  int  `json:"timeout_ms"`
}

type ruleInput struct{ Script []ruleEntry }

var ruleTasks = map[string]*flowfabric.Task[ruleInput, struct{}]{}

func serveRules() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	config := flowfabric.WorkerConfig{
		Grace:        ms(must(strconv.Atoi(os.Getenv("GRACE_MS")))),
		UseFullGrace: os.Getenv("FULL_GRACE") != "",
		Limits:       []flowfabric.Limit{{Name: "single", Running: 1}},
		OnFailure: func(_ context.Context, f flowfabric.FailedAttempt) {
			printJSON(map[string]any{"run": f.RunID, "failure": f.Err.Error(), "will_retry": f.WillRetry})
		},
	}
	run := func(ctx context.Context, input ruleInput) error {
		return runRules(ctx, input.Script)
	}
	for name, timeout := range map[string]time.Duration{"rules": 0, "concurrent_rules": 0, "timed_rules": time.Hour} {
		options := &flowfabric.TaskOptions{Queue: os.Getenv("QUEUE"), Timeout: timeout}
		ruleTasks[name] = flowfabric.NewJob(name, options, run)
		config.Tasks = append(config.Tasks, ruleTasks[name])
	}
	<-startWorker(ctx, config).Stopped()
}

func runRules(ctx context.Context, script []ruleEntry) (err error) {
	for _, e := range script {
		switch {
		case e.Call != "":
			_, err = e.callHarness(ctx, e.Call)
		case e.Step != "":
			err = e.runStep(ctx)
		case e.Signal != "":
			_, err = flowfabric.Signal[int](e.Signal).Wait(ctx)
		case e.Children > 0:
			inputs := slices.Repeat([]ruleInput{{e.Script}}, e.Children)
			queue := flowfabric.WithRunOptions(flowfabric.RunOptions{Queue: os.Getenv("QUEUE")})
			_, err = ruleTasks["rules"].RunChildren(ctx, "children", inputs, flowfabric.WithConcurrency(1), queue)
		default:
			err = e.runBranches(ctx)
		}
		if err != nil && !e.Catch {
			return err
		}
	}
	return nil
}

// runBranches returns the first error without waiting for the other branches.
func (e ruleEntry) runBranches(ctx context.Context) error {
	var open []flowfabric.AnyFuture
	for _, script := range e.All {
		open = append(open, flowfabric.Go(ctx, func(ctx context.Context) (any, error) { return nil, runRules(ctx, script) }))
	}
	for len(open) > 0 {
		first := must(flowfabric.Select(context.WithoutCancel(ctx), open...))
		if _, err := open[first].(*flowfabric.Future[any]).Wait(ctx); err != nil {
			return err
		}
		open = append(open[:first], open[first+1:]...)
	}
	return nil
}

func (e ruleEntry) runStep(ctx context.Context) error {
	options := []flowfabric.Option{flowfabric.WithLimits(e.Limits...)}
	if e.Retries != nil {
		options = append(options, flowfabric.WithRetries(*e.Retries))
	}
	if e.AtMostOnce {
		options = append(options, flowfabric.AtMostOnce())
	}
	if e.TimeoutMS > 0 {
		options = append(options, flowfabric.WithTimeout(ms(e.TimeoutMS)))
	}
	if e.Cleanup {
		ctx = flowfabric.Cleanup(ctx)
	}
	_, err := flowfabric.Step(ctx, e.Step, func(ctx context.Context) (any, error) {
		value, err := e.callHarness(ctx, e.Step)
		if e.Unstorable {
			value = make(chan int)
		}
		return value, err
	}, options...)
	return err
}

func (e ruleEntry) callHarness(ctx context.Context, name string) (any, error) {
	for range e.Emits {
		_ = flowfabric.Emit(ctx, strings.Repeat("x", 1000)) // The call ignores a lost lease.
	}
	path := os.Getenv("REPLIES") + "/" + rand.Text()
	key := flowfabric.CurrentRun(ctx).IdempotencyKey
	if e.Step != "" {
		key = flowfabric.CurrentStep(ctx).IdempotencyKey
	}
	printJSON(map[string]any{"run": flowfabric.CurrentRun(ctx).ID, "name": name, "call": path, "idempotency_key": key})
	data, err := os.ReadFile(path)
	for ; err != nil; data, err = os.ReadFile(path) {
		time.Sleep(20 * time.Millisecond)
	}
	var r struct {
		reply
		SnoozeMS *int `json:"snooze_ms"`
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, err
	}
	if r.SnoozeMS != nil {
		return nil, fmt.Errorf("not ready: %w", flowfabric.Snooze(ms(*r.SnoozeMS)))
	}
	if r.Error != "" {
		return nil, errors.New(r.Error)
	}
	return r.Value, nil
}

func printJSON(message map[string]any) { fmt.Printf("%s\n", must(json.Marshal(message))) }
