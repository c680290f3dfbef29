package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Step calls fn at least once and saves its result as JSON. Later invocations of the run return the saved result
// without calling fn, so pass data out of fn only through its result. If fn fails and has no retries left, Step
// returns a [*StepError].
//
// The name and the key identify the step within its run. The options are [WithKey], [WithRetries], [WithBackoff],
// [WithTimeout], [WithLimits], [AtMostOnce], [Undoes] and [UndoesAll].
func Step[T any](ctx context.Context, name string, fn func(context.Context) (T, error), options ...Option) (T, error) {
	var zero T
	o, err := applyOptions(options, "WithRetries", "WithBackoff", "WithTimeout", "WithLimits", "AtMostOnce", "Undoes", "UndoesAll")
	if err == nil && o.isUndo {
		err = checkMayUndo(ctx)
	}
	switch {
	case err != nil:
		return zero, err
	case o.timeout != nil && *o.timeout <= 0:
		return zero, invalid("WithTimeout", "must be positive for a step, but is %v", *o.timeout)
	case o.atMostOnce && o.retries != nil && *o.retries > 0:
		return zero, invalid("WithRetries", "a step with AtMostOnce is never retried; remove one of the two options")
	}
	call := func(ctx context.Context) (json.RawMessage, error) {
		result, err := fn(ctx)
		if err != nil {
			return nil, err
		}
		return encodeResult(ctx, name, result)
	}
	return await[T](ctx, &operation{kind: "step", name: name, keys: []string{o.key}, function: &stepFunction{o, call}})
}

// encodeResult omits what JSON can't hold. Other errors are permanent, because the function has had its effect.
func encodeResult[T any](ctx context.Context, field string, result T) (json.RawMessage, error) {
	if _, isEmpty := any(result).(struct{}); isEmpty {
		return nil, nil
	}
	if name := findNewOneof(reflect.TypeFor[T]()); name != "" {
		Logger(ctx).Warn(oneofWarning, "field", name)
	}
	codec := scopeOf(ctx).codec()
	data, err := codec.encode(field, &result, maxValueBytes)
	if err == nil {
		if reason := describeLostData(data, &result); reason != "" {
			return encodeJSON(omissionMarker(reason))
		}
		return data, nil
	}
	s := salvager{visited: map[pointee]any{}}
	if rest := s.salvage(reflect.ValueOf(&result), "result"); len(s.lost) > 0 {
		Logger(ctx).Warn("parts of the result cannot be stored as JSON and were omitted; return only plain data", "paths", s.lost)
		data, err = codec.encode(field, &rest, maxValueBytes)
	}
	return data, NonRetryable(err)
}

// Do is [Step] for a function without a result.
func Do(ctx context.Context, name string, fn func(context.Context) error, options ...Option) error {
	_, err := Step(ctx, name, withoutResult(fn), options...)
	return err
}

// Now returns the store's time in UTC, which follows the test clock. It is saved as a step, so use [WithKey] in a loop.
func Now(ctx context.Context, name string, options ...Option) (time.Time, error) {
	o, err := applyOptions(options)
	if err != nil {
		return time.Time{}, err
	}
	ms, err := await[int64](ctx, commandOperation("step", name, o.key, &command{Type: "save_step", Clock: true}))
	return timeOf(ms).UTC(), err
}

// Sleep waits for a duration, which counts from the first invocation that reached it. The wait survives restarts.
func Sleep(ctx context.Context, name string, duration time.Duration, options ...Option) error {
	return sleep(ctx, name, &command{Type: "wait", DurationMS: new(max(0, milliseconds(duration)))}, options)
}

// SleepUntil is like [Sleep], but waits until a time on the server's clock.
func SleepUntil(ctx context.Context, name string, until time.Time, options ...Option) error {
	return sleep(ctx, name, &command{Type: "wait", Until: max(1, until.UnixMilli())}, options)
}

func sleep(ctx context.Context, name string, cmd *command, options []Option) error {
	o, err := applyOptions(options)
	if err == nil {
		_, err = await[struct{}](ctx, commandOperation("sleep", name, o.key, cmd))
	}
	return err
}

// Approval waits until a person answers the question, and reports whether it was approved. The answer comes from the
// console, the command line, [Run.Approve] or [Run.Reject]. With [WithTimeout], it can return [ErrTimeout].
// [WithApprovers] restricts who may answer.
func Approval(ctx context.Context, name, question string, options ...Option) (bool, error) {
	answer, err := waitForSignal[any](ctx, name, cmp.Or(question, name), options)
	word := strings.ToLower(strings.TrimSpace(fmt.Sprint(answer)))
	return slices.Contains([]string{"yes", "y", "ok", "true", "approve", "approved"}, word), err
}

// Charge adds to the run's usage of a unit, such as "tokens", and returns the total. If the total exceeds the task's
// Budget, the charge is still recorded and the error is [ErrBudgetExceeded].
func Charge(ctx context.Context, unit string, amount int64, options ...Option) (int64, error) {
	name, scope := "charge "+unit, scopeOf(ctx)
	o, err := applyOptions(options)
	if err = cmp.Or(err, scope.checkInRun(name), checkRange("amount", amount, 0, 1<<53-1)); err != nil {
		return 0, err
	}
	if o.key == "" {
		if currentGoroutine() == userGoroutine {
			return 0, invalid(name, "the order of goroutines can differ between invocations; add WithKey")
		}
		scope.inv.update(func() { o.key = fmt.Sprint("#", scope.inv.output.count(name)) })
	}
	op := commandOperation("step", name, o.key, &command{Type: "charge", Unit: unit, Amount: amount})
	op.isShared, op.isCleanup = true, true
	used, err := await[int64](ctx, op)
	if budget, ok := scope.inv.task.options.Budget[unit]; ok && used > budget {
		err = fmt.Errorf("%w: the run has used %d %s, and its budget is %d", ErrBudgetExceeded, used, unit, budget)
	}
	return used, err
}

// ContinueAsNew restarts the run with new input and no saved steps. The run keeps its ID, key, stream and unread
// signals, and its attached children are cancelled. The steps and children of branches that the task has neither waited
// for nor cancelled finish first.
//
// It returns only if it fails. Otherwise the invocation ends as it does in a suspension, so deferred steps don't run.
func ContinueAsNew(ctx context.Context, input any) error {
	scope, caller := scopeOf(ctx), currentGoroutine()
	data, err := scope.codec().encodeIntact("input", input, maxValueBytes)
	if err = cmp.Or(scope.checkInTask("ContinueAsNew", caller), err); err != nil {
		return err
	}
	if caller != branchGoroutine {
		return invalid("ContinueAsNew", "this call is in a goroutine; move it to the task function")
	}
	inv := scope.inv
	if _, err := inv.task.decodeInput(scope.codec(), data); err != nil {
		return err
	}
	if err := inv.enter(caller); err != nil {
		return err
	}
	if failure := inv.failure; failure != nil {
		inv.mu.Unlock()
		return failure
	}
	cmd := &command{Type: "continue_as_new", Definition: inv.task.hash, input: data}
	cmd.limitBy = inv.task.options.LimitBy
	inv.completeAfterForgottenWork(false, func() { inv.endSuccessfully(OutcomeContinued, cmd) })
	if inv.outcome == "" {
		inv.park() // The branch is resumed only to exit.
	} else {
		inv.mu.Unlock() // Nothing would resume the branch, because it was executing when the invocation ended.
	}
	return inv.enter(caller)
}
