package flowfabric

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	releaseDelay   = 10 * time.Second
	lingerMinSteps = 50 // with a longer history, a run waits a few times the cost of a replay before it is suspended
	lingerPerStep  = 100 * time.Microsecond
)

// An invocation is the state machine of one call of a task function. Whenever all branches are waiting, it does the
// first of these things that applies:
//
//  1. It abandons the operations whose contexts are done.
//  2. It delivers the outcome with the lowest seq. Every invocation of a run therefore sees the same outcomes in the
//     same order.
//  3. It has the server record which operations receive a cancellation request.
//  4. It starts new work. This comes after all deliveries, so a branch that lost a race never starts anything again.
//  5. It suspends the run, if no step is executing and no response is outstanding.
//
// There is no way to know when the user's own goroutines are waiting, so their operations are served at once.
//
// Methods expect mu to be held unless they take it themselves. It may be held while taking the worker's locks.
type invocation struct {
	hasCaughtUp atomic.Bool // task code has received an outcome from after the last suspension

	worker *Worker
	task   *definition
	claim  *claimedRun
	ctx    context.Context // ends with the invocation
	cancel context.CancelCauseFunc
	replay *replay // set in a check
	sender int     // all commands go through one sender, which keeps them in order

	isLeaseLost bool // according to a command's result; only the sender uses it

	postponed atomic.Int32 // how many of its commands are in Worker.retries

	hasCalledExactlyOnce atomic.Bool // outside steps

	mu               sync.Mutex
	history          history
	pending          []*operation // not delivered yet, oldest first
	withdrawals      []*command   // not sent yet, so that a failing attempt leaves its waits open for the next one
	cancellation     *cancellation
	suspension       *earlySuspension
	branches         []*branch    // unfinished, oldest first
	root             *branch      // of the task function
	hasLosers        bool         // a Select has left a branch behind
	unreadWaits      []*operation // see noteUnreadWait
	runnable         []*branch
	current          *branch // the branch that is executing
	joins            []*join
	finishedBranches int
	delivered        int // the highest seq that task code has received
	outstanding      int // attempts and requests in progress
	barriers         int // requests that need a response before new work starts
	revisions        int // requests that may replace outcomes, so that none can be delivered
	activeAt         time.Time
	watch            watchState
	output           outputState
	warnings         []string
	calls            []*attempt     // whose functions have been called, and have not returned or are being saved
	isInBatch        bool           // the batch function is executing
	failedRun        *failedHistory // set in a failure handler
	provenKeys       []string       // the IDs of the encryption keys that have decrypted a value of the run
	cutOffs          []cutOff
	handledCutOffs   int // the first cut-offs, which need no further look
	heldBack         int // goroutines in awaitCause
	callLog
	forgottenWork
	ending
	boundary
	lostLease
	idleState
	stayState
	snoozeState
}

// update takes the lock, applies a change and reacts to it.
func (inv *invocation) update(change func()) {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	change()
	inv.advance()
}

func (inv *invocation) notify() { inv.update(func() {}) }

func (inv *invocation) advance() {
	for inv.outcome == "" && inv.advanceOnce() {
	}
	if inv.outcome != "" {
		inv.resumeBranch()
	}
}

// advanceOnce returns true if there may be more to do.
func (inv *invocation) advanceOnce() bool {
	if inv.atBoundary != nil {
		if inv.isAtBoundary() {
			inv.atBoundary()
		}
		return false
	}
	inv.resumeBranch()
	if inv.revisions > 0 {
		return false
	}
	ops, isSettled := inv.pending, inv.current == nil
	if !isSettled {
		ops = filter(ops, (*operation).isInUserGoroutine)
	}
	if inv.abandonCancelled(ops, isSettled) {
		return true
	}
	if isSettled && (inv.holdOperations() || inv.completeIfIdle()) {
		return true
	}
	if isSettled || slices.ContainsFunc(ops, func(op *operation) bool { return op.ctx.Err() == nil }) {
		inv.sendWithdrawals()
	}
	if isSettled {
		inv.cancellation.noteBranches()
	}
	if inv.isPaused && inv.failure == nil && slices.ContainsFunc(ops, inv.pausesBefore) {
		if !inv.hasOverdueCall() {
			inv.release(0)
		}
		return inv.isEnding()
	}
	if next := inv.nextOutcome(ops); next != nil {
		return inv.becomeActive() && inv.deliver(next)
	}
	if inv.replay != nil {
		inv.stopReplayWhenIdle(isSettled)
		return false
	}
	if inv.barriers > 0 || inv.cancellation.send(ops) {
		return false
	}
	if isSettled && inv.failure != nil && !inv.cancellation.hasCleanup() {
		inv.endAtBoundary(inv.worker.config.Grace, inv.reportFailure)
		return true
	}
	for _, op := range ops {
		inv.start(op)
	}
	if inv.isLeaving && inv.outstanding == 0 && slices.ContainsFunc(ops, (*operation).hasDueFunction) {
		if inv.hasOverdueCall() { // The next worker's cleanup or retry would overtake the call.
			return false
		}
		inv.release(0)
		return true
	}
	inv.suspendOrWatch(ops, isSettled)
	return false
}

