package flowfabric

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"flowfabric/internal/embedded"
)

// minStoreFormat is the first format in which a store has every feature of the worker protocol.
const minStoreFormat = 11

// WorkerConfig configures a worker. Only Tasks is required.
type WorkerConfig struct {
	Tasks  []AnyTask
	Limits []Limit
	// Strict has no effect. It must be 0 or 1.
	Strict int
	// Queues defaults to the queues of the tasks.
	Queues []string
	// Concurrency is how many runs execute at once. Waiting runs don't count. It defaults to 100.
	Concurrency int
	// Lease is how long runs stay with a worker that has stopped responding. It defaults to 15 seconds.
	Lease time.Duration
	// Grace is how long running work may take to finish when the worker stops, when its run is asked to cancel, or
	// when another branch fails the run. It defaults to 30 seconds.
	Grace time.Duration
	// UseFullGrace makes a stopping worker keep starting the steps of a run that no other worker can take, even if the
	// end of Grace may cut the last one off. By default, it starts no step that is unlikely to finish.
	UseFullGrace bool
	// ExitWhenIdle stops the worker after this long without a run, which closes [Worker.Stopped]. Time in which the
	// server is unreachable doesn't count. Zero means never.
	ExitWhenIdle time.Duration
	// HealthAddr is where the worker serves the probes /healthz and /readyz, such as ":9091". It defaults to the variable
	// FF_WORKER_HEALTH_ADDR, or else to "none", which opens no port.
	HealthAddr string
	// OmitReplayedLogs makes Logger drop its records while IsReplaying is true.
	OmitReplayedLogs bool
	// App names the application, so that the server can remove the schedules of tasks that it no longer defines.
	// A task that a newer worker omits keeps its Schedules and On until ten minutes after its last worker has stopped.
	App string
	// OnFailure is called in a new goroutine after each failed attempt of a step or a run.
	OnFailure func(context.Context, FailedAttempt)
}

// Limit is a concurrency or rate limit across all workers. Tasks, runs and steps refer to it by name.
type Limit struct {
	Name    string
	Each    bool                  // applies the limit separately to each key, as in "tenant:acme"
	Running int                   // the most runs or steps that execute at once
	Open    int                   // the most runs that have started and not finished, including suspended ones
	Per     map[time.Duration]int // the most starts in each window, such as {time.Minute: 500}
}

func (l Limit) registration() map[string]any {
	fields := map[string]any{"name": l.Name, "running": l.Running, "open": l.Open}
	if l.Each {
		fields["name"] = l.Name + ":*"
	}
	var windows []string
	for _, window := range slices.Sorted(maps.Keys(l.Per)) {
		size := strings.TrimSuffix(fmt.Sprintf("%.3f", window.Seconds()), ".000")
		windows = append(windows, fmt.Sprintf("%ss=%d", size, l.Per[window]))
		fields["per"] = strings.Join(windows, ",")
	}
	return fields
}

// Worker executes runs in this process.
type Worker struct {
	id           string
	client       *Client
	config       WorkerConfig
	tasks        map[string]*definition
	registration []byte
	values       context.Context // the values that task functions inherit

	// These end in this order.
	claiming, grace, alive         context.Context
	stopClaiming, endGrace, finish context.CancelFunc
	stopped                        chan struct{}

	dispatcher
	senders      [2]batcher[*queuedCommand]
	retries      batcher[*queuedCommand]
	histories    historyCache
	stragglers   stragglers
	probes       probes
	rewatch      chan struct{}
	activeHooks  atomic.Int64
	stayingRuns  atomic.Int64
	unsettled    sync.Map                  // the set of invocations whose final settle command is pending
	sparedCalls  atomic.Int64              // step functions that continue after their invocations are over
	graceEndsAt  atomic.Pointer[time.Time] // set once the worker is stopping
	misusedTasks sync.Map                  // the tasks whose use of CurrentStep was logged
	loops        sync.WaitGroup
}

