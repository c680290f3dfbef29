package flowfabric

// This file keeps one request open for the events of running invocations: finished waits, due retries and cancellations.

import (
	"context"
	"slices"
	"time"
)

const (
	inspectInterval = 250 * time.Millisecond
	stallWarning    = 10 * time.Second
	maxLeases       = 10_000
)

type watchState struct {
	isLoaded  bool
	isOld     bool // it has been inspected before; most runs end sooner, and are never watched
	isWatched bool
	isBlocked bool       // as reported to the server
	listed    watchedRun // in the open request
	ready     []stepID   // as reported by events
	reported  int        // the highest seq that an event has reported
}

type watchedRun struct {
	Lease      string   `json:"lease"`
	After      int      `json:"after"`
	CancelSeen bool     `json:"cancel_seen"`
	Retrying   []stepID `json:"retrying,omitempty"`
	Throttled  bool     `json:"throttled,omitempty"`
	Ready      []stepID `json:"ready,omitempty"`
}

type runEvent struct {
	Type, Lease, Reason string
	Step                *wireStep
	Paused              bool
}

// watchEvents makes sure that the open request covers the invocation as it is now.
func (inv *invocation) watchEvents() {
	retrying, throttled := inv.unreadySteps()
	listed := &inv.watch.listed
	missesThrottled := throttled && (!listed.Throttled || slices.ContainsFunc(listed.Ready, inv.hasState("throttled")))
	if !inv.watch.isWatched || missesThrottled || !slices.Equal(listed.Retrying, retrying) {
		inv.watch.isWatched = true
		wake(inv.worker.rewatch)
	}
}

// unreadySteps doesn't list throttled steps, because the server reports those without their names.
func (inv *invocation) unreadySteps() (retrying []stepID, throttled bool) {
	for _, op := range inv.pending {
		if s := op.steps[0]; s.State == "throttled" {
			throttled = true
		} else if s.State == "retrying" {
			retrying = append(retrying, s.stepID)
		}
	}
	return retrying, throttled
}

func (inv *invocation) hasState(state string) func(stepID) bool {
	return func(id stepID) bool {
		s := inv.history.steps[id]
		return s != nil && s.State == state
	}
}

func (inv *invocation) listForWatch() watchedRun {
	run := watchedRun{Lease: inv.claim.Lease, After: max(inv.history.seen, inv.watch.reported), CancelSeen: inv.cancellation != nil}
	inv.watch.ready = filter(inv.watch.ready, inv.hasState("ready"))
	if run.Retrying, run.Throttled = inv.unreadySteps(); run.Throttled {
		run.Ready = inv.watch.ready
	}
	inv.watch.listed = run
	return run
}

func (w *Worker) inspectRuns() {
	for pause(w.alive, inspectInterval) {
		w.probes.notePulse()
		for _, inv := range w.heldRuns() {
			inv.mu.Lock()
			if inv.watch.isLoaded && inv.watch.isOld && inv.outcome == "" {
				inv.watchEvents()
				inv.warnIfStalled()
			}
			inv.watch.isOld = true
			inv.mu.Unlock()
		}
	}
}

func (inv *invocation) warnIfStalled() {
	isStalled := inv.outstanding == 0 && time.Since(inv.activeAt) >= stallWarning
	isBlocked := isStalled && inv.current != nil && len(inv.branches)-len(inv.joins) > 1
	if isBlocked != inv.watch.isBlocked {
		cmd := &command{Type: "progress"}
		if inv.watch.isBlocked = isBlocked; isBlocked {
			cmd.BlockedMS = milliseconds(time.Since(inv.activeAt))
		}
		inv.post(cmd, inv.warnIfRejected)
	}
	if isBlocked {
		inv.warnOnce("a branch is blocked outside a step, which holds up the other branches; don't wait for them with " +
			"channels or mutexes, and use flowfabric.ParallelLimit instead of a semaphore")
	} else if isStalled && inv.isIdle && !inv.isStaying() && inv.cancellation == nil && !inv.hasCleanedUp {
		inv.warnOnce("a waiting run can't be suspended and stays in memory; use flowfabric.Go instead of a goroutine, " +
			"and flowfabric.WithTimeout instead of a context deadline")
	}
}

func (w *Worker) watchRuns() {
	for w.alive.Err() == nil {
		ctx, cancel := context.WithCancel(w.alive)
		done := make(chan struct{})
		go func() {
			defer close(done)
			for ctx.Err() == nil && w.pollEvents(ctx) {
			}
		}()
		select {
		case <-w.rewatch:
			pause(w.alive, 5*time.Millisecond) // Each restart costs a connection, so changes share one.
		case <-w.alive.Done():
		}
		cancel()
		<-done
		select {
		case <-w.rewatch:
		default:
		}
	}
}

// pollEvents returns false if there is nothing to watch.
func (w *Worker) pollEvents(ctx context.Context) bool {
	var runs []watchedRun
	idle := 0
	for _, inv := range w.heldRuns() {
		inv.mu.Lock()
		if inv.watch.isWatched && inv.outcome == "" && len(runs) < maxLeases {
			runs = append(runs, inv.listForWatch())
			if last := len(runs) - 1; inv.isIdle {
				runs[idle], runs[last] = runs[last], runs[idle]
				idle++
			}
		}
		inv.mu.Unlock()
	}
	if len(runs) == 0 {
		return false
	}
	body := marshal(map[string]any{"worker": w.id, "wait_ms": milliseconds(longPoll), "runs": runs})
	if idle > 0 {
		body = withField(body, "idle_runs", marshal(idle))
	}
	var response struct{ Events []runEvent }
	if w.client.call(ctx, request{path: "/v1/worker/events", body: body, wait: longPoll, persist: true}, &response) != nil {
		pause(ctx, time.Second)
	}
	byLease := map[string][]runEvent{}
	for _, event := range response.Events {
		byLease[event.Lease] = append(byLease[event.Lease], event)
	}
	for lease, events := range byLease {
		if inv := w.heldRun(lease); inv != nil {
			inv.update(func() { inv.receiveEvents(events) })
		}
	}
	return true
}

func (inv *invocation) receiveEvents(events []runEvent) {
	inv.becomeActive()
	for _, event := range events {
		inv.isPaused = inv.isPaused || event.Paused
		if event.Type == "cancel" {
			inv.receiveCancel(event.Reason)
		} else if event.Type == "lost" && inv.outcome == "" { // See loseIfRunning.
			inv.loseUnlessSuspended(func() { inv.loseBecause(event.Reason) })
		}
		if event.Step != nil {
			inv.watch.reported = max(inv.watch.reported, event.Step.Seq)
			inv.record(*event.Step)
			if event.Step.State == "ready" {
				inv.watch.ready = append(inv.watch.ready, event.Step.stepID)
			}
		}
	}
}