// nextOutcome returns the operation that must be delivered before any other, if that is known.
func (inv *invocation) nextOutcome(ops []*operation) (next *operation) {
	for _, op := range ops {
		if op.isUnordered && !op.isHeld && op.err == nil && (!op.steps[0].isUnstarted() || inv.mayStart(op)) {
			inv.start(op)
			if next == nil {
				next = op
			}
		}
	}
	if next != nil {
		return next
	}
	first := unknownPosition
	for _, op := range ops {
		if position := op.position(); position < first {
			next, first = op, position
		}
	}
	return next
}

func (inv *invocation) deliver(op *operation) bool {
	position := op.position()
	if position == unknownPosition {
		return false
	}
	// A step that finished earlier may not have been reported yet.
	if position/2 > inv.history.seen && len(inv.pending) > 1 && op.branch != nil {
		if inv.barriers == 0 {
			inv.refreshInBackground(func() {})
		}
		return false
	}
	if op.kind == "child" && !inv.confirmFailures(op) {
		return false
	}
	inv.delivered = max(inv.delivered, position/2)
	inv.hasCaughtUp.Store(inv.delivered >= inv.claim.ReplaysBefore)
	for _, s := range op.steps {
		op.outcomes = append(op.outcomes, s.wireStep)
	}
	if op.record != nil {
		inv.cancellation.noteDelivery(op)
	} else if op.err == nil {
		inv.noteWithdrawnOutcome(op)
		inv.noteTimeout(op)
	}
	inv.close(op)
	return true
}

// close wakes the goroutine that waits for the operation.
func (inv *invocation) close(op *operation) {
	inv.setStaying(false)
	inv.pending, op.isClosed = remove(inv.pending, op), true
	if op.attempt != nil {
		op.attempt.abandon()
	}
	if op.branch == nil {
		inv.activeAt = time.Now()
		close(op.done)
	} else {
		inv.runnable = append(inv.runnable, op.branch)
	}
}

// mayStart is asked again just before a function is called, because its attempt may have waited for a slot.
func (inv *invocation) mayStart(op *operation) bool {
	return !op.isClosed && !op.isHeld && op.err == nil && op.ctx.Err() == nil &&
		inv.atBoundary == nil && inv.replay == nil && !inv.cancellation.holds(op) && !inv.awaitsOverdueCall(op)
}

func (inv *invocation) start(op *operation) {
	if !inv.mayStart(op) {
		return
	}
	for _, s := range op.dueSteps() {
		if op.function != nil && (inv.leavesBefore(op) || !inv.becomeActive()) {
			return
		}
		inv.saveCalls()
		s.isBusy = true
		inv.outstanding++
		if op.function != nil {
			inv.startAttempt(op)
			continue
		}
		cmd := inv.commandOf(op, s)
		if inv.createStep(op, s, cmd); inv.isLoneWait(op, cmd) {
			inv.suspendEarly(op)
		}
	}
}

func (inv *invocation) commandOf(op *operation, s *step) *command {
	cmd := *op.commandFor(s)
	cmd.stepID, cmd.StartedAfter = s.stepID, new(inv.delivered)
	switch cmd.Type {
	case "charge":
		cmd.Name = "" // The server derives it from the unit.
	case "wait":
		cmd.Cleanup = op.isMarked
	case "start_child":
		if cmd.Cleanup, cmd.InputsDigest = op.isMarked, op.inputsDigest; inv.claim.Retried > 0 {
			cmd.CompareInput = "ask"
		}
		if op.concurrency > 0 && op.concurrency < len(op.steps) {
			cmd.GroupSize = len(op.steps)
		}
	}
	return &cmd
}

func (inv *invocation) createStep(op *operation, s *step, cmd *command) {
	inv.hasCleanedUp = inv.hasCleanedUp || cmd.Cleanup
	inv.post(cmd, func(result *commandResult) {
		if result.StoredInput != nil && !op.isClosed && inv.compareInput(cmd, result.StoredInput) {
			inv.createStep(op, s, cmd)
			return
		}
		op.fail(result.rejection(), inv.history.seen)
		op.isStayGranted = result.Stay
		inv.finishWork(s)
	})
}

func (inv *invocation) finishWork(s *step) {
	s.isBusy, inv.activeAt = false, time.Now()
	inv.outstanding--
}

