package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

const (
	minEventBytes       = 100
	maxKeptEventBytes   = 10_000 * minEventBytes // a command can have 10,000 stream items
	maxTimeoutExtension = 30 * time.Second       // that the server grants for the backoff of a cleanup step
)

// stepFunction is the function of a step, together with its options.
type stepFunction struct {
	callOptions
	call func(context.Context) (json.RawMessage, error)
}

// An attempt takes a step's slots, calls its function once in a goroutine, and reports the outcome.
type attempt struct {
	inv          *invocation
	op           *operation
	id           stepID
	number       int
	startedAfter int
	ctx          context.Context // ends at the latest when the function has returned
	cancel       context.CancelCauseFunc

	hasCalledExactlyOnce atomic.Bool

	// The invocation's lock guards these.
	startedAt   time.Time
	goroutineID string // empty if no other call was in progress, which is true of at most one of the calls
	isRunning   bool   // the function is executing, and its outcome is still wanted
	isSaving    bool   // its result is on the way to the server
	isReported  bool   // a heartbeat has listed it
	isTimedOut  bool   // so its result is dropped
	isOverdue   bool   // it has outlived its deadline or timeout, and cleanup waits for it
	stopHolding func() // lets the next attempt on this worker start
	emitted     int
	events      [][]byte // the first ones, for a late result
	eventCount  int
	eventBytes  int
}

func (inv *invocation) startAttempt(op *operation) {
	s := op.steps[0]
	a := &attempt{inv: inv, op: op, id: s.stepID, number: s.Attempts, startedAfter: inv.delivered}
	// The invocation cancels the function, so that the resulting error is never taken for a failure.
	ctx, cancel := context.WithCancelCause(withScope(context.WithoutCancel(op.ctx), scope{inv: inv, attempt: a}))
	op.attempt, a.ctx, a.cancel, a.stopHolding = a, ctx, cancel, func() {}
	inv.hasCleanedUp = inv.hasCleanedUp || op.isMarked
	go markStep(func() {
		defer cancel(nil)
		if a.prepare(ctx) {
			a.callFunction(ctx)
		} else {
			inv.update(a.finish)
		}
	})
}

// prepare reports whether the function may be called. It takes the lock.
func (a *attempt) prepare(ctx context.Context) bool {
	inv, function := a.inv, a.op.function
	if function.isUndo && !a.declareUndo() {
		return false
	}
	if len(function.limits) > 0 && !a.ask(&command{Type: "acquire", Limits: function.limits}).Acquired {
		return false
	}
	if inv.worker.stragglers.count.Load() > 0 {
		resources := a.resources()
		inv.awaitStragglers(ctx, resources)
		if inv.worker.stragglers.takeLateResult(resources[0]) {
			inv.refresh()
		}
	}
	inv.mu.Lock()
	defer inv.mu.Unlock()
	mayStart := a.op.steps[0].Seq == 0 && inv.mayStart(a.op) && !inv.leavesBefore(a.op)
	if mayStart && function.atMostOnce {
		inv.mu.Unlock()
		mayStart = a.ask(&command{Type: "start_step"}).Started
		inv.mu.Lock()
	}
	a.isRunning, a.startedAt = mayStart && !a.op.isClosed, time.Now()
	if a.isRunning {
		if len(inv.calls) > 0 {
			a.goroutineID = goroutineID()
		}
		inv.calls = append(inv.calls, a)
	}
	return a.isRunning
}

// ask sends a command about the step and waits for its result. It takes the lock.
func (a *attempt) ask(cmd *command) *commandResult {
	results := make(chan *commandResult, 1)
	cmd.stepID, cmd.Attempt, cmd.StartedAfter = a.id, a.number, &a.startedAfter
	cmd.Cleanup = a.op.isMarked
	a.inv.mu.Lock()
	a.inv.post(cmd, func(result *commandResult) {
		a.op.fail(result.rejection(), a.inv.history.seen)
		results <- result
	})
	a.inv.mu.Unlock()
	return <-results
}

// resources names what the function occupies until it returns: its step, followed by its limits.
func (a *attempt) resources() []string {
	return append([]string{a.inv.claim.Run + "\x00" + a.id.Name + "\x00" + a.id.Key}, a.op.function.limits...)
}

