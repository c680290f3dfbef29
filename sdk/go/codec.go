package flowfabric

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	maxValueBytes   = 16 << 20
	maxMessageValue = 64 << 10 // a signal, event, request, reply, exposed value or stream item
)

// codec converts every input, result, signal and event between its Go value and its stored form.
//
// Callers use encodeStored and decodeStored. An invocation works with plain JSON from encode and decode, and encrypts and
// decrypts whole commands and steps.
type codec struct{ keyring }

func (c codec) encodeStored(field string, value any, maxBytes int, limitBy map[string]string) (json.RawMessage, error) {
	data, err := c.encodeIntact(field, value, maxBytes)
	if err != nil {
		return nil, err
	}
	return c.encrypt(data, hints{limitBy: limitBy}), nil
}

// encodeIntact rejects a value whose reader would silently get other data.
func (c codec) encodeIntact(field string, value any, maxBytes int) (json.RawMessage, error) {
	data, err := c.encode(field, value, maxBytes)
	if reason := describeLostData(data, value); reason != "" {
		return nil, invalid(field, "%s, so data would be lost; use exported fields, and []byte for binary data", reason)
	}
	return data, err
}

func (c codec) decodeStored(field string, stored json.RawMessage, target any) error {
	data, err := c.decrypt(field, stored)
	if err != nil {
		return err
	}
	if bytes.Contains(data, unstorableMarker) {
		return decodeSalvaged(field, data, target)
	}
	return c.decode(field, data, target)
}

func (c codec) encode(field string, value any, maxBytes int) (json.RawMessage, error) {
	data, err := encodeJSON(value)
	if err != nil {
		return nil, invalid(field, "cannot encode a %T as JSON: %v", value, err)
	}
	size, unit := len(data), "bytes"
	if c.encrypts {
		size, unit = c.overhead+base64URL.EncodedLen(size), "bytes when encrypted"
	}
	if size > maxBytes {
		return nil, invalid(field, "has %d %s, and the limit is %d; store large data elsewhere and pass its location",
			size, unit, maxBytes)
	}
	return data, nil
}

// encodeJSON returns the panic of a MarshalJSON method as an error, so that it can't repeat a function that has succeeded.
func encodeJSON(value any) (data json.RawMessage, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("panic: %v", reason)
		}
	}()
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, err
	}
	if !utf8.Valid(buffer.Bytes()) {
		return nil, errors.New("the JSON is not valid UTF-8")
	}
	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n")), nil
}

// decode leaves the target unchanged if there is no value.
func (codec) decode(field string, data json.RawMessage, target any) error {
	if _, isIgnored := target.(*struct{}); isIgnored || len(data) == 0 {
		return nil
	}
	if err := unmarshalExactly(data, target); err != nil {
		if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && mismatch.Type != nil && mismatch.Type.Kind() == reflect.Interface {
			err = fmt.Errorf("%w; give the field a concrete type and retry the run, which repeats no completed step; "+
				"for new values, %s", err, protojsonAdvice)
		}
		return invalid(field, "cannot decode the stored value: %v", err)
	}
	return nil
}

// storedJSON picks whichever form of a value the server sent. Text fits a string, and binary data fits a []byte.
func storedJSON(forms ...json.RawMessage) json.RawMessage {
	for _, form := range forms {
		if form != nil {
			return form
		}
	}
	return nil
}

// marshal encodes a request, which consists only of types that JSON supports.
func marshal(request any) []byte {
	data, err := json.Marshal(request)
	if err != nil {
		panic(err)
	}
	return data
}

// withField adds a value to a non-empty JSON object, without encoding the value again.
func withField(object []byte, name string, value []byte) []byte {
	if value == nil {
		return object
	}
	object = append(object[:len(object)-1], `,"`+name+`":`...)
	return append(append(object, value...), '}')
}

func jsonArray(items [][]byte) []byte {
	return slices.Concat([]byte("["), bytes.Join(items, []byte(",")), []byte("]"))
}

// checkText rejects strings that encoding/json would change, because two different names could become equal.
func checkText(field, text string, minBytes, maxBytes int) error {
	if len(text) < minBytes || len(text) > maxBytes {
		return invalid(field, "must have %d to %d bytes, but %.40q has %d", minBytes, maxBytes, text, len(text))
	}
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		return invalid(field, "must be UTF-8 without NUL, but is %.40q", text)
	}
	return nil
}
