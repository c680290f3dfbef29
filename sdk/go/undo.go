package flowfabric

// This file lets a failure handler read and undo the steps of the failed run.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
)

const (
	handlerSuffix  = ".after_failure"
	minUndoRetries = 30 // that the server grants
)

// Undoes declares that a step of a [Task.AfterFailure] handler reverses these steps or children of the failed run. They
// must have the same key as this step. A retry of the run then executes them again, with new idempotency keys.
//
// If the run has started, the step's function is always called, because a crash can hide that a step has started. It
// must do nothing if there is nothing to undo. If the run never started, the step returns the zero value without a call.
//
// Unless you set [WithRetries] or [WithBackoff], the step gets at least 30 retries, with a backoff of up to 15 minutes.
//
// Without names, it declares that the handler undoes nothing, so that the run can be retried without Force.
func Undoes(names ...string) Option {
	return Option{"Undoes", func(o *callOptions) error {
		o.isUndo, o.undoes = true, append(o.undoes, names...)
		return o.checkUndone("Undoes", names)
	}}
}

// UndoesAll is like [Undoes], but for the steps or children of these names with any key, as in a loop or a group.
func UndoesAll(names ...string) Option {
	return Option{"UndoesAll", func(o *callOptions) error {
		o.isUndo, o.undoesAll = true, append(o.undoesAll, names...)
		return o.checkUndone("UndoesAll", names)
	}}
}

func (o *callOptions) checkUndone(option string, names []string) (err error) {
	if count := len(o.undoes) + len(o.undoesAll); count > 32 {
		return invalid(option, "must name at most 32 steps, but names %d", count)
	}
	for _, name := range names {
		err = cmp.Or(err, checkText(option, name, 1, 128))
	}
	return err
}

// undoesAllField is nil if the command doesn't need the field. Even an empty list makes the command an undo.
func (o *callOptions) undoesAllField() []string {
	if len(o.undoes)+len(o.undoesAll) == 0 {
		return []string{}
	}
	return o.undoesAll
}

// StepResult returns the saved result of a step or child of the failed run. ok is false if the step didn't complete,
// although its effect may still have happened. Pass the context of the [Task.AfterFailure] handler. The only option
// is [WithKey].
func StepResult[T any](ctx context.Context, name string, options ...Option) (result T, ok bool, err error) {
	o, err := applyOptions(options)
	inv := scopeOf(ctx).inv
	if err = cmp.Or(err, checkFailedRun(inv)); err != nil {
		return result, false, err
	}
	s := inv.failedRun.byID[stepID{name, o.key}]
	if s.State != "completed" {
		return result, false, nil
	}
	data, err := inv.worker.client.codec.decryptStep(name, s.value(), nil)
	if err == nil {
		err = inv.worker.client.codec.decode(name, data, &result)
	} else if missingKeyOf(err) != "" {
		inv.update(func() { inv.endUndecryptable(err, nil) })
	}
	return result, err == nil, err
}

// StepKeys returns the keys of the failed run's steps or children with this name, whether or not they completed.
func StepKeys(ctx context.Context, name string) ([]string, error) {
	inv := scopeOf(ctx).inv
	if err := checkFailedRun(inv); err != nil {
		return nil, err
	}
	return slices.Clone(inv.failedRun.keys[name]), nil
}

type failedHistory struct {
	byID map[stepID]wireStep
	keys map[string][]string // by name
	last int
	err  error // why the steps are unavailable
}

func (h *failedHistory) add(page stepPage) {
	h.last = page.Last
	for _, s := range page.Steps {
		h.byID[s.stepID], h.keys[s.Name] = s, append(h.keys[s.Name], s.Key)
	}
}

func checkFailedRun(inv *invocation) error {
	if inv == nil || inv.failedRun == nil {
		return invalid("ctx", "has no failed run; pass the context that the AfterFailure handler receives")
	}
	return NonRetryable(inv.failedRun.err)
}

// loadFailedRun takes the lock if the lease is lost.
func (inv *invocation) loadFailedRun(run *FailedRun) {
	h := &failedHistory{byID: map[stepID]wireStep{}, keys: map[string][]string{}}
	inv.failedRun = h
	if inv.replay != nil {
		stored, err := inv.replay.readRun(run.RunID)
		h.add(orZero(orZero(stored).History))
		h.err = err
		return
	}
	for after, more := 0, true; more && h.err == nil; {
		var page stepPage
		body := marshal(map[string]any{"lease": inv.claim.Lease, "failed_run": true, "after": after})
		h.err = inv.worker.client.call(inv.ctx, request{path: "/v1/worker/steps", body: body, persist: true}, &page)
		h.add(page)
		for _, s := range page.Steps {
			after = max(after, s.Seq)
		}
		more = page.More
	}
	if hasCode(h.err, "lease_lost") {
		inv.update(inv.lose)
	}
}

func (inv *invocation) isFailureHandler() bool {
	return strings.HasSuffix(inv.claim.Task, handlerSuffix)
}

func checkMayUndo(ctx context.Context) error {
	if inv := scopeOf(ctx).inv; inv == nil || inv.failedRun == nil {
		return invalid("Undoes", "this step is not in a failure handler; move it to the task's AfterFailure")
	}
	return nil
}

// declareUndo reports whether the function may be called. It takes the lock.
func (a *attempt) declareUndo() bool {
	fn := a.op.function
	result := a.ask(&command{Type: "start_step", Undoes: fn.undoes, UndoesAll: fn.undoesAllField(), After: a.inv.failedRun.last})
	if !result.Started && result.Step == nil && result.Error == nil {
		// An undone child is still working, or a late result has made the loaded steps outdated.
		a.inv.update(func() { a.inv.release(time.Second) })
	}
	return result.Started
}
