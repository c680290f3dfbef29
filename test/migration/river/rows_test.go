package migration

// Each River row of the migration guide, on both systems. A result that depends on the system is stated in the row.

import (
	"context"
	"fmt"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivertype"
)

const day = 24 * time.Hour

func TestJobs(t *testing.T) {
	row(t, "`JobArgs` with `Kind`, and a `Worker`", func(s *system) {
		s.start()
		s.equal([]string{s.run("a"), s.run("a"), s.run("flaky")}, []string{"completed", "completed", pick(s, "completed", "failed")})
		s.expectEffects(pick(s, "a a flaky flaky", "a a flaky"))
	})
}

func TestStopAndRestart(t *testing.T) {
	row(t, "`NewClient`, `AddWorker`, `Start`, `Stop`", func(s *system) {
		s.start()
		running := s.submit("block", nil, nil)
		s.await(1)
		time.AfterFunc(300*time.Millisecond, s.release)
		s.stop()
		s.equal(s.released.Err(), context.Canceled)
		queued := s.submit("later", nil, nil)
		s.equal(running.outcome(), "completed")
		s.expectEffects("block")
		s.start()
		s.equal(queued.outcome(), "completed")
		s.expectEffects("block later")
	})
}

func TestInserts(t *testing.T) {
	row(t, "`Insert`, `InsertMany`, `InsertTx`", func(s *system) {
		s.start()
		for _, name := range []string{"rollback", "commit", "commit"} {
			tx := must(s.pool.Begin(background))
			if s.isRiver {
				must(s.theirs.InsertTx(background, tx, args{name}, nil))
				must(s.theirs.InsertManyTx(background, tx, []river.InsertManyParams{{Args: args{name}}}))
			} else {
				must(s.task.SubmitTx(background, s.ours, ff.PgxTx(tx), args{name}, nil))
				must(s.task.SubmitManyTx(background, s.ours, ff.PgxTx(tx), []ff.Submission[args]{{Input: args{name}}}))
			}
			if name == "commit" {
				check(tx.Commit(background))
			} else {
				check(tx.Rollback(background))
			}
		}
		if s.isRiver {
			must(s.theirs.InsertMany(background, []river.InsertManyParams{{Args: args{"many"}}, {Args: args{"many"}}}))
		} else {
			must(s.task.SubmitMany(background, s.ours, []ff.Submission[args]{{Input: args{"many"}}, {Input: args{"many"}}}))
		}
		s.run("one")
		s.expectEffects("commit commit commit commit many many one")
	})
}

func TestScheduledAt(t *testing.T) {
	row(t, "`ScheduledAt`", func(s *system) {
		s.start()
		for _, delay := range []time.Duration{time.Hour, time.Second, -time.Hour} {
			due := time.Now().Add(delay)
			job := s.submit(delay.String(), &river.InsertOpts{ScheduledAt: due}, &ff.SubmitOptions{RunOptions: ff.RunOptions{StartAt: due}})
			if delay < time.Hour {
				s.equal(job.outcome(), "completed")
				s.equal(time.Until(due) < 100*time.Millisecond, true)
			}
		}
		s.expectEffects("-1h0m0s 1s")
	})
}

// findDuplicates reports whether a submission is a duplicate of a running, a completed and a failed job.
func findDuplicates(s *system, theirs river.UniqueOpts, ours ff.UniqueUntil) []bool {
	s.setAttempts(1)
	s.start()
	submit := func(name string) submitted {
		return s.submit(name, &river.InsertOpts{UniqueOpts: theirs}, &ff.SubmitOptions{Key: name, UniqueUntil: ours})
	}
	submit("block")
	s.await(1)
	s.equal([]string{submit("a").outcome(), submit("fail").outcome()}, "[completed failed]")
	return []bool{submit("block").existed, submit("a").existed, submit("fail").existed}
}

func TestUnique(t *testing.T) {
	row(t, "`UniqueOpts`", func(s *system) {
		s.equal(findDuplicates(s, river.UniqueOpts{ByArgs: true}, ""), []bool{true, true, pick(s, false, true)})
		if !s.isRiver {
			check(must(s.task.Find(background, s.ours, "fail")).Retry(background, nil))
		}
		s.expectEffects("a block fail fail")
	})
}

