package flowfabric

// This file closes the operations whose contexts have ended.

import "context"

// abandonCancelled returns true if it changed anything.
func (inv *invocation) abandonCancelled(ops []*operation, isSettled bool) (changed bool) {
	for _, op := range filter(ops, func(op *operation) bool { return op.ctx.Err() != nil }) {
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
	}
	op.err = op.ctx.Err()
	inv.close(op)
}

// expire lets the server decide between a deadline and an outcome that is being saved.
func (inv *invocation) expire(op *operation) {
	for _, cmd := range inv.withdrawalsOf(op) {
		inv.revisions++
		inv.post(cmd, func(result *commandResult) {
			inv.revisions--
			if result.Step == nil {
				op.fail(context.DeadlineExceeded, inv.history.seen)
			} else {
				inv.history.steps[cmd.stepID].State = result.Step.State // It may have returned a signal.
			}
		})
	}
	if op.attempt != nil {
		op.attempt.abandon()
	}
}

func (inv *invocation) withdrawalsOf(op *operation) (commands []*command) {
	for _, s := range op.steps {
		if !op.isShared && (s.Seq == 0 || (s.Kind == "signal" && s.State == "completed")) {
			commands = append(commands,
				&command{Type: "withdraw", stepID: s.stepID, StartedAfter: pointer(inv.delivered), Running: runningSteps(op)})
		}
	}
	return commands
}

func (inv *invocation) sendWithdrawals() {
	for _, cmd := range inv.withdrawals {
		resume := inv.holdBack()
		inv.post(cmd, func(*commandResult) { resume() })
	}
	inv.withdrawals = nil
}
