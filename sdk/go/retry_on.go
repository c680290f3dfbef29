package flowfabric

// This file decides which errors are retried, and reports how many retries are left.

// isExcludedFromRetry applies RetryOn to a failure that has no advice of its own. A panic excludes nothing.
func (inv *invocation) isExcludedFromRetry(failure *command, err error) bool {
	retryOn := inv.task.options.RetryOn
	if retryOn == nil || failure.Final || failure.RetryAfterMS != nil {
		return false
	}
	defer func() {
		if value := recover(); value != nil {
			inv.logger().Error("RetryOn panicked, so the error counts as retryable", "panic", value)
		}
	}()
	return !retryOn(err)
}

func (a *attempt) retriesLeft() int {
	function, claim := a.op.function, a.inv.claim
	switch {
	case function.atMostOnce:
		return 0
	case function.retries != nil:
		return max(0, *function.retries-a.number)
	case function.isUndo:
		return max(0, max(minUndoRetries, claim.Retries)-a.number)
	}
	return max(0, claim.Retries-a.number)
}

// warnOfIgnoredAdvice takes the error that middleware returned for an invocation.
func (inv *invocation) warnOfIgnoredAdvice(err error) {
	if err == nil || inv.outcome != OutcomeFailed || inv.failure == nil {
		return
	}
	reported, wanted := describeFailure(inv.failure), describeFailure(err)
	if reported.Final != wanted.Final || orZero(reported.RetryAfterMS) != orZero(wanted.RetryAfterMS) {
		inv.warnOnce("middleware changed the error of an invocation, but its outcome was already reported; " +
			"use TaskOptions.RetryOn to choose which errors are retried")
	}
}
