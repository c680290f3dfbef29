package flowfabric

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"weak"
)

const (
	maxMessageBytes = 48_000 // fits into 64 KiB when encrypted
	maxCauses       = 16
	maxCauseBytes   = 2000
	maxOwnFormBytes = 16 << 10
)

// Failure is an error as it was saved. It is the same in the invocation in which the error happened and in every
// later one.
//
// [errors.Is] and [errors.As] find the first 16 errors that the original wrapped. Is compares their types and
// messages, and calls the Is method of an error that has the target's type, if all its fields were saved.
//
// As needs a concrete type or [net.Error], and restores its exported fields of the types error, bool, string, any
// number type or a slice of the last three. Fields with the tag `json:"-"` are not saved. If a match lacks other fields
// of the original, As logs a warning. Implement [SavedError] to save those.
type Failure struct {
	Type    string          // the name of the original error's type, or "Error" for errors.New and fmt.Errorf
	Message string          // the original error's message
	Details json.RawMessage // the details that an SDK saved with the error
}

// SavedError is an error that defines its own saved form, which [errors.As] then restores from a [Failure].
type SavedError interface {
	error
	// MarshalFailure returns up to 16 KiB in any format.
	MarshalFailure() ([]byte, error)
	// UnmarshalFailure restores a zero value from those bytes. If it fails, errors.As reports no match.
	UnmarshalFailure([]byte) error
}

// failureLoggers maps the Details of a Failure with lost fields to the logger for its warning. The logger can't be a
// field, because programs compare failures.
var failureLoggers sync.Map

func (f Failure) loggingTo(logger *slog.Logger) Failure {
	if bytes.Contains(f.Details, []byte(`"lost"`)) {
		key := weak.Make(&f.Details[0])
		failureLoggers.Store(key, logger)
		runtime.AddCleanup(&f.Details[0], failureLoggers.Delete, any(key))
	}
	return f
}

func (f *Failure) warnOfLostFields(cause savedCause) {
	if logger, ok := failureLoggers.Load(weak.Make(&f.Details[0])); ok {
		logger.(*slog.Logger).Warn("errors.As matched a saved error, but some of its fields were not saved and are zero; "+
			"inspect the error inside the step, or implement flowfabric.SavedError", "type", cause.Type, "fields", cause.Lost)
	}
}

type savedCause struct {
	Type    string          `json:"type"`
	Message string          `json:"message"`
	Value   json.RawMessage `json:"value,omitempty"`
	OwnForm []byte          `json:"own_form,omitempty"` // of a SavedError
	Lost    []string        `json:"lost,omitempty"`     // the fields that had a value and are not saved
	Wraps   int             `json:"wraps,omitempty"`    // how many of the following causes it wraps
	HasIs   bool            `json:"has_is,omitempty"`   // unset by older SDKs, whose runs must keep the branch that they took
	Net     *netTraits      `json:"net,omitempty"`

	// ErrorFields has the error in each field, followed by its implied causes. The entry of a nil field is empty.
	ErrorFields map[string][]savedCause `json:"error_fields,omitempty"`
}

type savedCauses struct {
	Causes []savedCause `json:"go_errors"`
}

// Other errors match these through an Is method, which can't be saved.
var impliedCauses = []error{
	context.Canceled, context.DeadlineExceeded, os.ErrDeadlineExceeded, fs.ErrNotExist, fs.ErrExist, fs.ErrPermission,
}

var errorType = reflect.TypeFor[error]()

func (f *Failure) causes() []savedCause {
	var details savedCauses
	_ = json.Unmarshal(f.Details, &details) // Other SDKs save details of any shape.
	return details.Causes
}

// Is supports [errors.Is].
func (f *Failure) Is(target error) bool {
	if f.Type == "TimeoutError" && (target == ErrTimeout || target == context.DeadlineExceeded) {
		return true
	}
	name, causes := qualifiedName(reflect.TypeOf(target)), f.causes()
	for i, cause := range causes {
		if cause.Type == name && (cause.Message == messageOf(target) || matchesByMethod(causes[i:], target)) {
			return true
		}
	}
	return false
}

// As supports [errors.As].
func (f *Failure) As(target any) bool {
	destination, causes := reflect.ValueOf(target).Elem(), f.causes()
	name := qualifiedName(destination.Type())
	index := slices.IndexFunc(causes, func(cause savedCause) bool { return cause.Type == name })
	if index < 0 {
		return restoreNetError(target, causes)
	}
	if causes[index].Lost != nil {
		f.warnOfLostFields(causes[index])
	}
	return restoreCause(destination, causes[index:])
}

// restoreCause sets the destination to a copy of the first cause.
func restoreCause(destination reflect.Value, causes []savedCause) bool {
	if destination.Kind() == reflect.Pointer {
		destination.Set(reflect.New(destination.Type().Elem()))
		destination = destination.Elem()
	}
	if own, ok := destination.Addr().Interface().(SavedError); ok && causes[0].OwnForm != nil {
		return own.UnmarshalFailure(causes[0].OwnForm) == nil
	}
	restoreFields(destination, causes)
	return true
}