func (inv *invocation) suspendOrWatch(ops []*operation, isSettled bool) {
	attempts := len(filter(ops, (*operation).isAttempting))
	if attempts == len(ops) || (attempts == 0 && inv.outstanding > 0 && isSettled) {
		return
	}
	if inv.outstanding > 0 || !isSettled || inv.isPinned() {
		if inv.watchEvents(); inv.outstanding == 0 && !inv.hasOverdueCall() {
			inv.noteWaiting(ops)
		}
		return
	}
	if inv.saveCalls(); inv.outstanding > 0 || inv.stayForChildren() {
		return
	}
	children := maxSteps
	for _, op := range ops {
		if op.kind == "child" && op.err == nil {
			children = min(children, op.neededSteps())
		}
	}
	if count := len(inv.history.steps); count >= lingerMinSteps && (children == 1 || children == maxSteps) {
		if left := time.Duration(count)*lingerPerStep - time.Since(inv.activeAt); left > 0 {
			time.AfterFunc(left, inv.notify)
			inv.watchEvents()
			return
		}
	}
	inv.worker.histories.put(inv.claim, &inv.history)
	inv.end(OutcomeSuspended, &command{Type: "suspend", After: inv.history.seen, Children: children,
		CancelSeen: inv.cancellation != nil, KnownSteps: inv.history.countKnown()})
}

// isPinned reports whether a suspension would change what the program does.
func (inv *invocation) isPinned() bool {
	// The next worker wouldn't know that cleanup has to wait for a call that a deadline has abandoned.
	return inv.isResuming || inv.heldBack > 0 ||
		slices.ContainsFunc(inv.calls, func(a *attempt) bool { return a.isOverdue && !a.isTimedOut }) ||
		slices.ContainsFunc(inv.joins, func(j *join) bool { return hasDeadline(j.ctx) }) ||
		slices.ContainsFunc(inv.pending, func(op *operation) bool {
			// A step that a cancellation holds back although its retry is due would wake the run at once.
			return op.branch == nil || hasDeadline(op.ctx) || op.ctx.Err() != nil ||
				(op.err == nil && op.steps[0].State == "ready") || op.awaitsBackoff || inv.awaitsOverdueCall(op)
		})
}

// post sends a command and records what its result reveals. It then calls onResult with the lock held.
func (inv *invocation) post(cmd *command, onResult func(*commandResult)) {
	if inv.replay != nil {
		onResult(&commandResult{})
		return
	}
	cmd.Lease = inv.claim.Lease
	if inv.history.received != nil && cmd.Type != "emit" && cmd.Type != "log" {
		cmd.Received = inv.history.takeReceived()
	}
	value, body := cmd.value, inv.worker.client.codec.encryptCommand(inv.claim.Run, cmd).encode()
	isLate := cmd.Late || cmd.Type == "settle"
	inv.worker.senders[inv.sender].add(&queuedCommand{inv, body, inv.outcome != "", isLate, func(result *commandResult) {
		for _, warning := range result.Warnings {
			warning.log(inv.logger())
		}
		inv.receiveCancel(result.CancelRequested)
		inv.isPaused = inv.isPaused || result.Paused
		if result.isLeaseLost() {
			inv.isLeaseLost = true
			if !isLate {
				inv.lose()
			}
		}
		if result.Step != nil && result.Saved {
			result.Step.Value = value
			inv.history.record(*result.Step)
		} else if result.Step != nil {
			inv.record(*result.Step)
		}
		onResult(result)
	}})
}

// holdBack starts no new work until the returned function is called.
func (inv *invocation) holdBack() func() {
	inv.barriers++
	return func() { inv.barriers-- }
}

func (inv *invocation) refreshInBackground(then func()) {
	resume := inv.holdBack()
	go func() {
		inv.refresh()
		inv.update(func() {
			resume()
			then()
		})
	}()
}

// refresh reads the steps that the invocation hasn't seen, and ends the invocation if it can't. It takes the lock.
func (inv *invocation) refresh() {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	for more := true; more && inv.outcome == ""; {
		body := marshal(map[string]any{"run": inv.claim.Run, "lease": inv.claim.Lease, "after": inv.history.seen})
		var page stepPage
		inv.mu.Unlock()
		err := inv.worker.client.call(inv.ctx, request{path: "/v1/worker/steps", body: body, persist: true}, &page)
		inv.mu.Lock()
		if hasCode(err, "lease_lost") {
			inv.lose()
		} else if err != nil {
			inv.release(releaseDelay)
		}
		inv.record(page.Steps...)
		for _, s := range page.Steps {
			inv.history.markSeen(s.Seq)
		}
		more = page.More
	}
}

func (inv *invocation) logger() *slog.Logger {
	return inv.worker.client.logger.With("task", inv.claim.Task, "run_id", inv.claim.Run)
}

func (inv *invocation) warnOnce(message string, args ...any) {
	if !slices.Contains(inv.warnings, message) {
		inv.warnings = append(inv.warnings, message)
		inv.logger().Warn(message, args...)
	}
}

func hasDeadline(ctx context.Context) bool {
	_, ok := ctx.Deadline()
	return ok
}

func filter[T any](items []T, keep func(T) bool) (kept []T) {
	for _, item := range items {
		if keep(item) {
			kept = append(kept, item)
		}
	}
	return kept
}
