package main

import (
	"context"
	"encoding/json"
	"time"

	"flowfabric"
)

// featureEntry has the fields of the entries for the optional features.
type featureEntry struct {
	Expose, Request, Publish, Listen, Webhooks, Check, Schedule, Unschedule string
	Key, Name, Cron, Queue                                                  string
	Keys                                                                    []string
	Subject                                                                 *string
	Data, Number                                                            any

	TimedChild string `json:"timed_child"`
	StartAt    int64  `json:"start_at"`
	ExpiresMS  int    `json:"expires_ms"`
}

var emptyScript = script{[]json.RawMessage{}}

func (e entry) performFeature(ctx context.Context) (any, error) {
	options := []flowfabric.Option{flowfabric.WithKey(e.Key), flowfabric.WithTimeout(ms(e.MS))}
	switch {
	case e.Expose != "":
		return nil, flowfabric.Value[any](e.Expose).Expose(ctx, e.Number)
	case e.Request != "":
		request, err := flowfabric.Request[int, int](e.Request).Wait(ctx, options...)
		if err != nil {
			return nil, err
		}
		if request.Value == 0 {
			return 0, request.Reject(ctx, "zero")
		}
		return request.Value, request.Reply(ctx, 2*request.Value)
	case e.Listen != "":
		if e.Subject != nil {
			options = append(options, flowfabric.WithSubject(*e.Subject))
		}
		return flowfabric.Event[any](e.Listen).Listen(ctx, options...)
	case e.TimedChild != "":
		timing := flowfabric.RunOptions{Queue: e.Queue, StartAt: time.UnixMilli(e.StartAt), ExpiresIn: ms(e.ExpiresMS)}
		return playTask.RunChild(ctx, e.TimedChild, emptyScript, flowfabric.WithRunOptions(timing))
	case e.Publish != "":
		return nil, flowfabric.Do(ctx, e.Publish, e.publish)
	case e.Webhooks != "":
		return flowfabric.Step(ctx, e.Webhooks, e.deliverWebhooks)
	case e.Check != "":
		return flowfabric.Step(ctx, e.Check, e.checkScript)
	case e.Schedule != "":
		return flowfabric.Step(ctx, e.Schedule, e.schedule)
	}
	return flowfabric.Step(ctx, e.Unschedule, func(ctx context.Context) (bool, error) { return client().Unschedule(ctx, e.Name) })
}

func (e entry) publish(ctx context.Context) error {
	options := &flowfabric.PublishOptions{Key: flowfabric.CurrentStep(ctx).IdempotencyKey}
	if e.Subject != nil {
		options.Subject = *e.Subject
	}
	_, err := flowfabric.Event[any](e.Publish).Publish(ctx, client(), e.Data, options)
	return err
}

func (e entry) deliverWebhooks(ctx context.Context) (received []any, err error) {
	receiver := script{[]json.RawMessage{[]byte(`{"signal": "hook", "ms": 3600000}`)}}
	for i, key := range e.Keys {
		signal := flowfabric.Signal[int]("hook").With(i)
		signal.Key = key
		values, err := playTask.Run(ctx, client(), receiver, &flowfabric.SubmitOptions{Key: e.Webhooks, Signal: signal})
		if err != nil {
			return nil, err
		}
		received = append(received, values...)
	}
	return received, nil
}

func (e entry) checkScript(ctx context.Context) ([]any, error) {
	changed := flowfabric.NewTask("play", nil, func(ctx context.Context, _ any) ([]any, error) { return play(ctx, e.script) })
	options := flowfabric.CheckOptions{Tasks: []flowfabric.AnyTask{changed}, Run: flowfabric.CurrentRun(ctx).ID}
	results, err := client().Check(ctx, options)
	if err != nil {
		return nil, err
	}
	if results[0].Step == "" {
		return []any{results[0].Verdict, nil}, nil
	}
	return []any{results[0].Verdict, results[0].Step}, nil
}

func (e entry) schedule(ctx context.Context) (listed [][]string, err error) {
	err = playTask.Schedule(ctx, client(), emptyScript, flowfabric.ScheduleOptions{Name: e.Name, Cron: e.Cron})
	for schedule, err := range client().Schedules(ctx, "play") {
		listed = append(listed, []string{must(schedule, err).Name, schedule.Cron})
	}
	return listed, err
}
