package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"time"
)

var (
	// ErrRequestRejected means that the run rejected a request, or that the request's value didn't fit its type.
	ErrRequestRejected = errors.New("flowfabric: request rejected")
	// ErrRequestUnanswered means that the run finished, or continued as new, without replying to a request.
	ErrRequestUnanswered = errors.New("flowfabric: request unanswered")
)

// Request names a message of type In to which a run replies with an Out.
type Request[In, Out any] string

func requestStep(prefix, name string) string { return prefixedName(prefix, name, 120) }

// Send sends a request to the run and waits for the reply. The options may be nil.
//
// Ending ctx doesn't withdraw the request. Sending the same Key again returns the same reply, even after the run has
// finished.
func (r Request[In, Out]) Send(ctx context.Context, run AnyRun, value In, options *SignalOptions) (reply Out, err error) {
	ref, o := run.ref(), orZero(options)
	body, err := ref.client.codec.encodeStored("value", &value, maxMessageValue, nil)
	if err = cmp.Or(err, checkText("name", string(r), 1, 128)); err != nil {
		return reply, err
	}
	var response struct {
		Status, Reason string
		Value          json.RawMessage
	}
	if o.Key == "" { // A replay must use the same key, so that it gets the same reply.
		newKey := func() (callResult, error) { return callResult{RequestKey: newRequestID()}, nil }
		sent, err := sendOnce(ctx, "request "+run.ID()+" "+string(r), "", &value, newKey)
		if err != nil {
			return reply, err
		}
		o.Key = cmp.Or(sent.RequestKey, newRequestID())
	}
	path := "/requests/" + url.PathEscape(string(r)) + queryString("key", o.Key, "by", o.By)
	err = ref.client.poll(ctx, func(wait time.Duration) (bool, error) {
		req := request{path: fmt.Sprintf("%s&wait=%dms", path, milliseconds(wait)), body: body, wait: wait}
		err := ref.call(ctx, req, &response)
		return response.Status != "pending", err
	})
	switch err = cmp.Or(err, ref.client.codec.decryptText("reply", &response.Reason)); {
	case err != nil:
	case response.Status == "replied":
		err = ref.client.codec.decodeStored("reply", response.Value, &reply)
	case response.Status == "rejected":
		err = fmt.Errorf("%w: %s", ErrRequestRejected, response.Reason)
	default:
		err = fmt.Errorf("%w: %s", ErrRequestUnanswered, response.Reason)
	}
	return reply, err
}

// ReceivedRequest is a request that a run has taken. Its first reply or rejection is final.
type ReceivedRequest[In, Out any] struct {
	Value In

	wait      stepID
	replyStep string
}

// Wait returns the run's oldest unread request of this name, and waits for one if necessary. In a loop, pass [WithKey].
// With [WithTimeout], it can return [ErrTimeout].
func (r Request[In, Out]) Wait(ctx context.Context, options ...Option) (*ReceivedRequest[In, Out], error) {
	o, err := applyOptions(options, "WithTimeout")
	if err = cmp.Or(err, checkText("name", string(r), 1, 128)); err != nil {
		return nil, err
	}
	cmd := &command{Type: "take_request", Request: string(r), DurationMS: o.timeoutMS()}
	op := commandOperation("signal", requestStep("request", string(r)), o.key, cmd)
	value, err := await[In](ctx, op)
	if err != nil {
		return nil, err
	}
	return &ReceivedRequest[In, Out]{value, op.outcomes[0].stepID, requestStep("reply", string(r))}, nil
}

// Reply saves a reply of up to 64 KiB as a step, and returns it to the sender.
func (r *ReceivedRequest[In, Out]) Reply(ctx context.Context, reply Out) error {
	data, err := scopeOf(ctx).codec().encodeIntact("reply", &reply, maxMessageValue)
	if err != nil {
		return err
	}
	return r.answer(ctx, &command{value: data})
}

// Reject makes [Request.Send] return [ErrRequestRejected] with this reason.
func (r *ReceivedRequest[In, Out]) Reject(ctx context.Context, reason string) error {
	return r.answer(ctx, &command{Error: &wireError{Message: storable(cmp.Or(reason, "rejected"), maxMessageBytes)}})
}

func (r *ReceivedRequest[In, Out]) answer(ctx context.Context, cmd *command) error {
	cmd.Type, cmd.Wait = "reply", r.wait.Name
	op := commandOperation("step", r.replyStep, r.wait.Key, cmd)
	op.isShared = true
	_, err := await[struct{}](Cleanup(ctx), op)
	return err
}
