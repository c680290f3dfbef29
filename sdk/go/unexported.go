package flowfabric

// This file finds values that encoding/json stores as empty objects, because all their fields are unexported.

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
)

const maxElementDepth = 16 // a type such as "type tree []tree" has no innermost element

var containerKinds = []reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}

// A protobuf message has these fields even if it has no data, as in emptypb.Empty.
var protobufBookkeeping = []string{"state", "sizeCache", "unknownFields"}

// describeHiddenData returns why data, the JSON of value, would be read as a zero. It returns "" if it wouldn't.
//
// It checks the value and its elements, but not fields or interfaces, because the responses of libraries often have
// opaque parts that no task reads, such as the ResultMetadata of the AWS SDK.
func describeHiddenData(data json.RawMessage, value any) string {
	if !bytes.Contains(data, []byte("{}")) {
		return ""
	}
	t := reflect.TypeOf(value)
	for depth := 0; depth < maxElementDepth && slices.Contains(containerKinds, t.Kind()); depth++ {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || hasExportedField(t) || !hasHiddenData(reflect.ValueOf(value)) {
		return ""
	}
	return "the type " + t.String() + " has no exported fields"
}

func hasHiddenData(v reflect.Value) bool {
	switch {
	case !v.IsValid() || hasOwnEncoding(v.Type()):
		return false
	case v.Kind() == reflect.Pointer:
		return hasHiddenData(v.Elem())
	case v.Kind() == reflect.Struct:
		return hasNonzeroField(v)
	}
	for _, element := range v.Seq2() {
		if hasHiddenData(element) {
			return true
		}
	}
	return false
}

func hasExportedField(t reflect.Type) bool {
	for i := range t.NumField() { // Unlike VisibleFields, this doesn't allocate.
		if t.Field(i).IsExported() {
			return true
		}
	}
	return slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}

func hasNonzeroField(v reflect.Value) bool {
	isProtobuf := reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[interface{ ProtoMessage() }]())
	for i := range v.NumField() {
		if !v.Field(i).IsZero() && !(isProtobuf && slices.Contains(protobufBookkeeping, v.Type().Field(i).Name)) {
			return true
		}
	}
	return false
}
