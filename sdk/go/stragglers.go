package flowfabric

import (
	"context"
	"slices"
	"sync"
	"time"
)

// stragglers tracks the step functions that are still executing after their attempts have ended.
type stragglers struct {
	mu      sync.Mutex
	holders map[string][]chan struct{} // by resource
	late    sync.Map                   // the steps whose results may be missing from a claim that was made just before they were saved
}

// add holds the resources until the returned function is called, or for at most the grace period.
func (s *stragglers) add(resources []string, grace time.Duration, onOverdue func()) func() {
	done := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holders == nil {
		s.holders = map[string][]chan struct{}{}
	}
	for _, resource := range resources {
		s.holders[resource] = append(s.holders[resource], done)
	}
	timer := time.AfterFunc(grace, func() {
		onOverdue()
		s.free(resources, done)
	})
	return func() {
		if timer.Stop() {
			s.free(resources, done)
		}
	}
}

func (s *stragglers) free(resources []string, done chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, resource := range resources {
		if s.holders[resource] = remove(s.holders[resource], done); len(s.holders[resource]) == 0 {
			delete(s.holders, resource)
		}
	}
	close(done)
}

func (s *stragglers) noteLateResult(step string) {
	s.late.Store(step, true)
	time.AfterFunc(time.Minute, func() { s.late.Delete(step) })
}

func (s *stragglers) takeLateResult(step string) bool {
	_, ok := s.late.LoadAndDelete(step)
	return ok
}

// wait takes over the place of one straggler for each resource, so that a straggler blocks only one slot of a limit.
func (s *stragglers) wait(ctx context.Context, resources []string) {
	for _, resource := range resources {
		done := s.take(resource)
		if done == nil {
			continue
		}
		select {
		case <-done:
		case <-ctx.Done():
			s.putBack(resource, done)
		}
	}
}

func (s *stragglers) take(resource string) (done chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if holders := s.holders[resource]; len(holders) > 0 {
		done = holders[0]
		s.holders[resource] = slices.Delete(holders, 0, 1)
	}
	return done
}

func (s *stragglers) putBack(resource string, done chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isClosed(done) {
		s.holders[resource] = append(s.holders[resource], done)
	}
}
