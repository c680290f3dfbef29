package flowfabric

import (
	"container/list"
	"slices"
	"sync"
)

const (
	stepOverheadBytes = 300
	minCachedBytes    = 16 << 10 // a claim includes a smaller history anyway
	maxCacheBytes     = 16 << 20
)

// step is a step as the server last reported it, together with what this invocation does with it.
type step struct {
	wireStep
	isBusy bool // it is executing, or a command about it has no response yet
	uses   int  // the number of operations that have referred to it

	isApproval bool // the server reports an approval as a signal
}

// isRecord reports whether the SDK saved the step for its own use.
func (s *step) isRecord() bool { return s.Name == cancelRecordName || s.Name == callRecordName }

func (s *step) isUnstarted() bool { return s.State == "" && !s.isBusy }
func (s *step) isWithdrawn() bool { return s.State == "withdrawn" }
func (s *step) isDue() bool       { return (s.State == "" || s.State == "ready") && !s.isBusy }

type history struct {
	steps map[stepID]*step
	seen  int          // every finished step up to this seq is known
	ahead map[int]bool // the known seqs above seen
	bytes int

	callRecords int // how many of the steps are records of calls

	claimed  int            // the highest seq at the claim; a failover that loses those steps loses the lease too
	received []receivedStep // later steps with digests, which the next command has the server verify
}

// step always returns the same pointer for an ID, so that operations see updates.
func (h *history) step(id stepID, kind string) *step {
	if h.steps == nil {
		h.steps, h.ahead = map[stepID]*step{}, map[int]bool{}
	}
	if h.steps[id] == nil {
		h.steps[id] = &step{stepID: id, Kind: kind}
		if id.Name == callRecordName {
			h.callRecords++
		}
	}
	return h.steps[id]
}

// record ignores outdated reports, because responses and events can overtake each other.
func (h *history) record(reports ...wireStep) {
	for _, report := range reports {
		s := h.step(report.stepID, report.Kind)
		if s.Seq != 0 || (report.Seq == 0 && report.Attempts < s.Attempts) {
			continue
		}
		s.wireStep = report
		h.bytes += stepOverheadBytes + len(report.value())
		if report.Error != nil {
			h.bytes += len(report.Error.Message) + len(report.Error.Details)
		}
		if s.Digest != "" && s.Seq > h.claimed {
			h.received = append(h.received, receivedStep{s.stepID, s.Digest, s.Seq})
		}
		if s.Seq > h.seen {
			h.ahead[s.Seq] = true
		}
	}
	h.markSeen(0)
}

// takeReceived returns the steps for a command to verify. In later commands, the newest one stands for the others.
func (h *history) takeReceived() []receivedStep {
	steps := h.received
	if len(steps) > 1 {
		h.received = []receivedStep{slices.MaxFunc(steps, func(a, b receivedStep) int { return a.seq - b.seq })}
	}
	return steps
}

// markSeen takes the last seq of a complete read, because retrying a run leaves gaps in the sequence.
func (h *history) markSeen(seq int) {
	for h.seen = max(h.seen, seq); h.ahead[h.seen+1]; h.seen++ {
		delete(h.ahead, h.seen+1)
	}
}

func (h *history) countKnown() int {
	count := 0
	for _, s := range h.steps {
		if s.State != "" {
			count++
		}
	}
	return count
}

// historyCache has the long histories of recently suspended runs, so that resuming a run transfers only new steps.
type historyCache struct {
	mu    sync.Mutex
	byRun map[string]*list.Element
	order list.List
	bytes int
}

type cachedHistory struct {
	stepPage
	run   string
	bytes int
}

func (c *historyCache) put(claim *claimedRun, h *history) {
	if claim.History == nil || h.bytes < minCachedBytes || h.bytes > maxCacheBytes {
		return
	}
	cached := &cachedHistory{stepPage{ID: claim.History.ID, Last: h.seen}, claim.Run, h.bytes}
	for _, s := range h.steps {
		if s.Seq != 0 && s.Seq <= h.seen {
			cached.Steps = append(cached.Steps, s.wireStep)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byRun == nil {
		c.byRun = map[string]*list.Element{}
	}
	c.remove(c.byRun[claim.Run])
	c.byRun[claim.Run] = c.order.PushBack(cached)
	for c.bytes += cached.bytes; c.bytes > maxCacheBytes; {
		c.remove(c.order.Front())
	}
}

// take removes the run's history, and returns it if it is still valid.
func (c *historyCache) take(claim *claimedRun) stepPage {
	c.mu.Lock()
	defer c.mu.Unlock()
	if page := c.remove(c.byRun[claim.Run]); page.ID == claim.History.ID && page.Last <= claim.History.Last {
		return page
	}
	return stepPage{}
}

func (c *historyCache) remove(element *list.Element) stepPage {
	if element == nil {
		return stepPage{}
	}
	cached := c.order.Remove(element).(*cachedHistory)
	delete(c.byRun, cached.run)
	c.bytes -= cached.bytes
	return cached.stepPage
}
