/*
 * The cost of large numbers of steps. `steps.kept`: a new worker skips 10,000 saved steps of one run. `steps.asleep`:
 * the memory for each of 100,000 sleeping runs, and the time to claim a tenth as many that wake at once, compared with
 * as many new runs. `steps.wake`: only that last comparison.
 */
#include "cli/args.h"
#include "bench.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { KEPT = 10000, ASLEEP = 100000, WOKEN = 10000, AT_ONCE = 1000, LEASE_MS = 600000 };
#define DAY_MS 86400000

/* ---- saved steps ---- */

struct kept {
  struct ff_engine *engine;
  struct ff_str lane;
  uint64_t count;
  struct bench_trouble trouble;
  sem_t saved;
  struct ff_runtime *runtime;
  int64_t passed_ns;
};

static void name_of(uint64_t number, char out[32]) { snprintf(out, 32, "step-%" PRIu64, number); }

static void saved(void *user, enum ff_rc rc, struct ff_save_step_result *result,
                  const struct ff_error *error) {
  struct kept *k = user;
  (void)result;
  if (rc != FF_OK) bench_give_up(&k->trouble, error);
  sem_post(&k->saved);
}

static bool save(struct kept *k, const struct ff_handle *handle) {
  struct ff_error error;
  uint64_t under_way = 0;
  bool ok = true;
  for (uint64_t i = 0; ok && i < k->count; i++) {
    struct ff_save_step_args args = FF_ARGS(save_step);
    char name[32];
    name_of(i, name);
    args.handle = *handle;
    args.name = args.result_encoding = ff_text(name);
    args.result = (struct ff_bytes){name, strlen(name)};
    ok = ff_save_step_async(k->engine, &args, saved, k, &error) == FF_OK;
    under_way += ok;
  }
  while (under_way--) sem_wait(&k->saved);
  return (ok || bench_give_up(&k->trouble, &error)) && !k->trouble.any;
}

/* Creates a run with saved steps, and releases it. */
static bool prepare(struct kept *k) {
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_claim_args claim = FF_ARGS(claim);
  struct ff_claim_result claimed;
  struct ff_delay_args delay = FF_ARGS(delay);
  struct ff_error error;
  submit.lane_id = claim.lane_id = k->lane;
  claim.worker_id = claim.worker_instance_id = ff_text("bench");
  claim.lease_ttl_ms = LEASE_MS;
  if (ff_submit(k->engine, &submit, NULL, &error) != FF_OK ||
      ff_claim(k->engine, &claim, &claimed, &error) != FF_OK)
    return bench_give_up(&k->trouble, &error);
  delay.handle = claimed.handle;
  delay.delay_until = 1;
  ff_clear(&claimed);
  return save(k, &delay.handle) &&
         (ff_delay(k->engine, &delay, NULL, &error) == FF_OK || bench_give_up(&k->trouble, &error));
}

static int pass(struct ff_job *job, void *user) {
  struct kept *k = user;
  uint64_t passed = 0;
  for (uint64_t i = 0; i < k->count; i++) {
    struct ff_step_run *step = NULL;
    char name[32];
    name_of(i, name);
    if (ff_job_step(job, name, NULL, &step) || !step->done) break;
    passed++;
  }
  if (passed == k->count) k->passed_ns = bench_now_ns();
  ff_runtime_stop(k->runtime, 10000);
  return 0;
}

static bool pass_all(struct kept *k, double *ms) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_error error;
  options.lane_ids = (struct ff_strs){&k->lane, 1};
  if (ff_runtime_new(k->engine, &options, &k->runtime, &error) != FF_OK)
    return bench_give_up(&k->trouble, &error);
  ff_runtime_on(k->runtime, NULL, pass, k);
  int64_t start = bench_now_ns();
  bool ok = ff_runtime_run(k->runtime, &error) == FF_OK || bench_give_up(&k->trouble, &error);
  ff_runtime_free(k->runtime);
  if (ok && !k->passed_ns) {
    error = (struct ff_error){
        .rc = FF_STATE, .code = FF_CODE_corruption, .detail = "a saved step is missing"};
    return bench_give_up(&k->trouble, &error);
  }
  *ms = (double)(k->passed_ns - start) / 1e6;
  return ok;
}

int bench_steps_kept(struct bench *b) {
  struct kept k = {.count = b->n ? (uint64_t)b->n : KEPT};
  struct bench_store store;
  struct bench_line line;
  char lane[64];
  double ms = NAN;
  int code = bench_store_open(b, false, &store);
  if (code != CLI_OK) return code;
  bench_lane_name(b, lane);
  k.engine = store.engine;
  k.lane = ff_text(lane);
  sem_init(&k.saved, 0, 0);
  if (prepare(&k)) (void)pass_all(&k, &ms);
  code = bench_outcome(b, &k.trouble);
  if (code == CLI_OK) {
    bench_line_init(&line, "steps.kept", store.durability, k.count);
    line.p50_ms = ms;
    bench_line_note(&line,
                    "time for a new worker to start and skip %" PRIu64 " saved steps of one run",
                    k.count);
    bench_print(b, &line);
  }
  sem_destroy(&k.saved);
  bench_store_close(&store);
  return code;
}

/* ---- asleep ---- */

