package flowfabric

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

const pythonMarkerField = "$flowfabric.unsaved"

// markOmissions gives the parts that Python or TypeScript omitted from a run's result the marker of this SDK.
// TypeScript leaves such parts null or absent, and lists their paths in the types beside the value. The data is unchanged
// unless the target would show such a part as a zero or as data.
func (c codec) markOmissions(data, storedTypes json.RawMessage, target any) (json.RawMessage, error) {
	switch target.(type) {
	case *struct{}, *json.RawMessage:
		return data, nil
	}
	types, err := c.decrypt("result", storedTypes)
	if err != nil || !bytes.Contains(data, []byte(pythonMarkerField)) && !bytes.Contains(types, []byte(`"omitted"`)) {
		return data, err
	}
	var value any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, invalid("result", "%v", err)
	}
	var entries [][3]any
	_ = json.Unmarshal(types, &entries) // Any client can store types, so ignore what doesn't fit.
	for _, entry := range entries {
		path, isPath := entry[0].([]any)
		reason, _ := entry[2].(string)
		// A function is not data, so it stays absent, as in a result of this SDK.
		isMethod := len(path) > 0 && strings.HasPrefix(reason, "a function ")
		if isPath && entry[1] == "omitted" && !isMethod && !canBeAbsent(reflect.TypeOf(target).Elem(), path) {
			value = markPath(value, path, omissionMarker(reason))
		}
	}
	marked, err := encodeJSON(replacePythonMarkers(value))
	// A type such as any accepts the marker. Its reader has to check each part anyway, and may not need this one.
	if err == nil && c.decode("result", marked, reflect.New(reflect.TypeOf(target).Elem()).Interface()) == nil {
		return data, nil
	}
	return marked, err
}

// canBeAbsent reports whether the place of an omitted part stays nil, or is a missing entry of a map.
func canBeAbsent(t reflect.Type, path []any) bool {
	if len(path) == 0 {
		return t.Kind() == reflect.Pointer // An empty slice or map would pass for the whole result.
	}
	for i, part := range path {
		for t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		switch t.Kind() {
		case reflect.Map, reflect.Slice, reflect.Array:
			if t.Kind() == reflect.Map && i == len(path)-1 {
				return true
			}
			t = t.Elem()
		case reflect.Struct:
			fields := reflect.VisibleFields(t)
			at := slices.IndexFunc(fields, func(field reflect.StructField) bool {
				name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
				return field.IsExported() && strings.EqualFold(cmp.Or(name, field.Name), fmt.Sprint(part))
			})
			if at < 0 {
				return false
			}
			t = fields[at].Type
		default:
			return t.Kind() == reflect.Interface
		}
	}
	return slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Map, reflect.Slice, reflect.Interface}, t.Kind())
}

func omissionMarker(reason any) any {
	text, _ := reason.(string)
	return []any{0, map[string]string{unstorableField: text}}
}

// In a path, nil stands for every index.
func markPath(value any, path []any, marker any) any {
	if len(path) == 0 {
		if value == nil {
			return marker
		}
		return value
	}
	switch parent := value.(type) {
	case map[string]any:
		if name, ok := path[0].(string); ok && (len(path) == 1 || parent[name] != nil) {
			parent[name] = markPath(parent[name], path[1:], marker)
		}
	case []any:
		for i := range parent {
			if path[0] == nil || path[0] == float64(i) {
				parent[i] = markPath(parent[i], path[1:], marker)
			}
		}
	}
	return value
}

func replacePythonMarkers(value any) any {
	switch parent := value.(type) {
	case map[string]any:
		if reason, ok := parent[pythonMarkerField]; ok && len(parent) == 1 {
			return omissionMarker(reason)
		}
		for name, part := range parent {
			parent[name] = replacePythonMarkers(part)
		}
	case []any:
		for i, part := range parent {
			parent[i] = replacePythonMarkers(part)
		}
	}
	return value
}

func (c codec) decodeRunResult(run *wireRun, target any) error {
	data, err := c.decrypt("result", storedJSON(run.Result, run.ResultBase64))
	if err == nil {
		data, err = c.markOmissions(data, run.ResultTypes, target)
	}
	switch {
	case err != nil:
		return err
	case bytes.Contains(data, unstorableMarker):
		return decodeSalvaged("result", data, target)
	}
	return c.decode("result", data, target)
}

// readIncompleteChild handles a child's result that has omitted parts. If the target needs one of them, the parent gets
// the error of a failed child, so that its fallback applies.
func (c codec) readIncompleteChild(s *wireStep, target any) (isIncomplete bool, err error) {
	data, err := c.markOmissions(s.value(), s.ValueTypes, target)
	if err == nil && !bytes.Contains(data, unstorableMarker) {
		return false, nil
	}
	if err == nil {
		err = decodeSalvaged(s.Name, data, target)
	}
	if err != nil {
		failure := Failure{Type: "BadValue", Message: "the child's result is incomplete"}
		return true, fmt.Errorf("%w: %w", &StepError{s.Name, s.Key, failure}, err)
	}
	return true, nil
}
