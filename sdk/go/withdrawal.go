package flowfabric

// This file closes the operations whose contexts are done.

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
)

// abandonCancelled returns true if it changed anything.
func (inv *invocation) abandonCancelled(ops []*operation, isSettled bool) (changed bool) {
	for _, op := range filter(ops, func(op *operation) bool { return op.ctx.Err() != nil }) {
		inv.becomeActive()
		// Only a branch cancels at the same point in every invocation. Otherwise the history has to decide.
		isRepeatable := op.branch != nil && op.ctx.Err() == context.Canceled
		switch {
		case isRepeatable:
			inv.abandon(op)
		case op.position() != unknownPosition || op.err != nil:
			continue
		case op.ctx.Err() == context.DeadlineExceeded && !op.isShared:
			inv.expire(op)
		case op.attempt != nil:
			// An errgroup expects its functions to have returned, and a successful result must still be saved.
			op.attempt.cancel(context.Cause(op.ctx))
			continue
		default:
			inv.abandon(op)
		}
		changed = true
	}
	if isSettled {
		inv.resumeJoins(func(j *join) bool { return j.ctx.Err() != nil })
	}
	return changed || (isSettled && len(inv.runnable) > 0)
}

func (inv *invocation) abandon(op *operation) {
	if op.record == nil {
		inv.withdrawals = append(inv.withdrawals, inv.withdrawalsOf(op)...)
		inv.noteCutOff(op)
	}
	op.err = op.ctx.Err()
	inv.close(op)
}

// expire lets the server decide between a deadline and an outcome that is being saved.
func (inv *invocation) expire(op *operation) {
	inv.withdrawNow(op)
	if op.attempt != nil {
		op.attempt.isOverdue = op.attempt.isRunning
		op.attempt.abandon()
	}
}

// withdrawNow delivers nothing until the server has reported the states of the operation's steps.
func (inv *invocation) withdrawNow(op *operation) {
	inv.saveCalls()
	for _, cmd := range inv.withdrawalsOf(op) {
		inv.revisions++
		inv.post(cmd, func(result *commandResult) {
			inv.revisions--
			if result.Step != nil {
				inv.history.steps[cmd.stepID].State = result.Step.State // It may have returned a signal.
			} else if op.ctx.Err() != nil {
				op.fail(context.DeadlineExceeded, inv.history.seen)
			}
		})
	}
}

func (inv *invocation) withdrawalsOf(op *operation) (commands []*command) {
	for _, s := range op.steps {
		if !op.isShared && (s.Seq == 0 || (s.Kind == "signal" && s.State == "completed")) {
			commands = append(commands,
				&command{Type: "withdraw", stepID: s.stepID, StartedAfter: new(inv.delivered), Running: runningSteps(op)})
		}
	}
	return commands
}

func (inv *invocation) sendWithdrawals() {
	for _, cmd := range inv.withdrawals {
		inv.saveCalls()
		resume := inv.holdBack()
		inv.post(cmd, func(*commandResult) { resume() })
	}
	inv.withdrawals = nil
}

// withdrawalError is what an operation returns if its step was withdrawn, possibly in an earlier invocation.
func withdrawalError(ctx context.Context) error {
	if hasDeadline(ctx) && ctx.Err() != context.Canceled {
		return context.DeadlineExceeded
	}
	return context.Canceled
}

// noteWithdrawnOutcome is called for each delivery of saved outcomes.
func (inv *invocation) noteWithdrawnOutcome(op *operation) {
	i := slices.IndexFunc(op.steps, (*step).isWithdrawn)
	if i < 0 {
		return
	}
	if op.branch != nil || op.ctx.Err() != nil {
		inv.noteCutOff(op)
		return
	}
	// Wait longer the more likely it is that another goroutine is about to cancel the context.
	inv.heldBack++
	if op.causePatience = time.Second; hasDeadline(op.ctx) {
		op.causePatience = 100 * time.Millisecond
	}
	for _, s := range inv.history.steps {
		switch {
		case s.Seq == 0 || s.Seq > op.steps[i].Seq || s.isWithdrawn() || s.isRecord():
		case s.uses == 0 && s.State != "completed":
			op.causePatience = max(op.causePatience, inv.worker.config.Grace, time.Second)
		case s.uses == 0 || s.State != "completed":
			op.causePatience = max(op.causePatience, time.Second)
		}
	}
}