/* Claims `count` runs. Returns the elapsed time, or -1. */
static double claim_all(struct ff_engine *engine, const char *lane, uint64_t count,
                        struct ff_error *error) {
  struct ff_str lanes = ff_text(lane);
  int64_t start = bench_now_ns();
  while (count && !bench_stopped()) {
    struct ff_claim_tasks_args args = FF_ARGS(claim_tasks);
    struct ff_claim_tasks_result result;
    args.lane_ids = (struct ff_strs){&lanes, 1};
    args.worker_id = args.worker_instance_id = ff_text("bench");
    args.lease_ttl_ms = LEASE_MS;
    args.max = AT_ONCE;
    args.max_wait_ms = 1000;
    if (ff_claim_tasks(engine, &args, &result, error) != FF_OK) return -1;
    count -= result.tasks.count < count ? result.tasks.count : count;
    ff_clear(&result);
  }
  return (double)(bench_now_ns() - start) / 1e9;
}

static bool submit_all(struct ff_engine *engine, const char *lane, uint64_t count,
                       struct ff_error *error) {
  static struct ff_create_execution_args items[AT_ONCE];
  for (uint64_t left = count; left && !bench_stopped();) {
    struct ff_create_executions_args args = FF_ARGS(create_executions);
    uint64_t lot = left < AT_ONCE ? left : AT_ONCE;
    for (uint64_t i = 0; i < lot; i++) {
      items[i] = (struct ff_create_execution_args)FF_ARGS(create_execution);
      items[i].lane_id = ff_text(lane);
    }
    args.items = (struct ff_create_list){items, lot};
    if (ff_create_executions(engine, &args, NULL, error) != FF_OK) return false;
    left -= lot;
  }
  return true;
}

struct sleepers {
  uint64_t count, due;
  double bytes_each, due_s, fresh_s, due_cpu_us, fresh_cpu_us; /* us: each */
};

/* Measures only the memory that the second half adds, because the caches are full by then. */
static bool fill(struct ff_engine *engine, struct sleepers *s, struct ff_error *error) {
  uint64_t half = s->count / 2;
  int64_t tomorrow = cli_now_ms() + DAY_MS;
  if (!bench_fill_asleep(engine, "bench-asleep", half, tomorrow, error)) return false;
  double before = bench_resting_bytes(s->count);
  if (!bench_fill_asleep(engine, "bench-asleep", half, tomorrow, error)) return false;
  s->bytes_each = (bench_resting_bytes(s->count) - before) / (double)half;
  return true;
}

/* All runs wake together, shortly after the last one has gone to sleep. */
static bool wake(struct ff_engine *engine, struct sleepers *s, struct ff_error *error) {
  int64_t due_at = cli_now_ms() + 2000 + (int64_t)s->due;
  if (!submit_all(engine, "bench-fresh", s->due, error) ||
      !bench_fill_asleep(engine, "bench-due", s->due, due_at, error))
    return false;
  struct bench_usage start = bench_usage_now();
  s->fresh_s = claim_all(engine, "bench-fresh", s->due, error);
  s->fresh_cpu_us = (double)bench_usage_since(&start).cpu_ns / 1e3 / (double)s->due;
  int64_t left_ms = due_at - cli_now_ms();
  if (left_ms > 0) cli_sleep_ms(left_ms);
  start = bench_usage_now();
  s->due_s = claim_all(engine, "bench-due", s->due, error);
  s->due_cpu_us = (double)bench_usage_since(&start).cpu_ns / 1e3 / (double)s->due;
  return s->fresh_s >= 0 && s->due_s >= 0;
}

int bench_steps_asleep(struct bench *b) {
  struct sleepers s = {.count = b->n > 20 ? (uint64_t)b->n : b->n ? 20 : ASLEEP};
  struct bench_store store;
  struct bench_line line;
  struct ff_error error = {0};
  int code = bench_store_open(b, false, &store);
  if (code != CLI_OK) return code;
  s.due = s.count / 10;
  if (!fill(store.engine, &s, &error) || !wake(store.engine, &s, &error))
    code = cli_fail(b->cli, &error);
  else if (bench_stopped()) code = CLI_INTERRUPTED;
  if (code == CLI_OK) {
    bench_line_init(&line, "steps.asleep", store.durability, s.count);
    line.per_s = (double)s.due / s.due_s;
    bench_line_note(&line, "%.1f B of memory for each of %" PRIu64 " sleeping runs", s.bytes_each,
                    s.count);
    bench_line_note(&line,
                    "claimed %" PRIu64
                    " runs that woke together in %.3f s, and as many new "
                    "runs in %.3f s",
                    s.due, s.due_s, s.fresh_s);
    bench_line_note(&line, "CPU per run: %.1f us (woken), %.1f us (new)", s.due_cpu_us,
                    s.fresh_cpu_us);
    bench_print(b, &line);
  }
  bench_store_close(&store);
  return code;
}

int bench_steps_wake(struct bench *b) {
  struct sleepers s = {.due = b->n ? (uint64_t)b->n : WOKEN};
  struct bench_store store;
  struct bench_line line;
  struct ff_error error = {0};
  int code = bench_store_open(b, false, &store);
  if (code != CLI_OK) return code;
  if (!wake(store.engine, &s, &error)) code = cli_fail(b->cli, &error);
  else if (bench_stopped()) code = CLI_INTERRUPTED;
  if (code == CLI_OK) {
    bench_line_init(&line, "steps.wake", store.durability, s.due);
    line.per_s = (double)s.due / s.due_s;
    line.floor_per_s = (double)s.due / s.fresh_s;
    bench_line_note(&line, "claims of runs that woke together, with new runs as the floor");
    bench_line_note(&line, "CPU per run: %.1f us (woken), %.1f us (new)", s.due_cpu_us,
                    s.fresh_cpu_us);
    bench_print(b, &line);
  }
  bench_store_close(&store);
  return code;
}
