package flowfabric

import (
	"context"
	"encoding/json"
	"fmt"
	"time"
)

const (
	minEventBytes     = 100
	maxKeptEventBytes = 10_000 * minEventBytes // a command can have 10,000 events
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
	cancel       context.CancelCauseFunc

	// The invocation's lock guards these.
	startedAt   time.Time
	isRunning   bool   // the function is executing, and its outcome is still wanted
	isSaving    bool   // its result is on the way to the server
	isReported  bool   // a heartbeat has listed it
	isTimedOut  bool   // so its result is dropped
	stopHolding func() // lets the next attempt on this worker start
	emitted     int
	events      [][]byte // for a late result, which has to bring all of them
	eventBytes  int
}

func (inv *invocation) startAttempt(op *operation) {
	s := op.steps[0]
	a := &attempt{inv: inv, op: op, id: s.stepID, number: s.Attempts, startedAfter: inv.delivered}
	// The invocation cancels the function, so that the resulting error is never taken for a failure.
	ctx, cancel := context.WithCancelCause(withScope(context.WithoutCancel(op.ctx), scope{inv: inv, attempt: a}))
	op.attempt, a.cancel, a.stopHolding = a, cancel, func() {}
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
	if len(function.limits) > 0 && !a.ask(&command{Type: "acquire", runFields: runFields{Limits: function.limits}}).Acquired {
		return false
	}
	resources := a.resources()
	inv.worker.stragglers.wait(ctx, resources)
	if inv.worker.stragglers.takeLateResult(resources[0]) {
		inv.refresh()
	}
	inv.mu.Lock()
	defer inv.mu.Unlock()
	mayStart := a.op.steps[0].Seq == 0 && inv.mayStart(a.op)
	if mayStart && function.atMostOnce {
		inv.mu.Unlock()
		mayStart = a.ask(&command{Type: "start_step"}).Started
		inv.mu.Lock()
	}
	a.isRunning, a.startedAt = mayStart && !a.op.isClosed, time.Now()
	return a.isRunning
}

// ask sends a command about the step and waits for its result. It takes the lock.
func (a *attempt) ask(cmd *command) *commandResult {
	results := make(chan *commandResult, 1)
	cmd.stepID, cmd.Attempt, cmd.StartedAfter = a.id, a.number, &a.startedAfter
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
		return inv.worker.client.observe(ctx, activity, func(ctx context.Context) (err error) {
			// Middleware sees a panic as an error.
			protect(func() error {
				result, err = function.call(ctx)
				return err
			}, func(failure error) { err = failure })
			return err
		})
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
		a.isTimedOut = true
		a.leaveBehind()
		a.fail(fmt.Errorf("%w after %v in step %q", ErrTimeout, *a.op.function.timeout, a.id.Name))
	}
}

func (a *attempt) report(result json.RawMessage, err error) {
	wasRunning := a.isRunning
	a.isRunning = false
	switch {
	case !wasRunning && err == nil:
		a.saveLate(result)
	case !wasRunning:
		a.stopHolding()
	case err == nil:
		a.save(result)
	case a.op.ctx.Err() != nil:
		a.finish()
	default:
		a.fail(err)
	}
}

func (a *attempt) describe(cmd command) *command {
	cmd.stepID, cmd.StartedAfter, cmd.TookMS = a.id, &a.startedAfter, time.Since(a.startedAt).Milliseconds()
	return &cmd
}

func (a *attempt) save(value json.RawMessage) {
	a.isSaving = true
	a.inv.post(a.describe(command{Type: "save_step", value: value}), func(result *commandResult) {
		if a.isSaving = false; result.isLeaseLost() {
			a.saveLate(value)
		} else {
			a.stopHolding()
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
	isCutShort := outcome == OutcomeInterrupted || outcome == OutcomeFailed || outcome == OutcomeCancelled
	// A step whose events could not all be kept has to run again.
	if !isCutShort || a.isTimedOut || a.op.err != nil || a.op.steps[0].Seq != 0 || a.eventBytes > maxKeptEventBytes {
		a.stopHolding()
		return
	}
	cmd := a.describe(command{Type: "save_step", value: value, Late: true})
	if len(a.events) > 0 {
		cmd.values = jsonArray(a.events)
	}
	a.inv.post(cmd, func(*commandResult) {
		a.inv.worker.stragglers.noteLateResult(a.resources()[0])
		a.stopHolding()
	})
}

// keepEvent takes the lock.
func (a *attempt) keepEvent(event []byte) {
	a.inv.mu.Lock()
	defer a.inv.mu.Unlock()
	a.events = append(a.events, event)
	if a.eventBytes += max(len(event), minEventBytes); a.eventBytes > maxKeptEventBytes {
		a.events = nil
	}
}

func (a *attempt) fail(err error) {
	cmd, function := a.describe(describeFailure(err)), a.op.function
	cmd.Type, cmd.Attempt, cmd.Final = "fail_step", a.number, cmd.Final || function.atMostOnce
	cmd.Retries, cmd.Backoff = function.retries, function.backoff
	a.inv.post(cmd, func(result *commandResult) {
		a.op.fail(result.rejection(), a.inv.history.seen)
		if result.Step != nil {
			a.inv.announceFailure(FailedAttempt{Step: a.id.Name, Attempt: a.number, Err: err, WillRetry: result.Step.Seq == 0})
		}
		a.finish()
	})
}

// abandon cancels the function, and stops waiting for it.
func (a *attempt) abandon() {
	a.cancel(ErrInterrupted)
	if a.isRunning {
		a.leaveBehind()
		a.finish()
	} else if a.isSaving && a.inv.outcome != "" {
		a.stopHolding = a.inv.worker.stragglers.add(a.resources()[:1], patience, func() {})
	}
}

// leaveBehind makes the retry and the next holder of each limit wait for the function, because Go can't interrupt it.
func (a *attempt) leaveBehind() {
	a.isRunning = false
	a.stopHolding = a.inv.worker.stragglers.add(a.resources(), a.inv.worker.config.Grace, func() {
		a.inv.logger().Warn("a step ignores its cancelled context, and now overlaps with other work", "step", a.id.Name)
	})
}

func (a *attempt) finish() {
	a.op.attempt = nil
	a.inv.finishWork(a.op.steps[0])
}

func runningSteps(ops ...*operation) (running []runningStep) {
	for _, op := range ops {
		if a := op.attempt; a != nil && a.isRunning {
			running = append(running, runningStep{a.id, "", a.number, time.Since(a.startedAt).Milliseconds(), a.startedAfter})
		}
	}
	return running
}
