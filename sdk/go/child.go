package flowfabric

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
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
// Children are matched to inputs by index, so every invocation must pass the same order. Sort the keys of a map.
func (t *Task[In, Out]) RunChildren(ctx context.Context, name string, inputs []In, options ...Option) ([]Out, error) {
	o, err := applyOptions(options, "WithRunOptions", "WithConcurrency")
	if err = cmp.Or(err, checkText("key", o.key, 0, 256)); err != nil {
		return nil, err
	}
	commands := make(map[string]*command, len(inputs))
	op := &operation{kind: "child", name: name, concurrency: o.concurrency}
	op.commandFor = func(s *step) *command { return commands[s.Key] }
	digest := sha256.New()
	for i, input := range inputs {
		op.keys = append(op.keys, childKey(o.key, i))
		if commands[op.keys[i]], err = t.childCommand(ctx, fmt.Sprintf("inputs[%d]", i), input, &o); err != nil {
			return nil, err
		}
		commands[op.keys[i]].Reopens = true
		digest.Write(commands[op.keys[i]].input)
		digest.Write([]byte{'\n'})
	}
	if inv := scopeOf(ctx).inv; inv != nil && len(inputs) > 1 {
		op.inputsDigest = scopeOf(ctx).codec().inputsDigest(inv.claim.Run, digest.Sum(nil))
	}
	if len(inputs) > 0 {
		if err := op.perform(ctx); err != nil {
			return nil, err
		}
	}
	results, errs := make([]Out, len(inputs)), make(ItemErrors, len(inputs))
	for i := range op.outcomes {
		errs[i] = readOutcome(ctx, &op.outcomes[i], &results[i])
	}
	return results, errs.orNil()
}

func (t *Task[In, Out]) childCommand(ctx context.Context, field string, input In, o *callOptions) (*command, error) {
	data, err := scopeOf(ctx).codec().encode(field, &input, maxValueBytes)
	fields, problem := o.run.fields(t.def)
	cmd := &command{Type: "start_child", runFields: fields, Detached: o.detached, input: data, limitBy: t.def.options.LimitBy}
	return cmd, cmp.Or(err, problem)
}

// compareInputsDigest repeats the start of a child if the group's inputs have changed, so that the server adds a warning.
func (inv *invocation) compareInputsDigest(op *operation) error {
	i := slices.IndexFunc(op.steps, func(s *step) bool { return s.InputsDigest != "" })
	if op.inputsDigest != "" && i >= 0 && op.steps[i].InputsDigest != op.inputsDigest {
		inv.post(inv.commandOf(op, op.steps[i]), func(*commandResult) {})
	}
	return nil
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
