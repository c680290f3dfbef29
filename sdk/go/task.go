package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"time"
)

// Task is a named function that can be run. Its input and result are stored as JSON. Use struct{} if it has none.
type Task[In, Out any] struct{ def *definition }

// AnyTask is a [Task] of any types.
type AnyTask interface {
	Name() string
	definition() *definition
}

// TaskOptions configures a task. The options apply to every run of the task, however it is submitted.
type TaskOptions struct {
	Queue     string        // defaults to the task's name
	Retries   int           // of the run and of each step; by default there are none
	Backoff   Backoff       // the delays between attempts
	Timeout   time.Duration // limits each attempt of the run
	Deadline  time.Duration // limits the whole run, from its submission
	Retention time.Duration // how long finished runs are stored

	Limits  []string          // names of concurrency and rate limits
	LimitBy map[string]string // {"tenant": "/tenant"} gives each run the limit "tenant:VALUE" from that JSON pointer
	Share   string            // the group for fair scheduling
	Budget  map[string]int64  // the most that a run may Charge of each unit

	// RetryOn reports whether to retry an error of the run or of a step. By default, all errors are retried. It is not
	// called for NonRetryable, RetryAfter, an attempt that exceeds its timeout or a step that Undoes other steps. It
	// must not block.
	RetryOn func(error) bool
	// FailureRetention is how long failed and timed-out runs are stored. It defaults to Retention.
	FailureRetention time.Duration
	// ExpiresIn makes a run time out if it hasn't started this long after it is due. A run's own expiry replaces it.
	ExpiresIn time.Duration
	// InheritTags names up to 16 tags that a run passes to its children, unless they set their own.
	InheritTags []string
	// Schedules create runs whose input is the zero value.
	Schedules []Schedule
	// On names events that each start a run, with the event's value as its input. See Event.
	On []string
	// CancelOn names events that ask the runs with the event's subject to cancel.
	CancelOn []string
	// CancelOnce delivers a cancellation request only once, and lets later steps run without Cleanup.
	CancelOnce bool
	// NoHistory makes jobs cheaper. A run that completes stores no result, and is deleted after five minutes.
	NoHistory bool
	// Version marks a new definition of the task when neither its options nor its input type have changed.
	Version string
	// ImmediateAfterFailure starts the AfterFailure handler even while steps of the run are still running. By default,
	// it waits for them, for at most the worker's Grace. Its undos always wait.
	ImmediateAfterFailure bool
}

// Schedule is a recurring time. Cron is a cron expression, or an interval such as "every 2s". An interval is one whole
// number followed by s, m, h or d.
type Schedule struct {
	Cron string `json:"cron"`           // such as "0 9 * * mon-fri"
	Zone string `json:"zone,omitempty"` // such as "Europe/Berlin"; defaults to UTC
}

// definition is a task without its types. A remote task has only a name.
type definition struct {
	name, hash   string
	options      TaskOptions
	batch        *wireBatch
	inputSchema  map[string]any
	oneofInput   string // a field of the input that cannot be decoded
	afterFailure *definition
	decodeInput  func(codec, json.RawMessage) (any, error)
	call         func(context.Context, any) (json.RawMessage, error)
	callBatch    func(context.Context, []any) ([]json.RawMessage, ItemErrors, error)
}

type wireBatch struct {
	Size   int   `json:"size"`
	WaitMS int64 `json:"wait_ms"`
}

type wireTask struct {
	Name         string            `json:"name"`
	Definition   string            `json:"definition"`
	Queue        string            `json:"queue"`
	Retries      int               `json:"retries"`
	Backoff      map[string]any    `json:"backoff,omitempty"`
	TimeoutMS    int64             `json:"timeout_ms,omitempty"`
	DeadlineMS   int64             `json:"deadline_ms,omitempty"`
	RetentionMS  int64             `json:"retention_ms,omitempty"`
	Limits       []string          `json:"limits,omitempty"`
	LimitBy      map[string]string `json:"limit_by,omitempty"`
	Share        string            `json:"share,omitempty"`
	Budget       map[string]int64  `json:"budget,omitempty"`
	Schedules    []Schedule        `json:"schedules,omitempty"`
	Batch        *wireBatch        `json:"batch,omitempty"`
	InputSchema  map[string]any    `json:"input_schema,omitempty"`
	Cancellation string            `json:"cancellation,omitempty"`
	AfterFailure bool              `json:"after_failure,omitempty"`
	Immediate    bool              `json:"immediate_after_failure,omitempty"`
	NoHistory    bool              `json:"no_history,omitempty"`
	On           []string          `json:"on,omitempty"`
	CancelOn     []string          `json:"cancel_on,omitempty"`

	FailureRetentionMS int64    `json:"failure_retention_ms,omitempty"`
	ExpiresMS          int64    `json:"expires_ms,omitempty"`
	InheritTags        []string `json:"inherit_tags,omitempty"`
}

