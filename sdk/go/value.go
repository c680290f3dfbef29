package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"time"
)

const maxExposedNames = 100

// Value names a value of type T that a run exposes. You can read it without a worker, for as long as the run is stored.
type Value[T any] string

// exposure is the last time that an invocation exposed a name outside a step.
type exposure struct{ after, count int }

// Expose sets the value, which can have up to 64 KiB, without blocking. It is not a step, but invoking the function
// again never brings back an older value. A run can expose 100 names.
func (v Value[T]) Expose(ctx context.Context, value T) error {
	name := string(v)
	data, err := scopeOf(ctx).codec().encodeIntact(name, &value, maxMessageValue)
	if err = cmp.Or(err, checkText("name", name, 1, 128)); err != nil {
		return err
	}
	problem := withOutput(ctx, "Expose", true, func(inv *invocation, a *attempt) { err = inv.expose(name, data, a != nil) })
	return cmp.Or(problem, err)
}

func (inv *invocation) expose(name string, data json.RawMessage, isInStep bool) error {
	if inv.output.exposed == nil {
		inv.output.exposed = map[string]exposure{}
	}
	last, isKnown := inv.output.exposed[name]
	if !isKnown && len(inv.output.exposed) == maxExposedNames {
		return invalid(name, "a run can expose at most %d names; combine values in a struct", maxExposedNames)
	}
	cmd := &command{Type: "expose", Name: name, value: data}
	if isInStep {
		cmd.Position = inv.output.count("expose") - 1
	} else {
		if last.after != inv.delivered {
			last = exposure{after: inv.delivered}
		}
		cmd.StartedAfter, cmd.Position = new(last.after), last.count
		last.count++
	}
	inv.output.exposed[name] = last
	if isInStep || inv.delivered >= inv.claim.ExposedAfter {
		inv.post(cmd, inv.warnIfRejected)
	}
	return nil
}

// Get returns the run's latest value, and reports whether the run has exposed one.
func (v Value[T]) Get(ctx context.Context, run AnyRun) (value T, ok bool, err error) {
	ok, _, err = v.read(ctx, run.ref(), 0, &value)
	return value, ok, err
}

// Wait is like [Value.Get], but waits until the run has exposed a first value or has finished.
func (v Value[T]) Wait(ctx context.Context, run AnyRun) (value T, ok bool, err error) {
	err = run.ref().client.poll(ctx, func(wait time.Duration) (isFinished bool, err error) {
		ok, isFinished, err = v.read(ctx, run.ref(), wait, &value)
		return ok || isFinished, err
	})
	return value, ok, err
}

func (v Value[T]) read(ctx context.Context, run *runRef, wait time.Duration, target *T) (ok, isFinished bool, err error) {
	if err := checkText("name", string(v), 1, 128); err != nil {
		return false, false, err
	}
	var response struct {
		Value    json.RawMessage
		Finished bool
	}
	path := "/values/" + url.PathEscape(string(v)) + queryString("wait", durationText(wait))
	if err = run.call(ctx, request{path: path, wait: wait}, &response); err == nil {
		err = run.client.codec.decodeStored(string(v), response.Value, target)
	}
	return response.Value != nil, response.Finished, err
}
