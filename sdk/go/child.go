package flowfabric

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// RunChild starts a run of t as a child of the current run, and waits for its result. If the child doesn't complete,
// the error is a [*StepError]. The options are [WithKey] and [WithRunOptions].
func (t *Task[In, Out]) RunChild(ctx context.Context, name string, input In, options ...Option) (result Out, err error) {
	o, err := applyOptions(options, "WithRunOptions")
	cmd, problem := t.childCommand(ctx, "input", input, &o)
	if err = cmp.Or(err, problem); err != nil {
		return result, err
	}
	return await[Out](ctx, commandOperation("child", name, o.key, cmd))
}

// Child is a child run that has started.
type Child[Out any] struct {
	ID string

	step       stepID
	isDetached bool
}

// StartChild starts a child run without waiting for it. Unless the child is [Detached], it is cancelled when its
// parent finishes. The other options are [WithKey] and [WithRunOptions].
func (t *Task[In, Out]) StartChild(ctx context.Context, name string, input In, options ...Option) (*Child[Out], error) {
	o, err := applyOptions(options, "WithRunOptions", "Detached")
	cmd, problem := t.childCommand(ctx, "input", input, &o)
	if err = cmp.Or(err, problem); err != nil {
		return nil, err
	}
	op := commandOperation("child", name, o.key, cmd)
	op.isUnordered, op.isShared = true, true
	if err := op.perform(ctx); err != nil {
		return nil, err
	}
	return &Child[Out]{op.outcomes[0].Child, stepID{name, o.key}, o.detached}, nil
}

// Result waits for the child. If the child doesn't complete, the error is a [*StepError].
func (c *Child[Out]) Result(ctx context.Context) (result Out, err error) {
	if c.isDetached {
		return result, invalid(c.step.Name, "the child is detached; use Task.Find with its ID in a step")
	}
	op := commandOperation("child", c.step.Name, c.step.Key, &command{Type: "start_child"})
	op.isShared = true
	return await[Out](ctx, op)
}

// RunChildren runs a child for each input, waits for all of them and returns their results in order. If some don't
// complete, it returns the other results together with [ItemErrors]. The options are [WithKey], [WithRunOptions] and
// [WithConcurrency].
//
// A replay matches the started children to their inputs, so the order may differ between invocations. If the list then
// omits a started child, RunChildren still waits for that child and returns its error. If a new input replaces a started
// one, the run fails. An input that only gains or loses fields keeps its child. If a replay skips the call, the run waits
// for the started children before it completes, and fails if one of them fails.
func (t *Task[In, Out]) RunChildren(ctx context.Context, name string, inputs []In, options ...Option) ([]Out, error) {
	o, err := applyOptions(options, "WithRunOptions", "WithConcurrency")
	if err = cmp.Or(err, checkText("name", name, 1, 128), checkText("key", o.key, 0, 256)); err != nil {
		return nil, err
	}
	group, scope := &childGroup{name: name, scope: o.key, items: make([]*command, len(inputs))}, scopeOf(ctx)
	for i, input := range inputs {
		if group.items[i], err = t.childCommand(ctx, fmt.Sprintf("inputs[%d]", i), input, &o); err != nil {
			return nil, err
		}
		group.items[i].Reopens = true
	}
	if err := scope.checkInTask(name, currentGoroutine()); err != nil {
		return nil, err
	}
	if err := scope.inv.matchChildren(ctx, group); err != nil {
		return nil, err
	}
	op := &operation{kind: "child", name: name, keys: group.orderedKeys(), concurrency: o.concurrency, inputsDigest: group.digest}
	op.commandFor = func(s *step) *command { return group.commands[s.Key] }
	if len(op.keys) > 0 {
		if err := op.perform(ctx); err != nil {
			return nil, err
		}
	}
	outcomes := make(map[string]*wireStep, len(op.outcomes))
	for i := range op.outcomes {
		outcomes[op.outcomes[i].Key] = &op.outcomes[i]
	}
	results, errs := make([]Out, len(inputs)), make(ItemErrors, len(inputs))
	for i, key := range group.keys {
		if i < len(inputs) {
			errs[i] = readOutcome(ctx, outcomes[key], &results[i])
		} else if outcomes[key].State != "completed" {
			err = errors.Join(err, readOutcome(ctx, outcomes[key], nil))
		}
	}
	if err != nil {
		return results, errors.Join(err, errs.orNil())
	}
	return results, errs.orNil()
}

func (t *Task[In, Out]) childCommand(ctx context.Context, field string, input In, o *callOptions) (*command, error) {
	data, err := scopeOf(ctx).codec().encodeIntact(field, &input, maxValueBytes)
	fields, problem := o.run.fields(t.def)
	cmd := &command{Type: "start_child", runFields: fields, Detached: o.detached, input: data, limitBy: t.def.options.LimitBy}
	return cmd, cmp.Or(err, problem)
}

// confirmFailures reports whether the outcomes of a group are final, and otherwise asks the server to make them so. If
// a child has been retried, the run is released, so that the next invocation waits for that child.
func (inv *invocation) confirmFailures(op *operation) bool {
	failed := filter(op.steps, func(s *step) bool { return s.Unconfirmed })
	if len(failed) == 0 || op.err != nil || op.record != nil || inv.replay != nil {
		return true
	}
	cmd := &command{Type: "confirm_failures"}
	for _, s := range failed {
		cmd.Steps = append(cmd.Steps, s.stepID)
	}
	inv.revisions++
	inv.post(cmd, func(result *commandResult) {
		inv.revisions--
		for _, s := range failed {
			s.Unconfirmed = !result.Confirmed
		}
		if result.Error != nil {
			inv.release(releaseDelay)
		} else if !result.Confirmed {
			inv.release(0)
		}
	})
	return false
}

// childKey must match the other SDKs byte for byte, and encoding/json escapes more characters than they do.
func childKey(scope string, index int) string {
	if scope == "" {
		return strconv.Itoa(index)
	}
	var escaped strings.Builder
	for _, r := range scope {
		if r < ' ' || r == '"' || r == '\\' {
			quoted := marshal(string(r))
			escaped.Write(quoted[1 : len(quoted)-1])
		} else {
			escaped.WriteRune(r)
		}
	}
	key := fmt.Sprintf(`["%s","%d"]`, escaped.String(), index)
	if len(key) > 256 {
		return sha256Hex(key)
	}
	return key
}
