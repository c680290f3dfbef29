package flowfabric

import (
	"maps"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"
)

const maxClaim = 1000

// dispatcher is the part of a worker that claims runs and gives them slots.
type dispatcher struct {
	queues, taskNames []string
	slotFreed         chan struct{}
	soloTurn          sync.RWMutex // write-locked while a run that has crashed a worker executes alone

	mu           sync.Mutex
	held         map[string]*invocation // by lease, until the server has the invocation's last command
	latest       map[string]*invocation // the same, by run
	slots        map[*invocation]*slot  // of the invocations that have not ended
	usedSlots    int
	slotRequests []slotRequest // oldest first
	reserved     int           // the slots that claims in flight may fill
	claims       int
	queueOrder   queueOrder
	soloRuns     int
	hasBacklog   bool
	idleFor      time.Duration // the waits of the empty claims since the worker last held a run
	wasIdle      bool          // the worker has held no run since its waiting claim was sent
}

// A slot is shared by the runs of a batch.
type slot struct {
	runs      int
	loans     int // calls that wait for another run, which may need the slot
	isStarted bool
}

func (w *Worker) initDispatcher() {
	w.held, w.slots, w.slotFreed = map[string]*invocation{}, map[*invocation]*slot{}, make(chan struct{}, 1)
	w.latest, w.queues = map[string]*invocation{}, slices.Clone(w.config.Queues)
	for name, task := range w.tasks {
		if len(w.config.Queues) == 0 && !slices.Contains(w.queues, task.options.Queue) {
			w.queues = append(w.queues, task.options.Queue)
		}
		if slices.Contains(w.queues, task.options.Queue) {
			w.taskNames = append(w.taskNames, name)
		}
	}
}

func (w *Worker) claimRuns() {
	for w.claiming.Err() == nil {
		w.mu.Lock()
		claim := w.reserve()
		w.wasIdle = len(w.held) == 0
		w.mu.Unlock()
		if claim != nil {
			w.accept(claim, w.sendClaim(claim), 0)
			runtime.Gosched() // The runs start on this thread, and don't wait while it sends the next claim.
			continue
		}
		select {
		case <-w.slotFreed:
		case <-w.claiming.Done():
		}
	}
}

func (w *Worker) sendClaim(claim *claimRequest) []*claimedRun {
	var response workerResponse
	wait, sentAt := longPoll, time.Now()
	if w.config.ExitWhenIdle > 0 {
		wait = min(w.config.ExitWhenIdle, time.Second)
	}
	claim.Worker, claim.WaitMS = w.id, milliseconds(wait)
	req := request{path: "/v1/worker/claim", body: marshal(claim), wait: wait, persist: true}
	err := w.client.call(w.claiming, req, &response)
	if err != nil && w.claiming.Err() != nil {
		// The server may have handed out runs at the last moment. Repeating the claim returns them for release.
		claim.WaitMS = 0
		_ = w.client.call(w.alive, request{path: req.path, body: marshal(claim)}, &response)
	} else if err != nil {
		w.client.logger.Error("cannot claim runs, and will keep retrying", "error", err)
		pause(w.claiming, time.Second)
	} else if len(response.Runs) == 0 && w.config.ExitWhenIdle > 0 {
		w.countIdleTime(min(time.Since(sentAt), wait)) // any further time may have been an outage
	}
	return response.Runs
}

func (w *Worker) countIdleTime(waited time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.wasIdle {
		w.idleFor += waited
	}
	if w.idleFor >= w.config.ExitWhenIdle {
		w.stopClaiming()
	}
}

// reserve returns a claim for the free slots, if there are any. It needs the lock.
func (w *Worker) reserve() *claimRequest {
	free := min(w.config.Concurrency-w.usedSlots-w.reserved, maxClaim)
	if free <= 0 || w.soloRuns > 0 || w.claiming.Err() != nil {
		return nil
	}
	w.claims++
	w.reserved += free
	return &claimRequest{RequestID: strconv.Itoa(w.claims), Max: free, LeaseMS: milliseconds(w.config.Lease),
		Queues: w.queueOrder.forClaim(w.queues), Tasks: w.taskNames, Idle: w.usedSlots == 0}
}

