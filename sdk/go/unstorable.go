package flowfabric

// This file saves as much as possible of a result that JSON can't hold, because the function's effect has happened.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
)

const (
	// An object with this field replaces data such as NaN, so that reading it fails instead of returning a zero.
	unstorableField  = "$flowfabric.unstorable"
	maxReportedPaths = 10
)

// The array and its mixed elements keep a struct, or a slice of structs, from ignoring the object.
var unstorableMarker = []byte(`[0,{"` + unstorableField + `":"`)

// decodeSalvaged fails if the target has a place for a replaced part.
func decodeSalvaged(field string, data json.RawMessage, target any) error {
	if (codec{}).isReadable(data, target) {
		return nil
	}
	_, rest, _ := bytes.Cut(data, unstorableMarker)
	reason, _, _ := bytes.Cut(rest, []byte(`"`))
	return invalid(field, "the function has completed, but its result could not be stored (%s); "+
		"change the result's type or use Do or NewJob, and retry the run", reason)
}

func (c codec) isReadable(data json.RawMessage, target any) bool {
	defer func() { _ = recover() }() // A type that panics in MarshalJSON often panics in UnmarshalJSON too.
	if c.decode("result", data, target) != nil {
		return false
	}
	decoded, _ := encodeJSON(target) // Types such as any accept the marker.
	return !bytes.Contains(decoded, unstorableMarker)
}

type salvager struct {
	lost    []string        // paths
	visited map[pointee]any // nil while the value is being visited, which cuts cycles
}

type pointee struct {
	address uintptr
	length  int
	of      reflect.Type
}

// salvage returns a value that encodes like v, without the parts that JSON can't hold.
func (s *salvager) salvage(v reflect.Value, path string) (saved any) {
	kind := v.Kind()
	if kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice {
		if v.IsNil() {
			return nil
		}
		id := pointee{address: v.Pointer(), of: v.Type()}
		if kind == reflect.Slice {
			id.length = v.Len()
		}
		if known, ok := s.visited[id]; ok {
			if known == nil {
				s.noteLoss(path)
			}
			return known
		}
		s.visited[id] = nil
		defer func() { s.visited[id] = saved }()
	}
	switch {
	case kind == reflect.Interface && v.IsNil():
		return nil
	case v.Type() == errorType: // A nil error would report a success.
		return s.replace(path, "it has an error value")
	case kind == reflect.Func || kind == reflect.Chan || kind == reflect.UnsafePointer,
		kind == reflect.Interface && v.NumMethod() > 0,
		v.Type() == reflect.TypeFor[http.Request](): // Its headers often have credentials.
		s.noteLoss(path)
		return nil
	case kind == reflect.Pointer || kind == reflect.Interface:
		return s.salvage(v.Elem(), path)
	case hasOwnEncoding(v.Type()):
	case kind == reflect.Struct:
		return s.salvageFields(v, path)
	case kind == reflect.Slice || kind == reflect.Array:
		items := make([]any, v.Len())
		for i := range items {
			items[i] = s.salvage(v.Index(i), fmt.Sprintf("%s[%d]", path, i))
		}
		return items
	case kind == reflect.Map:
		entries := reflect.MakeMap(reflect.MapOf(v.Type().Key(), reflect.TypeFor[any]()))
		for key, value := range v.Seq2() {
			entries.SetMapIndex(key, reflect.ValueOf(new(s.salvage(value, path+"[…]"))).Elem())
		}
		v = entries
	}
	return s.encodeWhole(v, path)
}

func (s *salvager) encodeWhole(v reflect.Value, path string) any {
	if v.CanAddr() {
		v = v.Addr()
	}
	data, err := encodeJSON(v.Interface())
	if err != nil {
		return s.replace(path, err.Error())
	}
	return data
}

func (s *salvager) replace(path, reason string) any {
	s.noteLoss(path)
	return omissionMarker(reason)
}

func (s *salvager) salvageFields(v reflect.Value, path string) map[string]any {
	fields := map[string]any{}
	for i := range v.NumField() {
		field := v.Type().Field(i)
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		isEmbedded := field.Anonymous && reflect.Indirect(v.Field(i)).Kind() == reflect.Struct && !hasOwnEncoding(field.Type)
		if field.Tag.Get("json") == "-" || !(field.IsExported() || isEmbedded) {
			continue
		}
		value := s.salvage(v.Field(i), path+"."+field.Name)
		hasEmbedOption := name == "" && hasJSONOption(field, "embed")
		if data, ok := value.(json.RawMessage); ok && hasEmbedOption {
			value = splitObject(data)
		} else if ok && hasJSONOption(field, "string") {
			value = string(data)
		}
		if promoted, ok := value.(map[string]any); ok && (hasEmbedOption || isEmbedded && name == "") {
			for name, value := range promoted {
				if fields[name] == nil {
					fields[name] = value
				}
			}
		} else if value != nil {
			fields[cmp.Or(name, field.Name)] = value
		}
	}
	return fields
}

func splitObject(data json.RawMessage) map[string]any {
	var encoded map[string]json.RawMessage
	_ = json.Unmarshal(data, &encoded) // encoding/json can embed only an object.
	fields := map[string]any{}
	for name, value := range encoded {
		fields[name] = value
	}
	return fields
}

func (s *salvager) noteLoss(path string) {
	if len(s.lost) < maxReportedPaths {
		s.lost = append(s.lost, path)
	}
}
