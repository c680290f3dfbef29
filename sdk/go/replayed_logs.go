package flowfabric

import (
	"context"
	"log/slog"
)

// IsReplaying reports whether the task function is repeating code that it ran before its last wait. It is false in a
// step and outside a task. Use it to filter logs, and never to decide which steps or waits run.
func IsReplaying(ctx context.Context) bool {
	s := scopeOf(ctx)
	return s.inv != nil && s.attempt == nil && s.inv.isReplaying()
}

// isReplaying takes no lock, because a log handler can be called while the lock is held.
func (inv *invocation) isReplaying() bool {
	return inv.claim.ReplaysBefore > 0 && !inv.hasCaughtUp.Load() && currentGoroutine() != stepGoroutine
}

// A replayFilter decides for each record, because a task can keep one logger for its whole invocation.
type replayFilter struct {
	slog.Handler
	inv *invocation
}

func (f replayFilter) Enabled(ctx context.Context, level slog.Level) bool {
	return f.Handler.Enabled(ctx, level) && !f.inv.isReplaying()
}

func (f replayFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return replayFilter{f.Handler.WithAttrs(attrs), f.inv}
}

func (f replayFilter) WithGroup(name string) slog.Handler {
	return replayFilter{f.Handler.WithGroup(name), f.inv}
}
