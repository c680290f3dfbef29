package flowfabric

import (
	"strconv"
	"testing"
)

func TestLongHistoryLingersUnlessTheSleepIsLonger(t *testing.T) {
	inv := &invocation{}
	inv.history.steps = map[stepID]*step{}
	for key := range 100 {
		inv.history.steps[stepID{Name: "check", Key: strconv.Itoa(key)}] = &step{}
	}
	for _, test := range []struct {
		kind       string
		durationMS int64
		lingers    bool
	}{{"sleep", 1, true}, {"sleep", 60_000, false}, {"signal", 60_000, true}} {
		if got := inv.mayEndWhileLingering(&operation{kind: test.kind}, &command{DurationMS: &test.durationMS}); got != test.lingers {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
