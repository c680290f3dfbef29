package flowfabric

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"
	"uuid"
)

// RunOptions overrides the options of a task for one run.
type RunOptions struct {
	Queue       string
	Priority    int // from 0 to 9000; a run with a higher priority starts first
	Tags        map[string]string
	Limits      []string // replaces the task's limits, unless it is nil
	ExtraLimits []string // applies in addition to the task's limits
	Share       string   // the group for fair scheduling, such as a tenant
	Subject     string   // selects the events that the run listens to and is cancelled by

	// StartAt is the time before which the run doesn't start.
	StartAt time.Time
	// ExpiresAt makes the run time out if it hasn't started by then.
	ExpiresAt time.Time
	// ExpiresIn is like ExpiresAt, but counts from when the run is due.
	ExpiresIn time.Duration
	// Retries replaces the task's Retries, for the run and for its steps, unless it is nil.
	Retries *int
}

func (o *RunOptions) fields(task *definition) (runFields, error) {
	fields := runFields{
		Task: task.name, Definition: task.hash, Queue: o.Queue, Priority: o.Priority, Tags: o.Tags,
		Limits: o.Limits, ExtraLimits: o.ExtraLimits, Share: o.Share,
		Policy: runPolicy{DelayUntil: unixMS(o.StartAt), StartBy: unixMS(o.ExpiresAt), StartWithinMS: milliseconds(o.ExpiresIn)},
	}
	fields.Policy.Retry.MaxRetries = o.Retries
	if o.Subject != "" {
		fields.Tags = map[string]string{}
		maps.Copy(fields.Tags, o.Tags)
		fields.Tags[subjectTag] = o.Subject
	}
	if !o.ExpiresAt.IsZero() && (o.ExpiresIn != 0 || o.ExpiresAt.Before(o.StartAt)) {
		return fields, invalid("ExpiresAt", "must not be before StartAt or be combined with ExpiresIn, but is %v", o.ExpiresAt)
	}
	return fields, cmp.Or(checkRange("Priority", o.Priority, 0, 9000), checkSubject(o.Subject),
		checkDuration("ExpiresIn", o.ExpiresIn), checkRange("Retries", orZero(o.Retries), 0, math.MaxInt32))
}

// SubmitOptions configures a submission.
type SubmitOptions struct {
	RunOptions
	// Key makes the submission idempotent. Submitting the same task and key again returns the existing run.
	Key string
	// Delay is how long to wait before the run can start.
	Delay time.Duration
	// OnConflict decides what happens if another run holds the key.
	OnConflict Conflict
	// UniqueUntil is when the run releases its key. By default it holds the key until 24 hours after it has finished.
	// With a Signal, the default is UntilResolved.
	UniqueUntil UniqueUntil
	// Debounce delays the run. Until it starts, each submission with its key replaces the input and restarts the delay.
	// The run keeps the options that a submission leaves at their zero value, except for the expiry.
	Debounce time.Duration
	// MaxWait is the longest that Debounce delays the run.
	MaxWait time.Duration
	// Signal goes to the unfinished run that has the key. If there is none, the same commit starts one. Create it with
	// [Signal.With] or [Request.With].
	Signal *StartSignal
}

// Conflict decides what happens to a submission whose key another run holds.
type Conflict string

// These are the ways to resolve a conflict.
const (
	ConflictUseExisting Conflict = "use_existing" // returns that run; this is the default
	ConflictReplace     Conflict = "replace"      // cancels that run and creates a new one
	ConflictReject      Conflict = "reject"       // returns ErrDuplicate
)

// UniqueUntil is the point at which a run releases its key.
type UniqueUntil string

// A run can release its key when it starts or when it finishes. With UntilResolved, a run that fails or times out also
// holds its key until it is dismissed or deleted. See also [UniqueFor].
const (
	UntilStarted  UniqueUntil = "started"
	UntilFinished UniqueUntil = "finished"
	UntilResolved UniqueUntil = "resolved"
)

// UniqueFor releases the key this long after the submission.
func UniqueFor(d time.Duration) UniqueUntil { return UniqueUntil(cmp.Or(durationText(d), "0ms")) }

