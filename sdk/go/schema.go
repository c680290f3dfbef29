package flowfabric

import (
	"cmp"
	"encoding"
	"reflect"
	"slices"
	"strings"
)

const maxSchemaNodes = 500 // keeps the schema well below the server's size limit

// schemaOf describes an input type as a JSON Schema. It is part of the task's hash, so that the server can route an
// input to a worker whose type fits during a deploy.
func schemaOf(t reflect.Type) map[string]any {
	return (&schemaBuilder{}).describe(t, nil)
}

type schemaBuilder struct{ nodes int }

func (b *schemaBuilder) describe(t reflect.Type, outer []reflect.Type) map[string]any {
	b.nodes++
	inner := append(slices.Clip(outer), t)
	switch kind := t.Kind(); {
	case slices.Contains(outer, t) || hasOwnDecoding(t):
	case kind == reflect.String || reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()),
		kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return map[string]any{"type": "string"}
	case kind == reflect.Pointer:
		return b.describe(t.Elem(), inner)
	case kind == reflect.Bool:
		return map[string]any{"type": "boolean"}
	case kind >= reflect.Int && kind <= reflect.Uintptr:
		return map[string]any{"type": "integer"}
	case kind == reflect.Float32 || kind == reflect.Float64:
		return map[string]any{"type": "number"}
	case kind == reflect.Slice || kind == reflect.Array:
		return map[string]any{"type": "array", "items": b.describe(t.Elem(), inner)}
	case kind == reflect.Map:
		return map[string]any{"type": "object", "additionalProperties": b.describe(t.Elem(), inner)}
	case kind == reflect.Struct:
		return b.describeStruct(t, inner)
	}
	return map[string]any{}
}

func (b *schemaBuilder) describeStruct(t reflect.Type, outer []reflect.Type) map[string]any {
	properties := map[string]any{}
	for i := 0; i < t.NumField() && b.nodes < maxSchemaNodes; i++ {
		field := t.Field(i)
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Tag.Get("json") == "-" || !(field.IsExported() || field.Anonymous) {
			continue
		}
		schema := b.describe(field.Type, outer)
		if hasJSONOption(field, "string") {
			schema = map[string]any{"type": "string"}
		}
		promoted, isStruct := schema["properties"].(map[string]any)
		hasEmbedOption := name == "" && hasJSONOption(field, "embed")
		if hasEmbedOption && !isStruct { // An embedded map accepts every field.
			return map[string]any{"type": "object"}
		}
		if !(field.Anonymous || hasEmbedOption) || name != "" || !isStruct {
			properties[cmp.Or(name, field.Name)] = schema
			continue
		}
		for name, schema := range promoted {
			if properties[name] == nil {
				properties[name] = schema
			}
		}
	}
	return map[string]any{"type": "object", "properties": properties}
}
