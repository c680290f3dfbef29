package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
)

const maxReceivedNames = 32

// AnyMessage is a [Signal] or a [Request] of any type.
type AnyMessage interface {
	messageName() (name string, isRequest bool)
	newValue() any
}

func (s Signal[T]) messageName() (string, bool)        { return string(s), false }
func (s Signal[T]) newValue() any                      { return new(T) }
func (r Request[In, Out]) messageName() (string, bool) { return string(r), true }
func (r Request[In, Out]) newValue() any               { return new(In) }

// Message is a signal or a request that [Receive] has taken. Read it with [Signal.From] or [Request.From].
type Message struct {
	Name string
	// Value is the plain JSON. It is the only way to read a saved message whose name you no longer pass to Receive.
	Value json.RawMessage

	decoded   any // a pointer
	isRequest bool
	wait      stepID
}

// Receive returns the run's oldest unread message among 1 to 32 signals and requests, and waits for one if necessary.
// Unlike a [Race], it keeps the order of messages with different names. A message that doesn't fit its type is set
// aside or rejected. In a loop, pass [WithKey]. With [WithTimeout], it can return [ErrTimeout].
func Receive(ctx context.Context, name string, messages []AnyMessage, options ...Option) (*Message, error) {
	o, err := applyOptions(options, "WithTimeout")
	if err != nil {
		return nil, err
	}
	cmd, err := receiveCommand(messages)
	if err != nil {
		return nil, err
	}
	cmd.DurationMS = o.timeoutMS()
	op := commandOperation("signal", name, o.key, cmd)
	value, err := await[json.RawMessage](ctx, op)
	if err != nil {
		return nil, err
	}
	s := &op.outcomes[0]
	// A wait of Signal.Wait is named after its signal.
	m := &Message{Name: cmp.Or(s.Request, s.Signal, s.Name), Value: value, isRequest: s.Request != "", wait: s.stepID}
	if at := slices.IndexFunc(messages, m.matches); at >= 0 {
		m.decoded = messages[at].newValue()
		if err := readOutcome(ctx, s, m.decoded); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func receiveCommand(messages []AnyMessage) (*command, error) {
	if len(messages) == 0 || len(messages) > maxReceivedNames {
		return nil, invalid("messages", "must list 1 to %d names, got %d", maxReceivedNames, len(messages))
	}
	cmd := &command{Type: "wait"}
	for _, message := range messages {
		if message == nil {
			return nil, invalid("messages", "must not contain nil")
		}
		name, isRequest := message.messageName()
		if err := checkText("messages", name, 1, 128); err != nil {
			return nil, err
		}
		if isRequest {
			cmd.Requests = append(cmd.Requests, name)
		} else {
			cmd.Signals = append(cmd.Signals, name)
		}
	}
	return cmd, nil
}

func (m *Message) matches(message AnyMessage) bool {
	name, isRequest := message.messageName()
	return m != nil && m.Name == name && m.isRequest == isRequest
}

func decodedValue[T any](m *Message, message AnyMessage) (value T, ok bool) {
	if !m.matches(message) {
		return value, false
	}
	pointer, ok := m.decoded.(*T)
	return orZero(pointer), ok
}

// From returns the value of a message, and reports whether the message is this signal.
func (s Signal[T]) From(m *Message) (T, bool) { return decodedValue[T](m, s) }

// From returns a message as a request that you can reply to, and reports whether the message is this request.
func (r Request[In, Out]) From(m *Message) (*ReceivedRequest[In, Out], bool) {
	value, ok := decodedValue[In](m, r)
	if !ok {
		return nil, false
	}
	return &ReceivedRequest[In, Out]{value, m.wait, requestStep("reply", "to "+m.wait.Name)}, true
}
