package flowfabric

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

const replayTimeLimit = 10 * time.Second

// A replay makes an invocation deliver the stored outcomes of a run, without starting or sending anything.
type replay struct {
	finding    CheckResult // an undecodable value, or a step that is used as another kind
	newStep    string      // the first step that the code is waiting for and the run doesn't have
	difference CheckResult // reported only if nothing else is wrong
	readRun    func(id string) (*storedRun, error)
	quiet      *time.Timer
}

func (c *checker) replay(ctx context.Context, run *storedRun) CheckResult {
	history := orZero(run.History)
	for _, s := range history.Steps {
		history.Last = max(history.Last, s.Seq)
	}
	claim := run.claimedRun
	claim.CreatedAt = time.Now().UnixMilli() // A history has none, so the function sees the last attempt of a new run.
	claim.History, history.Complete = &history, true
	offline := &Client{logger: slog.New(slog.DiscardHandler), codec: c.client.codec}
	inv := (&Worker{client: offline, tasks: c.tasks, values: context.WithoutCancel(ctx)}).newInvocation(&claim)
	inv.replay = &replay{readRun: func(id string) (*storedRun, error) { return c.readRun(ctx, id) }}
	input, ok := inv.load()
	// The function of a task without steps is its side effect, which a check must not repeat unasked.
	if ok && inv.task.batch == nil && (len(history.Steps) > 0 || c.isNamed) {
		inv.callFunction(inv.ctx, input)
		select {
		case <-inv.ctx.Done():
		case <-ctx.Done():
		case <-time.After(replayTimeLimit):
			inv.update(inv.stopReplay)
			return CheckResult{Verdict: VerdictRaises, Message: fmt.Sprint("the code takes over ", replayTimeLimit)}
		}
	}
	var result CheckResult
	inv.update(func() {
		inv.stopReplay()
		result = inv.verdict(run)
	})
	return result
}

// stopReplayWhenIdle is called when no further outcome can be delivered.
func (inv *invocation) stopReplayWhenIdle(isSettled bool) {
	if inv.replay.quiet != nil {
		inv.replay.quiet.Stop()
	}
	if inv.heldBack > 0 {
		return
	}
	if hasStarted := len(inv.branches)+inv.finishedBranches > 0; isSettled && hasStarted {
		inv.stopReplay()
	} else if len(filter(inv.pending, (*operation).isInUserGoroutine)) > 0 {
		// Only time can show that the user's other goroutines have nothing left to do.
		patience := 20 * time.Millisecond
		if len(inv.unusedSteps()) > 0 {
			patience = replayTimeLimit / 4
		}
		inv.replay.quiet = time.AfterFunc(patience, func() { inv.update(inv.stopReplay) })
	}
}

func (inv *invocation) stopReplay() {
	if inv.outcome != "" {
		return
	}
	for _, op := range inv.pending {
		if inv.replay.newStep == "" && op.steps[0].isUnstarted() {
			inv.replay.newStep = op.name
		}
	}
	// The user's goroutines stay blocked, because an error could make them compensate.
	inv.pending = filter(inv.pending, func(op *operation) bool { return !op.isInUserGoroutine() })
	inv.stop(OutcomeSuspended)
}

func (r *replay) note(verdict Verdict, step, message string) {
	if r != nil && (r.finding.Verdict == "" || verdict == VerdictUndecodable) {
		r.finding = CheckResult{Verdict: verdict, Step: step, Message: message}
	}
}

func (r *replay) noteDifference(step, message string) {
	if r != nil && r.difference.Verdict == "" {
		r.difference = CheckResult{Verdict: VerdictChanged, Step: step, Message: message}
	}
}

// compareSubject notes if the code listens for another subject than the open wait does, which would keep the old one.
func (inv *invocation) compareSubject(op *operation) {
	s := op.steps[0]
	if inv.replay == nil || op.kind != "signal" || s.State != "waiting" {
		return
	}
	if subject := inv.listenSubject(op); op.commandFor(s).Event != "" && subject != s.Subject {
		message := fmt.Sprintf("the code listens for the subject %q, but the open step %q still waits for %q", subject, s.Name, s.Subject)
		inv.replay.noteDifference(s.Name, message)
	}
}

func (inv *invocation) verdict(run *storedRun) CheckResult {
	if inv.replay.finding.Verdict != "" {
		return inv.replay.finding
	}
	skipped := inv.unusedSteps()
	if err := inv.failure; err != nil && !errors.Is(err, ErrCancelRequested) && snoozeOf(err) == nil {
		failure := describeFailure(err).Error
		// The end of a run also closes its waits and children.
		wasClosed := (run.Status == StatusCancelled || run.Status == StatusTimedOut) &&
			(errors.Is(err, context.Canceled) || errors.Is(err, ErrTimeout) || errors.As(err, new(*StepError)))
		if len(skipped) > 0 || (failure.Type != run.ErrorType && !wasClosed) {
			return CheckResult{Verdict: VerdictRaises, Message: failure.Message}
		}
	}
	if len(skipped) == 0 {
		return cmp.Or(inv.replay.difference, CheckResult{Verdict: VerdictOK})
	}
	message := fmt.Sprintf("the code doesn't reach the stored step %q", skipped[0].Name)
	if inv.replay.newStep != "" {
		message += fmt.Sprintf(", and stops at the new step %q", inv.replay.newStep)
	}
	return CheckResult{Verdict: VerdictChanged, Step: skipped[0].Name, Message: message}
}
