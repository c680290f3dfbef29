package flowfabric

import (
	"errors"
	"time"
)

// Snooze returns an error that postpones the run without using a retry. Return it from a task function or a step
// function, wrapped or not. A negative delay means "now".
//
// The task function is called again after the delay, with a new Timeout. The run keeps its saved steps, idempotency
// keys, used retries and Deadline. A step with [AtMostOnce] cannot be repeated, so it fails instead.
func Snooze(delay time.Duration) error { return &snoozeError{max(delay, 0)} }

type snoozeError struct{ delay time.Duration }

func (e *snoozeError) Error() string { return "snooze for " + e.delay.String() }

// snoozeOf returns nil for a failure. The saved error of a step or a run stays a failure, whatever its cause was.
func snoozeOf(err error) *snoozeError {
	if err == nil || errors.As(err, new(*StepError)) || errors.As(err, new(*RunError)) || errors.As(err, new(*retryAdvice)) {
		return nil
	}
	var snooze *snoozeError
	errors.As(err, &snooze)
	return snooze
}

type snoozeState struct {
	isSnoozed    bool
	snoozeDelay  time.Duration // the longest that a step has asked for
	snoozedSteps []runningStep
}

func (inv *invocation) sendSnooze(snooze *snoozeError, reopened []openOperation) {
	inv.isSnoozed = inv.isSnoozed || inv.outcome == ""
	delay := max(inv.snoozeDelay, snooze.delay)
	inv.end(OutcomeSuspended, &command{Type: "snooze", DelayMS: milliseconds(delay), Unused: inv.unusedIDs(), Open: reopened})
}

func (a *attempt) isSnooze(err error) bool { return !a.op.function.atMostOnce && snoozeOf(err) != nil }

// snooze gives the step no outcome, so the task function is suspended where it waits for the step.
func (a *attempt) snooze(snooze *snoozeError) {
	inv := a.inv
	inv.snoozeDelay, inv.snoozedSteps = max(inv.snoozeDelay, snooze.delay), append(inv.snoozedSteps, a.runningStep())
	a.endCall(false)
	a.finish()
	inv.endAtBoundary(forever, func() { inv.sendSnooze(snooze, nil) })
}
