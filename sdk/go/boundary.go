package flowfabric

// This file ends an invocation between steps, so that no step is cut off and repeated.

import (
	"math"
	"slices"
	"time"
)

const (
	forever       = time.Duration(math.MaxInt64)
	timeoutMargin = time.Second // a failure is reported this long before the timeout would replace it
)

type boundary struct {
	atBoundary    func() // ends the invocation; nothing starts or is delivered while this is set
	boundaryTimer *time.Timer
	timeoutAt     time.Time // zero if the run has no timeout or deadline
	baseTimeoutAt time.Time // timeoutAt before any extension; constant, so reading it needs no lock
	sparesSteps   bool      // the invocation ended just before its timeout, and its steps may use the remaining time
	isLeaving     bool      // the worker is stopping, and leaves the remaining steps to another worker
	isPaused      bool      // a caller has paused the run
	hasSuccessor  bool      // another worker can claim the run
	hasCleanedUp  bool      // a cleanup step has started, which another invocation might not reach
	durations     [5]time.Duration
}

// endAtBoundary calls end once the running steps are saved, or after atMost. The first call decides. Every ending that
// the run can resume from goes through here, unless no step is running or the worker has no time left.
func (inv *invocation) endAtBoundary(atMost time.Duration, end func()) {
	if inv.isEnding() {
		return
	}
	if left := time.Until(inv.timeoutAt); !inv.timeoutAt.IsZero() && atMost != forever && left-timeoutMargin < atMost {
		atMost, inv.sparesSteps = max(left-timeoutMargin, left/2), true
	}
	inv.atBoundary, inv.boundaryTimer = end, time.AfterFunc(atMost, func() { inv.update(end) })
}

func (inv *invocation) isEnding() bool { return inv.outcome != "" || inv.atBoundary != nil }

// isAtBoundary also waits for abandoned calls if the failure handler could otherwise overtake them.
func (inv *invocation) isAtBoundary() bool {
	return inv.sendingCalls == 0 && !slices.ContainsFunc(inv.pending, (*operation).isAttempting) &&
		!(inv.failure != nil && inv.task.afterFailure != nil && inv.hasOverdueCall())
}

// release returns the run to its queue without using an attempt.
func (inv *invocation) release(delay time.Duration) {
	inv.endAtBoundary(forever, func() { inv.releaseNow(delay) })
}

func (inv *invocation) releaseNow(delay time.Duration) {
	inv.end(OutcomeInterrupted, &command{Type: "release", DelayMS: milliseconds(delay)})
}

// leavesBefore reports whether a stopping worker should hand the run over instead of starting this step.
func (inv *invocation) leavesBefore(op *operation) bool {
	if graceEndsAt := inv.worker.graceEndsAt.Load(); graceEndsAt != nil && !inv.isLeaving {
		missing := slices.Max(inv.durations[:])*5/4 - time.Until(*graceEndsAt)
		inv.isLeaving = (inv.hasSuccessor && !op.isMarked && !inv.hasCleanedUp) ||
			(missing > 0 && !inv.worker.config.UseFullGrace)
		if inv.isLeaving && !inv.hasSuccessor {
			inv.logger().Warn("the run stays queued until another worker takes it, because its next step may outlast the "+
				"grace period; raise Grace or set UseFullGrace", "missing_grace", missing.Truncate(time.Second)+time.Second)
		}
	}
	return inv.isLeaving
}

// pausesBefore reports whether a paused run should be released instead of starting this step or child.
func (inv *invocation) pausesBefore(op *operation) bool {
	return (op.function != nil || op.kind == "child") && !op.isMarked && len(op.dueSteps()) > 0 && inv.mayStart(op)
}

func (inv *invocation) noteDuration(d time.Duration) {
	copy(inv.durations[1:], inv.durations[:])
	inv.durations[0] = d
}