// restoreFields leaves a field unset if its type has changed since it was saved.
func restoreFields(destination reflect.Value, causes []savedCause) {
	saved := causes[0].Value
	if destination.Kind() != reflect.Struct {
		_ = json.Unmarshal(saved, destination.Addr().Interface())
		return
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(saved, &fields)
	for i := range destination.NumField() {
		switch field := destination.Field(i); {
		case !field.CanSet():
		case field.Type() == errorType:
			field.Set(reflect.ValueOf(new(restoreErrorField(causes, destination.Type().Field(i).Name))).Elem())
		default:
			_ = json.Unmarshal(fields[destination.Type().Field(i).Name], field.Addr().Interface())
		}
	}
}

func saveCause(err error) savedCause {
	cause := savedCause{Type: qualifiedName(reflect.TypeOf(err)), Message: storable(err.Error(), maxCauseBytes)}
	_, cause.HasIs = err.(matcher)
	cause.Net = netTraitsOf(err)
	if own, ok := err.(interface{ MarshalFailure() ([]byte, error) }); ok {
		if data, err := own.MarshalFailure(); err == nil && len(data) <= maxOwnFormBytes {
			cause.OwnForm = data
			return cause
		}
	}
	cause.Value = saveFields(err)
	value := reflect.Indirect(reflect.ValueOf(err))
	if _, isOurs := err.(*Error); isOurs || value.Kind() != reflect.Struct || isAnonymousError(cause.Type) {
		return cause
	}
	cause.ErrorFields = saveErrorFields(value)
	for i := range value.NumField() {
		field := value.Type().Field(i)
		isSaved := field.IsExported() && (field.Type == errorType || (isPlain(field.Type) && cause.Value != nil))
		switch {
		case value.Field(i).IsZero():
		case field.Tag.Get("json") == "-":
			cause.HasIs = false // The method would compare a zero instead of this field.
		case !isSaved:
			cause.Lost = append(cause.Lost, field.Name)
		}
	}
	return cause
}

func isAnonymousError(name string) bool {
	return strings.HasPrefix(name, "*errors.") || strings.HasPrefix(name, "*fmt.")
}

// saveFields doesn't follow pointers, because an error may refer to a request with credentials.
func saveFields(err error) json.RawMessage {
	value := reflect.Indirect(reflect.ValueOf(err))
	var saved any
	if value.Kind() == reflect.Struct {
		fields := map[string]any{}
		for i := range value.NumField() {
			if field := value.Type().Field(i); field.IsExported() && isPlain(field.Type) && field.Tag.Get("json") != "-" {
				fields[field.Name], saved = value.Field(i).Interface(), fields
			}
		}
	} else if value.IsValid() && isPlain(value.Type()) {
		saved = value.Interface()
	}
	if data, _ := json.Marshal(saved); saved != nil && len(data) < maxMessageBytes/2 {
		return data
	}
	return nil
}

func isPlain(t reflect.Type) bool {
	if t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t.Kind() == reflect.String || (t.Kind() >= reflect.Bool && t.Kind() <= reflect.Float64)
}

func qualifiedName(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		return "*" + qualifiedName(t.Elem())
	}
	// Saved errors must still match after a program imports the SDK from another address.
	if t.PkgPath() == reflect.TypeFor[savedCause]().PkgPath() {
		return "flowfabric." + t.Name()
	}
	return t.PkgPath() + "." + t.Name()
}

func appendCauses(causes []savedCause, err error) []savedCause {
	if err == nil || len(causes) >= maxCauses {
		return causes
	}
	index := -1
	switch err := err.(type) {
	case interface{ causes() []savedCause }:
		return append(causes, err.causes()...)
	case *retryAdvice, *waitTimeout, ItemErrors:
	default:
		index, causes = len(causes), append(causes, saveCause(err))
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, inner := range joined.Unwrap() {
			causes = appendCauses(causes, inner)
		}
	}
	if causes = appendCauses(causes, errors.Unwrap(err)); index >= 0 {
		causes[index].Wraps = len(causes) - index - 1
	}
	return causes
}

// displayType picks the name by which the console groups failures.
func displayType(causes []savedCause) string {
	for _, cause := range causes {
		name, _, _ := strings.Cut(cause.Type, "[")
		if !isAnonymousError(name) {
			return cmp.Or(storable(name[strings.LastIndex(name, ".")+1:], 256), "Error")
		}
	}
	return "Error"
}

// describeFailure returns the fields that fail_step and finish have in common.
func describeFailure(err error) command {
	causes := appendCauses(nil, err)
	kind, text := displayType(causes), err.Error()
	for _, implied := range impliedCauses {
		if errors.Is(err, implied) {
			causes = appendCauses(causes, implied)
		}
	}
	var details []byte
	for ; len(causes) > 0 && (details == nil || len(details) > maxMessageBytes); causes = causes[:len(causes)-1] {
		details, _ = json.Marshal(savedCauses{causes})
	}
	var step *StepError
	var panicked *PanicError
	switch {
	case errors.As(err, &step):
		if err == step {
			text, details = step.Message, step.Details
		}
		kind, text = "StepFailed", fmt.Sprintf("%s: %s: %s", step.Step, cmp.Or(step.Type, "Error"), text)
	case errors.As(err, &panicked):
		text += panicked.Stack
	case errors.Is(err, ErrTimeout):
		kind = "TimeoutError"
	}
	cmd := command{Error: &wireError{Type: kind, Message: storable(kind+": "+text, maxMessageBytes), Details: details}}
	if advice, ok := errors.AsType[*retryAdvice](err); ok {
		if cmd.Final = advice.isFinal; !cmd.Final {
			cmd.RetryAfterMS = new(milliseconds(advice.delay))
		}
	}
	return cmd
}

func (e *wireError) failure() Failure {
	if e == nil {
		return Failure{}
	}
	original := cmp.Or(e.Original, e)
	return Failure{Type: original.Type, Message: original.Message, Details: slices.Clone(e.Details)}
}

// storable returns UTF-8 without NUL, which is what the server accepts.
func storable(text string, maxBytes int) string {
	text = strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", `\0`), "\uFFFD")
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
}
