package flowfabric

// This file finds data that encoding/json drops or changes without an error.

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"unicode/utf8"
)

// A protobuf message has these fields even if it has no data, as in emptypb.Empty.
var protobufBookkeeping = []string{"state", "sizeCache", "unknownFields"}

// describeLostData returns why data, the JSON of value, would be read as another value. It returns "" if it wouldn't.
func describeLostData(data json.RawMessage, value any) string {
	if !bytes.Contains(data, []byte("{}")) && !bytes.Contains(data, []byte(string(utf8.RuneError))) {
		return ""
	}
	return findLostData(reflect.ValueOf(value), false)
}

// findLostData terminates because the value has been encoded, so its stored parts have no cycle.
func findLostData(v reflect.Value, isNested bool) (reason string) {
	if !v.IsValid() || hasOwnEncoding(v.Type()) {
		return ""
	}
	switch v.Kind() {
	case reflect.String:
		if isBinary(v.String()) {
			return "a string is not valid UTF-8"
		}
	case reflect.Pointer, reflect.Interface:
		return findLostData(v.Elem(), isNested || v.Kind() == reflect.Interface)
	case reflect.Struct:
		if !hasExportedField(v.Type()) && hasHiddenData(v, isNested) {
			return "the type " + v.Type().String() + " has no exported fields"
		}
		for i := 0; i < v.NumField() && reason == ""; i++ {
			if field := v.Type().Field(i); isStoredField(field) && !(field.Anonymous && isOpaque(field.Type)) {
				reason = findLostData(v.Field(i), true)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && reason == ""; i++ {
			reason = findLostData(v.Index(i), isNested)
		}
	case reflect.Map:
		for entries := v.MapRange(); reason == "" && entries.Next(); {
			if reason = findLostData(entries.Key(), true); reason == "" {
				reason = findLostData(entries.Value(), isNested)
			}
		}
	}
	return reason
}

// isBinary allows for text that was truncated in the middle of its last character.
func isBinary(text string) bool {
	for i := max(0, len(text)-utf8.UTFMax+1); i < len(text); i++ {
		if !utf8.FullRuneInString(text[i:]) {
			return !utf8.ValidString(text[:i])
		}
	}
	return !utf8.ValidString(text)
}

func isStoredField(field reflect.StructField) bool {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return (field.IsExported() || field.Anonymous && t.Kind() == reflect.Struct) && field.Tag.Get("json") != "-"
}

// isOpaque reports whether embedding the type only adds unexported fields, which may be a cache.
func isOpaque(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && !hasExportedField(t)
}

func hasExportedField(t reflect.Type) bool {
	for i := range t.NumField() { // Unlike VisibleFields, this doesn't allocate.
		if t.Field(i).IsExported() {
			return true
		}
	}
	return slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}

// hasHiddenData counts only numbers, strings and booleans in a nested struct, because responses of libraries often have
// opaque parts that no task reads, such as the ResultMetadata of the AWS SDK.
func hasHiddenData(v reflect.Value, isNested bool) bool {
	if isNested && v.Type().PkgPath() == "sync" {
		return false
	}
	isProtobuf := reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[interface{ ProtoMessage() }]())
	for i := range v.NumField() {
		field := v.Type().Field(i)
		isData := (!isNested || isPlain(field.Type)) && !(isProtobuf && slices.Contains(protobufBookkeeping, field.Name))
		if isData && !v.Field(i).IsZero() {
			return true
		}
	}
	return false
}
