package main

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

func (input) Kind() string { return "job" }

func (task idleTask) Kind() string { return string(task) }

// openRiver uses River's shortest fetch cooldown, and COPY for bulk submits. It stores no results.
func openRiver(url string) engine {
	ctx := context.Background()
	pool := must(pgxpool.New(ctx, url+"?pool_max_conns=20"))
	driver := riverpgxv5.New(pool)
	must(must(rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})).Migrate(ctx, rivermigrate.DirectionUp, nil))
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[input]) error {
		handle(job.Args)
		return nil
	}))
	for _, task := range idleTasks(1) {
		river.AddWorkerArgs(workers, task, river.WorkFunc(func(context.Context, *river.Job[idleTask]) error { return nil }))
	}
	client := must(river.NewClient(driver, &river.Config{
		Logger: logger, Workers: workers, FetchCooldown: river.FetchCooldownMin,
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: concurrency}},

		// Zero selects River's default. Its cleaner runs every 30 seconds.
		CompletedJobRetentionPeriod: must(time.ParseDuration(cmp.Or(os.Getenv("PEER_RETENTION_S"), "0") + "s")),
	}))
	return engine{
		submit: func(in input) { must(client.Insert(ctx, in, nil)) },
		submitBulk: func(inputs []input) {
			items := make([]river.InsertManyParams, len(inputs))
			for i, in := range inputs {
				items[i].Args = in
			}
			must(client.InsertManyFast(ctx, items))
		},
		work: func() func() {
			check(client.Start(ctx))
			return func() { check(client.Stop(ctx)) }
		},
		results: func() []int {
			rows := must(pool.Query(ctx, "SELECT (args->>'number')::int FROM river_job WHERE state = 'completed'"))
			return must(pgx.CollectRows(rows, pgx.RowTo[int]))
		},
		listen: func() { check(client.Start(ctx)) },
	}
}