// NewTask defines a task. The options may be nil, and [Client.StartWorker] reports invalid ones.
//
// fn is called again from the start after each wait, retry or crash. Put side effects, and anything that decides which
// steps follow, in a [Step]. A function without steps is an ordinary background job.
func NewTask[In, Out any](name string, options *TaskOptions, fn func(context.Context, In) (Out, error)) *Task[In, Out] {
	def := newDefinition[In](name, orZero(options), nil)
	def.call = func(ctx context.Context, input any) (json.RawMessage, error) {
		result, err := fn(ctx, *input.(*In))
		if err != nil {
			return nil, err
		}
		return encodeResult(ctx, "result", result)
	}
	return &Task[In, Out]{def}
}

// NewJob is [NewTask] for a function without a result.
func NewJob[In any](name string, options *TaskOptions, fn func(context.Context, In) error) *Task[In, struct{}] {
	return NewTask(name, options, func(ctx context.Context, input In) (struct{}, error) {
		return struct{}{}, fn(ctx, input)
	})
}

// Remote refers to a task by its name, so that you can submit it or run it as a child without importing its function.
// The task may be written in another language. The JSON fields of In are the named arguments of a Python task.
func Remote[In, Out any](name string) *Task[In, Out] { return &Task[In, Out]{&definition{name: name}} }

// BatchOptions configures a batch task.
type BatchOptions struct {
	Size int           // the most runs in a batch
	Wait time.Duration // how long a run waits for its batch to fill; defaults to one second
	TaskOptions
}

// NewBatchTask defines a task whose function receives the inputs of several runs at once. It can't use steps.
//
// fn returns either no results or one for each input. To fail and retry only some of the runs, return [ItemErrors].
// Any other error fails the attempt of all of them. A batch task has at least one retry, so that one bad input doesn't
// fail the other runs.
func NewBatchTask[In, Out any](name string, options BatchOptions, fn func(context.Context, []In) ([]Out, error)) *Task[In, Out] {
	batch := &wireBatch{options.Size, milliseconds(cmp.Or(options.Wait, time.Second))}
	options.Retries = cmp.Or(options.Retries, 1) // The retry separates a bad item from the rest of its batch.
	def := newDefinition[In](name, options.TaskOptions, batch)
	def.callBatch = func(ctx context.Context, items []any) ([]json.RawMessage, ItemErrors, error) {
		inputs := make([]In, len(items))
		for i, item := range items {
			inputs[i] = *item.(*In)
		}
		results, err := fn(ctx, inputs)
		stored, errs := make([]json.RawMessage, len(items)), make(ItemErrors, len(items))
		if err != nil && !errors.As(err, &errs) {
			return nil, nil, err
		}
		if errs.isFromSubmitMany() { // It describes the submissions, and the function may have left other work undone.
			return nil, nil, err
		}
		if len(errs) != len(items) || (len(results) != 0 && len(results) != len(items)) {
			return nil, nil, invalid("result", "the batch has %d items; return one result or error for each", len(items))
		}
		if err != nil {
			if errs = splitBatchError(err, len(items)); errs == nil {
				return nil, nil, err
			}
		}
		for i, result := range results {
			if errs[i] == nil {
				stored[i], errs[i] = encodeResult(ctx, "result", result)
			}
		}
		return stored, errs, nil
	}
	return &Task[In, Out]{def}
}

// FailedRun is the input of the handler that [Task.AfterFailure] sets.
type FailedRun struct {
	RunID       string          `json:"run_id"`
	Key         string          `json:"key"`
	Status      Status          `json:"status"`
	Input       json.RawMessage `json:"input"` // not decoded, because the run may have failed for its input
	ErrorType   string          `json:"error_type"`
	Message     string          `json:"message"`
	Interrupted []string        `json:"interrupted"` // steps whose effects may have happened without being saved

	NeverStarted bool              `json:"never_started,omitempty"` // no worker has ever claimed the run, so it had no effects
	Tags         map[string]string `json:"tags,omitempty"`          // of the failed run; the handler's own run doesn't have them
}