func (a *attempt) callFunction(ctx context.Context) {
	inv, function := a.inv, a.op.function
	if function.timeout != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, *function.timeout)
		defer cancel()
		defer context.AfterFunc(ctx, func() { inv.update(func() { a.checkTimeout(ctx) }) })()
	}
	var result json.RawMessage
	activity := inv.activity(ActivityStep)
	activity.Step, activity.StepKey, activity.Attempt = a.id.Name, a.id.Key, a.number
	call := func() error {
		var snooze error // Middleware sees it as a suspension.
		failure := inv.worker.client.observe(ctx, activity, func(ctx context.Context) (err error) {
			// Middleware sees a panic as an error.
			protect(func() error {
				result, err = function.call(ctx)
				return inv.worker.client.testTx.afterFunction(ctx, err)
			}, func(failure error) { err = failure })
			if a.isSnooze(err) {
				snooze, err, activity.Outcome = err, nil, OutcomeSuspended
			}
			return err
		})
		return cmp.Or(failure, snooze)
	}
	protect(call, func(err error) {
		inv.update(func() {
			a.checkTimeout(ctx)
			a.report(result, err)
		})
	})
}

func (a *attempt) checkTimeout(ctx context.Context) {
	if a.isRunning && ctx.Err() == context.DeadlineExceeded {
		a.isTimedOut, a.isOverdue = true, true
		a.inv.noteDuration(time.Since(a.startedAt))
		a.leaveBehind()
		a.fail(fmt.Errorf("%w after %v in step %q", ErrTimeout, *a.op.function.timeout, a.id.Name))
	}
}

func (a *attempt) report(result json.RawMessage, err error) {
	wasRunning := a.isRunning
	a.isRunning = false
	a.inv.noteDuration(time.Since(a.startedAt))
	switch {
	case !wasRunning && err == nil:
		a.saveLate(result)
	case !wasRunning:
		a.endCall(false)
	case err == nil:
		a.save(result)
	case a.op.ctx.Err() != nil:
		a.endCall(false)
		a.finish()
	case a.isSnooze(err):
		a.snooze(snoozeOf(err))
	default:
		a.fail(err)
	}
}

func (a *attempt) describe(cmd command) *command {
	cmd.stepID, cmd.StartedAfter, cmd.TookMS = a.id, &a.startedAfter, time.Since(a.startedAt).Milliseconds()
	cmd.Cleanup = a.op.isMarked
	return &cmd
}

func (a *attempt) save(value json.RawMessage) {
	a.isSaving = true
	cmd := a.describe(command{Type: "save_step", value: value})
	cmd.Emitted = a.emitted
	a.inv.post(cmd, func(result *commandResult) {
		if a.isSaving = false; result.isLeaseLost() {
			a.saveLate(value)
		} else {
			a.endCall(true)
		}
		if err := result.rejection(); err != nil {
			a.fail(NonRetryable(err)) // The effect has happened, so it must not be repeated.
		} else {
			a.finish()
		}
	})
}

// saveLate saves the result of a step whose invocation was cut short.
func (a *attempt) saveLate(value json.RawMessage) {
	outcome := a.inv.outcome
	isCutShort := outcome == OutcomeInterrupted || outcome == OutcomeFailed || outcome == OutcomeCancelled || a.inv.isSnoozed
	if !isCutShort || a.isTimedOut || a.op.err != nil || a.op.steps[0].Seq != 0 {
		a.endCall(false)
		return
	}
	cmd := a.describe(command{Type: "save_step", value: value, Late: true})
	if len(a.events) > 0 {
		cmd.values = jsonArray(a.events)
	}
	if a.eventCount > len(a.events) {
		cmd.Emitted = a.eventCount // The server marks the stream as truncated.
	}
	a.inv.post(cmd, func(result *commandResult) {
		a.inv.worker.stragglers.noteLateResult(a.resources()[0])
		a.endCall(result.Error == nil)
	})
}

// endCall notes that the function has returned, and that nothing more will be sent about it.
func (a *attempt) endCall(isSaved bool) {
	inv := a.inv
	a.stopHolding()
	if !isSaved && inv.outcome != "" {
		inv.unsaved = append(inv.unsaved, a.runningStep())
	}
	if inv.calls = remove(inv.calls, a); len(inv.calls) == 0 {
		inv.settle()
	}
}

// keepEvent takes the lock.
func (a *attempt) keepEvent(event []byte) {
	a.inv.mu.Lock()
	defer a.inv.mu.Unlock()
	a.eventCount++
	if a.eventBytes += max(len(event), minEventBytes); a.eventBytes <= maxKeptEventBytes {
		a.events = append(a.events, event)
	}
}

