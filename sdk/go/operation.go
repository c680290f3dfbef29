package flowfabric

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	maxSteps        = 10_000
	unknownPosition = math.MaxInt
)

// An operation is something that task code waits for: a step, a wait or a group of children.
type operation struct {
	kind, name   string
	keys         []string
	function     *stepFunction        // what a step calls
	commandFor   func(*step) *command // otherwise, the command that creates each step
	concurrency  int                  // the most steps that are open at once, or zero
	isUnordered  bool                 // the outcome is known once the step exists, and is delivered before all others
	isShared     bool                 // other operations may use the same step, so this one never withdraws it
	isApproval   bool
	inputsDigest string // of a group of children

	ctx           context.Context
	branch        *branch       // nil in a goroutine of the user
	done          chan struct{} // wakes such a goroutine
	isCleanup     bool
	isMarked      bool          // its context comes from Cleanup
	isStayGranted bool          // the server lets the run wait for this group of children in its worker
	awaitsBackoff bool          // the run stays on this worker until the step's retry
	causePatience time.Duration // see awaitCause
	ordinal       int           // counts the earlier operations on the same step
	timeoutsSeen  int           // the invocation's timeouts when it opened
	steps         []*step
	unfinished    []*step
	lastSeq       int
	attempt       *attempt // the attempt in progress
	err           error    // replaces the outcome
	errAfter      int      // the seq after which err is delivered
	record        *step    // the record of a cancellation request, whose seq replaces errAfter
	isClosed      bool
	isHeld        bool       // it is neither started nor delivered; see holdOperations
	hasYielded    bool       // a newer wait gets its message
	mustRepeat    bool       // it has yielded, and its branch is awaited again
	outcomes      []wireStep // copies for the waiting goroutine
}

// perform opens the operation, and blocks until its outcomes are delivered.
func (op *operation) perform(ctx context.Context) error {
	scope, caller := scopeOf(ctx), currentGoroutine()
	if err := scope.checkInTask(op.name, caller); err != nil {
		return err
	}
	inv := scope.inv
	defer inv.advanceWhenDone(ctx)()
	if err := inv.enter(caller); err != nil {
		inv.warnOfLateOperation(ctx, op)
		return err
	}
	op.ctx, op.isCleanup, op.isMarked = ctx, op.isCleanup || scope.isCleanup, scope.isCleanup
	if caller == branchGoroutine {
		op.branch = inv.current
		if op.branch.lastOperation = op; op.isWait() {
			inv.noteWait(op)
		}
	}
	op.timeoutsSeen = inv.timeouts
	if err := inv.open(op); err != nil {
		inv.mu.Unlock()
		return err
	}
	if op.branch != nil {
		if inv.park(); op.mustRepeat {
			return op.repeat(ctx)
		}
	} else {
		op.done, inv.activeAt = make(chan struct{}), time.Now()
		inv.becomeActive()
		inv.advance()
		inv.mu.Unlock()
		if <-op.done; op.causePatience > 0 {
			return inv.awaitCause(op)
		}
	}
	if op.err == nil && op.outcomes == nil {
		return ErrInterrupted
	}
	return op.err
}

// open returns an error, before anything has had an effect, if one of the steps could not be saved.
func (inv *invocation) open(op *operation) error {
	if err := op.ctx.Err(); err == context.Canceled && op.branch != nil {
		return err
	}
	if op.name == callRecordName {
		return invalid("name", "%q is reserved; use a different name", op.name)
	}
	added := 0
	for _, key := range op.keys {
		if err := cmp.Or(checkText("name", op.name, 1, 128), checkText("key", key, 0, 256)); err != nil {
			return err
		}
		switch s := inv.history.steps[stepID{op.name, key}]; {
		case s == nil:
			added++
		case s.Kind != op.kind && s.State != "withdrawn":
			if s.State != "" {
				inv.replay.note(VerdictChanged, op.name, fmt.Sprintf("the code uses the %s %q as a %s", s.Kind, op.name, op.kind))
			}
			existing := "a " + s.Kind
			if s.isApproval {
				existing = "an approval"
			}
			return invalid(op.name, "this run already has %s with that name; use a different name", existing)
		case s.uses > 0 && (!op.isShared || op.isUnordered):
			return invalid(op.name, "this name was used twice with the key %q; give each call its own WithKey", key)
		}
	}
	if count := len(inv.history.steps) - inv.history.callRecords + added; added > 0 && count > maxSteps {
		return invalid(op.name, "the run would have %d steps, and the limit is %d; use ContinueAsNew", count, maxSteps)
	}
	for _, key := range op.keys {
		s := inv.history.step(stepID{op.name, key}, op.kind)
		s.uses++
		s.isApproval = op.isApproval
		op.steps = append(op.steps, s)
	}
	op.ordinal, op.unfinished = op.steps[0].uses-1, slices.Clone(op.steps)
	inv.compareSubject(op)
	inv.yieldTo(op)
	inv.noteContinuation(op)
	inv.cancellation.applyRecord(op)
	inv.pending = append(inv.pending, op)
	return nil
}

