package flowfabric

import (
	"context"
	"runtime"
	"slices"
	"time"
)

// A branch is a goroutine that executes the task function, or a function passed to Go. Only one branch of an invocation
// executes at a time, so every invocation interleaves them in the same way.
type branch struct {
	main          func()    // nil once the goroutine has started
	wake          chan bool // false makes the goroutine exit
	finishedAs    int       // its place among the finished branches, or zero
	followsCancel bool      // it has received a cancellation request, directly or through another branch
	cutOffsSeen   int       // how many cut-offs preceded its start or its last wait for another branch
	isAwaited     bool
	hasLostRace   bool     // Select returned another branch
	hasWaited     bool     // it has opened a sleep or a wait for a message while the task function was executing, or it loops
	hasTimedOut   bool     // it has returned the timeout of a wait
	timeoutsSeen  int      // the invocation's timeouts when the task function started it or its ancestor
	lateSleeps    []string // the names of its sleeps since the task function returned

	parent        *branch // nil for the task function
	ctx           context.Context
	lastOperation *operation
	err           error // set if the branch is in failedBranches
}

// A join is a branch that waits for the first of some other branches.
type join struct {
	ctx     context.Context
	waiter  *branch
	targets []*branch
}

// spawn adds a branch, which starts once the current one waits. onReturn is called with the lock held.
func (inv *invocation) spawn(fn func() error, onReturn func(error)) *branch {
	b := &branch{wake: make(chan bool, 1), followsCancel: inv.current != nil && inv.current.followsCancel}
	b.parent, b.cutOffsSeen = inv.current, len(inv.cutOffs)
	if b.timeoutsSeen = inv.timeouts; b.parent != nil && b.parent != inv.root && !b.parent.isAwaited {
		b.timeoutsSeen = b.parent.timeoutsSeen
	}
	b.main = func() {
		protect(fn, func(err error) {
			inv.update(func() {
				inv.noteFunctionReturned()
				if inv.outcome == "" {
					inv.finishBranch(b)
					onReturn(err)
				} else if panicked, ok := err.(*PanicError); ok && !isGoexitInOnce(panicked) {
					inv.logger().Error("panic after the invocation ended", "error", err, "stack", panicked.Stack)
				}
			})
		})
	}
	inv.branches = append(inv.branches, b)
	inv.runnable = append(inv.runnable, b)
	return b
}

// isGoexitInOnce recognizes the panic into which sync.OnceFunc and its variants turn a suspension.
func isGoexitInOnce(panicked *PanicError) bool {
	return panicked.Value == new(runtime.PanicNilError).Error()
}

func (inv *invocation) finishBranch(b *branch) {
	inv.finishedBranches++
	b.finishedAs = inv.finishedBranches
	inv.branches = remove(inv.branches, b)
	inv.resumeJoins(func(j *join) bool { return slices.Contains(j.targets, b) })
}

func (inv *invocation) waitersOf(b *branch) (waiters []*branch) {
	for _, j := range inv.joins {
		if slices.Contains(j.targets, b) {
			waiters = append(waiters, j.waiter)
		}
	}
	return waiters
}

func (inv *invocation) resumeJoins(isOver func(*join) bool) {
	inv.joins = slices.DeleteFunc(inv.joins, func(j *join) bool {
		if !isOver(j) {
			return false
		}
		inv.runnable = append(inv.runnable, j.waiter)
		return true
	})
}

// resumeBranch lets the next runnable branch execute, unless one is executing.
func (inv *invocation) resumeBranch() {
	if inv.current != nil || len(inv.runnable) == 0 {
		return
	}
	b := inv.runnable[0]
	inv.current, inv.runnable, inv.activeAt = b, inv.runnable[1:], time.Now()
	if b.main == nil {
		b.wake <- inv.outcome == ""
		return
	}
	go markBranch(b.main)
	b.main = nil
}

// park releases the lock, and blocks the current branch until it is resumed.
func (inv *invocation) park() {
	b := inv.current
	inv.current = nil
	inv.advance()
	inv.mu.Unlock()
	if !<-b.wake {
		runtime.Goexit()
	}
}

// unwindBranches makes the branches exit one at a time, youngest first, because their deferred functions may share data.
func (inv *invocation) unwindBranches() {
	inv.runnable, inv.joins = nil, nil
	for _, b := range slices.Backward(inv.branches) {
		if b != inv.current && b.main == nil {
			inv.runnable = append(inv.runnable, b)
		}
	}
}

// enter takes the lock for a call from task code. If the invocation is over, it returns an error or never returns.
func (inv *invocation) enter(caller goroutineKind) error {
	inv.mu.Lock()
	outcome := inv.outcome
	if outcome == "" {
		return nil
	}
	inv.mu.Unlock()
	if caller == userGoroutine && inv.replay != nil {
		select {} // See stopReplay.
	}
	if caller == userGoroutine && outcome == OutcomeSuspended {
		inv.logger().Warn("a goroutine was stopped because its run is suspended; start it with flowfabric.Go")
		runtime.Goexit()
	}
	if caller == branchGoroutine {
		inv.cancel(ErrInterrupted) // A function without steps may have been spared until now.
		runtime.Goexit()
	}
	// The task function may be waiting for this goroutine, and would take its exit for a success.
	return ErrInterrupted
}

// awaitFirst blocks the current branch, and returns the index of the target that finished first.
func (inv *invocation) awaitFirst(ctx context.Context, targets []*branch) (int, error) {
	defer inv.advanceWhenDone(ctx)()
	for {
		if err := inv.enter(branchGoroutine); err != nil {
			return -1, err
		}
		inv.current.cutOffsSeen = len(inv.cutOffs)
		first := -1
		for i, b := range targets {
			b.isAwaited = true
			if b.finishedAs != 0 && (first < 0 || b.finishedAs < targets[first].finishedAs) {
				first = i
			}
		}
		if first >= 0 {
			for i, b := range targets {
				b.hasLostRace = i != first
			}
			if targets[first].hasTimedOut && inv.current == inv.root {
				inv.timeouts++
			}
			inv.hasLosers = inv.hasLosers || len(targets) > 1
			inv.unreadWaits = remove(inv.unreadWaits, targets[first].lastOperation)
			inv.current.followsCancel = inv.current.followsCancel || targets[first].followsCancel
			inv.mu.Unlock()
			return first, nil
		}
		if err := ctx.Err(); err != nil {
			inv.mu.Unlock()
			return -1, err
		}
		inv.joins = append(inv.joins, &join{ctx, inv.current, targets})
		inv.park()
	}
}

func (inv *invocation) advanceWhenDone(ctx context.Context) (stop func() bool) {
	if done := ctx.Done(); done == nil || done == inv.ctx.Done() {
		return func() bool { return false }
	}
	return context.AfterFunc(ctx, inv.notify)
}

func remove[T comparable](items []T, item T) []T {
	if i := slices.Index(items, item); i >= 0 {
		return slices.Delete(items, i, i+1)
	}
	return items
}
