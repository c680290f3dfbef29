package flowfabric

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
)

// Middleware wraps every submission, invocation and step attempt. It calls next once, with ctx or a context derived
// from it, and returns the error of next. To fail the activity instead, it returns an error without calling next.
//
// When next returns from an invocation, its outcome is already decided. For a suspension, next returns nil.
type Middleware func(ctx context.Context, activity *Activity, next func(context.Context) error) error

// Activity describes what a [Middleware] wraps.
type Activity struct {
	Kind          ActivityKind
	Task          string
	Event         string // set instead of Task if the submission publishes an event
	RunID         string // empty for a submission; the first run of a batch
	Step, StepKey string
	Attempt       int // counted from 0

	// Tags has the tags of the run. For a submission of a task, it is empty, and the tags that you add are stored with
	// the run. The submission's own tags take precedence.
	Tags map[string]string
	// TraceParents has the W3C traceparent of each submitter of an invocation. For a submission, you can set one.
	TraceParents []string
	// FollowsWait is true for an invocation after a sleep, a signal wait or a manual retry.
	FollowsWait bool
	// Outcome is set when next returns from an invocation.
	Outcome Outcome
}

// ActivityKind is the kind of an [Activity].
type ActivityKind string

// These are the kinds of activity.
const (
	ActivitySubmit     ActivityKind = "submit"
	ActivityInvocation ActivityKind = "invocation"
	ActivityStep       ActivityKind = "step"
)

// Outcome describes how an invocation ended.
type Outcome string

// These are the outcomes of an invocation.
const (
	OutcomeCompleted   Outcome = "completed"
	OutcomeFailed      Outcome = "failed"
	OutcomeCancelled   Outcome = "cancelled"
	OutcomeSuspended   Outcome = "suspended"
	OutcomeContinued   Outcome = "continued"
	OutcomeInterrupted Outcome = "interrupted" // the worker lost or released the run
)

// observe doesn't let middleware turn a failure into a success, because there would be no result.
func (c *Client) observe(ctx context.Context, activity *Activity, work func(context.Context) error) error {
	if len(c.middleware) == 0 {
		return work(ctx)
	}
	activity.Tags = mergeTags(activity.Tags, nil)
	result := errors.New("flowfabric: a middleware returned nil without a result from next")
	next := func(ctx context.Context) error {
		result = work(ctx)
		return result
	}
	for _, middleware := range slices.Backward(c.middleware) {
		inner := next
		next = func(ctx context.Context) error { return middleware(ctx, activity, inner) }
	}
	if err := next(ctx); err != nil {
		return err
	}
	return result
}

// mergeTags returns a new map, which is never nil.
func mergeTags(defaults, own map[string]string) map[string]string {
	tags := map[string]string{}
	maps.Copy(tags, defaults)
	maps.Copy(tags, own)
	return tags
}

// FailedAttempt is the argument of a worker's OnFailure hook.
type FailedAttempt struct {
	RunID, Task string
	Step        string // empty if the attempt of the run failed
	Attempt     int    // counted from 0
	Err         error
	WillRetry   bool
}

func (inv *invocation) announceFailure(failure FailedAttempt) {
	failure.RunID, failure.Task = inv.claim.Run, inv.claim.Task
	logger, level, message := inv.logger(), slog.LevelWarn, "run failed"
	if failure.Step != "" {
		logger, message = logger.With("step", failure.Step), "step failed"
	} else if !failure.WillRetry {
		level = slog.LevelError
	}
	if panicked, ok := errors.AsType[*PanicError](failure.Err); ok && panicked.Stack != "" {
		logger = logger.With("stack", panicked.Stack)
	}
	w := inv.worker
	w.activeHooks.Add(1)
	go protect(func() error {
		logger.Log(w.values, level, message, "attempt", failure.Attempt+1, "will_retry", failure.WillRetry, "error", failure.Err)
		if w.config.OnFailure != nil {
			w.config.OnFailure(w.values, failure)
		}
		return nil
	}, func(err error) {
		if err != nil {
			logger.Error("the OnFailure hook failed", "error", err)
		}
		w.activeHooks.Add(-1)
	})
}