// position orders the outcomes of a run. It is twice the seq, so that an error that isn't saved fits in between.
func (op *operation) position() int {
	op.unfinished = slices.DeleteFunc(op.unfinished, func(s *step) bool {
		op.lastSeq = max(op.lastSeq, s.Seq)
		return s.Seq != 0
	})
	switch {
	case op.record != nil:
		return cmp.Or(2*op.record.Seq, unknownPosition)
	case op.err != nil:
		return 2*op.errAfter + 1
	case op.isHeld:
		return unknownPosition
	case op.isUnordered && op.steps[0].State != "":
		return 0
	case len(op.unfinished) > 0:
		return unknownPosition
	}
	return 2 * op.lastSeq
}

// dueSteps returns the steps to start now.
func (op *operation) dueSteps() []*step {
	if op.position() != unknownPosition || op.err != nil || op.isHeld {
		return nil
	}
	var due []*step
	for _, s := range op.unfinished {
		if s.isDue() {
			due = append(due, s)
		}
	}
	free := cmp.Or(op.concurrency, maxSteps) - (len(op.unfinished) - len(due))
	return due[:max(0, min(len(due), free))]
}

// neededSteps returns how many more steps must finish before the operation can make progress.
func (op *operation) neededSteps() int {
	if slices.ContainsFunc(op.unfinished, (*step).isUnstarted) {
		return 1
	}
	return len(op.unfinished)
}

func (op *operation) isWait() bool { return op.kind == "sleep" || op.kind == "signal" }

func (op *operation) isAttempting() bool { return op.attempt != nil }

func (op *operation) hasDueFunction() bool { return op.function != nil && len(op.dueSteps()) > 0 }

func (op *operation) isInUserGoroutine() bool { return op.branch == nil }

func (op *operation) isBusy() bool {
	return slices.ContainsFunc(op.steps, func(s *step) bool { return s.isBusy })
}

func (op *operation) fail(err error, afterSeq int) {
	if op.err == nil && !op.isClosed {
		op.err, op.errAfter = err, afterSeq
	}
}

// commandOperation is a step that one command creates and the server finishes.
func commandOperation(kind, name, key string, cmd *command) *operation {
	return &operation{kind: kind, name: name, keys: []string{key}, commandFor: func(*step) *command { return cmd }}
}

// await performs an operation that has one step, and returns that step's result.
func await[T any](ctx context.Context, op *operation) (result T, err error) {
	if err = op.perform(ctx); err == nil {
		err = readOutcome(ctx, &op.outcomes[0], &result)
	}
	return result, err
}

func readOutcome(ctx context.Context, s *wireStep, target any) error {
	switch s.State {
	case "failed":
		return &StepError{s.Name, s.Key, s.Error.failure().loggingTo(scopeOf(ctx).inv.logger())}
	case "timed_out":
		return &waitTimeout{s.stepID}
	case "withdrawn":
		return withdrawalError(ctx)
	}
	scope := scopeOf(ctx)
	if s.Kind == "child" {
		if isIncomplete, err := scope.codec().readIncompleteChild(s, target); isIncomplete {
			return err
		}
	}
	err := scope.inv.decodeResult(s, target)
	if err == nil {
		return nil
	}
	// The step has succeeded, so the task function must not see an error and start to compensate.
	scope.inv.update(func() { scope.inv.rejectValue(err, s) })
	<-scope.inv.ctx.Done()
	return scope.inv.enter(currentGoroutine())
}
