package flowfabric

// This file has the messages of doc/reference/worker-protocol.md.

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strconv"
	"time"
)

const (
	protocolVersion = 2
	longPoll        = 20 * time.Second
)

type stepID struct {
	Name string `json:"name,omitempty"`
	Key  string `json:"key,omitempty"`
}

type wireError struct {
	Type     string          `json:"type,omitempty"`
	Message  string          `json:"message"`
	Details  json.RawMessage `json:"details,omitempty"`
	Original *wireError      `json:"original,omitempty"`
}

type wireStep struct {
	stepID
	Kind         string          `json:"kind"`
	State        string          `json:"state"` // empty until the server knows the step
	Seq          int             `json:"seq"`   // zero until the step has finished
	Attempts     int             `json:"attempts"`
	Subject      string          `json:"subject"` // of an open wait for an event
	InputsDigest string          `json:"inputs_digest"`
	Digest       string          `json:"digest"` // of an outcome that may hold messages
	Signal       string          `json:"signal"` // that Receive took
	Request      string          `json:"request"`
	Unconfirmed  bool            `json:"unconfirmed"` // a retry of this failed child can still reopen the step
	Child        string          `json:"child"`
	Error        *wireError      `json:"error"`
	Value        json.RawMessage `json:"value"`
	ValueText    json.RawMessage `json:"value_text"`
	ValueBase64  json.RawMessage `json:"value_base64"`
	ValueTypes   json.RawMessage `json:"value_types"`
}

func (s *wireStep) value() json.RawMessage { return storedJSON(s.Value, s.ValueText, s.ValueBase64) }

type stepPage struct {
	ID       string     `json:"id"`
	Last     int        `json:"last"`
	Steps    []wireStep `json:"steps"`
	Complete bool       `json:"complete"`
	More     bool       `json:"more"`
}

type claimRequest struct {
	Worker    string   `json:"worker,omitempty"`
	RequestID string   `json:"request_id"`
	Max       int      `json:"max"`
	WaitMS    int64    `json:"wait_ms,omitempty"`
	LeaseMS   int64    `json:"lease_ms"`
	Queues    []string `json:"queues"`
	Tasks     []string `json:"tasks"`
	Idle      bool     `json:"idle"`
}

type claimedRun struct {
	Run               string            `json:"run"`
	Lease             string            `json:"lease"`
	Task              string            `json:"task"`
	Queue             string            `json:"queue"`
	Key               string            `json:"key"`
	Tags              map[string]string `json:"tags"`
	Input             json.RawMessage   `json:"input"`
	InputText         json.RawMessage   `json:"input_text"`
	InputBase64       json.RawMessage   `json:"input_base64"`
	Attempt           int               `json:"attempt"`
	Limits            []string          `json:"limits"`
	Retried           int               `json:"retried"`
	CreatedAt         int64             `json:"created_at"`
	Retries           int               `json:"retries"`
	RetriesLeft       int               `json:"retries_left"`
	ReplaysBefore     int               `json:"replays_before"`
	ScheduledFor      int64             `json:"scheduled_for"`
	Trace             string            `json:"trace"`
	Parent            string            `json:"parent"`
	Batch             json.RawMessage   `json:"batch"`
	Emitted           int               `json:"emitted"`
	ExposedAfter      int               `json:"exposed_after"`
	IdempotencyPrefix string            `json:"idempotency_prefix"`
	CancelRequested   string            `json:"cancel_requested"`
	AloneMS           int64             `json:"alone_ms"`
	History           *stepPage         `json:"history"`
	TimeoutMS         int64             `json:"timeout_ms"`
	Definition        string            `json:"definition"`
	CurrentDefinition string            `json:"current_definition"`
	FromEvent         bool              `json:"from_event"`
	Lenient           bool              `json:"lenient"` // a worker of protocol 1 has saved steps under its looser rules
	Redone            []redoneStep      `json:"redone"`
}

// A redoneStep was undone before the run was retried, so it needs a new idempotency key.
type redoneStep struct {
	stepID
	AllKeys           bool   `json:"all_keys"` // precedes the entries for single keys, which override it
	IdempotencyPrefix string `json:"idempotency_prefix"`
}