func (w *Worker) accept(claim *claimRequest, runs []*claimedRun, sender int) {
	if claim == nil {
		return
	}
	var groups [][]*invocation
	batches := map[string]int{}
	for _, run := range runs {
		inv := w.newInvocation(run)
		if inv.task != nil && inv.task.batch != nil && run.Batch != nil {
			if index, ok := batches[string(run.Batch)]; ok {
				groups[index] = append(groups[index], inv)
				continue
			}
			batches[string(run.Batch)] = len(groups)
		}
		groups = append(groups, []*invocation{inv})
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reserved -= claim.Max
	w.queueOrder.noteServed(runs)
	w.hasBacklog = len(groups) >= claim.Max
	if len(runs) > 0 {
		w.wasIdle, w.idleFor = false, 0
	}
	for index, group := range groups {
		s := &slot{}
		w.changeSlot(s, len(group), 1)
		for _, inv := range group {
			inv.sender = w.chooseSender(sender, index, len(groups))
			w.held[inv.claim.Lease], w.slots[inv] = inv, s
		}
		if group[0].claim.AloneMS > 0 {
			w.soloRuns++
		}
		// An idle run may have resumed in the slot that this claim had reserved.
		previous := w.latest[group[0].claim.Run]
		w.requestSlot(s, func() { w.execute(group, s, previous) })
		w.latest[group[0].claim.Run] = group[0]
	}
	wake(w.slotFreed)
}

func (w *Worker) execute(group []*invocation, s *slot, previous *invocation) {
	growStack()
	if previous != nil {
		previous.update(previous.loseIfRunning) // Its steps must not overlap with their repetitions.
	}
	first := group[0]
	w.awaitTurn(first, s)
	switch {
	case first.task == nil:
		first.logger().Warn("this worker doesn't define the run's task, so it leaves the run for another worker")
		first.update(func() { first.release(releaseDelay) })
	case w.claiming.Err() != nil:
		for _, inv := range group {
			inv.update(func() { inv.release(0) })
		}
	case first.task.batch != nil:
		invokeBatch(group)
	default:
		first.invoke()
	}
}

// awaitTurn isolates a run that has crashed a worker before, so that another crash takes no other runs with it.
func (w *Worker) awaitTurn(inv *invocation, s *slot) {
	if atMost := time.Duration(inv.claim.AloneMS) * time.Millisecond; atMost == 0 {
		w.soloTurn.RLock()
		defer w.soloTurn.RUnlock()
	} else {
		inv.logger().Warn("the run is in isolation after a worker crash, so this worker takes no other runs", "at_most", atMost)
		w.soloTurn.Lock()
		pollUntil(w.claiming, atMost, func() bool { return !w.hasStartedRuns() })
		go func() {
			pollUntil(w.claiming, atMost, func() bool { return !slices.Contains(w.heldRuns(), inv) })
			w.soloTurn.Unlock()
			w.mu.Lock()
			defer w.mu.Unlock()
			w.soloRuns--
			wake(w.slotFreed)
		}()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	s.isStarted = true
}

func (w *Worker) hasStartedRuns() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.slots {
		if s.isStarted {
			return true
		}
	}
	return false
}

// changeSlot needs the lock.
func (w *Worker) changeSlot(s *slot, runs, loans int) {
	if s == nil {
		return
	}
	if s.runs > 0 && s.loans == 0 {
		w.usedSlots--
	}
	if s.runs, s.loans = s.runs+runs, s.loans+loans; s.runs > 0 && s.loans == 0 {
		w.usedSlots++
	} else {
		w.grantSlots()
	}
}

// freeSlot needs the lock.
func (w *Worker) freeSlot(inv *invocation) {
	w.changeSlot(w.slots[inv], -1, 0)
	delete(w.slots, inv)
}

// lendSlot frees the run's slot until the returned function is called.
func (w *Worker) lendSlot(inv *invocation) func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.slots[inv]
	w.changeSlot(s, 0, 1)
	wake(w.slotFreed)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.changeSlot(s, 0, -1)
	}
}

func (w *Worker) forget(inv *invocation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.freeSlot(inv)
	delete(w.held, inv.claim.Lease)
	if w.latest[inv.claim.Run] == inv {
		delete(w.latest, inv.claim.Run)
	}
	wake(w.slotFreed)
}

func (w *Worker) heldRuns() []*invocation {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Values(w.held))
}

func (w *Worker) heldRun(lease string) *invocation {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.held[lease]
}

func (w *Worker) isIdle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.held)+w.reserved == 0
}

func wake(signal chan struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