func (a *attempt) fail(err error) {
	cmd, function := a.describe(describeFailure(err)), a.op.function
	cmd.Type, cmd.Attempt, cmd.Final = "fail_step", a.number, cmd.Final || function.atMostOnce
	undoesSteps := len(function.undoes)+len(function.undoesAll) > 0
	cmd.Final = cmd.Final || !a.isTimedOut && !undoesSteps && a.inv.isExcludedFromRetry(cmd, err)
	cmd.Retries = function.retries
	cmd.Backoff, _ = function.backoff.policy() // WithBackoff has validated it.
	a.inv.post(cmd, func(result *commandResult) {
		a.op.fail(result.rejection(), a.inv.history.seen)
		if result.Step != nil {
			a.inv.announceFailure(FailedAttempt{Step: a.id.Name, Attempt: a.number, Err: err, WillRetry: result.Step.Seq == 0})
			a.awaitBackoff(result.Step, a.backoffAfter(cmd))
		}
		if !a.isTimedOut {
			a.endCall(result.Error == nil)
		}
		a.finish()
	})
}

// backoffAfter computes the delay until the retry, because the step's due_at depends on the server's clock.
func (a *attempt) backoffAfter(failure *command) time.Duration {
	if failure.RetryAfterMS != nil {
		return time.Duration(min(max(0, *failure.RetryAfterMS), math.MaxInt32)) * time.Millisecond
	}
	if failure.Backoff != nil {
		return a.op.function.backoff.delayAfter(a.number)
	}
	return a.inv.task.options.Backoff.delayAfter(a.number)
}

// awaitBackoff keeps the run on this worker during a short backoff of a cleanup step. The error that led to the cleanup
// may not be saved, so another invocation could return to the normal path. A cancellation request prevents that.
func (a *attempt) awaitBackoff(s *wireStep, backoff time.Duration) {
	inv, op := a.inv, a.op
	if a.op.isMarked && s.Seq == 0 && !inv.timeoutAt.IsZero() {
		inv.timeoutAt = inv.timeoutAt.Add(min(backoff, maxTimeoutExtension))
	}
	sparesTimeout := inv.timeoutAt.IsZero() || (a.op.isMarked && backoff <= maxTimeoutExtension)
	op.awaitsBackoff = op.isMarked && s.State == "retrying" && backoff <= inv.worker.config.Grace && sparesTimeout &&
		inv.cancellation == nil
	if op.awaitsBackoff {
		time.AfterFunc(inv.worker.config.Grace, func() {
			inv.update(func() { op.awaitsBackoff = op.awaitsBackoff && op.steps[0].Attempts != s.Attempts })
		})
	}
}

// abandon cancels the function, and stops waiting for it.
func (a *attempt) abandon() {
	switch inv := a.inv; {
	case a.isRunning && inv.isLost && a.op.isMarked:
		a.cancelAfter(inv.worker.config.Grace)
	case a.isRunning && inv.isLost && inv.mayBeUndone():
		a.cancelAfter(inv.worker.config.Grace)
		inv.spareIfAwaited(a.cancel)
	case a.isRunning && inv.sparesSteps && inv.outcome == OutcomeFailed:
		a.cancelAfter(time.Until(inv.timeoutAt))
	default:
		a.cancel(ErrInterrupted)
	}
	if a.isRunning {
		a.leaveBehind()
		a.finish()
	} else if a.isSaving && a.inv.outcome != "" {
		a.stopHolding = a.inv.worker.stragglers.add(a.resources()[:1], patience, func() {})
	}
}

// cancelAfter gives the function time to return a late result.
func (a *attempt) cancelAfter(delay time.Duration) { a.inv.worker.cancelAfter(a.ctx, a.cancel, delay) }

// cancelAfter makes a stopping worker wait until ctx is done.
func (w *Worker) cancelAfter(ctx context.Context, cancel context.CancelCauseFunc, delay time.Duration) {
	w.sparedCalls.Add(1)
	go func() {
		defer w.sparedCalls.Add(-1)
		select {
		case <-ctx.Done():
		case <-w.alive.Done():
		case <-time.After(delay):
		}
		cancel(ErrInterrupted)
	}()
}

// leaveBehind makes the retry and the next holder of each limit wait for the function, because Go can't interrupt it.
func (a *attempt) leaveBehind() {
	a.isRunning = false
	a.stopHolding = a.inv.worker.stragglers.add(a.resources(), a.inv.worker.config.Grace, func() {
		a.inv.logger().Warn("a step ignores its cancelled context, and now overlaps with other work", "step", a.id.Name)
		a.inv.update(func() { a.isOverdue = false })
	})
}

func (a *attempt) finish() {
	a.op.attempt = nil
	a.inv.finishWork(a.op.steps[0])
}

func runningSteps(ops ...*operation) (running []runningStep) {
	for _, op := range ops {
		if a := op.attempt; a != nil && a.isRunning {
			running = append(running, a.runningStep())
		}
	}
	return running
}

func (a *attempt) runningStep() runningStep {
	return runningStep{a.id, "", a.number, time.Since(a.startedAt).Milliseconds(), a.startedAfter}
}
