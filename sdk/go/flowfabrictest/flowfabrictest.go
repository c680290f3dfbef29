// Package flowfabrictest runs tasks on an in-memory store with a clock that the test controls.
//
// It uses the real engine, so it needs ff-server. See [flowfabric.Open] for where that program is looked up.
package flowfabrictest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"flowfabric"
	"flowfabric/internal/testhooks"
)

const retention = 100 * 366 * 24 * time.Hour

// Config configures an [Env].
type Config struct {
	Now    time.Time               // the initial time of the clock; defaults to the real time
	Client flowfabric.Config       // its Logger defaults to the test's log
	Worker flowfabric.WorkerConfig // without tasks, no worker is started
}

// Env is a private store with a worker. Tests that have their own Env can run in parallel.
type Env struct {
	Client *flowfabric.Client

	t       testing.TB
	post    testhooks.Post
	workers []*flowfabric.Worker
}

// New starts a store and a worker for the tasks. Both stop when the test ends.
func New(t testing.TB, tasks ...flowfabric.AnyTask) *Env {
	t.Helper()
	return NewWithConfig(t, Config{Worker: flowfabric.WorkerConfig{Tasks: tasks}})
}

// NewWithConfig is like [New], with more options.
func NewWithConfig(t testing.TB, config Config) *Env {
	t.Helper()
	if config.Client.Logger == nil {
		log := &testLog{t: t}
		t.Cleanup(log.close)
		config.Client.Logger = slog.New(slog.NewTextHandler(log, nil))
	}
	client, post, err := testhooks.Open("memory:", config.Client, []string{
		"FF_DEV_MODE=1",
		fmt.Sprint("FF_TEST_CLOCK=", max(1, config.Now.UnixMilli())),
		fmt.Sprint("FF_RETENTION_MS=", retention.Milliseconds()),
	})
	if err != nil {
		t.Fatal(err)
	}
	env := &Env{Client: client.(*flowfabric.Client), t: t, post: post}
	t.Cleanup(env.close)
	if len(config.Worker.Tasks) > 0 {
		env.StartWorker(config.Worker)
	}
	return env
}

// StartWorker starts another worker, which stops when the test ends. Use it to test a deploy.
func (e *Env) StartWorker(config flowfabric.WorkerConfig) *flowfabric.Worker {
	e.t.Helper()
	if config.HealthAddr == "" {
		config.HealthAddr = "none" // tests may run in a container that sets FF_WORKER_HEALTH_ADDR
	}
	worker, err := e.Client.StartWorker(context.Background(), config)
	if err != nil {
		e.t.Fatal(err)
	}
	e.workers = append(e.workers, worker)
	return worker
}

// Now returns the time of the store's clock. The clock doesn't affect [time.Now] or the timeouts of steps.
func (e *Env) Now() time.Time {
	e.t.Helper()
	var response struct {
		NowMS int64 `json:"now_ms"`
	}
	if err := e.post(e.t.Context(), "/v1/ops/server_time_ms", nil, &response); err != nil {
		e.t.Fatal(err)
	}
	return time.UnixMilli(response.NowMS)
}

// Advance moves the clock, and returns once everything that became due on the way has run. Advance(0) waits until
// every run has finished or is waiting. It first creates the runs that were submitted in transactions.
func (e *Env) Advance(duration time.Duration) {
	e.t.Helper()
	if duration < 0 {
		e.t.Fatalf("flowfabrictest: cannot advance by %v, because the clock only moves forward", duration)
	}
	e.endTransactions(true)
	fields := map[string]any{"to": e.Now().Add(duration).UnixMilli(), "has_wait_ms": true, "wait_ms": 30_000}
	if err := e.post(e.t.Context(), "/v1/ops/advance_clock", fields, nil); err != nil {
		e.t.Fatal(err)
	}
}

// Rollback discards the runs that [flowfabric.Task.SubmitTx] has submitted and that were not created yet. Call it after
// your code has rolled back a transaction, because the store can't see your database.
func (e *Env) Rollback() {
	e.t.Helper()
	e.endTransactions(false)
}

func (e *Env) endTransactions(commit bool) {
	e.t.Helper()
	if err := testhooks.EndTransactions(e.t.Context(), e.Client, commit); err != nil {
		e.t.Fatal(err)
	}
}

func (e *Env) close() {
	for _, worker := range slices.Backward(e.workers) {
		_ = worker.Stop(e.t.Context()) // The context is done, so there is no grace period.
	}
	e.Client.Close()
}

// testLog drops what abandoned functions log after the test has finished, because that would panic.
type testLog struct {
	mu sync.Mutex
	t  testing.TB
}

func (l *testLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.t != nil {
		l.t.Log(strings.TrimSpace(string(line)))
	}
	return len(line), nil
}

func (l *testLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.t = nil
}
