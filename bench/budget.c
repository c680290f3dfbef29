/*
 * `budget`: a hundred workers charge one budget, one report a call, until it is used up. How many
 * reports a second, and how far beyond the limit they get.
 *
 * The budget blocks, so what breaches it is recorded all the same: each worker may be one report too
 * far, and not more.
 */
#include "cli/args.h"
#include "bench.h"

#include <stdlib.h>
#include <string.h>

#define LEASE_MS 600000
#define WORKERS 100

struct budget {
  struct bench *b;
  struct ff_engine *engine;
  char id[FF_ID_MAX];
  struct ff_handle *handles;
  struct bench_times *times; /* of each worker */
  struct bench_trouble trouble;
};
struct figures {
  struct bench_series per_s, p50, p99, cpu, group;
  uint64_t overrun; /* the most of any run */
};

static void report(void *shared, unsigned index) {
  struct budget *u = shared;
  struct ff_report_usage_args args = FF_ARGS(report_usage);
  struct ff_report_usage_result result;
  struct ff_error error;
  args.handle = u->handles[index];
  args.budget_id = ff_text(u->id);
  args.input_tokens = 1;
  for (bool left = true; left && !u->trouble.any && !bench_stopped();) {
    int64_t start = bench_now_ns();
    if (ff_report_usage(u->engine, &args, &result, &error) != FF_OK) {
      bench_give_up(&u->trouble, &error);
      return;
    }
    bench_times_add(&u->times[index], bench_now_ns() - start);
    left = result.outcome != FF_outcome_hard_breach;
    ff_clear(&result);
  }
}

static bool define(struct budget *u, uint64_t limit, struct ff_error *error) {
  struct ff_create_budget_args args = FF_ARGS(create_budget);
  struct ff_create_budget_result result;
  struct ff_budget_limit tokens = {.dimension = ff_text("input_tokens"), .hard_limit = limit};
  char id[FF_ID_MAX];
  bench_client_id(BENCH_IDS_ORDERED, id);
  snprintf(u->id, sizeof(u->id), "%s", strrchr(id, ':') + 1);
  args.budget_id = ff_text(u->id);
  args.on_hard_limit = ff_text("block");
  args.limits = (struct ff_budget_limits){&tokens, 1};
  if (ff_create_budget(u->engine, &args, &result, error) != FF_OK) return false;
  ff_clear(&result);
  return true;
}

/* A lease for each worker. */
static bool hire(struct budget *u, const char *lane, struct ff_error *error) {
  struct bench_load load = {.engine = u->engine, .lane = lane, .callers = 1, .bulk = WORKERS};
  struct ff_str lanes = ff_text(lane);
  struct ff_claim_tasks_args args = FF_ARGS(claim_tasks);
  struct ff_claim_tasks_result result;
  if (bench_load_quietly(u->b, &load, WORKERS, false) != CLI_OK) return false;
  args.lane_ids = (struct ff_strs){&lanes, 1};
  args.worker_id = args.worker_instance_id = ff_text("bench-budget");
  args.lease_ttl_ms = LEASE_MS;
  args.max = WORKERS;
  if (ff_claim_tasks(u->engine, &args, &result, error) != FF_OK) return false;
  bool all = result.tasks.count == WORKERS;
  for (size_t i = 0; all && i < WORKERS; i++) u->handles[i] = result.tasks.items[i].handle;
  ff_clear(&result);
  return all;
}

static bool read_overrun(struct budget *u, uint64_t limit, uint64_t *most, struct ff_error *error) {
  struct ff_get_budget_status_args args = FF_ARGS(get_budget_status);
  struct ff_get_budget_status_result result;
  args.budget_id = ff_text(u->id);
  if (ff_get_budget_status(u->engine, &args, &result, error) != FF_OK) return false;
  uint64_t used = result.usage.count ? result.usage.items[0].amount : 0;
  if (used > limit && used - limit > *most) *most = used - limit;
  ff_clear(&result);
  return true;
}

static int run(struct budget *u, const char *lane, uint64_t n, struct figures *f) {
  struct ff_error error = {
      .rc = FF_STATE, .code = FF_CODE_execution_not_found, .retry_after_ms = -1};
  if (!define(u, n, &error) || !hire(u, lane, &error)) bench_give_up(&u->trouble, &error);
  if (u->trouble.any) return bench_outcome(u->b, &u->trouble);
  struct bench_counters before = bench_counters_of(u->engine);
  struct bench_usage used = bench_usage_now();
  int64_t taken = bench_parallel(WORKERS, report, u);
  used = bench_usage_since(&used);
  struct bench_counters after = bench_counters_of(u->engine);
  if (taken < 0) return CLI_UNREACHABLE;
  if (!read_overrun(u, n, &f->overrun, &error)) bench_give_up(&u->trouble, &error);
  for (unsigned i = 1; i < WORKERS; i++) bench_times_merge(&u->times[0], &u->times[i]);
  double reports = (double)u->times[0].count;
  bench_series_add(&f->per_s, reports * 1e9 / (double)taken);
  bench_series_add(&f->p50, bench_times_ms(&u->times[0], 0.5));
  bench_series_add(&f->p99, bench_times_ms(&u->times[0], 0.99));
  bench_series_add(&f->cpu, (double)used.cpu_ns / 1e3 / reports);
  bench_series_add(&f->group, reports / (double)(after.batches - before.batches));
  return bench_outcome(u->b, &u->trouble);
}

static void print(struct bench *b, uint64_t n, unsigned runs, const char *durability,
                  const struct figures *f) {
  struct bench_line line;
  bench_line_init(&line, "budget", durability, n);
  line.per_s = bench_series_median(&f->per_s);
  line.p50_ms = bench_series_median(&f->p50);
  line.p99_ms = bench_series_median(&f->p99);
  bench_line_note(&line, "%d workers charge one budget until it is exhausted", WORKERS);
  bench_line_note(&line, "overrun of at most %llu reports", (unsigned long long)f->overrun);
  bench_line_note(&line, "%.1f reports per commit, %.1f us CPU each",
                  bench_series_median(&f->group),
                  bench_series_median(&f->cpu));
  bench_line_note(&line, "median of %u trial%s", runs, runs == 1 ? "" : "s");
  bench_print(b, &line);
}

int bench_budget(struct bench *b) {
  struct figures *f = cli_alloc(sizeof(*f));
  uint64_t n = b->n ? (uint64_t)b->n : 100000;
  unsigned runs = b->runs ? (unsigned)b->runs : 5;
  char lane[64], durability[64] = "";
  int code = CLI_OK;
  memset(f, 0, sizeof(*f));
  for (unsigned i = 0; i < runs && code == CLI_OK; i++) {
    struct bench_store store;
    code = bench_store_open(b, false, &store);
    if (code != CLI_OK) break;
    snprintf(durability, sizeof(durability), "%s", ff_durability(store.engine));
    bench_lane_name(b, lane);
    struct budget u = {.b = b, .engine = store.engine};
    u.handles = cli_alloc(WORKERS * sizeof(*u.handles));
    u.times = cli_alloc(WORKERS * sizeof(*u.times));
    memset(u.times, 0, WORKERS * sizeof(*u.times));
    code = run(&u, lane, n, f);
    bench_store_close(&store);
    free(u.handles);
    free(u.times);
  }
  if (code == CLI_OK) print(b, n, runs, durability, f);
  free(f);
  return code;
}
