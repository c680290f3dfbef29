package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
)

// Signal names a message of type T that you can send to a run:
//
//	const paid = flowfabric.Signal[Payment]("paid")
type Signal[T any] string

// SignalOptions configures the sending of a signal or a request.
type SignalOptions struct {
	Key string // a second signal with the same key is ignored
	By  string // the sender, which is shown with the step
}

// Wait returns the run's oldest unread signal of this name, and waits for one if necessary. A signal that doesn't fit T
// is set aside. In a loop, pass [WithKey]. With [WithTimeout], it can return [ErrTimeout].
func (s Signal[T]) Wait(ctx context.Context, options ...Option) (T, error) {
	return waitForSignal[T](ctx, string(s), "", options)
}

func waitForSignal[T any](ctx context.Context, name, question string, options []Option) (value T, err error) {
	allowed := []string{"WithTimeout"}
	if question != "" {
		allowed = append(allowed, "WithApprovers")
	}
	o, err := applyOptions(options, allowed...)
	if err != nil {
		return value, err
	}
	cmd := &command{Type: "wait", Signal: name, Question: question, Approvers: o.approvers, DurationMS: o.timeoutMS()}
	op := commandOperation("signal", name, o.key, cmd)
	op.isApproval = question != ""
	return await[T](ctx, op)
}

// Drain takes all unread signals of this name, oldest first, without waiting. It skips signals that don't fit T, and
// notes them in the run's log. In a loop, pass [WithKey].
func (s Signal[T]) Drain(ctx context.Context, options ...Option) ([]T, error) {
	o, err := applyOptions(options)
	if err != nil {
		return nil, err
	}
	cmd := &command{Type: "take_signals", Signal: string(s)}
	stored, err := await[[]json.RawMessage](ctx, commandOperation("step", "signals "+string(s), o.key, cmd))
	var values []T
	for _, data := range stored {
		var value T
		if problem := scopeOf(ctx).codec().decode(string(s), data, &value); problem != nil {
			err = Log(ctx, "skipped an invalid signal: "+problem.Error())
		} else {
			values = append(values, value)
		}
	}
	return values, err
}

// Send stores a signal for the run until the run waits for it. The options may be nil.
func (s Signal[T]) Send(ctx context.Context, run AnyRun, value T, options *SignalOptions) error {
	r, o := run.ref(), orZero(options)
	body, err := r.client.codec.encodeStored("value", &value, maxMessageValue, nil)
	if err = cmp.Or(err, checkText("name", string(s), 1, 128)); err != nil {
		return err
	}
	query := queryString("key", cmp.Or(o.Key, newRequestID()), "by", o.By)
	_, err = sendOnce(ctx, "signal "+run.ID()+" "+string(s), o.Key, &value, func() (callResult, error) {
		return callResult{}, r.call(ctx, request{path: "/signals/" + url.PathEscape(string(s)) + query, body: body}, nil)
	})
	return err
}

// StartSignal is the signal or request of a submission. See [SubmitOptions].
//
// For a webhook, set its Key to the ID of the delivery. A repeat within seven days then sends nothing, starts nothing
// and returns the run that received the first signal, even if that run has finished.
type StartSignal struct {
	name      string
	value     any
	isRequest bool
	SignalOptions
}

// With returns the signal and a value as the Signal of [SubmitOptions].
func (s Signal[T]) With(value T) *StartSignal { return &StartSignal{name: string(s), value: &value} }
