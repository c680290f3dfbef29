package flowfabric

// This file keeps a replay from repeating the submissions, events and signals that a task sends outside its steps.
// The calls are saved just before the run's next step, so a job without steps stores nothing.

import (
	"context"
	"encoding/json"
	"math"
	"regexp"
	"slices"
	"strconv"
	"time"
)

const (
	callRecordName    = "recorded calls"
	maxCallsPerRecord = 500
)

type callResult struct {
	ID         string `json:"id,omitempty"`
	Existed    bool   `json:"existed,omitempty"`
	RequestKey string `json:"request_key,omitempty"`
}

type recordedCall struct {
	Target         string     `json:"target"`
	Key            string     `json:"key,omitempty"`
	Digest         string     `json:"digest"`
	TimelessDigest string     `json:"timeless_digest"`
	After          int        `json:"after"`
	Result         callResult `json:"result"`

	input    json.RawMessage // until it is digested, which a job without steps never needs
	isRepeat bool            // a call and a saved call have been matched
}

type callLog struct {
	savedCalls     map[callIndex][]*recordedCall // nil until the first call
	sendingCalls   int                           // a failure or a release waits for them, so that they are saved
	unsavedCalls   []*recordedCall
	lastCallRecord int // the highest key of a record
}

// A callIndex has a target and one of the other fields.
type callIndex struct {
	target, key, digest string
	after               int // plus one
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
		if call.computeDigests(); call.Key != "" {
			inv.useSavedCall(call, callIndex{target: call.Target, key: call.Key})
		} else {
			inv.useSavedCall(call, callIndex{target: call.Target, digest: call.Digest})
		}
	}
	for _, call := range calls {
		if !call.isRepeat && call.Key == "" {
			inv.useSavedCall(call, callIndex{target: call.Target, digest: call.TimelessDigest, after: call.After + 1})
		}
	}
	for _, call := range calls {
		neighbors := inv.savedCalls[callIndex{target: call.Target, after: call.After + 1}]
		if !call.isRepeat && call.Key == "" && len(neighbors) == 1 && !neighbors[0].isRepeat {
			err := invalid("input", "the call %q has another input than in an earlier invocation of this run, so it may "+
				"be either a repeat or a new call; give the call a Key, or move it into a step", call.Target)
			inv.beginFailure(err)
			return err
		}
		call.isRepeat = call.isRepeat || inv.replay != nil // A check sends nothing.
	}
	return nil
}

func (inv *invocation) useSavedCall(call *recordedCall, index callIndex) {
	for !call.isRepeat && len(inv.savedCalls[index]) > 0 {
		saved := inv.savedCalls[index][0]
		if inv.savedCalls[index] = inv.savedCalls[index][1:]; !saved.isRepeat {
			saved.isRepeat, call.isRepeat, call.Result = true, true, saved.Result
		}
	}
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

// loadCalls indexes the records of earlier invocations.
func (inv *invocation) loadCalls() {
	if inv.savedCalls != nil || inv.claim.History == nil {
		return
	}
	inv.savedCalls = map[callIndex][]*recordedCall{}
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
		{target: c.Target, digest: c.TimelessDigest, after: c.After + 1}}
}

// saveCalls doesn't wait for the result, because the commands of a run take effect in order.
func (inv *invocation) saveCalls() {
	unsaved := inv.unsavedCalls
	for inv.unsavedCalls = nil; len(unsaved) > 0; {
		after, count := unsaved[0].After, 0
		for ; count < min(len(unsaved), maxCallsPerRecord) && unsaved[count].After == after; count++ {
			unsaved[count].computeDigests()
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
		inv.saveCalls()
	}
}

func (c *recordedCall) computeDigests() {
	if c.Digest != "" {
		return
	}
	c.Digest = sha256Hex(string(c.input))[:32]
	c.TimelessDigest, c.input = sha256Hex(blankCurrentTimes(string(c.input), time.Now()))[:32], nil
}

var timeOrNumber = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)?|\d{10,}(\.\d+)?`)

// blankCurrentTimes removes what looks like a reading of the clock, which differs in each invocation.
func blankCurrentTimes(text string, now time.Time) string {
	return timeOrNumber.ReplaceAllStringFunc(text, func(match string) string {
		if number, err := strconv.ParseFloat(match, 64); err == nil {
			for _, perSecond := range []float64{1, 1e3, 1e6, 1e9} {
				if math.Abs(number/perSecond-float64(now.Unix())) <= time.Hour.Seconds() {
					return ""
				}
			}
		} else if at, err := time.Parse("2006-01-02 15:04", match[:10]+" "+match[11:16]); err == nil &&
			now.Sub(at).Abs() <= 24*time.Hour {
			return ""
		}
		return match
	})
}