func (c *claimedRun) idempotencyKey(id stepID) string {
	prefix := c.IdempotencyPrefix
	for _, redone := range c.Redone {
		if redone.stepID == id || redone.AllKeys && redone.Name == id.Name {
			prefix = redone.IdempotencyPrefix
		}
	}
	return sha256Hex(prefix + id.Name + "\n" + id.Key)[:32]
}

type runningStep struct {
	stepID
	Lease        string `json:"lease,omitempty"`
	Attempt      int    `json:"attempt"`
	TookMS       int64  `json:"took_ms"`
	StartedAfter int    `json:"started_after"`
}

type receivedStep struct {
	stepID
	Digest string `json:"digest"`
	seq    int
}

type openOperation struct {
	stepID
	Ordinal  int      `json:"ordinal"`
	Children []string `json:"children,omitempty"`
}

// runFields are the fields that a submission and a child run have in common.
type runFields struct {
	Task        string            `json:"task,omitempty"`
	Queue       string            `json:"queue,omitempty"`
	Priority    int               `json:"priority,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"`
	Limits      []string          `json:"limits,omitzero"`
	ExtraLimits []string          `json:"extra_limits,omitempty"`
	Share       string            `json:"share,omitempty"`
	Definition  string            `json:"definition,omitempty"`
	Trace       string            `json:"trace,omitempty"`
	Policy      runPolicy         `json:"policy,omitzero"`
}

type retryPolicy struct {
	MaxRetries *int `json:"max_retries"`
}

type runPolicy struct {
	Retry         retryPolicy `json:"retry_policy,omitzero"`
	DelayUntil    int64       `json:"delay_until,omitempty"`
	StartBy       int64       `json:"start_by,omitempty"`
	StartWithinMS int64       `json:"start_within_ms,omitempty"`
	Limits        []string    `json:"limits,omitzero"`
	Share         string      `json:"share,omitempty"`
}

// command has the fields of every type of command. Pointers mark the fields for which zero differs from absent.
type command struct {
	Type  string `json:"type"`
	Lease string `json:"lease"`
	stepID
	runFields
	StartedAfter *int            `json:"started_after,omitempty"`
	Attempt      int             `json:"attempt,omitempty"`
	TookMS       int64           `json:"took_ms,omitempty"`
	Late         bool            `json:"late,omitempty"`
	Clock        bool            `json:"clock,omitempty"`
	Error        *wireError      `json:"error,omitempty"`
	Final        bool            `json:"final,omitempty"`
	Retries      *int            `json:"retries,omitempty"`
	Backoff      map[string]any  `json:"backoff,omitempty"`
	RetryAfterMS *int64          `json:"retry_after_ms,omitempty"`
	Signal       string          `json:"signal,omitempty"`
	Question     string          `json:"question,omitempty"`
	Approvers    []string        `json:"approvers,omitempty"`
	Event        string          `json:"event,omitempty"`
	Subject      *string         `json:"subject,omitempty"`
	Request      string          `json:"request,omitempty"`
	Signals      []string        `json:"signals,omitempty"`
	Requests     []string        `json:"requests,omitempty"`
	Wait         string          `json:"wait,omitempty"`
	DurationMS   *int64          `json:"duration_ms,omitempty"`
	Until        int64           `json:"until,omitempty"`
	Detached     bool            `json:"detached,omitempty"`
	Unit         string          `json:"unit,omitempty"`
	Amount       int64           `json:"amount,omitempty"`
	Text         string          `json:"text,omitempty"`
	ID           string          `json:"id,omitempty"`
	Position     int             `json:"position,omitempty"`
	Percent      *int            `json:"percent,omitempty"`
	Message      string          `json:"message,omitempty"`
	MissingKey   string          `json:"missing_key,omitempty"`
	After        int             `json:"after,omitempty"`
	Open         []openOperation `json:"open,omitempty"`
	Cancellation string          `json:"cancellation,omitempty"`
	Spread       bool            `json:"spread,omitempty"`
	Children     int             `json:"children,omitempty"`
	CancelSeen   bool            `json:"cancel_seen,omitempty"`
	KnownSteps   int             `json:"known_steps,omitempty"`
	Cancelled    string          `json:"cancelled,omitempty"`
	Unused       []stepID        `json:"unused,omitempty"`
	DelayMS      int64           `json:"delay_ms,omitempty"`
	Running      []runningStep   `json:"running,omitempty"`
	Cleanup      bool            `json:"cleanup,omitempty"`
	Undoes       []string        `json:"undoes,omitempty"`
	UndoesAll    []string        `json:"undoes_all,omitzero"`
	InputsDigest string          `json:"inputs_digest,omitempty"`
	CompareInput string          `json:"compare_input,omitempty"`
	Received     []receivedStep  `json:"received,omitempty"`
	Emitted      int             `json:"emitted,omitempty"`
	Reopens      bool            `json:"reopens,omitempty"`
	Steps        []stepID        `json:"steps,omitempty"`
	GroupSize    int             `json:"group_size,omitempty"`
	BlockedMS    int64           `json:"blocked_ms,omitempty"`

	value, values, input json.RawMessage
	limitBy              map[string]string // of the task that gets the input
}

