package flowfabric

// This file has the calls that report something about a run without waiting for the server.

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	maxRecentEmitBytes = 1 << 20
	emitOverheadBytes  = 700
)

type outputState struct {
	counts      map[string]int
	exposed     map[string]exposure
	recent      []*sentEmit // sent again if a database failover loses some of them
	recentBytes int

	hasCheckedReplay bool
}

type sentEmit struct {
	source   *attempt
	cmd      *command
	isResent bool
}

// count numbers the calls of one kind from 1.
func (o *outputState) count(kind string) int {
	if o.counts == nil {
		o.counts = map[string]int{}
	}
	o.counts[kind]++
	return o.counts[kind]
}

// Emit appends a value of up to 64 KiB to the run's stream, without blocking. Read the stream with [Stream].
//
// A stream item that is emitted outside a step appears once, however often the function is invoked. If a step that
// has emitted items runs again, readers first get a reset.
func Emit(ctx context.Context, value any) error {
	data, err := scopeOf(ctx).codec().encode("event", value, maxMessageValue)
	if err != nil {
		return err
	}
	if a := scopeOf(ctx).attempt; a != nil {
		a.keepEvent(data)
	}
	return withOutput(ctx, "Emit", true, func(inv *invocation, a *attempt) {
		cmd := &command{Type: "emit", values: jsonArray([][]byte{data})}
		if a != nil {
			cmd.stepID, cmd.Attempt, cmd.Position = a.id, a.number, a.emitted
			a.emitted++
		} else if cmd.Position = inv.output.count("emit") - 1; cmd.Position < inv.claim.Emitted {
			inv.warnIfItemIsNew()
			return
		}
		inv.sendEmit(&sentEmit{source: a, cmd: cmd})
	})
}

// A run that resumes from its only open wait has not emitted anything after that wait yet.
func (inv *invocation) warnIfItemIsNew() {
	if inv.output.hasCheckedReplay || inv.delivered < inv.history.claimed {
		return
	}
	inv.output.hasCheckedReplay = true
	wait := ""
	for _, s := range inv.history.steps {
		if s.Seq == 0 && s.State != "" {
			return
		}
		if s.Seq > 0 && s.Seq == inv.history.claimed && (s.Kind == "signal" || s.Kind == "sleep") {
			wait = s.Name
		}
	}
	if wait != "" {
		inv.logger().Warn("the run emitted fewer stream items before a wait than it has stored, so readers may miss "+
			"the next ones; emit inside a step, or emit only what the steps return", "wait", wait)
	}
}

func (inv *invocation) sendEmit(emit *sentEmit) {
	o := &inv.output
	o.recent = append(o.recent, emit)
	for o.recentBytes += len(emit.cmd.values) + emitOverheadBytes; o.recentBytes > maxRecentEmitBytes; o.recent = o.recent[1:] {
		o.recentBytes -= len(o.recent[0].cmd.values) + emitOverheadBytes
	}
	inv.post(emit.cmd, func(result *commandResult) {
		isGap := result.Error != nil && result.Error.Field == "position"
		if !isGap || inv.outcome != "" || slices.Contains(inv.warnings, outputWarning) {
			inv.warnIfRejected(result)
		} else if !emit.isResent {
			for _, earlier := range filter(o.recent, func(e *sentEmit) bool { return e.source == emit.source }) {
				earlier.isResent = true
				inv.post(earlier.cmd, inv.warnIfRejected)
			}
		}
	})
}

// Log writes a line to the run's log, which the console shows. A line that a later invocation repeats is stored once.
func Log(ctx context.Context, line string) error {
	return withOutput(ctx, "Log", false, func(inv *invocation, a *attempt) {
		// The prefix changes with ContinueAsNew. Until then, the IDs stay those that an older SDK may have used.
		prefix := inv.claim.IdempotencyPrefix
		if strings.HasSuffix(prefix, "\n0\n") {
			prefix = ""
		}
		for rest := storable(line+"\n", math.MaxInt); rest != ""; {
			cmd := &command{Type: "log", Text: strings.ToValidUTF8(rest[:min(len(rest), maxMessageBytes)], "")}
			if cmd.ID = newRequestID(); a == nil {
				digest := sha256Hex(prefix + cmd.Text)
				cmd.ID = fmt.Sprintf("%s/%d", digest, inv.output.count(digest))
			}
			inv.post(cmd, inv.warnIfRejected)
			rest = rest[len(cmd.Text):]
		}
	})
}

// Progress reports how far the run is, as a percentage and an optional message. A percentage outside 0 to 100 is
// clamped, with a warning. A replay doesn't move the progress backwards.
func Progress(ctx context.Context, percent int, message string) error {
	return withOutput(ctx, "Progress", false, func(inv *invocation, a *attempt) {
		if a == nil && inv.isReplaying() {
			return
		}
		clamped := min(max(percent, 0), 100)
		if clamped != percent {
			inv.warnOnce("the progress was clamped; use a number from 0 to 100", "percent", percent)
		}
		cmd := &command{Type: "progress", Percent: &clamped, Message: storable(message, math.MaxInt)}
		if a == nil && currentGoroutine() != stepGoroutine {
			cmd.StartedAfter = new(inv.delivered)
		}
		inv.post(cmd, inv.warnIfRejected)
	})
}

// withOutput calls send with the lock held. Output that isCounted must come in the same order in every invocation.
func withOutput(ctx context.Context, name string, isCounted bool, send func(*invocation, *attempt)) error {
	s, caller := scopeOf(ctx), stepGoroutine
	if err := s.checkInRun(name); err != nil {
		return err
	}
	if s.attempt == nil {
		if caller = currentGoroutine(); isCounted && caller != branchGoroutine {
			return invalid(name, "the task's context was used in a step or a goroutine; pass the context of a step")
		}
	}
	if err := s.inv.enter(caller); err != nil {
		return err
	}
	defer s.inv.mu.Unlock()
	if s.attempt != nil && !s.attempt.isRunning {
		return ErrInterrupted
	}
	send(s.inv, s.attempt)
	return nil
}

const outputWarning = "the server rejected some of the run's output"

func (inv *invocation) warnIfRejected(result *commandResult) {
	if err := result.rejection(); err != nil {
		inv.warnOnce(outputWarning, "error", err)
	}
}
