package flowfabric

import (
	"context"
	"slices"
	"time"
)

// A step that has been running for this long brings the next heartbeat forward, so that people can see the step.
const reportRunningAfter = time.Second

func (w *Worker) sendHeartbeats() {
	interval := w.config.Lease / 3
	var sentAt time.Time
	for isDue := false; pause(w.alive, min(interval, reportRunningAfter)); {
		leases, running, hasNewStep := w.listWork()
		if isDue || hasNewStep || time.Since(sentAt) >= interval {
			sentAt = time.Now()
			err := w.sendHeartbeat(leases, running)
			w.probes.noteContact(err)
			isDue = err != nil
		}
	}
}

func (w *Worker) listWork() (leases []string, running []runningStep, hasNewStep bool) {
	for _, inv := range w.heldRuns() {
		leases = append(leases, inv.claim.Lease)
		inv.mu.Lock()
		for _, op := range inv.pending {
			for _, entry := range runningSteps(op) {
				if entry.TookMS >= milliseconds(reportRunningAfter) && len(running) < maxLeases {
					entry.Lease = inv.claim.Lease
					running = append(running, entry)
					hasNewStep, op.attempt.isReported = hasNewStep || !op.attempt.isReported, true
				}
			}
		}
		inv.mu.Unlock()
	}
	return leases, running, hasNewStep
}

func (w *Worker) sendHeartbeat(leases []string, running []runningStep) error {
	// A connection that was dropped silently must leave time for another heartbeat.
	ctx, cancel := context.WithTimeout(w.alive, max(w.config.Lease/3, 2*time.Second))
	defer cancel()
	parts := slices.Collect(slices.Chunk(leases, maxLeases))
	if len(parts) == 0 {
		parts = [][]string{nil}
	}
	for _, part := range parts {
		var response struct {
			Lost     []string
			Register bool
		}
		body := marshal(map[string]any{"worker": w.id, "leases": part, "running": running})
		req := request{path: "/v1/worker/heartbeat", body: body, maxDelay: w.config.Lease / 10}
		err := w.client.callUntilResponse(ctx, req, &response)
		if err == nil && response.Register {
			err = w.register(ctx)
		}
		if err != nil {
			if w.alive.Err() == nil {
				w.client.logger.Warn("cannot send a heartbeat, and will keep retrying", "error", err)
				w.client.http.CloseIdleConnections()
			}
			return err
		}
		for _, lease := range response.Lost {
			if inv := w.heldRun(lease); inv != nil {
				inv.update(inv.loseIfRunning)
			}
		}
	}
	return nil
}