func TestUniqueByPeriod(t *testing.T) {
	row(t, "`UniqueOpts`", func(s *system) {
		s.start()
		const period = 7 * day
		isDuplicate := func(due time.Time) bool {
			theirs := river.InsertOpts{ScheduledAt: due, UniqueOpts: river.UniqueOpts{ByPeriod: period}}
			ours := ff.SubmitOptions{Key: fmt.Sprint(due.Truncate(period).Unix()), UniqueUntil: ff.UniqueFor(period)}
			ours.StartAt = due
			return s.submit("a", &theirs, &ours).existed
		}
		next := time.Now().Truncate(period).Add(period)
		s.equal([]bool{isDuplicate(next), isDuplicate(next.Add(day)), isDuplicate(next.Add(period))}, "[false true false]")
	})
}

func TestUniqueWhileUnfinished(t *testing.T) {
	row(t, "`UniqueOpts` whose `ByState` omits completed jobs", func(s *system) {
		states := []rivertype.JobState{"available", "pending", "retryable", "running", "scheduled"}
		s.equal(findDuplicates(s, river.UniqueOpts{ByArgs: true, ByState: states}, ff.UntilFinished), "[true false false]")
		s.expectEffects("a a block fail fail")
	})
}

type fixedDelay time.Duration

func (d fixedDelay) NextRetry(*rivertype.JobRow) time.Time { return time.Now().Add(time.Duration(d)) }

func TestRetries(t *testing.T) {
	row(t, "`MaxAttempts: 3`, `NextRetry`", func(s *system) {
		s.config.MaxAttempts, s.config.RetryPolicy = 3, fixedDelay(2*time.Second)
		s.options = ff.TaskOptions{Retries: 2, Backoff: ff.Backoff{Delays: []time.Duration{2 * time.Second}}}
		s.start()
		flaky, began := s.submit("flaky", nil, nil), time.Now()
		s.equal([]any{s.run("fail"), time.Since(began) > 3900*time.Millisecond, flaky.outcome()}, "[failed true completed]")
		s.expectEffects("fail fail fail flaky flaky")
	})
}

func TestDefaults(t *testing.T) {
	row(t, "The default retries and timeout", func(s *system) {
		if s.isRiver { // River has no test clock, so add up the delays of its policy.
			var total time.Duration
			for attempt := 1; attempt < river.MaxAttemptsDefault; attempt++ {
				job := &rivertype.JobRow{Attempt: attempt, Errors: make([]rivertype.AttemptError, attempt-1)}
				total += time.Until((&river.DefaultClientRetryPolicy{}).NextRetry(job))
			}
			s.equal([]any{river.MaxAttemptsDefault, river.JobTimeoutDefault, total > 18*day && total < 23*day}, "[25 1m0s true]")
			return
		}
		backoff := ff.Backoff{Initial: 10 * time.Second, Max: 48 * time.Hour}
		task := ff.NewJob("job", &ff.TaskOptions{Retries: 24, Timeout: time.Minute, Backoff: backoff}, s.ourWork)
		env := flowfabrictest.New(s.T, task)
		run := must(task.Submit(background, env.Client, args{"fail"}, nil))
		env.Advance(18 * day)
		s.equal(must(run.Describe(background)).Status, "retrying")
		env.Advance(5 * day)
		s.equal([]any{must(run.Describe(background)).Status, len(s.await(0))}, "[failed 25]")
	})
}

func TestJobCancel(t *testing.T) {
	row(t, "Returning `JobCancel(err)`", func(s *system) {
		s.setAttempts(3)
		s.riverWork = func(context.Context, *river.Job[args]) error { return river.JobCancel(s.perform("fail")) }
		s.ourWork = func(context.Context, args) error { return ff.NonRetryable(s.perform("fail")) }
		s.start()
		for range 2 {
			s.equal(s.run("a"), pick(s, "cancelled", "failed"))
		}
		s.expectEffects("fail fail")
	})
}

func TestSnooze(t *testing.T) {
	row(t, "Returning `JobSnooze(duration)`", func(s *system) {
		s.setAttempts(2)
		s.riverWork = func(context.Context, *river.Job[args]) error {
			if s.record("poll") <= 3 {
				return river.JobSnooze(200 * time.Millisecond)
			}
			return s.perform("flaky")
		}
		s.ourWork = func(context.Context, args) error {
			if s.record("poll") <= 3 {
				return ff.Snooze(200 * time.Millisecond)
			}
			return s.perform("flaky")
		}
		s.start()
		s.equal(s.run("a"), "completed")
		s.expectEffects("flaky flaky poll poll poll poll poll")
	})
}

