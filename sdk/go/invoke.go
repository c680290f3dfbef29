package flowfabric

// This file calls the task function for one run, or for the runs of a batch. Its functions take the locks they need.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

func (w *Worker) newInvocation(claim *claimedRun) *invocation {
	inv := &invocation{worker: w, task: w.tasks[claim.Task], claim: claim}
	inv.ctx, inv.cancel = context.WithCancelCause(withScope(w.values, scope{inv: inv}))
	if claim.TimeoutMS > 0 {
		inv.timeoutAt = time.Now().Add(time.Duration(min(claim.TimeoutMS, forever.Milliseconds())) * time.Millisecond)
		inv.baseTimeoutAt = inv.timeoutAt
	}
	inv.receiveCancel(claim.CancelRequested)
	return inv
}

// load reads the saved steps and decodes the input. It returns false if that ends the invocation.
func (inv *invocation) load() (input any, ok bool) {
	inv.awaitStragglers(inv.ctx, inv.resources())
	data, err := inv.worker.client.codec.decryptInput(inv.claim.Task, inv.claim.Input)
	if err == nil {
		inv.noteDecrypted(inv.claim.Input)
	}
	if page := inv.claim.History; page != nil {
		known, record := inv.worker.histories.take(inv.claim), inv.history.record // The cache has decrypted steps.
		if page.Complete {
			known, record = *page, inv.record
		}
		inv.update(func() {
			record(known.Steps...)
			inv.history.claimed = page.Last
			if inv.history.takeReceived(); page.Complete { // Only cached steps need to be verified.
				inv.history.received = nil
			}
			inv.history.markSeen(known.Last)
		})
		if !page.Complete {
			inv.refresh()
		}
	}
	if err != nil {
		inv.update(func() { inv.endUndecryptable(err, nil) })
		return nil, false
	}
	inv.warnOfHiddenLimitKeys()
	decode := func() (err error) {
		data = storedJSON(data, inv.claim.InputText, inv.claim.InputBase64)
		input, err = inv.task.decodeInput(inv.worker.client.codec, data)
		if err != nil && inv.claim.ScheduledFor != 0 && len(inv.task.options.Schedules) > 0 && string(data) == "{}" {
			// A declared schedule sends an empty object, whatever the type of the input is.
			input, err = inv.task.decodeInput(inv.worker.client.codec, nil)
		}
		if err != nil {
			return err
		}
		if run, ok := input.(*FailedRun); ok && inv.isFailureHandler() {
			inv.loadFailedRun(run)
		}
		return inv.checkInputFields(data)
	}
	protect(decode, func(err error) {
		inv.update(func() {
			inv.history.markSeen(orZero(inv.claim.History).Last)
			if inv.watch.isLoaded = true; err != nil {
				inv.rejectValue(err, nil)
			}
		})
	})
	return input, inv.ctx.Err() == nil
}

func (inv *invocation) invoke() {
	input, ok := inv.load()
	if !ok {
		return
	}
	client := inv.worker.client
	if len(client.middleware) == 0 {
		inv.callFunction(inv.ctx, input)
		return
	}
	// The function has its own goroutine, so middleware sees an ordinary return even if the run is suspended.
	activity := invocationActivity(inv)
	next := func(ctx context.Context) error {
		inv.callFunction(ctx, input)
		<-inv.ctx.Done()
		inv.mu.Lock()
		defer inv.mu.Unlock()
		if activity.Outcome = inv.outcome; inv.outcome == OutcomeFailed {
			return inv.failure
		}
		return nil
	}
	protect(func() error { return client.observe(inv.ctx, activity, next) }, func(err error) {
		inv.update(func() {
			inv.warnOfIgnoredAdvice(err)
			inv.beginFailure(err)
		})
	})
}

func (inv *invocation) callFunction(ctx context.Context, input any) {
	var result json.RawMessage
	call := func() (err error) {
		result, err = inv.task.call(ctx, input)
		return inv.worker.client.testTx.afterFunction(ctx, err)
	}
	inv.update(func() {
		if inv.outcome == "" {
			inv.root = inv.spawn(call, func(err error) { inv.finish(result, err) })
		}
	})
}

func invokeBatch(claimed []*invocation) {
	var runs []*invocation
	var inputs []any
	for _, inv := range claimed {
		if input, ok := inv.load(); ok {
			runs, inputs = append(runs, inv), append(inputs, input)
		}
	}
	if len(runs) == 0 {
		return
	}
	for _, inv := range runs {
		inv.update(func() { inv.isInBatch = true })
	}
	var results []json.RawMessage
	var errs ItemErrors
	activity := invocationActivity(runs...)
	next := func(ctx context.Context) (err error) {
		activity.Outcome = OutcomeFailed
		results, errs, err = runs[0].task.callBatch(ctx, inputs)
		err = runs[0].worker.client.testTx.afterFunction(ctx, err)
		for _, failure := range errs.Unwrap() {
			describeFailure(failure) // See protect.
		}
		if err = cmp.Or(err, errs.orNil()); err == nil {
			activity.Outcome = OutcomeCompleted
		}
		return err
	}
	protect(func() error { return runs[0].worker.client.observe(batchContext(runs), activity, next) }, func(err error) {
		_, isPanic := err.(*PanicError)
		for i, inv := range runs {
			inv.update(func() {
				if inv.noteFunctionReturned(); errs != nil && !isPanic {
					inv.finish(results[i], errs[i])
				} else {
					inv.sharesFailure = len(runs) > 1
					inv.beginFailure(cmp.Or(err, errors.New("the batch failed")))
				}
			})
		}
	})
}

// batchContext ends when the worker holds none of the runs.
func batchContext(runs []*invocation) context.Context {
	ctx, cancel := context.WithCancelCause(withScope(context.WithoutCancel(runs[0].ctx), scope{inv: runs[0], batch: runs}))
	var ended atomic.Int64
	onEnd := func() {
		if ended.Add(1) == int64(len(runs)) {
			cancel(ErrInterrupted)
		}
	}
	for _, inv := range runs {
		context.AfterFunc(inv.ctx, onEnd)
	}
	return ctx
}

func (inv *invocation) activity(kind ActivityKind) *Activity {
	return &Activity{Kind: kind, Task: inv.claim.Task, RunID: inv.claim.Run, Attempt: inv.claim.Attempt, Tags: inv.claim.Tags}
}

func invocationActivity(runs ...*invocation) *Activity {
	first := runs[0]
	activity := first.activity(ActivityInvocation)
	for _, inv := range runs {
		if trace := inv.claim.Trace; trace != "" && !slices.Contains(activity.TraceParents, trace) {
			activity.TraceParents = append(activity.TraceParents, trace)
		}
	}
	first.mu.Lock()
	defer first.mu.Unlock()
	activity.FollowsWait = first.claim.Retried > 0
	for _, s := range first.history.steps {
		activity.FollowsWait = activity.FollowsWait || s.Kind == "sleep" || s.Kind == "signal"
	}
	return activity
}