// shortCommand has the fields of the most frequent commands, because encoding/json takes time for each omitted field.
type shortCommand struct {
	Type  string `json:"type"`
	Lease string `json:"lease"`
	stepID
	StartedAfter *int  `json:"started_after,omitempty"`
	TookMS       int64 `json:"took_ms,omitempty"`
	Cleanup      bool  `json:"cleanup,omitempty"`
}

func (c *command) encode() []byte {
	isPlainFinish := c.Type == "finish" && c.value != nil && len(c.Unused) == 0 && len(c.Running) == 0
	if (isPlainFinish || c.Type == "save_step" && !c.Late && !c.Clock) && c.Received == nil && c.Emitted == 0 {
		return withField(marshal(&shortCommand{c.Type, c.Lease, c.stepID, c.StartedAfter, c.TookMS, c.Cleanup}), "value", c.value)
	}
	return withField(withField(withField(marshal(c), "value", c.value), "values", c.values), "input", c.input)
}

type commandError struct {
	Code      string `json:"code"`
	Field     string `json:"field"`
	Message   string `json:"message"`
	Retryable bool   `json:"retryable"`
}

type commandResult struct {
	Error           *commandError   `json:"error"`
	Step            *wireStep       `json:"step"`
	Steps           []wireStep      `json:"steps"`
	Children        []startedChild  `json:"children"`
	More            bool            `json:"more"`
	Saved           bool            `json:"saved"`
	Acquired        bool            `json:"acquired"`
	Stay            bool            `json:"stay"`
	Paused          bool            `json:"paused"`
	Confirmed       bool            `json:"confirmed"`
	Awaited         bool            `json:"awaited"`
	Started         bool            `json:"started"`
	State           string          `json:"state"`
	Action          string          `json:"action"`
	StoredInput     json.RawMessage `json:"stored_input"`
	Warnings        []RunWarning    `json:"warnings"`
	CancelRequested string          `json:"cancel_requested"`
}

func (r *commandResult) isLeaseLost() bool { return r.Error != nil && r.Error.Code == "lease_lost" }

// rejection doesn't count a lost lease, which is never the task's error.
func (r *commandResult) rejection() error {
	if r.Error == nil || r.isLeaseLost() {
		return nil
	}
	return &Error{Code: r.Error.Code, Field: r.Error.Field, Message: r.Error.Message}
}

// milliseconds rounds up, so that a short duration doesn't become "none".
func milliseconds(d time.Duration) int64 {
	if d%time.Millisecond > 0 {
		return d.Milliseconds() + 1
	}
	return d.Milliseconds()
}

func durationText(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return strconv.FormatInt(milliseconds(d), 10) + "ms"
}

func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// unixMS returns zero only for the zero time.
func unixMS(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(1, t.UnixMilli())
}

// prefixedName returns the name that every SDK gives to the step of a request, a reply or an event.
func prefixedName(prefix, name string, maxBytes int) string {
	if len(name) > maxBytes {
		name = sha256Hex(name)
	}
	return prefix + " " + name
}

func sha256Hex(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}
