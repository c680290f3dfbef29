package flowfabric

import (
	"errors"
	"testing"
)

func TestNullableTargetsAcceptAPartThatTypeScriptOmitted(t *testing.T) {
	run := &wireRun{Result: []byte(`[{"count":3}]`), ResultTypes: []byte(`[[[null,"avg"],"omitted","NaN"]]`)}
	var optional []struct {
		Count int
		Mean  *float64 `json:"avg"`
	}
	if err := (codec{}).decodeRunResult(run, &optional); err != nil || optional[0].Count != 3 || optional[0].Mean != nil {
		t.Errorf("a pointer field: got %v, %v", optional, err)
	}
	var entries []map[string]float64
	if err := (codec{}).decodeRunResult(run, &entries); err != nil || len(entries[0]) != 1 {
		t.Errorf("a map: got %v, %v", entries, err)
	}
	var required []struct{ Avg float64 }
	if err := (codec{}).decodeRunResult(run, &required); !errors.Is(err, ErrInvalid) {
		t.Errorf("a required field: got %v, %v", required, err)
	}
}
