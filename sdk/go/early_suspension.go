package flowfabric

import "time"

// earlySuspension exists while a suspend command that was sent together with a wait has no result.
type earlySuspension struct {
	lose func() // reports a lost lease, which the suspension itself may have caused
}

// isLoneWait reports whether the run would be suspended as soon as the server has opened the operation's step.
func (inv *invocation) isLoneWait(op *operation, cmd *command) bool {
	if cmd.Type != "wait" && cmd.Type != "take_request" && cmd.Type != "start_child" {
		return false
	}
	if len(inv.pending) != 1 || len(op.steps) != 1 || op.isUnordered || inv.outstanding != 1 || inv.current != nil {
		return false
	}
	return inv.cancellation == nil && inv.failure == nil && inv.suspension == nil && !inv.isLeaving &&
		len(inv.calls) == 0 && len(inv.withdrawals) == 0 && len(inv.snoozedSteps) == 0 &&
		!inv.mayEndWhileLingering(op, cmd) && !inv.isPinned()
}

func (inv *invocation) mayEndWhileLingering(op *operation, cmd *command) bool {
	count := len(inv.history.steps)
	isLongSleep := op.kind == "sleep" && cmd.DurationMS != nil &&
		*cmd.DurationMS > milliseconds(time.Duration(count)*lingerPerStep)
	return count >= lingerMinSteps && !isLongSleep
}

// suspendEarly lets the suspension share the commit that opens the wait. The server suspends the run only if the named
// wait is open and there is no news. A server that doesn't accept the name returns an error.
func (inv *invocation) suspendEarly(op *operation) {
	resume := inv.holdBack()
	inv.outstanding++
	inv.suspension = &earlySuspension{}
	cmd := &command{Type: "suspend", stepID: op.steps[0].stepID, After: inv.history.seen, Children: maxSteps,
		KnownSteps: inv.history.countKnown()}
	if op.kind == "child" {
		cmd.Children = 1
	}
	inv.post(cmd, func(result *commandResult) {
		lose := inv.suspension.lose
		inv.suspension = nil
		inv.outstanding--
		resume()
		switch {
		case inv.outcome != "":
		case result.Error == nil && !result.Stay:
			inv.worker.histories.put(inv.claim, &inv.history)
			inv.stop(OutcomeSuspended)
			inv.worker.forget(inv)
		case lose != nil:
			lose()
		}
	})
}

// loseUnlessSuspended calls lose now, or once an early suspension turns out not to have released the lease.
func (inv *invocation) loseUnlessSuspended(lose func()) {
	if inv.suspension != nil {
		inv.suspension.lose = lose
	} else {
		lose()
	}
}