// awaitCause delays a withdrawal from an earlier invocation until the goroutine's context is done again. An errgroup
// would otherwise return the withdrawal instead of the error that caused it. The wait is bounded, because a cause outside
// steps may not happen again. It takes the lock.
func (inv *invocation) awaitCause(op *operation) error {
	pause(op.ctx, op.causePatience)
	if err := inv.enter(userGoroutine); err != nil {
		return err
	}
	defer inv.mu.Unlock()
	inv.heldBack--
	inv.activeAt = time.Now()
	inv.noteCutOff(op)
	inv.advance()
	return nil
}

// A cutOff is an operation that returned its context's error.
type cutOff struct {
	steps      []*step
	err, cause error
	branch     *branch
	isHandled  bool // the task function continued with an operation that is not cleanup
}

func (inv *invocation) noteCutOff(op *operation) {
	inv.cutOffs = append(inv.cutOffs, cutOff{steps: op.steps, branch: op.branch, err: withdrawalError(op.ctx), cause: context.Cause(op.ctx)})
}

func (inv *invocation) noteContinuation(op *operation) {
	if len(inv.cutOffs) == 0 || op.isCleanup || op.ctx.Err() != nil || op.steps[0].isWithdrawn() {
		return
	}
	for i := inv.handledCutOffs; i < len(inv.cutOffs); i++ {
		c := &inv.cutOffs[i]
		isSibling := op.branch != nil && c.branch != nil && op.branch != c.branch && op.branch.cutOffsSeen <= i
		if c.isHandled = c.isHandled || !isSibling; c.isHandled && i == inv.handledCutOffs {
			inv.handledCutOffs++
		}
	}
}

// isPartOf reports whether the attempt fails for the reason that the operation was cut off. The errors of contexts are
// all alike, so they don't count once the task function has continued, for example with a fallback.
func (c cutOff) isPartOf(failure error) bool {
	wraps := func(err error) bool { return errors.Is(failure, err) || strings.Contains(failure.Error(), err.Error()) }
	if c.isHandled {
		return c.cause != nil && c.cause != context.Canceled && c.cause != context.DeadlineExceeded && errors.Is(failure, c.cause)
	}
	return wraps(c.err) || (c.cause != nil && wraps(c.cause))
}

// stepsToReopen returns the withdrawn steps that would make every retry fail like this attempt.
func (inv *invocation) stepsToReopen() (open []openOperation) {
	if inv.cancellation != nil {
		return nil
	}
	for _, c := range inv.cutOffs {
		// A saved outcome is the same in the next attempt, and a manual retry clears it together with its withdrawals.
		if errors.As(c.cause, new(*StepError)) || errors.Is(c.cause, ErrTimeout) || !c.isPartOf(inv.failure) {
			continue
		}
		for _, s := range filter(c.steps, (*step).isWithdrawn) {
			open = append(open, openOperation{stepID: s.stepID})
		}
	}
	return open
}

// hasOverdueCall reports whether a step function has outlived its deadline or timeout, by less than the grace period.
func (inv *invocation) hasOverdueCall() bool {
	return slices.ContainsFunc(inv.calls, func(a *attempt) bool { return a.isOverdue })
}

// awaitsOverdueCall keeps a compensation from overtaking the effect that it undoes.
func (inv *invocation) awaitsOverdueCall(op *operation) bool {
	return op.isMarked && (op.function != nil || op.kind == "child") &&
		slices.ContainsFunc(inv.calls, func(a *attempt) bool { return a.isOverdue && a.op != op })
}
