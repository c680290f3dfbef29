package flowfabric

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// stragglers tracks the step and task functions that are still executing after their attempts are over.
type stragglers struct {
	count   atomic.Int64 // of stragglers and late results, which are rare
	mu      sync.Mutex
	holders map[string][]*straggler // by resource
	late    sync.Map                // the steps whose results may be missing from a claim that was made just before they were saved
}

type straggler struct {
	since time.Time
	done  chan struct{}
}

// add holds the resources until the returned function is called, or for at most the grace period.
func (s *stragglers) add(resources []string, grace time.Duration, onOverdue func()) func() {
	s.count.Add(1)
	holder := &straggler{time.Now(), make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holders == nil {
		s.holders = map[string][]*straggler{}
	}
	for _, resource := range resources {
		s.holders[resource] = append(s.holders[resource], holder)
	}
	timer := time.AfterFunc(grace, func() {
		onOverdue()
		s.free(resources, holder)
	})
	return func() {
		if timer.Stop() {
			s.free(resources, holder)
		}
	}
}

func (s *stragglers) free(resources []string, holder *straggler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, resource := range resources {
		if s.holders[resource] = remove(s.holders[resource], holder); len(s.holders[resource]) == 0 {
			delete(s.holders, resource)
		}
	}
	close(holder.done)
	s.count.Add(-1)
}

func (s *stragglers) noteLateResult(step string) {
	s.count.Add(1)
	s.late.Store(step, true)
	time.AfterFunc(time.Minute, func() {
		s.late.Delete(step)
		s.count.Add(-1)
	})
}

func (s *stragglers) takeLateResult(step string) bool {
	_, ok := s.late.LoadAndDelete(step)
	return ok
}

// awaitStragglers takes over the place of one straggler for each resource, so that a straggler blocks only one slot of a
// limit. If waiting would use up the run's timeout, it releases the run instead. It takes the lock.
func (inv *invocation) awaitStragglers(ctx context.Context, resources []string) {
	s := &inv.worker.stragglers
	for _, resource := range resources {
		if holder := s.take(resource); holder != nil && !inv.awaitStraggler(ctx, holder) {
			s.putBack(resource, holder)
			return
		}
	}
}

func (inv *invocation) awaitStraggler(ctx context.Context, holder *straggler) (hasReturned bool) {
	for isEnding := false; !isEnding; {
		select {
		case <-holder.done:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(20 * time.Millisecond):
		}
		inv.update(func() {
			if inv.claim.TimeoutMS > 0 && inv.task.batch == nil && !inv.hasCleanedUp && len(runningSteps(inv.pending...)) == 0 {
				inv.release(max(100*time.Millisecond, time.Since(holder.since)/4))
			}
			isEnding = inv.isEnding()
		})
	}
	return false
}

func (s *stragglers) take(resource string) (holder *straggler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if holders := s.holders[resource]; len(holders) > 0 {
		holder = holders[0]
		s.holders[resource] = slices.Delete(holders, 0, 1)
	}
	return holder
}

func (s *stragglers) putBack(resource string, holder *straggler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isClosed(holder.done) {
		s.holders[resource] = append(s.holders[resource], holder)
	}
}
