package flowfabric

// This file stops a worker gracefully.

import (
	"context"
	"slices"
	"time"
)

const (
	handoverInterval = 500 * time.Millisecond
	returnPatience   = 2 * time.Second // for cancelled functions
	shutdownPatience = 5 * time.Second // for the last commands
)

// Stopped returns a channel that is closed once the worker has stopped.
func (w *Worker) Stopped() <-chan struct{} { return w.stopped }

// Stop stops claiming runs and waits for the running ones. It releases a run between two steps if another worker can
// continue the run, or if the next step is unlikely to finish in time. After the grace period, or when ctx ends, it
// cancels the remaining functions and releases their runs too. Releasing a run uses none of its retries.
//
// Stop waits up to two seconds for the cancelled functions to return, unless ctx ends first. It returns once the worker
// has stopped. If ctx is done by then, it returns the context's error.
func (w *Worker) Stop(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok {
		w.endGraceBy(deadline)
	}
	w.stopClaiming()
	defer context.AfterFunc(ctx, w.endGrace)()
	<-w.stopped
	return ctx.Err()
}

func (w *Worker) endGraceBy(at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if current := w.graceEndsAt.Load(); current == nil || at.Before(*current) {
		w.graceEndsAt.Store(&at)
	}
}

func (w *Worker) shutDown() {
	w.probes.noteDraining()
	w.endGraceBy(time.Now().Add(w.config.Grace))
	go w.findSuccessors()
	runs := w.heldRuns()
	pollUntil(w.grace, w.config.Grace, func() bool { return len(w.heldRuns()) == 0 && w.sparedCalls.Load() == 0 })
	for _, inv := range w.heldRuns() {
		if inv.hasRunningCode() {
			inv.logger().Warn("the grace period ended while the run was executing, so the unfinished work will run again; " +
				"set Grace above the longest job or step")
		}
	}
	releaseAll := func() bool {
		for _, inv := range w.heldRuns() {
			inv.update(func() { inv.releaseNow(0) })
		}
		return w.isIdle() && w.senders[0].isIdle() && w.senders[1].isIdle() && w.retries.isIdle() && w.activeHooks.Load() == 0
	}
	releaseAll()
	pollUntil(w.grace, returnPatience, func() bool { return !slices.ContainsFunc(runs, (*invocation).hasRunningCode) })
	pollUntil(w.alive, shutdownPatience, releaseAll)
	for _, inv := range w.heldRuns() {
		inv.logger().Warn("the worker is stopping before the server has received the run's outcome, so the run resumes " +
			"when its lease expires")
	}
	for inv := range w.unsettled.Range {
		inv.(*invocation).logger().Warn("the worker is stopping without the result of a step, so a retry can repeat the step; " +
			"use the step's idempotency key")
	}
	w.finish()
	w.loops.Wait()
	w.leave()
	w.probes.close()
	w.client.mu.Lock()
	w.client.workers = remove(w.client.workers, w)
	w.client.mu.Unlock()
	close(w.stopped)
}

// hasRunningCode takes the lock.
func (inv *invocation) hasRunningCode() bool {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	return inv.current != nil || inv.isInBatch || len(inv.calls) > 0
}

// findSuccessors keeps asking which runs another worker could continue.
func (w *Worker) findSuccessors() {
	for runs := w.heldRuns(); len(runs) > 0; runs = w.heldRuns() {
		var leases []string
		for _, inv := range runs[:min(len(runs), maxLeases)] {
			leases = append(leases, inv.claim.Lease)
		}
		var response struct{ Handover []string }
		body := marshal(map[string]any{"worker": w.id, "stopping": true, "leases": leases})
		if w.client.call(w.alive, request{path: "/v1/worker/heartbeat", body: body, persist: true}, &response) != nil {
			return
		}
		slices.Sort(response.Handover)
		for _, inv := range runs {
			inv.mu.Lock()
			_, inv.hasSuccessor = slices.BinarySearch(response.Handover, inv.claim.Lease)
			inv.mu.Unlock()
		}
		pause(w.alive, handoverInterval)
	}
}

// leave ignores errors, because the registration also expires automatically.
func (w *Worker) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	_ = w.client.post(ctx, "/v1/worker/leave", map[string]any{"worker": w.id}, nil)
}

// pollUntil is used only at shutdown and after a crash.
func pollUntil(ctx context.Context, atMost time.Duration, condition func() bool) {
	for start := time.Now(); !condition() && time.Since(start) < atMost && pause(ctx, 2*time.Millisecond); {
	}
}