// Submission is one run of [Task.SubmitMany].
type Submission[In any] struct {
	Input   In
	Options *SubmitOptions
}

type wireSubmission struct {
	runFields
	Key         string      `json:"key,omitempty"`
	Delay       string      `json:"delay,omitempty"`
	OnConflict  Conflict    `json:"on_conflict,omitempty"`
	UniqueUntil UniqueUntil `json:"unique_until,omitempty"`
	Debounce    string      `json:"debounce,omitempty"`
	MaxWait     string      `json:"max_wait,omitempty"`

	input, signal json.RawMessage
}

// Submit creates a run, and returns once the run is stored. The options may be nil. Concurrent calls share a commit.
//
// If ctx ends or the error is [ErrUnavailable], the run may still have been created. Set a Key to retry safely.
//
// In a task function, pass the task's context. The call is then saved with the run's next step, wait or child, and a
// replay returns the same run without submitting again. The same applies to [Event.Publish] and [Signal.Send].
func (t *Task[In, Out]) Submit(ctx context.Context, client *Client, input In, options *SubmitOptions) (*Run[Out], error) {
	runs, err := t.SubmitMany(ctx, client, []Submission[In]{{input, options}})
	if items, ok := err.(ItemErrors); ok {
		err = items[0]
	}
	return runs[0], err
}

// Run submits a run and waits for its result. Inside a task, use [Task.RunChild] instead.
func (t *Task[In, Out]) Run(ctx context.Context, client *Client, input In, options *SubmitOptions) (result Out, err error) {
	run, err := t.Submit(ctx, client, input, options)
	if err != nil {
		return result, err
	}
	return run.Result(ctx)
}

// SubmitMany submits any number of runs in batches, and returns them in order. Each submission succeeds or fails on its
// own. If some fail, their runs are nil and the error is [ItemErrors].
func (t *Task[In, Out]) SubmitMany(ctx context.Context, client *Client, items []Submission[In]) ([]*Run[Out], error) {
	runs, recorder := make([]*Run[Out], len(items)), recorderFor(ctx)
	defer recorder.close()
	calls := make([]*recordedCall, len(items))
	if recorder.inv != nil && len(items) > 0 {
		for i := range items {
			calls[i] = items[i].call(t.def.name)
		}
		if err := recorder.match(calls...); err != nil {
			return runs, err
		}
		for i, call := range calls {
			if call.isRepeat {
				_, request := items[i].Options.withRequestKey(call.Result.RequestKey)
				runs[i] = &Run[Out]{runRef{client: client, task: t.def, id: call.Result.ID, isDuplicate: call.Result.Existed, startSignal: request}}
			}
		}
		if !slices.Contains(runs, nil) {
			return runs, nil
		}
	}
	activity := &Activity{Kind: ActivitySubmit, Task: t.def.name}
	return runs, client.observe(ctx, activity, func(ctx context.Context) error {
		errs := newSubmissionErrors(len(items))
		queued := make([]*submission, 0, len(items))
		encoder := submissionEncoder{client: client, task: t.def, activity: activity}
		for i, item := range items {
			if runs[i] != nil {
				continue
			}
			options, startSignal := item.Options.withRequestKey("")
			body, err := encoder.encode(&item.Input, options)
			if errs[i] = err; err == nil {
				s := &submission{ctx: ctx, index: i, body: body, key: orZero(item.Options).Key, done: make(chan struct{})}
				s.startSignal = startSignal
				if item.Options != nil && item.Options.Subject != "" {
					s.body = withField(body, "subject", marshal(item.Options.Subject))
				}
				queued = append(queued, s)
			}
		}
		client.submissions.add(queued...)
		for _, s := range queued {
			if errs[s.index] = s.wait(); errs[s.index] == nil {
				client.warnOfDeletedRun(t.def.name, s)
				recorder.remember(calls[s.index], callResult{ID: s.id, Existed: s.isDuplicate, RequestKey: orZero(s.startSignal).Key})
				runs[s.index] = &Run[Out]{runRef{client: client, task: t.def, id: s.id, isDuplicate: s.isDuplicate, startSignal: s.startSignal}}
			}
		}
		return errs.orNil()
	})
}

