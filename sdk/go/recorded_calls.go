package flowfabric

// This file keeps a replay from repeating the submissions, events and signals that a task sends outside its steps.
// The calls are saved just before the run's next step, so a job without steps stores nothing.

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	callRecordName    = "recorded calls"
	maxCallsPerRecord = 500
	maxFieldsPerCall  = 64
)

type callResult struct {
	ID         string `json:"id,omitempty"`
	Existed    bool   `json:"existed,omitempty"`
	RequestKey string `json:"request_key,omitempty"`
	NotFound   bool   `json:"not_found,omitempty"` // of a lookup
}

type recordedCall struct {
	Target         string      `json:"target"`
	Key            string      `json:"key,omitempty"`
	Digest         string      `json:"digest"`
	TimelessDigest string      `json:"timeless_digest"`
	Fields         inputFields `json:"fields,omitempty"`
	After          int         `json:"after"`
	Result         callResult  `json:"result"`

	input    json.RawMessage // until it is digested, which a job without steps never needs
	isRepeat bool            // a call and a saved call have been matched
	failure  error           // of the run that the call returned, or of a lookup that found none
}

type callLog struct {
	savedCalls       map[callIndex][]*recordedCall // nil until the first call
	identifyingPaths map[callIndex]map[string]bool // a cache
	sendingCalls     int                           // a failure or a release waits for them, so that they are saved
	unsavedCalls     []*recordedCall
	lastCallRecord   int // the highest key of a record
}

// A callIndex has a target and at most one of the other fields.
type callIndex struct {
	target, key, digest, timelessDigest string
	after                               int // plus one
}

// A callRecorder serves one call of the client. Its zero value records nothing.
type callRecorder struct{ inv *invocation }

// recorderFor allows for a step, or a goroutine of a step, that passes the task's context. Close the recorder when the
// call is over. Both functions take the lock.
func recorderFor(ctx context.Context) callRecorder {
	s := scopeOf(ctx)
	if s.inv == nil || s.attempt != nil || s.inv.task.batch != nil {
		return callRecorder{}
	}
	caller := currentGoroutine()
	s.inv.mu.Lock()
	defer s.inv.mu.Unlock()
	if caller == stepGoroutine || caller == userGoroutine && len(s.inv.calls) > 0 {
		return callRecorder{}
	}
	s.inv.sendingCalls++
	return callRecorder{s.inv}
}

func (r callRecorder) close() {
	if r.inv != nil {
		r.inv.update(func() { r.inv.sendingCalls-- })
	}
}

func newCall(target, key string, input any) *recordedCall {
	data, _ := encodeJSON(input) // The caller reports the error.
	return &recordedCall{Target: target, Key: key, input: data}
}

// match marks the calls that an earlier invocation has made, and gives them their results. It takes the lock.
func (r callRecorder) match(calls ...*recordedCall) error {
	inv := r.inv
	inv.mu.Lock()
	defer inv.mu.Unlock()
	inv.loadCalls()
	for _, call := range calls {
		call.After = inv.delivered
		if inv.savedCalls == nil {
			continue
		}
		if call.computeDigests(inv.claim); call.Key != "" {
			inv.useSavedCall(call, callIndex{target: call.Target, key: call.Key}, nil)
		} else {
			inv.useSavedCall(call, callIndex{target: call.Target, digest: call.Digest}, nil)
		}
	}
	// Each rule is applied to all calls before the next, looser one.
	unkeyed := filter(calls, func(call *recordedCall) bool { return call.Key == "" && inv.savedCalls != nil })
	for _, call := range unkeyed {
		inv.useSavedCall(call, callIndex{target: call.Target, timelessDigest: call.TimelessDigest}, nil)
	}
	for _, call := range unkeyed {
		inv.useSavedCall(call, callIndex{target: call.Target}, call.Fields.differsOnlyInPaths)
	}
	for _, call := range unkeyed {
		if similar := inv.similarCall(call); similar != nil && inv.claim.Lenient {
			call.repeat(similar)
		} else if similar != nil {
			err := invalid("input", "the call %q has another input than in an earlier invocation of this run, so it may "+
				"be either a repeat or a new call; give the call a Key, or move it into a step", call.Target)
			inv.beginFailure(err)
			return err
		}
	}
	for _, call := range calls {
		call.isRepeat = call.isRepeat || inv.replay != nil // A check sends nothing.
	}
	return nil
}

