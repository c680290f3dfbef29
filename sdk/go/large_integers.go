package flowfabric

// This file keeps encoding/json from rounding an integer that it decodes into an interface, such as an ID in a
// map[string]any. A number that a float64 can't hold becomes an int64 or a uint64.

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strconv"
)

const minInexactDigits = 16 // 2^53 has that many

func mayHaveLargeInteger(data []byte) bool {
	digits := 0
	for _, c := range data {
		if digits++; c < '0' || c > '9' {
			digits = 0
		} else if digits == minInexactDigits {
			return true
		}
	}
	return false
}

func unmarshalExactly(data []byte, target any) error {
	if !mayHaveLargeInteger(data) {
		return json.Unmarshal(data, target)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	err := decoder.Decode(target)
	if err == nil {
		convertNumbers(reflect.ValueOf(target))
	}
	return err
}

// convertNumbers replaces each json.Number that the decoder has put into an interface.
func convertNumbers(v reflect.Value) {
	if !v.IsValid() || hasOwnDecoding(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		if v.Elem().IsValid() && v.Elem().Type() == reflect.TypeFor[json.Number]() && v.CanSet() {
			v.Set(reflect.ValueOf(exactNumber(v.Elem().String())))
		} else {
			convertNumbers(v.Elem())
		}
	case reflect.Pointer:
		convertNumbers(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			if isStoredField(v.Type().Field(i)) {
				convertNumbers(v.Field(i))
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			convertNumbers(v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			entry := reflect.New(value.Type()).Elem()
			entry.Set(value)
			convertNumbers(entry)
			v.SetMapIndex(key, entry)
		}
	}
}

func exactNumber(text string) any {
	float, _ := strconv.ParseFloat(text, 64)
	if strconv.FormatFloat(float, 'f', -1, 64) == text {
		return float
	}
	if signed, err := strconv.ParseInt(text, 10, 64); err == nil {
		return signed
	}
	if unsigned, err := strconv.ParseUint(text, 10, 64); err == nil {
		return unsigned
	}
	return float
}
