package flowfabric

import (
	"cmp"
	"context"
)

// With returns the request and a value as the Signal of [SubmitOptions]. Its Key is the key of the request, and is
// random by default. Call [Request.Result] for the reply.
func (r Request[In, Out]) With(value In) *StartSignal {
	return &StartSignal{name: string(r), value: &value, isRequest: true}
}

// Result waits for the reply to the request that was submitted with the run. Pass the run that Submit returned. If that
// run completes with the request unread, the next run replies. The errors are those of [Request.Send].
func (r Request[In, Out]) Result(ctx context.Context, run AnyRun) (reply Out, err error) {
	sent := orZero(run.ref().startSignal)
	value, ok := sent.value.(*In)
	if !ok || !sent.isRequest || sent.name != string(r) {
		return reply, invalid("run", "was not submitted with the request %q; set SubmitOptions.Signal with Request.With", string(r))
	}
	return r.Send(ctx, run, *value, &sent.SignalOptions)
}

// withRequestKey copies options that have a request, because callers may reuse them for other submissions.
func (o *SubmitOptions) withRequestKey(savedKey string) (*SubmitOptions, *StartSignal) {
	if o == nil || o.Signal == nil || !o.Signal.isRequest {
		return o, nil
	}
	options, message := *o, *o.Signal
	message.Key = cmp.Or(message.Key, savedKey, newRequestID())
	options.Signal = &message
	return &options, &message
}

func (s *StartSignal) wireField() string {
	if s != nil && s.isRequest {
		return "request"
	}
	return "signal"
}