func TestSteps(t *testing.T) {
	row(t, "`ResumableStep`", func(s *system) {
		s.setAttempts(2)
		s.riverWork = func(ctx context.Context, job *river.Job[args]) error {
			for _, name := range []string{"a", "flaky", job.Args.Name} {
				river.ResumableStep(ctx, name, nil, func(context.Context) error { return s.perform(name) })
			}
			return nil
		}
		s.ourWork = func(ctx context.Context, in args) error {
			for _, name := range []string{"a", "flaky", in.Name} {
				if err := ff.Do(ctx, name, func(context.Context) error { return s.perform(name) }); err != nil {
					return err
				}
			}
			return nil
		}
		s.start()
		s.equal([]string{s.run("fail"), s.run("z")}, "[failed completed]")
		s.expectEffects("a a " + pick(s, "fail", "fail fail") + " flaky flaky flaky z")
	})
}

func TestPeriodicJobs(t *testing.T) {
	row(t, "`PeriodicJobs`", func(s *system) {
		s.setAttempts(1)
		create := func() (river.JobArgs, *river.InsertOpts) { return args{}, nil }
		s.config.PeriodicJobs = []*river.PeriodicJob{river.NewPeriodicJob(river.PeriodicInterval(time.Second), create, nil)}
		s.options.Schedules = []ff.Schedule{{Cron: "every 1s"}}
		s.ourWork = func(context.Context, args) error {
			if s.record("tick") == 1 {
				return errDown
			}
			<-s.released.Done()
			return nil
		}
		s.riverWork = func(ctx context.Context, job *river.Job[args]) error { return s.ourWork(ctx, job.Args) }
		s.start()
		if !s.isRiver {
			s.await(2)
			time.Sleep(2500 * time.Millisecond)
			s.expectEffects("tick tick")
			s.release()
		}
		s.await(3)
	})
}

func TestPeriodicJobsDuringBackoff(t *testing.T) {
	row(t, "`PeriodicJobs`", func(s *system) {
		create := func() (river.JobArgs, *river.InsertOpts) { return args{"fail"}, nil }
		s.config.PeriodicJobs = []*river.PeriodicJob{river.NewPeriodicJob(river.PeriodicInterval(time.Second), create, nil)}
		s.config.RetryPolicy, s.options.Backoff.Delays = fixedDelay(day), []time.Duration{day}
		s.setAttempts(2)
		s.start()
		if !s.isRiver {
			check(s.task.Schedule(background, s.ours, args{"fail"}, ff.ScheduleOptions{Name: "tick", Cron: "every 1s", Overlap: "allow"}))
		}
		s.await(2)
	})
}

func TestRunOnStart(t *testing.T) {
	row(t, "`RunOnStart`", func(s *system) {
		const interval = 1000 * day
		create := func() (river.JobArgs, *river.InsertOpts) { return args{}, nil }
		periodic := river.NewPeriodicJob(river.PeriodicInterval(interval), create, &river.PeriodicJobOpts{RunOnStart: true})
		s.config.PeriodicJobs = []*river.PeriodicJob{periodic}
		s.options.Schedules = []ff.Schedule{{Cron: "every " + interval.String()}}
		s.start()
		if !s.isRiver {
			must(s.ours.RunSchedule(background, s.task.Name()))
		}
		s.await(1)
	})
}

func TestPriority(t *testing.T) {
	row(t, "`Priority`, where 1 starts first", func(s *system) {
		s.config.Queues = map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 1}}
		s.options.Queue, s.workers = "default", []ff.WorkerConfig{{Queues: []string{"default"}, Concurrency: 1}}
		order := make(chan string, 3)
		s.ourWork = func(_ context.Context, in args) error {
			order <- in.Name
			return s.perform(in.Name)
		}
		s.riverWork = func(ctx context.Context, job *river.Job[args]) error { return s.ourWork(ctx, job.Args) }
		s.start()
		s.submit("block", nil, nil)
		s.await(1)
		s.submit("default", nil, nil)
		s.submit("four", &river.InsertOpts{Priority: 4}, &ff.SubmitOptions{RunOptions: ff.RunOptions{Priority: 4}})
		s.release()
		s.await(3)
		s.equal([]string{<-order, <-order}, pick(s, "[block default]", "[block four]"))
	})
}