// call distinguishes the signals to one key by their own keys or values.
func (s *Submission[In]) call(task string) *recordedCall {
	o := orZero(s.Options)
	if o.Signal != nil {
		return newCall("submit "+task+" "+o.Key+" "+o.Signal.name, o.Signal.Key, map[string]any{"input": &s.Input, "signal": o.Signal.value})
	}
	return newCall("submit "+task, o.Key, &s.Input)
}

// A submissionEncoder checks and encodes the options only once for consecutive items that share them.
type submissionEncoder struct {
	client   *Client
	task     *definition
	activity *Activity
	options  *SubmitOptions
	opening  []byte // the JSON of options, without its closing brace
}

func (e *submissionEncoder) encode(input any, options *SubmitOptions) ([]byte, error) {
	var data json.RawMessage
	if e.opening != nil && options == e.options {
		var err error
		if data, err = e.client.encodeInput(e.task, input); err != nil {
			return nil, err
		}
	} else {
		fields, err := e.client.prepareSubmission(e.task, input, orZero(options), e.activity)
		if err != nil {
			return nil, err
		}
		object := withField(marshal(fields), orZero(options).Signal.wireField(), fields.signal)
		e.options, e.opening, data = options, object[:len(object)-1], fields.input
	}
	requestID := []byte(newRequestID())
	return slices.Concat(e.opening, []byte(`,"request_id":"`), requestID, []byte(`","input":`), data, []byte("}")), nil
}

func (c *Client) encodeInput(task *definition, input any) (json.RawMessage, error) {
	return c.codec.encodeStored("input", input, maxValueBytes, task.options.LimitBy)
}

func (c *Client) prepareSubmission(task *definition, input any, o SubmitOptions, activity *Activity) (*wireSubmission, error) {
	if len(activity.Tags) > 0 {
		o.Tags = mergeTags(activity.Tags, o.Tags)
	}
	fields, err := o.fields(task)
	err = cmp.Or(err, checkText("Key", o.Key, 0, 256), checkDuration("Debounce", o.Debounce), checkDuration("MaxWait", o.MaxWait))
	if err != nil {
		return nil, err
	}
	if !o.StartAt.IsZero() && (o.Delay != 0 || o.Debounce != 0) {
		return nil, invalid("StartAt", "cannot be combined with Delay or Debounce; remove one of them")
	}
	fields.Trace, fields.Definition = cmp.Or(activity.TraceParents...), c.codec.definitionHash(task.hash)
	s := &wireSubmission{runFields: fields, Key: o.Key, Delay: durationText(max(0, o.Delay)), OnConflict: o.OnConflict,
		UniqueUntil: o.UniqueUntil, Debounce: durationText(o.Debounce), MaxWait: durationText(o.MaxWait)}
	if signal := o.Signal; signal != nil {
		value, err := c.codec.encodeStored("Signal", signal.value, maxMessageValue, nil)
		if err = cmp.Or(err, checkText("Signal", signal.name, 1, 128), checkText("Signal.Key", signal.Key, 0, 256)); err != nil {
			return nil, err
		}
		s.signal = withField(marshalFields(map[string]any{"name": signal.name, "key": signal.Key, "by": signal.By}), "value", value)
	}
	s.input, err = c.encodeInput(task, input)
	return s, err
}

type submission struct {
	ctx   context.Context
	index int
	body  []byte
	key   string

	startSignal *StartSignal

	isPinned bool // it may have been stored, so it must keep its request ID

	done        chan struct{}
	id          string
	isDuplicate bool
	isDeleted   bool
	err         error
}

// cost keeps batches with keys small, because each claim reads the rest of such a batch to keep it in order.
func (s *submission) cost() (items, bytes int) {
	if s.key != "" {
		return 10, len(s.body)
	}
	return 1, len(s.body)
}

