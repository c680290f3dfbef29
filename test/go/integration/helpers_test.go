package integration

import (
	"context"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"flowfabric"
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for start := time.Now(); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Since(start) > 2*time.Minute {
			t.Fatal("still waiting for", what)
		}
	}
}

func reaches[T any](t *testing.T, run *flowfabric.Run[T], status flowfabric.Status) {
	t.Helper()
	eventually(t, string(status), func() bool {
		d := must(run.Describe(t.Context()))
		if d.Status != status && d.Status.Finished() {
			t.Fatalf("the run is %s instead of %s: %s", d.Status, status, d.Reason)
		}
		return d.Status == status
	})
}

func workerFor(tasks ...flowfabric.AnyTask) flowfabric.WorkerConfig {
	return flowfabric.WorkerConfig{Tasks: tasks}
}

// A journal records effects in order.
type journal struct {
	mu      sync.Mutex
	entries []string
}

func (j *journal) add(entry string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = append(j.entries, entry)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Join(j.entries, ", ")
}

func (j *journal) step(ctx context.Context, name string) error {
	return flowfabric.Do(ctx, name, func(context.Context) error {
		j.add(name)
		return nil
	})
}