// useSavedCall takes the first unused record of the index. isEligible may be nil.
func (inv *invocation) useSavedCall(call *recordedCall, index callIndex, isEligible func(inputFields) bool) {
	for !call.isRepeat && len(inv.savedCalls[index]) > 0 && inv.savedCalls[index][0].isRepeat {
		inv.savedCalls[index] = inv.savedCalls[index][1:]
	}
	for _, saved := range inv.savedCalls[index] {
		if call.isRepeat {
			return
		}
		if !saved.isRepeat && (isEligible == nil || isEligible(saved.Fields)) {
			call.repeat(saved)
		}
	}
}

func (c *recordedCall) repeat(saved *recordedCall) {
	saved.isRepeat, c.isRepeat, c.Result = true, true, saved.Result
}

// similarCall returns an unused record at the position of an unmatched call, if the call may be a changed form of it.
// Only the fields that tell the records apart count, so a lone record is similar to every call.
func (inv *invocation) similarCall(call *recordedCall) *recordedCall {
	index := callIndex{target: call.Target, after: call.After + 1}
	if call.isRepeat {
		return nil
	}
	for _, saved := range inv.savedCalls[index] {
		if saved.isRepeat {
			continue
		}
		if inv.identifyingPaths[index] == nil {
			inv.identifyingPaths[index] = differingPaths(inv.savedCalls[index])
		}
		if call.Fields.agreesInHalfOf(inv.identifyingPaths[index], saved.Fields) {
			return saved
		}
	}
	return nil
}

func differingPaths(calls []*recordedCall) map[string]bool {
	paths, first := map[string]bool{}, calls[0].Fields
	for _, call := range calls[1:] {
		for _, fields := range []inputFields{first, call.Fields} {
			for path := range fields {
				if first[path] != call.Fields[path] {
					paths[path] = true
				}
			}
		}
	}
	return paths
}

// remember takes the lock.
func (r callRecorder) remember(call *recordedCall, result callResult) {
	if call != nil {
		r.inv.mu.Lock()
		defer r.inv.mu.Unlock()
		call.Result, r.inv.unsavedCalls = result, append(r.inv.unsavedCalls, call)
	}
}

// sendOnce calls send unless an earlier invocation of the context's run has made this call.
func sendOnce(ctx context.Context, target, key string, input any, send func() (callResult, error)) (callResult, error) {
	recorder := recorderFor(ctx)
	defer recorder.close()
	if recorder.inv == nil {
		return send()
	}
	call := newCall(target, key, input)
	if err := recorder.match(call); err != nil || call.isRepeat {
		return call.Result, err
	}
	result, err := send()
	if err == nil {
		recorder.remember(call, result)
	}
	return result, err
}

// findOnce makes a replay find the same run, or none, although a newer run may have the key by then.
func findOnce(ctx context.Context, task, keyOrID string, find func() (string, error)) (string, error) {
	recorder := recorderFor(ctx)
	defer recorder.close()
	if recorder.inv == nil || keyOrID == "" {
		return find()
	}
	call := newCall("find "+task, keyOrID, nil)
	switch err := recorder.match(call); {
	case err != nil || call.Result.ID != "":
		return call.Result.ID, err
	case call.Result.NotFound:
		return "", &Error{Code: "execution_not_found", Message: "no run has the key or ID " + strconv.Quote(keyOrID)}
	}
	id, err := find()
	if call.failure = err; err == nil || errors.Is(err, ErrNotFound) {
		recorder.remember(call, callResult{ID: id, NotFound: err != nil})
	}
	return id, err
}

