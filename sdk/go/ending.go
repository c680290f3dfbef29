package flowfabric

// This file reports to the server how an invocation ended.

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
)

type ending struct {
	outcome       Outcome // set once the invocation is over
	failure       error   // what the task function returned
	sharesFailure bool    // any item of the batch may have caused the failure, so it is final for none of them
}

// finish handles the results of the task function.
func (inv *invocation) finish(result json.RawMessage, err error) {
	if err != nil || inv.failure != nil || inv.outcome != "" {
		inv.beginFailure(err)
		return
	}
	inv.completeAfterForgottenWork(true, func() {
		inv.endSuccessfully(OutcomeCompleted, &command{Type: "finish", value: result, Unused: inv.unusedIDs()})
	})
}

func (inv *invocation) unusedIDs() (ids []stepID) {
	for _, s := range inv.unusedSteps() {
		ids = append(ids, s.stepID)
	}
	return ids
}

func (inv *invocation) unusedSteps() (unused []*step) {
	for _, s := range inv.history.steps {
		if s.uses == 0 && !s.isRecord() && s.State != "withdrawn" {
			unused = append(unused, s)
		}
	}
	slices.SortFunc(unused, func(a, b *step) int {
		return cmp.Or(cmp.Compare(cmp.Or(a.Seq, unknownPosition), cmp.Or(b.Seq, unknownPosition)), cmp.Compare(a.Name, b.Name))
	})
	return unused
}

// endSuccessfully first returns unread signals to the mailbox.
func (inv *invocation) endSuccessfully(outcome Outcome, cmd *command) {
	for _, op := range inv.pending {
		if op.kind == "signal" {
			inv.withdrawals = append(inv.withdrawals, inv.withdrawalsOf(op)...)
		}
	}
	inv.sendWithdrawals()
	inv.end(outcome, cmd)
}

// beginFailure fails the attempt. After a cancellation request, the other branches clean up first.
func (inv *invocation) beginFailure(err error) {
	if inv.outcome != "" || inv.failure != nil {
		return
	}
	inv.failure = err
	if inv.cancellation == nil || !inv.cancellation.isDelivered {
		inv.endAtBoundary(inv.worker.config.Grace, inv.reportFailure)
	}
}

// rejectValue ends the invocation because the value of s, or the input if s is nil, doesn't fit its type.
func (inv *invocation) rejectValue(err error, s *wireStep) {
	if inv.isEnding() {
		return
	}
	inv.failure = err
	inv.replay.note(VerdictUndecodable, orZero(s).Name, err.Error())
	if s != nil && s.Kind != "signal" {
		inv.endAtBoundary(inv.worker.config.Grace, inv.reportFailure)
		return
	}
	// The server knows whether another definition of the task might accept the value.
	cmd := &command{Type: "reject", Message: storable(err.Error(), maxCauseBytes)}
	if s != nil {
		cmd.stepID = s.stepID
	}
	inv.endAtBoundary(inv.worker.config.Grace, func() { inv.end(OutcomeFailed, cmd) })
}

func (inv *invocation) reportFailure() {
	if snooze := snoozeOf(inv.failure); snooze != nil {
		inv.sendSnooze(snooze, inv.stepsToReopen())
		return
	}
	outcome, cmd := OutcomeFailed, inv.failureCommand(inv.failure)
	if inv.cancellation != nil && errors.Is(inv.failure, ErrCancelRequested) {
		outcome, cmd = OutcomeCancelled, &command{Type: "finish", Cancelled: inv.cancellation.reason}
	} else {
		cmd.Open = inv.stepsToReopen()
	}
	cmd.Unused = inv.unusedIDs()
	inv.end(outcome, cmd)
}

func (inv *invocation) failureCommand(err error) *command {
	// Another attempt would find the same failed step or timeout, or make the same mistake.
	var step *StepError
	wouldRepeat := errors.As(err, &step) || errors.Is(err, ErrInvalid) || errors.Is(err, ErrBudgetExceeded) ||
		hasCode(err, "replay_not_allowed") && inv.failedRun != nil
	wait := timedOutWait(err)
	if advice, ok := errors.AsType[*retryAdvice](err); ok && !advice.isFinal {
		wait = nil // The task has asked for a retry.
	}
	wouldRepeat = wouldRepeat || wait != nil
	cmd := describeFailure(err)
	if cmd.RetryAfterMS != nil && inv.claim.Retries == 0 {
		cmd.Error.Message = storable(cmd.Error.Message+" (the run has no retries; set Retries on its task)", maxMessageBytes)
	}
	cmd.Type, cmd.Final = "finish", (cmd.Final || wouldRepeat || inv.isExcludedFromRetry(&cmd, err)) && !inv.sharesFailure
	if step != nil && inv.history.steps[stepID{step.Step, step.Key}] != nil {
		cmd.stepID = stepID{step.Step, step.Key}
	} else if wait != nil {
		cmd.stepID = wait.stepID
	}
	return &cmd
}

// end stops the invocation, and sends the command that ends its lease.
func (inv *invocation) end(outcome Outcome, cmd *command) {
	if inv.replay != nil {
		inv.stopReplay()
	} else if inv.outcome == "" {
		cmd.Running = append(runningSteps(inv.pending...), inv.snoozedSteps...)
		for _, unsent := range inv.withdrawals {
			cmd.Running = append(cmd.Running, unsent.Running...)
		}
		if len(inv.calls) > 0 {
			inv.beginSettling() // No undo may overtake those calls.
		}
		if cmd.Type == "finish" || cmd.Type == "continue_as_new" {
			cmd.Emitted = inv.output.counts["emit"]
		}
		inv.saveCallsBeforeEnding(outcome)
		inv.stop(outcome)
		inv.sendEnding(cmd)
	}
}

// sendEnding falls back on another command if the server rejects this one, because the run must not stay leased.
func (inv *invocation) sendEnding(cmd *command) {
	inv.post(cmd, func(result *commandResult) {
		switch err := result.rejection(); {
		case err != nil && (cmd.value != nil || cmd.input != nil):
			inv.outcome, inv.failure = OutcomeFailed, NonRetryable(err)
			inv.sendEnding(inv.failureCommand(inv.failure))
			return
		case err != nil && cmd.Type != "release":
			inv.logger().Warn("the server rejected a command, so the run will be invoked again", "type", cmd.Type, "error", err)
			inv.sendEnding(&command{Type: "release", DelayMS: milliseconds(releaseDelay)})
			return
		case result.Action != "" && result.Action != "failed":
			inv.logger().Warn("cannot decode a value", "action", result.Action, "error", inv.failure)
		case inv.outcome == OutcomeFailed && result.Error == nil && cmd.Type != "release":
			isFinal := slices.Contains([]string{"failed", "expired", "cancelled"}, cmp.Or(result.State, result.Action))
			inv.announceFailure(FailedAttempt{Attempt: inv.claim.Attempt, Err: inv.failure, WillRetry: !isFinal})
		}
		inv.worker.forget(inv)
	})
}

func (inv *invocation) stop(outcome Outcome) {
	inv.outcome = outcome
	inv.setStaying(false)
	inv.cancellation.stopGrace()
	if inv.boundaryTimer != nil {
		inv.boundaryTimer.Stop()
	}
	pending := inv.pending
	inv.pending = nil
	for _, op := range pending {
		if op.branch == nil {
			op.err = nil // An error that was not delivered in order must not reach the goroutine.
		}
		inv.close(op)
	}
	if !inv.isOwnCall {
		inv.cancel(ErrInterrupted)
	}
	inv.unwindBranches()
}
