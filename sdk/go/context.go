package flowfabric

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"
)

// scope is what a context knows about its run. It is zero outside a task.
type scope struct {
	inv       *invocation
	attempt   *attempt // nil outside a step
	isCleanup bool
	batch     []*invocation // all runs of a batch
}

type scopeKey struct{}

func scopeOf(ctx context.Context) scope {
	s, _ := ctx.Value(scopeKey{}).(scope)
	return s
}

func withScope(ctx context.Context, s scope) context.Context {
	return context.WithValue(ctx, scopeKey{}, s)
}

func (s scope) codec() codec {
	if s.inv == nil {
		return codec{}
	}
	return s.inv.worker.client.codec
}

func (s scope) checkInRun(name string) error {
	if s.inv == nil {
		return invalid(name, "the context doesn't belong to a run; pass the context of the task function")
	}
	if s.inv.task.batch != nil {
		return invalid(name, "this call is not available in a batch task; use NewTask")
	}
	return nil
}

func (s scope) checkInTask(name string, caller goroutineKind) error {
	if s.attempt != nil || caller == stepGoroutine {
		return invalid(name, "this call is nested in a step; move it to the task function")
	}
	return s.checkInRun(name)
}

// RunInfo describes the run that a context belongs to.
type RunInfo struct {
	ID, Task, Queue, Key string
	Parent               string // the ID of the run that started this one
	Subject              string // of the event that started the run, or from RunOptions
	Tags                 map[string]string
	Attempt              int       // counted from 0
	ScheduledFor         time.Time // set if a schedule created the run
	IdempotencyKey       string    // the same on every attempt; for the effect of a job without steps
	RetriesLeft          int       // 0 in the last attempt
	CreatedAt            time.Time
	// TimeoutAt estimates when the run's Timeout or Deadline ends this invocation, so leave a margin. It is zero if the
	// run has neither. The context has no such deadline, because a context deadline prevents suspension.
	TimeoutAt time.Time
}

// CurrentRun describes the run of a task or step function, or the first run of a batch. Elsewhere it is zero.
func CurrentRun(ctx context.Context) RunInfo {
	inv := scopeOf(ctx).inv
	if inv == nil {
		return RunInfo{}
	}
	c := inv.claim
	return RunInfo{ID: c.Run, Task: c.Task, Queue: c.Queue, Key: c.Key, Parent: c.Parent, Tags: maps.Clone(c.Tags),
		Subject: subjectOf(c.Tags), Attempt: c.Attempt, ScheduledFor: timeOf(c.ScheduledFor), TimeoutAt: inv.baseTimeoutAt,
		IdempotencyKey: c.idempotencyKey(stepID{}), RetriesLeft: c.RetriesLeft, CreatedAt: timeOf(c.CreatedAt)}
}

// StepInfo describes the step that a context belongs to.
type StepInfo struct {
	Name, Key      string
	Attempt        int    // counted from 0
	IdempotencyKey string // the same on every attempt; pass it to APIs that deduplicate requests
	RetriesLeft    int    // 0 in the last attempt
}

// CurrentStep describes the step whose function received ctx. That function may also pass the task's context, but its
// goroutines may not. Outside a step, the result is zero.
func CurrentStep(ctx context.Context) StepInfo {
	s := scopeOf(ctx)
	a := s.attempt
	if a == nil && s.inv != nil {
		a = s.inv.findCallingStep()
	}
	if a == nil {
		return StepInfo{}
	}
	return StepInfo{a.id.Name, a.id.Key, a.number, a.inv.claim.idempotencyKey(a.id), a.retriesLeft()}
}

// findCallingStep takes the lock.
func (inv *invocation) findCallingStep() *attempt {
	if currentGoroutine() != stepGoroutine {
		if _, isLogged := inv.worker.misusedTasks.LoadOrStore(inv.claim.Task, true); !isLogged {
			inv.logger().Warn("CurrentStep was called outside a step's function, so its idempotency key is empty; " +
				"pass the context that the step function receives, or use CurrentRun in a job without steps")
		}
		return nil
	}
	inv.mu.Lock()
	defer inv.mu.Unlock()
	for _, id := range []string{goroutineID(), ""} {
		if i := slices.IndexFunc(inv.calls, func(a *attempt) bool { return a.goroutineID == id }); i >= 0 {
			return inv.calls[i]
		}
	}
	return nil
}

// Logger returns the client's logger with the attributes task, run_id and step. Outside a task it is [slog.Default].
func Logger(ctx context.Context) *slog.Logger {
	switch s := scopeOf(ctx); {
	case s.attempt != nil:
		return s.inv.logger().With("step", s.attempt.id.Name)
	case s.inv != nil && s.inv.worker.config.OmitReplayedLogs:
		return slog.New(replayFilter{s.inv.logger().Handler(), s.inv})
	case s.inv != nil:
		return s.inv.logger()
	}
	return slog.Default()
}

// Cleanup returns a context for work such as releasing a lock. Steps, waits and children that use it never return
// [ErrCancelRequested], and they are not cancelled with ctx. To reverse the effect of a step, use [Undoes] instead.
func Cleanup(ctx context.Context) context.Context {
	s := scopeOf(ctx)
	s.isCleanup = true
	return withScope(context.WithoutCancel(ctx), s)
}

// Unwinding reports whether the invocation is over, for example because the run was suspended. Call it in a deferred
// function to distinguish that case from a return or a panic. Deferred steps don't need this check.
func Unwinding(ctx context.Context) bool {
	inv := scopeOf(ctx).inv
	return inv != nil && inv.ctx.Err() != nil
}
