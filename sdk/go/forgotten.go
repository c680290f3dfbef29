package flowfabric

// This file finishes the work that a task has started and not waited for, before the run completes or continues as new.

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

type forgottenWork struct {
	complete        func() // ends the invocation; set once the task function is done
	mayAwaitTimers  bool
	failedBranches  []*branch // that failed before any other branch waited for them
	awaitsUnreached bool      // see awaitUnreachedChildren
	timeouts        int       // how often the task function has received the timeout of a wait
}

// completeAfterForgottenWork calls complete at once if nothing was forgotten.
func (inv *invocation) completeAfterForgottenWork(mayAwaitTimers bool, complete func()) {
	if inv.complete != nil {
		return
	}
	inv.complete, inv.mayAwaitTimers = complete, mayAwaitTimers
	if !slices.ContainsFunc(inv.branches, inv.isForgotten) {
		inv.completeIfIdle()
	}
}

// completeIfIdle is called when all forgotten branches are waiting. It returns false if they have work left.
func (inv *invocation) completeIfIdle() bool {
	// The running step of a race's loser is saved too, because it may be having its effect.
	isUnfinished := func(op *operation) bool { return inv.isForgottenWork(op) || op.isAttempting() && op.ctx.Err() == nil }
	if inv.complete == nil || inv.failure != nil || slices.ContainsFunc(inv.pending, isUnfinished) {
		return false
	}
	if i := slices.IndexFunc(inv.failedBranches, inv.isForgotten); i >= 0 {
		inv.beginFailure(inv.failedBranches[i].err)
	} else if !inv.awaitUnreachedChildren() {
		inv.complete()
	}
	return true
}

// awaitUnreachedChildren starts a branch for the children of RunChildren that this invocation has skipped, for example
// because their list is empty by now. It returns false if there are none.
func (inv *invocation) awaitUnreachedChildren() bool {
	if inv.awaitsUnreached || inv.claim.History == nil || inv.claim.Lenient || inv.replay != nil {
		return false
	}
	children := filter(inv.unusedSteps(), func(s *step) bool { return s.Child != "" && s.InputsDigest != "" })
	if len(children) == 0 {
		return false
	}
	// Every invocation must open the same operations, whichever children have finished.
	slices.SortFunc(children, func(a, b *step) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Key, b.Key)) })
	var groups []*operation
	for i, s := range children {
		if i == 0 || s.Name != children[i-1].Name {
			groups = append(groups, commandOperation("child", s.Name, s.Key, &command{Type: "start_child"}))
		} else {
			groups[len(groups)-1].keys = append(groups[len(groups)-1].keys, s.Key)
		}
	}
	var b *branch
	b = inv.spawn(func() error { return awaitGroups(inv.ctx, groups) }, func(err error) { inv.noteBranchError(b, err) })
	b.parent, b.ctx, b.timeoutsSeen, inv.awaitsUnreached = inv.root, inv.ctx, inv.timeouts, true
	return true
}

func awaitGroups(ctx context.Context, groups []*operation) (failures error) {
	for _, op := range groups {
		if err := op.perform(ctx); err != nil {
			return errors.Join(failures, err)
		}
		for i := range op.outcomes {
			if op.outcomes[i].State == "failed" {
				failures = errors.Join(failures, readOutcome(ctx, &op.outcomes[i], nil))
			}
		}
	}
	return failures
}

// isForgottenWork excludes listeners, reminders and polling loops, which would keep the run open after it is over.
func (inv *invocation) isForgottenWork(op *operation) bool {
	switch {
	case op.ctx.Err() != nil || op.kind == "signal" && !op.isApproval:
		return false
	case op.branch == nil:
		return !op.isWait() && !inv.isAbandoned(op.timeoutsSeen)
	case op.isWait() && (!inv.mayAwaitTimers || op.branch.hasWaited):
		return false
	}
	for b := op.branch; b.parent != nil && b.finishedAs == 0; b = b.parent {
		isNeededBy := func(waiter *branch) bool { return waiter != b.parent && !inv.isAbandoned(waiter.timeoutsSeen) }
		if inv.isForgotten(b) || slices.ContainsFunc(inv.waitersOf(b), isNeededBy) {
			return true
		}
	}
	return false
}

// isForgotten excludes a branch that the loser of a race has started.
func (inv *invocation) isForgotten(b *branch) bool {
	if b.parent == nil || b.isAwaited || b.ctx.Err() != nil || inv.isAbandoned(b.timeoutsSeen) {
		return false
	}
	return b.parent.finishedAs != 0 || !inv.isSidelined(b.parent)
}

// isAbandoned reports whether work counts as the loser of a race. After a timeout, the task may have compensated for it.
func (inv *invocation) isAbandoned(timeoutsSeen int) bool {
	return timeoutsSeen < inv.timeouts || inv.claim.Lenient
}

// noteTimeout is called when an operation is delivered.
func (inv *invocation) noteTimeout(op *operation) {
	if s := op.steps[0]; op.branch == inv.root && op.isWait() && (s.State == "timed_out" || s.isWithdrawn() && hasDeadline(op.ctx)) {
		inv.timeouts++
	}
}

// noteWait takes a sleep whose name repeats after the task function has returned for a loop, such as a heartbeat.
func (inv *invocation) noteWait(op *operation) {
	if b := op.branch; inv.complete == nil || op.kind == "sleep" && slices.Contains(b.lateSleeps, op.name) {
		b.hasWaited = true
	} else if op.kind == "sleep" {
		b.lateSleeps = append(b.lateSleeps, op.name)
	}
}

// noteBranchError ignores the errors with which a listener ends.
func (inv *invocation) noteBranchError(b *branch, err error) {
	isStopped := errors.Is(err, ErrCancelRequested) && (b.hasWaited || inv.root.followsCancel) ||
		errors.Is(err, context.Canceled) && !errors.As(err, new(*StepError))
	if err != nil && inv.isForgotten(b) && !isStopped && timedOutWait(err) == nil {
		b.err, inv.failedBranches = err, append(inv.failedBranches, b)
	}
}

// warnOfLateOperation ignores an operation that the task has cancelled. It takes the lock.
func (inv *invocation) warnOfLateOperation(ctx context.Context, op *operation) {
	isCancelled := ctx.Err() != nil && context.Cause(ctx) != ErrInterrupted
	inv.mu.Lock()
	defer inv.mu.Unlock()
	if inv.outcome == OutcomeCompleted && op.kind != "signal" && !isCancelled {
		inv.warnOnce("a goroutine reached a step after its run had completed; wait for the goroutine, or use flowfabric.Go")
	}
}
