package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"flowfabric"
)

type script struct {
	Script []json.RawMessage `json:"script"`
}

type entry struct {
	script
	featureEntry
	inboxEntry
	Step, Sleep, Signal, Children, Fails string
	Value                                any
	Gate                                 bool
	MS, Count                            int
}

var playTask = flowfabric.Remote[script, []any]("play")

func serveScenarios() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	options := &flowfabric.TaskOptions{Retries: 3, On: []string{"play.requested"}, CancelOn: []string{"play.cancelled"}}
	task := flowfabric.NewTask("play", options, play)
	<-startWorker(ctx, flowfabric.WorkerConfig{Tasks: []flowfabric.AnyTask{task}, Grace: time.Second}).Stopped()
}

func play(ctx context.Context, input script) ([]any, error) {
	results := []any{}
	for _, data := range input.Script {
		var e entry
		if err := json.Unmarshal(data, &e); err != nil {
			return nil, err
		}
		result, err := e.perform(ctx)
		switch {
		case isStepError(err) && e.Children == "":
			result = "failed"
		case errors.Is(err, flowfabric.ErrTimeout):
			result = "timeout"
		case err != nil:
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}

func (e entry) perform(ctx context.Context) (any, error) {
	switch {
	case e.Step != "":
		return flowfabric.Step(ctx, e.Step, e.recordEffect)
	case e.Sleep != "":
		return nil, flowfabric.Sleep(ctx, e.Sleep, ms(e.MS))
	case e.Signal != "":
		return flowfabric.Signal[any](e.Signal).Wait(ctx, flowfabric.WithTimeout(ms(e.MS)))
	case e.Receive != "":
		return e.receiveMessages(ctx)
	case e.Calls != "":
		return flowfabric.Step(ctx, e.Calls, e.requestWithStart)
	case e.Children != "":
		return playTask.RunChildren(ctx, e.Children, slices.Repeat([]script{e.script}, e.Count))
	}
	return e.performFeature(ctx)
}

func (e entry) recordEffect(context.Context) (any, error) {
	effects := openForAppend(os.Getenv("EFFECTS"))
	defer effects.Close()
	must(effects.WriteString(e.Step + "\n"))
	for e.Gate && !exists(effects.Name()+"."+e.Step) {
		time.Sleep(ms(10))
	}
	if e.Fails != "" {
		return nil, errors.New(e.Fails)
	}
	return e.Value, nil
}
