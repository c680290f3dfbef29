/*
 * A run that always kills its worker fails soon. The worker's other runs are retried separately from it, and complete
 * (TR-4).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"

enum { JOBS = 16, POISON = 5, SEEDS = 3 };

static struct ff_engine *engine;
static struct ff_error error;
static _Atomic int64_t now_ms;

static int64_t read_clock(void *user) {
  (void)user;
  return now_ms;
}

#define CALL(op, a, r)                              \
  if (ff_##op(engine, &(a), &(r), &error) != FF_OK) \
  fail_msg("%s: %s %s", #op, error.field, error.detail)

struct job {
  struct ff_id id;
  struct ff_handle handle;
  int64_t done_at; /* 0 = no worker has it */
  int runs;
  bool ended;
};

static void submit_all(struct job *jobs) {
  for (int i = 0; i < JOBS; i++) {
    struct ff_submit_args args = FF_ARGS(submit);
    struct ff_submit_result made;
    CALL(submit, args, made);
    jobs[i] = (struct job){.id = made.execution_id};
    ff_clear(&made);
  }
}

static void reclaim_due(struct job *jobs) {
  for (int i = 0; i < JOBS; i++) {
    struct ff_auto_reclaim_args args = FF_ARGS(auto_reclaim);
    struct ff_auto_reclaim_result r;
    if (jobs[i].ended) continue;
    args.execution_id = ff_text(jobs[i].id.text);
    CALL(auto_reclaim, args, r);
    if (r.outcome == FF_outcome_reclaim_cap_exceeded) jobs[i].ended = true;
    ff_clear(&r);
  }
}

/* Claims every available run. Returns true if that includes the poison run, which kills the worker. */
static bool claim_all(struct job *jobs, int64_t work_ms, uint64_t lease_ms) {
  struct ff_str lane = ff_text("default");
  struct ff_claim_tasks_args args = FF_ARGS(claim_tasks);
  struct ff_claim_tasks_result r;
  args.lane_ids = (struct ff_strs){&lane, 1};
  args.worker_id = args.worker_instance_id = ff_text("w");
  args.lease_ttl_ms = lease_ms;
  args.max = JOBS;
  CALL(claim_tasks, args, r);
  for (size_t t = 0; t < r.tasks.count; t++) {
    struct job *job = jobs;
    while (strcmp(job->id.text, r.tasks.items[t].execution_id.text) != 0) job++;
    job->handle = r.tasks.items[t].handle;
    job->done_at = now_ms + work_ms;
    job->runs++;
  }
  ff_clear(&r);
  return jobs[POISON].done_at != 0;
}

static void complete_done(struct job *jobs) {
  for (int i = 0; i < JOBS; i++) {
    struct ff_complete_args args = FF_ARGS(complete);
    struct ff_complete_result r;
    if (!jobs[i].done_at || jobs[i].done_at > now_ms) continue;
    args.handle = jobs[i].handle;
    CALL(complete, args, r);
    ff_clear(&r);
    jobs[i].done_at = 0;
    jobs[i].ended = true;
  }
}

static void renew_all(const struct job *jobs) {
  for (int i = 0; i < JOBS; i++) {
    struct ff_renew_args args = FF_ARGS(renew);
    struct ff_renew_result r;
    if (!jobs[i].done_at) continue;
    args.handle = jobs[i].handle;
    CALL(renew, args, r);
    ff_clear(&r);
  }
}

static int left(const struct job *jobs) {
  int count = 0;
  for (int i = 0; i < JOBS; i++) count += !jobs[i].ended;
  return count;
}

static void check_ends(const struct job *jobs) {
  for (int i = 0; i < JOBS; i++) {
    struct ff_why_args args = FF_ARGS(why);
    struct ff_why_result why;
    args.execution_id = ff_text(jobs[i].id.text);
    CALL(why, args, why);
    if (i == POISON) {
      assert_int_equal(jobs[i].runs, 6);
      assert_non_null(strstr(why.sentence.ptr, "max_reclaims_exceeded"));
      assert_non_null(strstr(why.sentence.ptr, "(workers lost while running it: 6)"));
    } else {
      assert_int_equal(why.public_state, FF_public_state_completed);
      assert_in_range(jobs[i].runs, 3, 6); /* all runs share the first two crashes */
    }
    ff_clear(&why);
  }
}

/* Returns the total number of times that the healthy runs executed. */
static int live(uint64_t seed, int64_t work_ms, uint64_t lease_ms) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct job jobs[JOBS];
  int runs = 0;
  now_ms = 1700000000000;
  options.no_scanners = true;
  options.clock_ms = read_clock;
  options.dev_mode = true;
  options.auto_reclaim_delay_ms = 1;
  options.seed = seed;
  assert_int_equal(ff_open("memory:", &options, &engine, &error), FF_OK);
  submit_all(jobs);
  int64_t step_ms = (int64_t)lease_ms / 10;
  for (int64_t end = now_ms + 3600000; left(jobs) && now_ms < end; now_ms += step_ms) {
    reclaim_due(jobs);
    complete_done(jobs);
    renew_all(jobs);
    if (claim_all(jobs, work_ms, lease_ms))
      for (int i = 0; i < JOBS; i++) jobs[i].done_at = 0;
  }
  assert_int_equal(left(jobs), 0);
  check_ends(jobs);
  for (int i = 0; i < JOBS; i++) runs += i == POISON ? 0 : jobs[i].runs;
  ff_close(engine);
  return runs;
}

static void short_work_comes_back_apart(void **state) {
  (void)state;
  int runs = 0;
  for (uint64_t seed = 1; seed <= SEEDS; seed++) runs += live(seed, 100, 1000);
  assert_in_range(runs, 2 * SEEDS * (JOBS - 1), 7 * SEEDS * (JOBS - 1) / 2);
}

/* The work takes longer than any of the delays. A run that follows the poison run either finishes before the poison
 * run returns, or has one crash fewer. */
static void long_work_survives(void **state) {
  (void)state;
  for (uint64_t seed = 1; seed <= SEEDS; seed++) live(seed, 20000, 30000);
}

/* Workers renew their leases, so a lease's duration doesn't show how long the work takes. */
static void short_leases_keep_work_apart(void **state) {
  (void)state;
  int runs = 0;
  for (uint64_t seed = 1; seed <= SEEDS; seed++) runs += live(seed, 3000, 1000);
  assert_in_range(runs, 2 * SEEDS * (JOBS - 1), 7 * SEEDS * (JOBS - 1) / 2);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(short_work_comes_back_apart),
                                     cmocka_unit_test(long_work_survives),
                                     cmocka_unit_test(short_leases_keep_work_apart)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
