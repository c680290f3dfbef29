package flowfabric

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"
)

// Compare errors with these by using [errors.Is].
var (
	// ErrInvalid means that an argument, an option or a value is invalid. Nothing was changed.
	ErrInvalid = errors.New("flowfabric: invalid argument")
	// ErrUnavailable means that the server was unreachable for 30 seconds. The request may have taken effect.
	ErrUnavailable = errors.New("flowfabric: server unavailable")
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("flowfabric: client closed")
	// ErrNotFound means that no run has the ID or key.
	ErrNotFound = errors.New("flowfabric: run not found")
	// ErrRunFinished means that a run has finished, so it cannot be signalled, answered or cancelled.
	ErrRunFinished = errors.New("flowfabric: run has finished")
	// ErrDuplicate means that a submission with [ConflictReject] found another run with its key.
	ErrDuplicate = errors.New("flowfabric: duplicate run")
	// ErrAlreadyAnswered means that an approval has been answered or has timed out.
	ErrAlreadyAnswered = errors.New("flowfabric: approval already answered")
	// ErrTimeout means that a wait, or the last attempt of a step, exceeded [WithTimeout]. The OnFailure hook also
	// receives it for a task's Timeout and Deadline. If the task function returns the timeout of a wait, wrapped or not,
	// the run fails without further attempts.
	ErrTimeout = errors.New("flowfabric: timed out")
	// ErrBudgetExceeded means that [Charge] took the run over its task's budget.
	ErrBudgetExceeded = errors.New("flowfabric: budget exceeded")
	// ErrCancelRequested means that the run was asked to clean up and stop. Return it, wrapped or not, to finish the
	// run as cancelled.
	ErrCancelRequested = errors.New("flowfabric: cancellation requested")
	// ErrInterrupted means that this worker no longer executes the run or step. It is the [context.Cause] of their
	// contexts, and it matches [context.Canceled].
	ErrInterrupted = fmt.Errorf("flowfabric: interrupted: %w", context.Canceled)
)

var sentinelByCode = map[string]error{
	"invalid_input":         ErrInvalid,
	"payload_too_large":     ErrInvalid,
	"step_limit_exceeded":   ErrInvalid,
	"execution_not_found":   ErrNotFound,
	"execution_not_active":  ErrRunFinished,
	"target_not_signalable": ErrRunFinished,
	"duplicate_run":         ErrDuplicate,
	"waitpoint_closed":      ErrAlreadyAnswered,
}

// Error describes a request that the SDK or the server rejected.
type Error struct {
	Code    string // a stable identifier, such as "invalid_input"
	Field   string // the option, value or step that the error is about, if any
	Message string
	RunID   string // for ErrDuplicate, the run that holds the key

	status int
}

func (e *Error) Error() string { return "flowfabric: " + e.Message }

// Unwrap returns the error variable of this package that corresponds to the code, if there is one.
func (e *Error) Unwrap() error {
	if known := sentinelByCode[e.Code]; known != nil {
		return known
	}
	if strings.HasPrefix(e.Code, "invalid_") && e.Code != "invalid_token" {
		return ErrInvalid
	}
	return nil
}

func invalid(field, format string, args ...any) error {
	return &Error{Code: "invalid_input", Field: field, Message: field + ": " + fmt.Sprintf(format, args...)}
}

func hasCode(err error, code string) bool {
	var rejection *Error
	return errors.As(err, &rejection) && rejection.Code == code
}

// StepError reports that a step has no retries left, or that a child run did not complete.
type StepError struct {
	Step, Key string
	Failure
}

func (e *StepError) Error() string { return fmt.Sprintf("step %q failed: %s", e.Step, e.Message) }

// waitTimeout is the ErrTimeout of a wait. It names the wait, so that a manual retry of the run can wait again.
type waitTimeout struct{ stepID }

func (e *waitTimeout) Error() string { return fmt.Sprintf("%v waiting for %q", ErrTimeout, e.Name) }
func (e *waitTimeout) Unwrap() error { return ErrTimeout }

func timedOutWait(err error) (timeout *waitTimeout) {
	errors.As(err, &timeout)
	return timeout
}

// RunError reports that a run finished without completing.
type RunError struct {
	RunID  string
	Status Status
	Failure
}

func (e *RunError) Error() string { return fmt.Sprintf("run %s %s: %s", e.RunID, e.Status, e.Message) }

// ItemErrors has one entry for each item of a bulk call, which is nil if that item succeeded.
type ItemErrors []error

func (e ItemErrors) Error() string {
	failures := e.Unwrap()
	if len(failures) == 0 {
		return "no item failed"
	}
	return fmt.Sprintf("%d of %d items failed, the first with: %v", len(failures), len(e), failures[0])
}

// Unwrap returns the errors of the items that failed.
func (e ItemErrors) Unwrap() []error {
	var failures []error
	for _, err := range e {
		if err != nil {
			failures = append(failures, err)
		}
	}
	return failures
}

// errFromSubmitMany follows the last entry, because callers rely on the error's type being ItemErrors itself.
var errFromSubmitMany = errors.New("returned by SubmitMany")

func newSubmissionErrors(count int) ItemErrors {
	return append(make(ItemErrors, count, count+1), errFromSubmitMany)[:count]
}

func (e ItemErrors) isFromSubmitMany() bool {
	return cap(e) > len(e) && e[:len(e)+1][len(e)] == errFromSubmitMany
}

func (e ItemErrors) orNil() error {
	if len(e.Unwrap()) == 0 {
		return nil
	}
	return e
}

// NonRetryable wraps err so that the step or run fails without further attempts. It returns nil if err is nil.
func NonRetryable(err error) error {
	if err == nil {
		return nil
	}
	return &retryAdvice{error: err, isFinal: true}
}

// RetryAfter wraps err so that the next attempt starts after delay instead of after the backoff. The failed attempt
// still counts. It returns nil if err is nil.
func RetryAfter(delay time.Duration, err error) error {
	if err == nil {
		return nil
	}
	return &retryAdvice{error: err, delay: max(delay, 0)}
}

type retryAdvice struct {
	error
	isFinal bool
	delay   time.Duration
}

func (e *retryAdvice) Unwrap() error { return e.error }

// PanicError is the failure of a task or step function that panicked. It is retried like any other error.
type PanicError struct {
	Value string
	Stack string `json:"-"`
}

func (e *PanicError) Error() string { return "panic: " + e.Value }

// protect calls fn and then done, even if fn panics or ends its goroutine.
func protect(fn func() error, done func(error)) {
	err := errGoexit
	defer func() {
		if value := recover(); value != nil {
			err = &PanicError{Value: fmt.Sprint(value), Stack: panicStack()}
		}
		done(err)
	}()
	err = fn()
	if err != nil {
		describeFailure(err) // The methods of a nil pointer may panic, which must not happen later under a lock.
	}
}

var errGoexit = errors.New("the function called runtime.Goexit")

// panicStack uses the layout that the server recognizes as a stack trace.
func panicStack() string {
	var stack strings.Builder
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(4, callers)])
	for frame, more := frames.Next(); more; frame, more = frames.Next() {
		fmt.Fprintf(&stack, "\n    at %s (%s:%d)", frame.Function, frame.File, frame.Line)
	}
	return stack.String()
}
