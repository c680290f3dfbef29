package main

import (
	"context"
	"encoding/json"
	"os"

	"flowfabric"
)

// inboxEntry has the fields of the entries for Receive and for requests with start.
type inboxEntry struct {
	Receive, Calls             string
	Signals, Requests, Renamed []string
}

func (e entry) messages() (messages []flowfabric.AnyMessage) {
	if effects, _ := os.ReadFile(os.Getenv("EFFECTS")); e.Renamed != nil && len(effects) > 0 {
		e.Signals = e.Renamed
	}
	for _, name := range e.Signals {
		messages = append(messages, flowfabric.Signal[int](name))
	}
	for _, name := range e.Requests {
		messages = append(messages, flowfabric.Request[int, int](name))
	}
	return messages
}

func (e entry) receiveMessages(ctx context.Context) (received [][]any, err error) {
	for turn := range e.Count {
		key, timeout := flowfabric.WithKey(turn), flowfabric.WithTimeout(ms(e.MS))
		message, err := flowfabric.Receive(ctx, e.Receive, e.messages(), key, timeout)
		if err != nil {
			return nil, err
		}
		value, err := handleMessage(ctx, message)
		if err != nil {
			return nil, err
		}
		received = append(received, []any{message.Name, value})
	}
	return received, nil
}

func handleMessage(ctx context.Context, message *flowfabric.Message) (any, error) {
	if value, ok := flowfabric.Signal[int](message.Name).From(message); ok {
		return value, nil
	}
	request, ok := flowfabric.Request[int, int](message.Name).From(message)
	if !ok {
		return message.Value, nil
	}
	if request.Value == 0 {
		return 0, request.Reject(ctx, "zero")
	}
	return request.Value, request.Reply(ctx, 2*request.Value)
}

func (e entry) requestWithStart(ctx context.Context) (replies []json.RawMessage, err error) {
	const ask = flowfabric.Request[int, json.RawMessage]("ask")
	for i, key := range e.Keys {
		request := ask.With(i + 1)
		request.Key = key
		run, err := playTask.Submit(ctx, client(), e.script, &flowfabric.SubmitOptions{Key: e.Calls, Signal: request})
		if err != nil {
			return nil, err
		}
		reply, err := ask.Result(ctx, run)
		if err != nil {
			return nil, err
		}
		replies = append(replies, reply)
	}
	return replies, nil
}
