package flowfabric

// This file pauses, edits and dismisses single runs.

import (
	"context"
	"time"
)

// Pause keeps an unfinished run from continuing until [Run.Unpause]. Running steps finish first and are saved. Signals
// are stored, and timers, deadlines and started children continue. Pausing a paused run changes nothing.
func (r *Run[Out]) Pause(ctx context.Context, reason string) error {
	return r.r.post(ctx, "/pause", map[string]any{"reason": reason}, nil)
}

// Unpause lets a paused run continue. It doesn't change any other run.
func (r *Run[Out]) Unpause(ctx context.Context) error { return r.r.post(ctx, "/unpause", nil, nil) }

// Dismiss marks an unsuccessful run as no longer wanted, so that bulk retries and incidents omit it. The run keeps its
// status. To retry it later, set [RetryOptions.Force].
func (r *Run[Out]) Dismiss(ctx context.Context, reason string) error {
	return r.r.post(ctx, "/dismiss", map[string]any{"reason": reason}, nil)
}

// EditOptions are the changes of [Run.Edit]. Set at least one field.
type EditOptions struct {
	Input   any       // replaces the whole input, and should have the task's input type
	StartAt time.Time // a past time means now
}

// Edit changes a run that has not started. It can also replace the input of a run that has finished unsuccessfully,
// for the next [Run.Retry]. For any other run, the error has the code execution_not_eligible.
func (r *Run[Out]) Edit(ctx context.Context, options *EditOptions) (err error) {
	o, client := orZero(options), r.r.client
	fields := map[string]any{"start_at": timeText(o.StartAt)}
	var input []byte
	if o.Input != nil {
		fields["definition"] = client.codec.definitionHash(r.r.task.hash)
		if input, err = client.encodeInput(r.r.task, o.Input); err != nil {
			return err
		}
	}
	return r.r.call(ctx, request{path: "/edit", body: withField(marshalFields(fields), "input", input)}, nil)
}

// StartNow ends the run's delay, debounce, backoff or snooze. Pauses and limits still apply, and a ready run is
// unchanged. For any other run, such as one in [Sleep], the error has the code execution_not_eligible.
func (r *Run[Out]) StartNow(ctx context.Context) error {
	return r.r.post(ctx, "/retry-now", map[string]any{"end_delay": true}, nil)
}

// timeText returns nil for the zero time.
func timeText(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return time.UnixMilli(unixMS(t)).UTC().Format(time.RFC3339Nano)
}
