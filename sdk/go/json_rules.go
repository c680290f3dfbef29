package flowfabric

// This file repeats the rules by which encoding/json maps a type to JSON, for the code that inspects values.

import (
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"reflect"
	"slices"
	"strings"
)

var (
	marshalerTypes = []reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[jsonv2.MarshalerTo](),
		reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextAppender]()}
	unmarshalerTypes = []reflect.Type{reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[jsonv2.UnmarshalerFrom]()}
)

func hasOwnEncoding(t reflect.Type) bool {
	return slices.ContainsFunc(marshalerTypes, reflect.PointerTo(t).Implements) ||
		(t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8)
}

// hasOwnDecoding reports whether the type can accept any JSON value, so it excludes a TextUnmarshaler.
func hasOwnDecoding(t reflect.Type) bool {
	return slices.ContainsFunc(unmarshalerTypes, reflect.PointerTo(t).Implements)
}

func hasJSONOption(field reflect.StructField, option string) bool {
	return slices.Contains(strings.Split(field.Tag.Get("json"), ",")[1:], option)
}