func (s *submission) wait() error {
	select {
	case <-s.done:
	case <-s.ctx.Done():
		if !isClosed(s.done) {
			return s.ctx.Err()
		}
	}
	return s.err
}

func (c *Client) sendSubmissions(batch []*submission) {
	if !c.postponed.isIdle() {
		batch = slices.DeleteFunc(batch, c.postponed.holdFollower)
	}
	c.submitBatch(batch, false)
}

func (c *Client) sendPostponed(batch []*submission) {
	c.submitBatch(slices.Clone(batch), true)
	c.postponed.forget(batch)
}

func (c *Client) submitBatch(batch []*submission, isPostponed bool) {
	batch = slices.DeleteFunc(batch, func(s *submission) bool { return s.ctx.Err() != nil })
	if len(batch) == 0 {
		return
	}
	bodies := make([][]byte, len(batch))
	for i, s := range batch {
		bodies[i] = s.body
	}
	response := submitResponse{size: len(batch)}
	body := slices.Concat([]byte(`{"runs":`), jsonArray(bodies), []byte("}"))
	isAbandoned := func() bool {
		return !slices.ContainsFunc(batch, func(s *submission) bool { return s.ctx.Err() == nil })
	}
	began := time.Now()
	err := c.call(c.open, request{path: "/v1/runs/batch", body: body, avoidsShards: !isPostponed, isAbandoned: isAbandoned}, &response)
	var rejection *Error
	var failure *shardFailure
	switch {
	case errors.Is(err, errAbandoned):
		return
	case errors.As(err, &failure):
		c.submitBatch(c.avoidFailedShard(batch, failure, time.Since(began)), false)
		return
	case errors.As(err, &rejection) && len(batch) > 1 && (rejection.status == 400 || rejection.status == 413):
		// A proxy may have a lower size limit than the server, and one caller's input must not fail the others.
		c.submitBatch(slices.Clip(batch[:len(batch)/2]), isPostponed)
		c.submitBatch(batch[len(batch)/2:], isPostponed)
		return
	case errors.Is(err, ErrUnavailable) && isPostponed:
		batch = append(batch, c.postponed.takeAll()...)
		c.postponed.forget(batch)
	case errors.Is(err, ErrUnavailable):
		batch = append(batch, c.submissions.takeAll()...)
	case err == nil && len(response.Runs) != len(batch):
		err = new(errorBody).toError(http.StatusOK)
	}
	for i, s := range batch {
		switch {
		case err != nil:
			s.err = err
			close(s.done)
		case response.Runs[i].Error.Code == "transport" && !isPostponed:
			c.postponed.hold(s)
		default:
			s.finish(&response.Runs[i])
		}
	}
}

type submissionResult struct {
	ID      string    `json:"id"`
	Created bool      `json:"created"`
	Status  string    `json:"status"` // empty for a deleted run
	Error   errorBody `json:"error"`
}

func (s *submission) finish(run *submissionResult) {
	s.isDuplicate, s.isDeleted = !run.Created && s.key != "" && !s.hasCreated(run.ID), run.Status == ""
	if s.id = run.ID; run.ID == "" {
		s.err = run.Error.toError(http.StatusBadRequest)
	}
	close(s.done)
}

// hasCreated recognizes a resend that has found the run of its own first attempt, whose ID is the request ID.
func (s *submission) hasCreated(runID string) bool {
	const uuidLength = 36
	return bytes.Contains(s.body, []byte(`"request_id":"`+runID[max(0, len(runID)-uuidLength):]+`","input":`))
}

func (c *Client) warnOfDeletedRun(task string, s *submission) {
	if !s.isDuplicate || !s.isDeleted || s.startSignal != nil {
		return
	}
	if _, isLogged := c.warnedTasks.LoadOrStore(task, true); !isLogged {
		c.logger.Warn("no run was created, because a deleted run still holds the key; to reuse keys, set UniqueUntil to UntilFinished",
			"task", task, "run_id", s.id)
	}
}

// newRequestID returns increasing version 7 UUIDs. The server makes such an ID the run's ID, and stores nothing extra.
func newRequestID() string { return uuid.NewV7().String() }
