package flowfabric

// This file copies the errors that a program reaches through an interface, so that their types are unknown.

import (
	"cmp"
	"errors"
	"io"
	"net"
	"reflect"
	"slices"
	"strconv"
)

// These are restored as themselves, because programs compare them with ==.
var knownSentinels = append([]error{io.EOF, io.ErrUnexpectedEOF, strconv.ErrRange, strconv.ErrSyntax}, impliedCauses...)

// netTraits has the results of the methods of a net.Error.
type netTraits struct {
	IsTimeout   bool `json:"timeout,omitempty"`
	IsTemporary bool `json:"temporary,omitempty"`
}

func (t netTraits) Timeout() bool { return t.IsTimeout }

func (t netTraits) Temporary() bool { return t.IsTemporary }

type errorCopy struct{ Failure }

func (e *errorCopy) Error() string { return e.Message }

type netErrorCopy struct {
	errorCopy
	netTraits
}

func copyError(causes []savedCause) error {
	first := causes[0]
	if known := findSentinel(first); known != nil {
		return known
	}
	if len(causes) == 1 && isAnonymousError(first.Type) {
		return errors.New(first.Message)
	}
	copied := errorCopy{Failure{Message: first.Message, Details: marshal(savedCauses{causes})}}
	if first.Net != nil {
		return &netErrorCopy{copied, *first.Net}
	}
	return &copied
}

func (c savedCause) isSameAs(other savedCause) bool {
	return c.Type == other.Type && c.Message == other.Message
}

func identifyError(err error) savedCause {
	return savedCause{Type: qualifiedName(reflect.TypeOf(err)), Message: messageOf(err), Net: netTraitsOf(err)}
}

// ignorePanic is deferred around the methods of an error that may be nil or zero.
func ignorePanic() { _ = recover() }

func messageOf(err error) string {
	defer ignorePanic()
	return storable(err.Error(), maxCauseBytes)
}

func netTraitsOf(err error) *netTraits {
	defer ignorePanic()
	if network, ok := err.(interface {
		Timeout() bool
		Temporary() bool
	}); ok {
		return &netTraits{network.Timeout(), network.Temporary()}
	}
	return nil
}

// firstWithWrapped returns the first cause and the causes that it wraps.
func firstWithWrapped(causes []savedCause) []savedCause {
	return causes[:1+min(max(causes[0].Wraps, 0), len(causes)-1)]
}

type matcher interface{ Is(error) bool }

// matchesByMethod calls the Is method of a copy of the first cause, which has the target's type.
func matchesByMethod(causes []savedCause, target error) bool {
	defer ignorePanic()
	if !causes[0].HasIs || causes[0].Lost != nil {
		return false
	}
	copied := reflect.New(reflect.TypeOf(target)).Elem()
	return restoreCause(copied, causes) && copied.Interface().(matcher).Is(target)
}

func restoreNetError(target any, causes []savedCause) bool {
	destination, ok := target.(*net.Error)
	index := slices.IndexFunc(causes, func(cause savedCause) bool { return cause.Net != nil })
	if !ok || index < 0 {
		return false
	}
	*destination, ok = copyError(firstWithWrapped(causes[index:])).(net.Error)
	return ok
}

func saveErrorFields(value reflect.Value) map[string][]savedCause {
	defer ignorePanic()
	fields := map[string][]savedCause{}
	for i := range value.NumField() {
		field := value.Type().Field(i)
		if !field.IsExported() || field.Type != errorType {
			continue
		}
		err, _ := value.Field(i).Interface().(error)
		if err == nil {
			fields[field.Name] = nil
		} else if field.Tag.Get("json") != "-" {
			fields[field.Name] = []savedCause{identifyError(err)}
			for _, implied := range filter(impliedCauses, func(implied error) bool { return errors.Is(err, implied) }) {
				fields[field.Name] = append(fields[field.Name], identifyError(implied))
			}
		}
	}
	return fields
}

// restoreErrorField returns the error in a field of the first cause.
func restoreErrorField(causes []savedCause, name string) error {
	saved, isSaved := causes[0].ErrorFields[name]
	if !isSaved { // The field usually has the wrapped error.
		return errors.New(causes[min(1, len(causes)-1)].Message)
	}
	if len(saved) == 0 {
		return nil
	}
	wrapped := firstWithWrapped(causes)[1:]
	if i := slices.IndexFunc(wrapped, saved[0].isSameAs); i >= 0 {
		return copyError(slices.Concat(firstWithWrapped(wrapped[i:]), saved[1:]))
	}
	first := saved[0]
	first.Type = "" // Its fields were not saved, so errors.As must not match it.
	return cmp.Or(findSentinel(saved[0]), copyError(append([]savedCause{first}, saved[1:]...)))
}

func findSentinel(cause savedCause) error {
	for _, known := range knownSentinels {
		if cause.isSameAs(identifyError(known)) {
			return known
		}
	}
	return nil
}
