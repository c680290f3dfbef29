package flowfabric

// This file has the rules of strict mode. A violation fails the run even if the task ignores the error.

import (
	"cmp"
	"context"
	"strings"
)

const maxStrictLevel = 1

func checkStrictTask(task *wireTask) error {
	if task.Strict == 0 || task.Batch == nil || task.Retries > 0 {
		return nil
	}
	return invalid("Retries", "strict mode requires at least 1 for a batch task, because one item can fail its whole batch")
}

// checkStrictSubmission rejects a submission that each invocation would repeat. It takes the locks that it needs.
func checkStrictSubmission(ctx context.Context, task string, options *SubmitOptions) error {
	s := scopeOf(ctx)
	if s.inv == nil || s.attempt != nil || s.inv.worker.config.Strict == 0 || orZero(options).Key != "" || s.inv.mayBeInStep() {
		return nil
	}
	var err error
	s.inv.update(func() {
		if s.inv.unkeyedTask = cmp.Or(s.inv.unkeyedTask, task); len(s.inv.history.steps) > 0 {
			err = s.inv.checkEarlierSubmissions()
		}
	})
	return err
}

// checkEarlierSubmissions is called before each step, wait or child. A job without those may submit without a key.
func (inv *invocation) checkEarlierSubmissions() error {
	if inv.unkeyedTask == "" {
		return nil
	}
	err := invalid("Key", "strict mode forbids submitting %s outside a step without a key in a run with steps, waits or "+
		"children, because each replay would repeat it; set a Key, or move the submission and all other side effects "+
		"into steps", inv.unkeyedTask)
	inv.beginFailure(err)
	return err
}

// mayBeInStep allows for a step, or a goroutine of a step, that passes the task's context. It takes the lock.
func (inv *invocation) mayBeInStep() bool {
	caller := currentGoroutine()
	inv.mu.Lock()
	defer inv.mu.Unlock()
	return caller == stepGoroutine || caller == userGoroutine && len(inv.calls) > 0
}

// checkStrictInputs takes two different digests. They are comparable if their prefixes name the same encryption key.
func (inv *invocation) checkStrictInputs(name, saved, current string) error {
	prefixOf := func(digest string) string { return digest[:strings.LastIndex(digest, ":")+1] }
	if inv.worker.config.Strict == 0 || prefixOf(saved) != prefixOf(current) {
		return nil
	}
	err := invalid(name, "strict mode forbids changing the inputs of children that have started (child_inputs_changed); "+
		"sort the inputs, or compute them in a step")
	inv.beginFailure(err)
	return err
}