// AfterFailure sets a handler for each run of t that fails, times out or is cancelled, even while no worker is
// running. The handler is a run of the task NAME.after_failure, with steps and with t's queue, retries and backoff.
//
// Compensate in steps with [Undoes], and read the results of the failed run with [StepResult].
//
// A step can have an effect even though its result was not saved, for example if its call timed out. Each undo must
// therefore look up the effect, and do nothing if it doesn't exist. For example, pass the run's ID to the provider as
// a reference in the step, and search for FailedRun.RunID in the undo.
//
// Call it before you use the task. It returns t.
func (t *Task[In, Out]) AfterFailure(fn func(context.Context, FailedRun) error) *Task[In, Out] {
	o := t.def.options
	inherited := TaskOptions{Queue: o.Queue, Retries: o.Retries, Backoff: o.Backoff, Retention: o.Retention, Version: o.Version,
		RetryOn: o.RetryOn, FailureRetention: o.FailureRetention, InheritTags: o.InheritTags}
	t.def.afterFailure = NewJob(t.def.name+handlerSuffix, &inherited, fn).def
	t.def.updateHash()
	return t
}

// Name returns the task's name.
func (t *Task[In, Out]) Name() string { return t.def.name }

func (t *Task[In, Out]) definition() *definition {
	if t == nil {
		return nil
	}
	return t.def
}

func newDefinition[In any](name string, options TaskOptions, batch *wireBatch) *definition {
	options.Queue = cmp.Or(options.Queue, name)
	def := &definition{name: name, options: options, batch: batch, inputSchema: schemaOf(reflect.TypeFor[In]())}
	def.oneofInput = findOneof(reflect.TypeFor[In](), map[reflect.Type]bool{})
	def.decodeInput = func(c codec, data json.RawMessage) (any, error) {
		input := new(In)
		return input, c.decode("input", data, input)
	}
	def.updateHash()
	return def
}

func (d *definition) updateHash() {
	fields, _ := d.registration() // StartWorker reports the error.
	d.hash = sha256Hex(string(marshal(fields)) + d.options.Version)[:24]
}

func (d *definition) registration() (wireTask, error) {
	o := &d.options
	backoff, err := o.Backoff.policy()
	task := wireTask{
		Name: d.name, Definition: d.hash, Queue: o.Queue, Retries: o.Retries, Backoff: backoff,
		TimeoutMS: milliseconds(o.Timeout), DeadlineMS: milliseconds(o.Deadline), RetentionMS: milliseconds(o.Retention),
		Limits: o.Limits, LimitBy: o.LimitBy, Share: o.Share, Budget: o.Budget, Schedules: normalizeSchedules(o.Schedules), NoHistory: o.NoHistory,
		Batch: d.batch, InputSchema: d.inputSchema, AfterFailure: d.afterFailure != nil, On: o.On, CancelOn: o.CancelOn,
		Immediate: o.ImmediateAfterFailure, InheritTags: o.InheritTags,
		FailureRetentionMS: milliseconds(o.FailureRetention), ExpiresMS: milliseconds(o.ExpiresIn),
	}
	if o.CancelOnce {
		task.Cancellation = "once"
	}
	return task, cmp.Or(err, checkRange("Retries", o.Retries, 0, math.MaxInt32), checkDuration("Timeout", o.Timeout),
		checkDuration("Deadline", o.Deadline), checkDuration("Retention", o.Retention),
		checkDuration("FailureRetention", o.FailureRetention), checkDuration("ExpiresIn", o.ExpiresIn))
}

// definitionsOf includes the tasks' failure handlers.
func definitionsOf(tasks []AnyTask) (map[string]*definition, error) {
	if len(tasks) == 0 {
		return nil, invalid("Tasks", "is empty; list at least one task")
	}
	byName := map[string]*definition{}
	for i, task := range tasks {
		if task == nil || task.definition() == nil || task.definition().decodeInput == nil {
			return nil, invalid("Tasks", "entry %d has no function; create it with NewTask", i)
		}
		for def := task.definition(); def != nil; def = def.afterFailure {
			if byName[def.name] != nil {
				return nil, invalid("Tasks", "two tasks are named %q; rename one", def.name)
			}
			byName[def.name] = def
		}
	}
	return byName, nil
}

func orZero[T any](options *T) (value T) {
	if options != nil {
		value = *options
	}
	return value
}
