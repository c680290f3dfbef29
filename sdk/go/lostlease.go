package flowfabric

// This file handles an invocation whose run was cancelled, has timed out or was taken over by another worker.

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"
)

const (
	lossReasonWait  = 5 * time.Second
	firstResultWait = 2 * time.Second // until steps are cancelled without knowing whether a handler awaits them
)

type lostLease struct {
	isLost      bool
	settleBy    time.Time // zero unless the server is waiting for the final report
	unsaved     []runningStep
	isOwnCall   bool                      // the task function has no steps and is still running, so it counts as a running step
	spared      []context.CancelCauseFunc // until the result of the first settle command
	stopHolding func()                    // lets the run's retry start on this worker
	isTimedOut  atomic.Bool
	reasonKnown chan struct{} // exists if the worker has to ask why the lease is gone
}

// TimedOut reports whether the run's Timeout or Deadline stopped the invocation that ctx belongs to. Call it once ctx
// is done, to distinguish that case from a cancellation or a shutdown. It may wait up to five seconds for the server.
//
// In a batch, it reports whether any run has timed out. A step's own timeout causes [context.DeadlineExceeded] instead.
func TimedOut(ctx context.Context) bool {
	s, limit := scopeOf(ctx), time.Now().Add(lossReasonWait)
	hasTimedOut := func(inv *invocation) bool {
		inv.mu.Lock()
		reasonKnown := inv.reasonKnown
		inv.mu.Unlock()
		if reasonKnown != nil {
			select {
			case <-reasonKnown:
			case <-time.After(time.Until(limit)):
			}
		}
		return inv.isTimedOut.Load()
	}
	return s.inv != nil && (hasTimedOut(s.inv) || slices.ContainsFunc(s.batch, hasTimedOut))
}

// lose ends the invocation without knowing why the lease is gone.
func (inv *invocation) lose() {
	if !inv.isLost && inv.claim.TimeoutMS > 0 {
		inv.worker.activeHooks.Add(1)
		inv.reasonKnown = make(chan struct{})
		go inv.askForTimeout()
	}
	inv.loseBecause("")
}

// loseIfRunning ignores a finished invocation, because the result of its last command shows what happened.
func (inv *invocation) loseIfRunning() {
	if inv.outcome == "" {
		inv.loseUnlessSuspended(inv.lose)
	}
}

func (inv *invocation) loseBecause(reason string) {
	if inv.isLost {
		return
	}
	inv.isLost = true
	inv.delayShutdown(1) // the worker is about to forget the run
	defer inv.delayShutdown(-1)
	inv.announceTimeout(reason)
	if inv.outcome == "" {
		if inv.current != nil || inv.isInBatch {
			inv.stopHolding = inv.worker.stragglers.add(inv.resources(), inv.worker.config.Grace, func() {
				inv.logger().Warn("a task function ignores its cancelled context, and now overlaps with other work")
			})
		}
		if inv.current != nil && len(inv.branches) == 1 && len(inv.history.steps) == 0 && inv.mayBeUndone() {
			inv.isOwnCall = true
			inv.worker.cancelAfter(inv.ctx, inv.cancel, inv.worker.config.Grace)
			inv.spareIfAwaited(inv.cancel)
		}
		inv.stop(OutcomeInterrupted)
		inv.worker.forget(inv)
	}
	inv.beginSettling()
}

func (inv *invocation) mayBeUndone() bool {
	return inv.task.afterFailure != nil || inv.claim.Parent != ""
}

// beginSettling is called again if the ending of an invocation finds that its lease is lost.
func (inv *invocation) beginSettling() {
	inv.settleBy = time.Now().Add(inv.worker.config.Grace)
	inv.delayShutdown(1)
	inv.worker.unsettled.Store(inv, nil)
	inv.settle()
}

// resources names what the task function occupies until it returns: its run, followed by the run's limits.
func (inv *invocation) resources() []string {
	return append([]string{inv.claim.Run}, inv.claim.Limits...)
}

func (inv *invocation) noteFunctionReturned() {
	if inv.current, inv.isInBatch = nil, false; inv.stopHolding != nil {
		inv.stopHolding()
	}
	if inv.isOwnCall {
		inv.isOwnCall = false
		inv.settle()
		inv.cancel(ErrInterrupted)
	}
}

// settle delays the run's failure handler until the step functions have returned, or for the grace period.
func (inv *invocation) settle() {
	if inv.settleBy.IsZero() || inv.worker.alive.Err() != nil {
		return
	}
	left := time.Until(inv.settleBy)
	cmd := &command{Type: "settle", Final: (len(inv.calls) == 0 && !inv.isOwnCall) || left <= 0}
	for _, a := range inv.calls {
		cmd.Running = append(cmd.Running, a.runningStep())
	}
	cmd.Running = append(cmd.Running, inv.unsaved...)
	inv.post(cmd, func(result *commandResult) {
		if result.Awaited {
			inv.spared = nil
		}
		inv.cancelSpared()
	})
	if cmd.Final {
		inv.settleBy = time.Time{}
		inv.worker.unsettled.Delete(inv)
		inv.delayShutdown(-1)
	} else {
		time.AfterFunc(min(left, inv.worker.config.Lease/3), func() { inv.update(inv.settle) })
	}
}

// spareIfAwaited lets a call continue if a failure handler waits for it, because a cancelled call could take effect
// after the handler's undo.
func (inv *invocation) spareIfAwaited(cancel context.CancelCauseFunc) {
	if inv.spared = append(inv.spared, cancel); len(inv.spared) == 1 {
		time.AfterFunc(firstResultWait, func() { inv.update(inv.cancelSpared) })
	}
}

func (inv *invocation) cancelSpared() {
	for _, cancel := range inv.spared {
		cancel(ErrInterrupted)
	}
	inv.spared = nil
}

// delayShutdown lets a stopping worker wait for the steps whose results a failure handler needs.
func (inv *invocation) delayShutdown(delta int64) {
	if inv.isLost && inv.task != nil && inv.task.afterFailure != nil {
		inv.worker.sparedCalls.Add(delta)
	}
}

// askForTimeout ignores errors, because the response only serves the log, the failure hook and TimedOut.
func (inv *invocation) askForTimeout() {
	const wait = lossReasonWait
	defer close(inv.reasonKnown)
	defer inv.worker.activeHooks.Add(-1)
	runs := []watchedRun{{Lease: inv.claim.Lease, After: math.MaxInt32, CancelSeen: true}}
	body := marshal(map[string]any{"worker": inv.worker.id, "wait_ms": milliseconds(wait), "runs": runs})
	var response struct{ Events []runEvent }
	_ = inv.worker.client.call(inv.worker.alive, request{path: "/v1/worker/events", body: body, wait: wait}, &response)
	for _, event := range response.Events {
		inv.announceTimeout(event.Reason)
	}
}

func (inv *invocation) announceTimeout(reason string) {
	var err error
	switch reason {
	case "timeout", "timeout_retrying":
		err = fmt.Errorf("%w: the attempt exceeded its timeout", ErrTimeout)
	case "deadline":
		err = fmt.Errorf("%w: the run exceeded its deadline", ErrTimeout)
	default:
		return
	}
	inv.isTimedOut.Store(true)
	inv.announceFailure(FailedAttempt{Attempt: inv.claim.Attempt, Err: err, WillRetry: reason == "timeout_retrying"})
}
