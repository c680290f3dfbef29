package flowfabric

import (
	"encoding/json"
	"strconv"
	"strings"
)

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// limitKeys returns the key for each JSON pointer, as the server derives it from an input that it can read.
func limitKeys(input json.RawMessage, limitBy map[string]string) map[string]string {
	keys := map[string]string{}
	for _, pointer := range limitBy {
		part := input
		for _, token := range strings.Split(pointer, "/")[1:] {
			part = jsonItem(part, pointerEscapes.Replace(token))
		}
		key := string(part)
		_ = json.Unmarshal(part, &key) // Any value but a string stays as it is written.
		if key == "" || key == "*" || len(key) > 128 || strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
			key = "sha256-" + sha256Hex(key)[:32]
		}
		keys[pointer] = key
	}
	return keys
}

func jsonItem(container json.RawMessage, name string) json.RawMessage {
	var fields map[string]json.RawMessage
	if json.Unmarshal(container, &fields) == nil && fields[name] != nil {
		return fields[name]
	}
	var items []json.RawMessage
	if i, err := strconv.Atoi(name); err == nil && json.Unmarshal(container, &items) == nil && i >= 0 && i < len(items) {
		return items[i]
	}
	return json.RawMessage("null")
}

func (inv *invocation) warnOfHiddenLimitKeys() {
	for _, limit := range inv.claim.Limits {
		if strings.HasSuffix(limit, ":$encrypted") {
			inv.logger().Warn("the run counts toward a shared limit, because its key is hidden in the encrypted input; "+
				"submit runs with the task's current definition, or name the limit in ExtraLimits", "limit", limit)
		}
	}
}