type errorHandler struct{ s *system }

func (h errorHandler) HandleError(_ context.Context, job *rivertype.JobRow, _ error) *river.ErrorHandlerResult {
	h.report(job.Attempt < job.MaxAttempts)
	return nil
}

func (errorHandler) HandlePanic(context.Context, *rivertype.JobRow, any, string) *river.ErrorHandlerResult {
	return nil
}

func (h errorHandler) report(willRetry bool) {
	h.s.record(map[bool]string{true: "retried", false: "final"}[willRetry])
}

func TestErrorHandler(t *testing.T) {
	row(t, "`ErrorHandler`", func(s *system) {
		s.setAttempts(2)
		s.config.ErrorHandler = errorHandler{s}
		s.workers[0].OnFailure = func(_ context.Context, failure ff.FailedAttempt) { errorHandler{s}.report(failure.WillRetry) }
		s.start()
		s.equal([]string{s.run("flaky"), s.run("fail")}, "[completed failed]")
		s.expectEffects("fail fail final flaky flaky retried retried")
	})
}

func TestMaxWorkers(t *testing.T) {
	row(t, "`MaxWorkers`", func(s *system) {
		s.config.Queues = map[string]river.QueueConfig{"video": {MaxWorkers: 2}, "mail": {MaxWorkers: 1}}
		s.workers = []ff.WorkerConfig{{Queues: []string{"video"}, Concurrency: 2}, {Queues: []string{"mail"}, Concurrency: 1}}
		s.setAttempts(1)
		s.start()
		submit := func(name, queue string) submitted {
			return s.submit(name, &river.InsertOpts{Queue: queue}, &ff.SubmitOptions{RunOptions: ff.RunOptions{Queue: queue}})
		}
		for range 3 {
			submit("block", "video")
		}
		s.equal([]string{submit("fail", "mail").outcome(), submit("a", "mail").outcome()}, "[failed completed]")
		s.expectEffects("a block block fail")
		s.release()
		s.expectEffects("a block block block fail")
	})
}

// The first attempt rolls back, and the second fails after its commit.
func TestJobCompleteTx(t *testing.T) {
	row(t, "`JobCompleteTx`", func(s *system) {
		must(s.pool.Exec(background, `CREATE TABLE orders (name text);
			CREATE TABLE flowfabric_writes (key text PRIMARY KEY, result text NOT NULL, created_at timestamptz NOT NULL DEFAULT now())`))
		attempt := func(ctx context.Context, in args, write func(pgx.Tx)) error {
			number, tx := s.record(in.Name), must(s.pool.Begin(ctx))
			defer tx.Rollback(ctx)
			if write(tx); number > 1 {
				check(tx.Commit(ctx))
			}
			if number <= 2 {
				return errDown
			}
			return nil
		}
		s.riverWork = func(ctx context.Context, job *river.Job[args]) error {
			return attempt(ctx, job.Args, func(tx pgx.Tx) {
				must(tx.Exec(ctx, "INSERT INTO orders VALUES ($1)", job.Args.Name))
				must(river.JobCompleteTx[*riverpgxv5.Driver](ctx, tx, job))
			})
		}
		s.ourWork = func(ctx context.Context, in args) error {
			return attempt(ctx, in, func(tx pgx.Tx) {
				must(ff.ExactlyOnce(ctx, ff.PgxTx(tx), func(ctx context.Context) (int64, error) {
					tag, err := tx.Exec(ctx, "INSERT INTO orders VALUES ($1)", in.Name)
					return tag.RowsAffected(), err
				}))
			})
		}
		s.setAttempts(3)
		s.start()
		s.equal([]string{s.run("a"), s.run("a")}, "[completed completed]")
		s.expectEffects(pick(s, "a a a", "a a a a"))
		s.equal(must(pgx.CollectRows(must(s.pool.Query(background, "SELECT name FROM orders")), pgx.RowTo[string])), "[a a]")
	})
}