// StartWorker registers the tasks and starts to execute their runs in the background. When ctx ends, the worker stops
// gracefully, as with [Worker.Stop]. Task functions inherit the values of ctx, but not its cancellation.
func (c *Client) StartWorker(ctx context.Context, config WorkerConfig) (*Worker, error) {
	w, err := c.newWorker(ctx, config)
	if err != nil {
		return nil, err
	}
	if err := w.probes.listen(w.config); err != nil {
		return nil, err
	}
	if err = c.checkStoreFormat(ctx); err == nil {
		err = w.register(ctx)
	}
	if err != nil {
		w.probes.close()
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosing {
		w.probes.close()
		return nil, ErrClosed
	}
	c.workers = append(c.workers, w)
	w.probes.noteContact(nil)
	w.probes.notePulse()
	w.claiming, w.stopClaiming = context.WithCancel(ctx)
	w.grace, w.endGrace = context.WithCancel(context.Background())
	w.alive, w.finish = context.WithCancel(context.Background())
	for _, loop := range []func(){w.claimRuns, w.sendHeartbeats, w.watchRuns, w.inspectRuns} {
		w.loops.Go(func() {
			loop()
		})
	}
	context.AfterFunc(w.claiming, w.shutDown)
	return w, nil
}

func (c *Client) newWorker(ctx context.Context, config WorkerConfig) (*Worker, error) {
	config.Concurrency = cmp.Or(config.Concurrency, 100)
	config.Lease, config.Grace = cmp.Or(config.Lease, 15*time.Second), cmp.Or(config.Grace, 30*time.Second)
	tasks, err := definitionsOf(config.Tasks)
	err = cmp.Or(err, checkRange("Concurrency", config.Concurrency, 1, 10_000), checkRange("Strict", config.Strict, 0, 1),
		checkRange("Lease", config.Lease, time.Second, 24*time.Hour), checkDuration("Grace", config.Grace),
		checkDuration("ExitWhenIdle", config.ExitWhenIdle))
	if err != nil {
		return nil, err
	}
	host, _ := os.Hostname()
	w := &Worker{
		id:     fmt.Sprintf("%.200s/%d/%.8s", strings.Join(strings.Fields(host), ""), os.Getpid(), strings.ToLower(rand.Text())),
		client: c, config: config, tasks: tasks, values: context.WithoutCancel(ctx),
		stopped: make(chan struct{}), rewatch: make(chan struct{}, 1),
	}
	w.senders[0].send, w.senders[1].send = w.sendCommands, w.sendCommands
	w.retries.send = w.retryCommands
	w.initDispatcher()
	w.warnOfOneofInputs()
	w.registration, err = w.encodeRegistration(host)
	return w, err
}

func (w *Worker) encodeRegistration(host string) ([]byte, error) {
	var tasks []wireTask
	for _, name := range slices.Sorted(maps.Keys(w.tasks)) {
		task, err := w.tasks[name].registration()
		task.Definition = w.client.codec.definitionHash(task.Definition)
		if len(task.On) > 0 && len(task.LimitBy) > 0 && w.client.codec.encrypts {
			err = invalid("LimitBy", "the server cannot read a limit's key in an encrypted event; "+
				"move LimitBy to another task, and start that task as a child")
		}
		if err != nil {
			return nil, fmt.Errorf("task %q: %w", name, err)
		}
		tasks = append(tasks, task)
	}
	var limits []map[string]any
	for _, limit := range w.config.Limits {
		limits = append(limits, limit.registration())
	}
	machine, processStart := embedded.ProcessIdentity(w.client.embedded != nil)
	return marshalFields(map[string]any{
		"protocol": protocolVersion, "worker": w.id, "sdk": "go/" + Version, "app": w.config.App,
		"host": host, "pid": os.Getpid(), "machine": machine, "process_start": processStart,
		"slots": w.config.Concurrency, "lease_ms": milliseconds(w.config.Lease),
		"queues": w.config.Queues, "tasks": tasks, "limits": limits,
		"features": []string{"compensation", "undoes_all", "child_reopening"},
	}), nil
}

func (c *Client) checkStoreFormat(ctx context.Context) error {
	var store struct {
		Format int `json:"store_format"`
	}
	if err := c.post(ctx, "/v1/ops/capabilities", nil, &store); err != nil || store.Format >= minStoreFormat {
		return err
	}
	return &Error{Code: "old_server", Message: fmt.Sprintf("the server reports store format %d, but this worker needs %d or later; "+
		"upgrade the server, or run `ff schema` of this version with the URL of its store", store.Format, minStoreFormat)}
}

func (w *Worker) register(ctx context.Context) error {
	var response struct{ Warnings []string }
	err := w.client.call(ctx, request{path: "/v1/worker/register", body: w.registration}, &response)
	if rejection, ok := errors.AsType[*Error](err); ok {
		if rejection.Field == "protocol" {
			return &Error{Code: "old_server", Message: fmt.Sprintf("the server doesn't support version %d of the worker "+
				"protocol; upgrade the servers before the workers", protocolVersion)}
		}
		var index uint
		if _, problem := fmt.Sscanf(rejection.Field, "tasks[%d]", &index); problem == nil && index < uint(len(w.tasks)) {
			return fmt.Errorf("task %q: %w", slices.Sorted(maps.Keys(w.tasks))[index], err)
		}
	}
	if err != nil {
		return err
	}
	for _, warning := range response.Warnings {
		w.client.logger.Warn(warning)
	}
	return nil
}

// ID returns the name by which `ff workers` and the console show the worker.
func (w *Worker) ID() string { return w.id }
