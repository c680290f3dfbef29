package flowfabric

import (
	"errors"
	"slices"
)

type queuedCommand struct {
	inv      *invocation
	body     []byte
	isEnding bool                 // the invocation is over, so its slot can be filled
	isLate   bool                 // a late result or report, which doesn't need the lease
	onResult func(*commandResult) // called with the invocation's lock held
}

func (c *queuedCommand) cost() (items, bytes int) { return 1, len(c.body) }

// chooseSender divides a large backlog between two senders, so that the worker executes one half while the other half
// commits. The sender that has claimed the runs keeps as many as fill half of the slots.
func (w *Worker) chooseSender(claimer, index, claimed int) int {
	const minShare = 64 // fewer runs are not worth a commit of their own
	switch half := min(w.config.Concurrency, maxClaim) / 2; {
	case min(half, claimed) < minShare:
		return 0
	case index < half:
		return claimer
	default:
		return 1 - claimer
	}
}

// sendCommands claims runs for the slots that the batch frees, which saves a round trip while there is a backlog.
func (w *Worker) sendCommands(batch []*queuedCommand) {
	var claim *claimRequest
	w.mu.Lock()
	used := w.usedSlots
	for _, cmd := range batch {
		if cmd.isEnding {
			w.freeSlot(cmd.inv)
		}
	}
	if w.hasBacklog && w.usedSlots < used {
		claim = w.reserve()
	}
	w.mu.Unlock()
	w.sendBatch(batch, claim, false)
}

// postpone lets a command wait aside, so that an unavailable shard doesn't delay other runs.
func (w *Worker) postpone(batch []*queuedCommand) {
	for _, cmd := range batch {
		cmd.inv.postponed.Add(1)
	}
	if len(batch) > 0 {
		w.retries.add(batch...)
	}
}

// postponeFollowers returns the commands that can't overtake a postponed one.
func (w *Worker) postponeFollowers(batch []*queuedCommand) []*queuedCommand {
	if w.retries.isIdle() {
		return batch
	}
	var kept []*queuedCommand
	for i, cmd := range batch {
		if cmd.inv.postponed.Load() > 0 {
			w.postpone(batch[i : i+1])
		} else {
			kept = append(kept, cmd)
		}
	}
	return kept
}

func (w *Worker) retryCommands(batch []*queuedCommand) {
	w.sendBatch(batch, nil, true)
	for _, cmd := range batch {
		cmd.inv.postponed.Add(-1)
	}
}

func (w *Worker) sendBatch(batch []*queuedCommand, claim *claimRequest, isRetry bool) {
	for failures := 1; len(batch) > 0; failures++ {
		sender := batch[0].inv.sender
		if isRetry {
			pause(w.alive, retryDelay(failures))
		} else {
			batch = w.postponeFollowers(batch)
		}
		if batch = dropLost(batch); len(batch) == 0 {
			w.accept(claim, nil, sender)
			return
		}
		bodies := make([][]byte, len(batch))
		for i, cmd := range batch {
			bodies[i] = cmd.body
		}
		body := withField(marshal(map[string]any{"protocol": protocolVersion, "worker": w.id, "claim": claim}), "commands", jsonArray(bodies))
		response := workerResponse{size: len(batch)}
		req := request{path: "/v1/worker/commands", body: body, persist: true, hasResults: true}
		err := w.client.call(w.alive, req, &response)
		w.accept(claim, response.Runs, sender)
		if err != nil {
			w.handleFailedBatch(batch, claim != nil, isRetry, err)
			return
		}
		if batch = applyResults(batch, response.Results); !isRetry {
			w.postpone(batch)
			return
		}
	}
}

// dropLost returns the commands that may be sent. A lease that was reported lost can still be live, and its queued
// commands must not overtake the rejected one.
func dropLost(batch []*queuedCommand) []*queuedCommand {
	isDropped := func(cmd *queuedCommand) bool { return cmd.inv.isLeaseLost && !cmd.isLate }
	if !slices.ContainsFunc(batch, isDropped) {
		return batch
	}
	var kept, dropped []*queuedCommand
	for _, cmd := range batch {
		if isDropped(cmd) {
			dropped = append(dropped, cmd)
		} else {
			kept = append(kept, cmd)
		}
	}
	failCommands(dropped, &commandError{Code: "lease_lost"})
	return kept
}

func (w *Worker) handleFailedBatch(batch []*queuedCommand, hadClaim, isRetry bool, err error) {
	failure := &commandError{Code: "lease_lost"} // The worker has stopped.
	if rejection, ok := errors.AsType[*Error](err); ok {
		if hadClaim || len(batch) > 1 {
			// One command can make the server or a proxy reject the whole request, so find it.
			w.sendBatch(batch[:len(batch)/2], nil, isRetry)
			w.sendBatch(batch[len(batch)/2:], nil, isRetry)
			return
		}
		failure = &commandError{Code: rejection.Code, Field: rejection.Field, Message: rejection.Message}
	}
	failCommands(batch, failure)
}

func failCommands(batch []*queuedCommand, failure *commandError) {
	results := make([]commandResult, len(batch))
	for i := range results {
		results[i].Error = failure
	}
	applyResults(batch, results)
}

// applyResults returns the commands to send again. An invocation advances only once it has all of its results.
func applyResults(batch []*queuedCommand, results []commandResult) (again []*queuedCommand) {
	last := make(map[*invocation]int, len(batch))
	for i, cmd := range batch {
		last[cmd.inv] = i
	}
	for i, cmd := range batch {
		cmd.inv.mu.Lock()
		if i >= len(results) || (results[i].Error != nil && results[i].Error.Retryable) {
			again = append(again, cmd)
		} else {
			cmd.onResult(&results[i])
		}
		if last[cmd.inv] == i {
			cmd.inv.advance()
		}
		cmd.inv.mu.Unlock()
	}
	return again
}
