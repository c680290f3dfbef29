package flowfabric

// This file compares inputs field by field, to recognize a call or a child whose input has changed between invocations.

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
	"time"
)

const maxFieldDepth = 3

// inputFields has the JSON text or the digest of each leaf of an input, by its path. An array is one leaf.
type inputFields map[string]string

func fieldsOfInput(input json.RawMessage) inputFields {
	var value any
	fields, decoder := inputFields{}, json.NewDecoder(bytes.NewReader(input))
	if decoder.UseNumber(); decoder.Decode(&value) == nil {
		fields.add("", value, 0)
	}
	return fields
}

func (f inputFields) add(path string, value any, depth int) {
	object, isObject := value.(map[string]any)
	if !isObject || depth == maxFieldDepth {
		f[path] = string(marshal(value))
		return
	}
	for name, field := range object {
		f.add(path+"/"+name, field, depth+1)
	}
}

// differsOnlyInPaths reports whether fields were either added or removed, as by a deploy, and the rest are equal.
func (f inputFields) differsOnlyInPaths(other inputFields) bool {
	common := 0
	for path, value := range f {
		if otherValue, isCommon := other[path]; isCommon && otherValue != value {
			return false
		} else if isCommon {
			common++
		}
	}
	return common > 0 && common == min(len(f), len(other)) && len(f) != len(other)
}

// agreesInHalfOf reports whether at least half of the paths have the same value in both inputs.
func (f inputFields) agreesInHalfOf(paths map[string]bool, other inputFields) bool {
	equal := 0
	for path, value := range f {
		if paths[path] && other[path] == value {
			equal++
		}
	}
	return 2*equal >= len(paths)
}

var timeOrNumber = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)?|\d{10,}(\.\d+)?`)

// blankTimes removes what may be a reading of the clock: every date-time, and epoch numbers from the run's lifetime.
func blankTimes(text string, createdAt time.Time) string {
	now := time.Now().Unix()
	earliest := float64(min(now, createdAt.Unix())) - time.Hour.Seconds()
	latest := float64(now) + time.Hour.Seconds()
	return timeOrNumber.ReplaceAllStringFunc(text, func(match string) string {
		number, err := strconv.ParseFloat(match, 64)
		if err != nil {
			return ""
		}
		for _, perSecond := range []float64{1, 1e3, 1e6, 1e9} {
			if seconds := number / perSecond; earliest <= seconds && seconds <= latest {
				return ""
			}
		}
		return match
	})
}
