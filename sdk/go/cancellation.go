package flowfabric

import (
	"fmt"
	"slices"
	"time"
)

const (
	cancelRecordName     = "cancel requested"
	maxRoundsAfterReturn = 1000 // a branch that ignores the request in a loop must not keep the run alive
)

// A cancellation brings a cancellation request to the operations of one invocation. It is nil if there is no request.
//
// The server saves a record for each receiver. That is a failed step, whose seq gives the request its place among the
// run's outcomes. An operation that has a record takes its outcome from the record alone.
type cancellation struct {
	inv         *invocation
	reason      string
	isOnce      bool
	isDelivered bool         // task code has received the request in this invocation
	records     []*step      // a record stays open until the receiver's children have stopped
	others      []*operation // with CancelOnce: what was open when the first receiver's branch had nothing left to do
	graceTimer  *time.Timer
	graceEndsAt time.Time
	rounds      int
}

func (inv *invocation) receiveCancel(reason string) {
	if reason != "" && inv.cancellation == nil && inv.task != nil {
		inv.cancellation = &cancellation{inv: inv, reason: reason, isOnce: inv.task.options.CancelOnce}
	}
}

func (c *cancellation) applyRecord(op *operation) {
	if c == nil || op.err != nil || op.isClosed {
		return
	}
	key := fmt.Sprintf("%s/%s/%d", op.name, op.keys[0], op.ordinal)
	if len(key) > 200 {
		key = sha256Hex(key)
	}
	if op.record = c.inv.history.steps[stepID{cancelRecordName, key}]; op.record != nil {
		op.err = fmt.Errorf("%w: %s", ErrCancelRequested, c.reason)
		c.records = append(c.records, op.record)
	}
}

func (c *cancellation) noteDelivery(op *operation) {
	c.isDelivered = true
	if op.branch != nil {
		op.branch.followsCancel = true
	} else if c.others == nil {
		c.others = append([]*operation{}, c.inv.pending...)
	}
}

// noteBranches is called whenever all branches are waiting, so that every invocation chooses the same operations.
func (c *cancellation) noteBranches() {
	if c != nil && c.isOnce && c.isDelivered && c.others == nil && !slices.ContainsFunc(c.inv.pending, followsCancel) {
		c.others = append([]*operation{}, c.inv.pending...)
	}
}

func followsCancel(op *operation) bool { return op.branch != nil && op.branch.followsCancel }

func (c *cancellation) isCleanup(op *operation) bool {
	return op.isCleanup || (c.isOnce && followsCancel(op))
}

func (c *cancellation) hasOpenRecord() bool {
	c.records = slices.DeleteFunc(c.records, func(record *step) bool { return record.Seq != 0 })
	return len(c.records) > 0
}

func (c *cancellation) mayReceive(op *operation) bool {
	switch {
	case op.err != nil || c.isCleanup(op):
		return false
	case !c.isOnce || c.inv.failure != nil:
		return true
	case c.isDelivered:
		return slices.Contains(c.others, op)
	}
	return !c.hasOpenRecord()
}

// holds reports whether the operation must not start a step now.
func (c *cancellation) holds(op *operation) bool {
	switch {
	case c == nil:
		return false
	case c.mayReceive(op):
		return true
	case op.isWait():
		return false
	case !op.isUnordered && c.hasOpenRecord():
		return true // A compensation must not overtake the effect of a child.
	}
	return c.isOnce && c.others == nil && !c.isCleanup(op) && op.branch != nil
}

// hasCleanup reports whether a branch is still cleaning up, or has yet to receive the request.
func (c *cancellation) hasCleanup() bool {
	return c != nil && (c.hasOpenRecord() || slices.ContainsFunc(c.inv.pending, func(op *operation) bool {
		return c.isCleanup(op) || (c.mayReceive(op) && c.rounds < maxRoundsAfterReturn)
	}))
}

// send is called once all known outcomes are delivered. It returns true if it has asked the server to save records.
func (c *cancellation) send(ops []*operation) bool {
	if c == nil || len(ops) == 0 || c.rounds >= maxRoundsAfterReturn {
		return false
	}
	inv, candidates := c.inv, filter(ops, c.mayReceive)
	if len(candidates) > 0 && c.isWaitingForSteps() {
		return false
	}
	if c.stopGrace(); len(candidates) == 0 {
		return false
	}
	if inv.failure != nil {
		c.rounds++
	} else if c.isOnce && !c.isDelivered {
		candidates = candidates[:1]
	}
	cmd := &command{Type: "deliver_cancel", After: inv.history.seen, Running: runningSteps(inv.pending...)}
	if cmd.Cancellation = "all"; c.isOnce {
		cmd.Cancellation, cmd.Spread = "once", true
	}
	for _, op := range candidates {
		open := openOperation{stepID: op.steps[0].stepID, Ordinal: op.ordinal}
		for _, s := range op.steps {
			if op.kind == "child" && s.State == "waiting" {
				open.Children = append(open.Children, s.Key)
			}
		}
		cmd.Open = append(cmd.Open, open)
	}
	inv.revisions++
	inv.post(cmd, func(result *commandResult) { c.receiveRecords(candidates, result) })
	return true
}

func (c *cancellation) receiveRecords(candidates []*operation, result *commandResult) {
	inv := c.inv
	apply := func() {
		inv.revisions--
		for _, op := range candidates {
			c.applyRecord(op)
		}
	}
	if err := result.rejection(); err != nil {
		inv.logger().Warn("cannot deliver a cancellation request, so the run will be invoked again", "error", err)
		inv.release(releaseDelay)
	}
	inv.record(result.Steps...)
	if slices.ContainsFunc(result.Steps, func(s wireStep) bool { return s.Name == cancelRecordName }) {
		apply()
	} else {
		inv.refreshInBackground(apply) // Something finished first.
	}
}

// isWaitingForSteps lets requests get their responses, and gives attempts the grace period to save their effects.
func (c *cancellation) isWaitingForSteps() bool {
	busy := filter(c.inv.pending, (*operation).isBusy)
	if len(busy) == 0 {
		return false
	}
	if grace := c.inv.worker.config.Grace; c.graceTimer == nil {
		c.graceEndsAt, c.graceTimer = time.Now().Add(grace), time.AfterFunc(grace, c.inv.notify)
	}
	return time.Now().Before(c.graceEndsAt) ||
		slices.ContainsFunc(busy, func(op *operation) bool { return op.function == nil })
}

func (c *cancellation) stopGrace() {
	if c != nil && c.graceTimer != nil {
		c.graceTimer.Stop()
		c.graceTimer = nil
	}
}