// noteRunFailure is called when task code learns that a run has not completed. It takes the lock.
func noteRunFailure(ctx context.Context, failure *RunError) {
	if inv := scopeOf(ctx).inv; inv != nil {
		inv.mu.Lock()
		defer inv.mu.Unlock()
		for _, call := range inv.unsavedCalls {
			if call.Result.ID == failure.RunID {
				call.failure = failure
			}
		}
	}
}

// loadCalls indexes the records of earlier invocations.
func (inv *invocation) loadCalls() {
	if inv.savedCalls != nil || inv.claim.History == nil {
		return
	}
	inv.savedCalls, inv.identifyingPaths = map[callIndex][]*recordedCall{}, map[callIndex]map[string]bool{}
	var records []*step
	for _, s := range inv.history.steps {
		if s.Name == callRecordName {
			number, _ := strconv.Atoi(s.Key)
			records, inv.lastCallRecord = append(records, s), max(inv.lastCallRecord, number)
		}
	}
	slices.SortFunc(records, func(a, b *step) int { return a.Seq - b.Seq })
	for _, record := range records {
		var calls []*recordedCall
		_ = json.Unmarshal(record.value(), &calls) // Another SDK's results may have another form.
		for _, call := range calls {
			for _, index := range call.indexes() {
				inv.savedCalls[index] = append(inv.savedCalls[index], call)
			}
		}
	}
}

func (c *recordedCall) indexes() []callIndex {
	if c.Key != "" {
		return []callIndex{{target: c.Target, key: c.Key}}
	}
	return []callIndex{{target: c.Target, digest: c.Digest}, {target: c.Target, after: c.After + 1},
		{target: c.Target, timelessDigest: c.TimelessDigest}, {target: c.Target}}
}

// saveCalls doesn't wait for the result, because the commands of a run take effect in order.
func (inv *invocation) saveCalls() {
	unsaved := inv.unsavedCalls
	for inv.unsavedCalls = nil; len(unsaved) > 0; {
		after, count := unsaved[0].After, 0
		for ; count < min(len(unsaved), maxCallsPerRecord) && unsaved[count].After == after; count++ {
			unsaved[count].computeDigests(inv.claim)
		}
		inv.lastCallRecord++
		id := stepID{callRecordName, strconv.Itoa(inv.lastCallRecord)}
		inv.outstanding++
		inv.post(&command{Type: "save_step", stepID: id, StartedAfter: &after, value: marshal(unsaved[:count])},
			func(result *commandResult) {
				inv.outstanding--
				inv.warnIfRejected(result)
			})
		unsaved = unsaved[count:]
	}
}

// saveCallsBeforeEnding skips an ending after which the task function is not replayed from saved steps.
func (inv *invocation) saveCallsBeforeEnding(outcome Outcome) {
	if len(inv.unsavedCalls) > 0 && outcome != OutcomeCompleted && outcome != OutcomeContinued && len(inv.history.steps) > 0 {
		if outcome == OutcomeFailed && inv.failure != nil {
			inv.unsavedCalls = slices.DeleteFunc(inv.unsavedCalls, inv.failsBecauseOf)
		}
		inv.saveCalls()
	}
}

// failsBecauseOf reports whether the call's outcome has failed the attempt, so that a retry must make the call again.
func (inv *invocation) failsBecauseOf(call *recordedCall) bool {
	return call.failure != nil &&
		(errors.Is(inv.failure, call.failure) || strings.Contains(inv.failure.Error(), call.failure.Error()))
}

func (c *recordedCall) computeDigests(claim *claimedRun) {
	if c.Digest != "" {
		return
	}
	createdAt := time.UnixMilli(claim.CreatedAt)
	c.Digest, c.TimelessDigest = sha256Hex(string(c.input))[:32], sha256Hex(blankTimes(string(c.input), createdAt))[:32]
	if c.Key == "" {
		leaves := fieldsOfInput(c.input)
		c.Fields = inputFields{}
		for _, path := range slices.Sorted(maps.Keys(leaves))[:min(len(leaves), maxFieldsPerCall)] {
			c.Fields[path] = sha256Hex(blankTimes(leaves[path], createdAt))[:8]
		}
	}
	c.input = nil
}
