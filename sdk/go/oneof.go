package flowfabric

// This file warns about protobuf messages with a oneof field, which encoding/json can write but not read.

import (
	"reflect"
	"sync"
)

const (
	protojsonAdvice = "wrap a protobuf message in a type whose MarshalJSON and UnmarshalJSON call protojson"
	oneofWarning    = "the type has a protobuf oneof field, and a value that sets it cannot be decoded; " + protojsonAdvice
)

var checkedResultTypes sync.Map

// findNewOneof is findOneof for results. It reports each type once.
func findNewOneof(t reflect.Type) string {
	if _, isChecked := checkedResultTypes.LoadOrStore(t, true); isChecked {
		return ""
	}
	return findOneof(t, map[reflect.Type]bool{})
}

// findOneof returns the name of the first oneof field that encoding/json would visit, or an empty string.
func findOneof(t reflect.Type, seen map[reflect.Type]bool) string {
	if seen[t] || hasOwnDecoding(t) {
		return ""
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return findOneof(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if field.Tag.Get("json") == "-" || !(field.IsExported() || field.Anonymous) {
				continue
			}
			if field.Tag.Get("protobuf_oneof") != "" {
				return t.String() + "." + field.Name
			}
			if name := findOneof(field.Type, seen); name != "" {
				return name
			}
		}
	}
	return ""
}

func (w *Worker) warnOfOneofInputs() {
	for name, task := range w.tasks {
		if task.oneofInput != "" {
			w.client.logger.Warn(oneofWarning, "task", name, "field", task.oneofInput)
		}
	}
}
