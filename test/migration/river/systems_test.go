// Package migration runs the River rows of the migration guide. It uses the module of bench/peers/go.
package migration

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	ff "flowfabric"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

var (
	background = context.Background()
	silent     = slog.New(slog.DiscardHandler)
	errDown    = errors.New("provider down")
)

type args struct{ Name string }

func (args) Kind() string { return "job" }

// A system is River or FlowFabric on a new database. A scenario sets the options of both, and then calls start.
type system struct {
	*testing.T
	isRiver bool
	pool    *pgxpool.Pool

	config    river.Config
	riverWork func(context.Context, *river.Job[args]) error
	theirs    *river.Client[pgx.Tx]

	options ff.TaskOptions
	workers []ff.WorkerConfig
	ourWork func(context.Context, args) error
	ours    *ff.Client
	task    *ff.Task[args, struct{}]

	stops    []func(context.Context) error
	released context.Context
	release  func()
	mu       sync.Mutex
	effects  []string
}

// row runs the scenario on both systems. rows.py looks for firstCell in the guide.
func row(t *testing.T, firstCell string, scenario func(*system)) {
	t.Parallel()
	for _, name := range []string{"River", "FlowFabric"} {
		t.Run(name, func(t *testing.T) {
			t.Log(firstCell)
			s := &system{T: t, isRiver: name == "River", pool: newDatabase(t), workers: []ff.WorkerConfig{{}}}
			s.released, s.release = context.WithCancel(t.Context())
			s.config.Queues = map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 10}}
			s.ourWork = func(_ context.Context, in args) error { return s.perform(in.Name) }
			s.riverWork = func(_ context.Context, job *river.Job[args]) error { return s.perform(job.Args.Name) }
			scenario(s)
		})
	}
}

func newDatabase(t *testing.T) *pgxpool.Pool {
	address := must(url.Parse(os.Getenv("POSTGRES_URL")))
	if address.Host == "" {
		t.Fatal("POSTGRES_URL is not set; start this test with test/migration/run.py")
	}
	admin := must(pgx.Connect(background, address.String()))
	defer admin.Close(background)
	address.Path = "/row_" + strings.ToLower(rand.Text())
	must(admin.Exec(background, "CREATE DATABASE "+address.Path[1:]))
	pool := must(pgxpool.New(background, address.String()))
	t.Cleanup(pool.Close)
	return pool
}

func (s *system) start() {
	defer s.Cleanup(s.stop)
	if s.isRiver {
		driver := riverpgxv5.New(s.pool)
		must(must(rivermigrate.New(driver, &rivermigrate.Config{Logger: silent})).Migrate(background, rivermigrate.DirectionUp, nil))
		s.config.Logger, s.config.Workers = silent, river.NewWorkers()
		river.AddWorker(s.config.Workers, river.WorkFunc(s.riverWork))
		s.theirs = must(river.NewClient(driver, &s.config))
		check(s.theirs.Start(background))
		s.stops = append(s.stops, s.theirs.Stop)
		return
	}
	client := must(ff.Open(s.pool.Config().ConnString(), &ff.Config{Logger: silent}))
	s.Cleanup(func() { check(client.Close()) })
	s.ours, s.task = client, ff.NewJob("job", &s.options, s.ourWork)
	for _, config := range s.workers {
		config.Tasks = []ff.AnyTask{s.task}
		s.stops = append(s.stops, must(client.StartWorker(background, config)).Stop)
	}
}

func (s *system) stop() {
	for _, stop := range s.stops {
		check(stop(background))
	}
	s.stops = nil
}

func (s *system) setAttempts(attempts int) {
	s.config.MaxAttempts, s.options.Retries = attempts, attempts-1
}

// perform records an effect, whose name says what happens next.
func (s *system) perform(name string) error {
	if count := s.record(name); name == "fail" || (name == "flaky" && count == 1) {
		return errDown
	}
	if name == "block" {
		<-s.released.Done()
	}
	return nil
}

// record returns how often the effect has happened.
func (s *system) record(name string) (count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.effects = append(s.effects, name)
	return len(slices.DeleteFunc(slices.Clone(s.effects), func(other string) bool { return other != name }))
}

// await returns the sorted effects once there are at least that many.
func (s *system) await(count int) (effects []string) {
	s.Helper()
	s.until(func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		effects = slices.Sorted(slices.Values(s.effects))
		return len(effects) >= count
	})
	return effects
}

func (s *system) expectEffects(want string) {
	s.Helper()
	s.equal(strings.Join(s.await(len(strings.Fields(want))), " "), want)
}

// A submitted job has a function that waits for its final status.
type submitted struct {
	existed bool
	outcome func() string
}

func (s *system) submit(name string, theirs *river.InsertOpts, ours *ff.SubmitOptions) submitted {
	if s.isRiver {
		inserted := must(s.theirs.Insert(background, args{name}, theirs))
		return submitted{inserted.UniqueSkippedAsDuplicate, func() string {
			s.until(func() bool { return must(s.theirs.JobGet(background, inserted.Job.ID)).FinalizedAt != nil })
			return strings.Replace(string(must(s.theirs.JobGet(background, inserted.Job.ID)).State), "discarded", "failed", 1)
		}}
	}
	run := must(s.task.Submit(background, s.ours, args{name}, ours))
	return submitted{run.Existed(), func() string {
		s.until(func() bool { return must(run.Describe(background)).Status.Finished() })
		return string(must(run.Describe(background)).Status)
	}}
}

func (s *system) run(name string) string { return s.submit(name, nil, nil).outcome() }

func (s *system) until(condition func() bool) {
	s.Helper()
	for start := time.Now(); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Since(start) > 4*time.Minute {
			s.Fatal("still waiting, with the effects", s.await(0))
		}
	}
}

func (s *system) equal(got, want any) {
	s.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.Fatalf("got %v, want %v", got, want)
	}
}

func pick[T any](s *system, forRiver, forFlowFabric T) T {
	if s.isRiver {
		return forRiver
	}
	return forFlowFabric
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
