package flowfabric

// This file finds the stored fields that encoding/json would drop silently after a deploy has changed a type.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// A fieldMismatch has the paths of the first fields that don't match.
type fieldMismatch struct {
	unknown                string // a stored field that the type lacks
	renamedFrom, renamedTo string // such a field, and a field of the same struct that has no stored value
}

func compareFields(data json.RawMessage, schema map[string]any) (m fieldMismatch) {
	var value any
	_ = json.Unmarshal(data, &value) // The caller has already decoded it.
	m.visit(value, schema, "")
	return m
}

func (m *fieldMismatch) visit(value, schema any, path string) {
	node, _ := schema.(map[string]any)
	items, _ := value.([]any)
	for _, item := range items {
		m.visit(item, node["items"], path)
	}
	object, _ := value.(map[string]any)
	properties, isStruct := node["properties"].(map[string]any)
	unknown, missing := "", slices.Sorted(maps.Keys(properties))
	for _, name := range slices.Sorted(maps.Keys(object)) {
		switch i := slices.IndexFunc(missing, func(field string) bool { return strings.EqualFold(field, name) }); {
		case !isStruct:
			m.visit(object[name], node["additionalProperties"], path)
		case i < 0:
			unknown = cmp.Or(unknown, path+name)
		default:
			m.visit(object[name], properties[missing[i]], path+name+".")
			missing = slices.Delete(missing, i, i+1)
		}
	}
	if m.unknown = cmp.Or(m.unknown, unknown); unknown != "" && len(missing) > 0 && m.renamedFrom == "" {
		m.renamedFrom, m.renamedTo = unknown, path+missing[0]
	}
}

// checkInputFields returns an error if a worker with the current definition should get an input with unknown fields.
func (inv *invocation) checkInputFields(data json.RawMessage) error {
	c := inv.claim
	intended := cmp.Or(c.Definition, c.CurrentDefinition) // An event has no definition of its own.
	if intended == "" || intended == inv.worker.client.codec.definitionHash(inv.task.hash) {
		return nil
	}
	switch field := compareFields(data, inv.task.inputSchema).unknown; {
	case field == "":
	case c.FromEvent || c.Definition == c.CurrentDefinition:
		return invalid("input", "has the field %q, which this worker's version of the task doesn't know", field)
	default:
		inv.logger().Warn("the input has a field that this version of the task ignores; "+
			"deploy workers before the programs that submit a new field", "field", field)
	}
	return nil
}

// decodeResult decodes the value of a step, and reports a field that seems to have been renamed. It takes the lock.
func (inv *invocation) decodeResult(s *wireStep, target any) error {
	data, codec := s.value(), inv.worker.client.codec
	if s.Kind == "step" && bytes.Contains(data, unstorableMarker) {
		return decodeSalvaged(s.Name, data, target)
	}
	if s.Kind != "step" || inv.claim.History == nil || s.Seq > inv.claim.History.Last || bytes.IndexByte(data, '{') < 0 {
		return codec.decode(s.Name, data, target)
	}
	strict := json.NewDecoder(bytes.NewReader(data))
	if strict.DisallowUnknownFields(); !mayHaveLargeInteger(data) && strict.Decode(target) == nil {
		return nil
	}
	if m := compareFields(data, schemaOf(reflect.TypeOf(target))); m.renamedFrom != "" {
		message := fmt.Sprintf("the saved field %q of step %q is dropped, and the field %q stays zero; "+
			"if you renamed the field, keep its old name in a json tag", m.renamedFrom, s.Name, m.renamedTo)
		inv.mu.Lock()
		inv.warnOnce(message)
		inv.replay.noteDifference(s.Name, message)
		inv.mu.Unlock()
	}
	reflect.ValueOf(target).Elem().SetZero()
	return codec.decode(s.Name, data, target)
}
