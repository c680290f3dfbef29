package flowfabric

// This file keeps a wait that has lost a Select from taking the message of a newer wait.
//
// The loser yields: its step is withdrawn, which returns a message that it has taken, and its branch stays blocked. If
// the task waits for that branch again, the branch repeats the wait under a new key.

import (
	"context"
	"slices"
)

const repeatedWaitSuffix = "#again"

// yieldTo is called when an operation opens.
func (inv *invocation) yieldTo(op *operation) {
	if !inv.hasLosers || op.kind != "signal" || op.isApproval {
		return
	}
	isNew := op.steps[0].isUnstarted()
	for _, loser := range inv.pending {
		if loser.hasYielded || !inv.competes(loser, op) || loser.ctx.Err() != nil || !inv.isSidelined(loser.branch) {
			continue
		}
		if loser.hasYielded = isNew || loser.steps[0].isWithdrawn(); isNew && !loser.steps[0].isWithdrawn() {
			inv.withdrawNow(loser)
		}
	}
	// Newest first, because each message returns to the front of the mailbox.
	for _, loser := range slices.Backward(inv.unreadWaits) {
		if isNew && loser.branch.hasLostRace && inv.competes(loser, op) {
			inv.withdrawNow(loser)
			inv.release(0) // The branch has returned, so only a replay can make it wait again.
		}
	}
}

func (inv *invocation) competes(loser, op *operation) bool {
	if loser.kind != "signal" || loser.isApproval || loser.branch == nil {
		return false
	}
	older, newer := loser.commandFor(nil), op.commandFor(nil)
	if older.Event != "" {
		return older.Event == newer.Event && inv.listenSubject(loser) == inv.listenSubject(op)
	}
	return overlap(append([]string{older.Signal}, older.Signals...), append([]string{newer.Signal}, newer.Signals...)) ||
		overlap(append([]string{older.Request}, older.Requests...), append([]string{newer.Request}, newer.Requests...))
}

func overlap(names, others []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return name != "" && slices.Contains(others, name) })
}

// isSidelined reports whether the branch, or a branch that it is part of, has lost a Select and nothing waits for it.
func (inv *invocation) isSidelined(b *branch) bool {
	for {
		waiters := inv.waitersOf(b)
		if len(waiters) != 1 || waiters[0] != b.parent {
			return len(waiters) == 0 && b.hasLostRace
		}
		b = b.parent
	}
}

// noteUnreadWait remembers a wait whose message has gone into the result of its branch. A branch without a result has
// used the message in another way, unless the message has no value either.
func (inv *invocation) noteUnreadWait(b *branch, hasResult bool) {
	op := b.lastOperation
	if op == nil || op.kind != "signal" || op.err != nil || op.steps[0].State != "completed" {
		return
	}
	if hasResult || slices.Contains([]string{"", "{}", "null"}, string(op.steps[0].value())) {
		inv.unreadWaits = append(inv.unreadWaits, op)
	}
}

// holdOperations is called when all branches are waiting. It returns true if it has resumed a branch.
func (inv *invocation) holdOperations() bool {
	for _, op := range inv.pending {
		switch {
		case inv.complete != nil && inv.failure == nil && !inv.isForgottenWork(op):
			op.isHeld = true // The loser of a race must not act after the task function has returned.
		case op.kind != "signal" || op.branch == nil || !op.steps[0].isWithdrawn():
			op.isHeld = false
		case !op.hasYielded: // An earlier invocation may have made the wait yield after its branch had returned.
			op.isHeld = op.branch.parent != nil && !hasDeadline(op.ctx) && len(inv.waitersOf(op.branch)) == 0
		case inv.isSidelined(op.branch) || op.err != nil:
			op.isHeld = true
		default:
			op.mustRepeat = true
			inv.close(op)
			return true
		}
	}
	return false
}

func (op *operation) repeat(ctx context.Context) error {
	key := op.keys[0] + repeatedWaitSuffix
	if len(key) > 256 {
		key = sha256Hex(key)
	}
	*op = *commandOperation(op.kind, op.name, key, op.commandFor(nil))
	return op.perform(ctx)
}
