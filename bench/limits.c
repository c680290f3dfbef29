/*
 * `limits`: the throughput of runs that name two keyed limits, alternating with runs that name none. `limits.one`: the
 * same for one limit that all runs share, through two engines if the store supports that.
 */
#include "cli/args.h"
#include "bench.h"

#include <stdlib.h>
#include <string.h>

enum { KEYS = 1000, RUNNING = 64, RUNS = 5, EXECUTIONS = 100000, ENGINES_MAX = 2 };

struct limited {
  const char *work, *says;
  unsigned keys;         /* the number of keys of the two keyed limits */
  const char *limit;     /* a limit that all runs name */
  const char *limits[2]; /* the limits to define */
  unsigned engines;
};

struct engines {
  struct bench *b;
  unsigned count;
  int (*phase)(struct bench *, struct bench_load *);
  struct bench_store stores[ENGINES_MAX];
  struct bench_load loads[ENGINES_MAX];
  int codes[ENGINES_MAX];
};

struct figures {
  double per_s, cpu_us;
  char durability[64];
};

static bool define(struct ff_engine *engine, const char *name, struct ff_error *error) {
  struct ff_set_limit_args args = FF_ARGS(set_limit);
  args.limit = ff_text(name);
  args.running = RUNNING * ENGINES_MAX;
  return ff_set_limit(engine, &args, NULL, error) == FF_OK;
}

static int define_all(struct bench *b, struct ff_engine *engine, const struct limited *l) {
  struct ff_error error;
  for (size_t i = 0; i < CLI_COUNT(l->limits) && l->limits[i]; i++)
    if (!define(engine, l->limits[i], &error)) return cli_fail(b->cli, &error);
  return CLI_OK;
}

static void run_one(void *shared, unsigned index) {
  struct engines *e = shared;
  e->codes[index] = e->phase(e->b, &e->loads[index]);
}

/* Runs a phase on all engines concurrently, and adds the elapsed time to *ns. */
static int run_phase(struct engines *e, int (*phase)(struct bench *, struct bench_load *),
                     int64_t *ns) {
  e->phase = phase;
  int64_t taken = bench_parallel(e->count, run_one, e);
  int code = taken < 0 ? CLI_UNREACHABLE : CLI_OK;
  for (unsigned i = 0; i < e->count && code == CLI_OK; i++) code = e->codes[i];
  *ns += taken;
  return code;
}

/* Measures the combined rate of both phases. `limited` is NULL for a load without limits. */
static int measure(struct engines *e, uint64_t n, const struct limited *limited,
                   struct figures *out) {
  struct bench *b = e->b;
  char lane[64];
  int64_t ns = 0;
  int code = limited ? define_all(b, e->stores[0].engine, limited) : CLI_OK;
  bench_lane_name(b, lane);
  for (unsigned i = 0; i < e->count; i++)
    e->loads[i] =
        (struct bench_load){.engine = e->stores[i].engine,
                            .lane = lane,
                            .n = n / e->count,
                            .callers = (b->callers ? (unsigned)b->callers : 64) / e->count,
                            .bulk = 1,
                            .limit_keys = limited ? limited->keys : 0,
                            .limit = limited ? limited->limit : NULL,
                            .payload_bytes = (size_t)b->payload_bytes};
  for (unsigned i = 0; i < e->count && code == CLI_OK; i++)
    code = bench_load_quietly(b, &e->loads[i], n / 10 / e->count, true);
  struct bench_usage before = bench_usage_now();
  if (code == CLI_OK) code = run_phase(e, bench_load_create, &ns);
  if (code == CLI_OK) code = run_phase(e, bench_load_drain, &ns);
  out->per_s = ns > 0 ? (double)n * 1e9 / (double)ns : NAN;
  out->cpu_us = (double)bench_usage_since(&before).cpu_ns / 1e3 / (double)n;
  return code;
}

/* Uses a fresh store if one can be created. */
static int run_load(struct bench *b, uint64_t n, unsigned engines, const struct limited *limited,
                    struct figures *out) {
  struct engines e = {.b = b};
  int code = CLI_OK;
  while (e.count < engines && code == CLI_OK) {
    code = bench_store_open(b, true, &e.stores[e.count]);
    e.count += code == CLI_OK;
  }
  if (code == CLI_OK) code = measure(&e, n, limited, out);
  memcpy(out->durability, e.stores[0].durability, sizeof(out->durability));
  while (e.count) bench_store_close(&e.stores[--e.count]);
  return code;
}

static int compare(struct bench *b, const struct limited *limited) {
  struct bench_series with = {0}, without = {0}, ratio = {0}, cpu = {0};
  struct figures f = {0};
  uint64_t n = b->n ? (uint64_t)b->n : EXECUTIONS;
  unsigned runs = b->runs ? (unsigned)b->runs : RUNS;
  unsigned engines = b->kind == BENCH_STORE_OTHER ? limited->engines : 1;
  for (unsigned i = 0; i < 2 * runs; i++) {
    bool limits = i % 4 == 1 || i % 4 == 2; /* without, with, with, without */
    int code = run_load(b, n, engines, limits ? limited : NULL, &f);
    if (code != CLI_OK) return code;
    bench_series_add(limits ? &with : &without, f.per_s);
    if (limits) bench_series_add(&cpu, f.cpu_us);
    if (i % 2) bench_series_add(&ratio, with.values[i / 2] / without.values[i / 2]);
  }
  struct bench_line line;
  bench_line_init(&line, limited->work, f.durability, n);
  line.per_s = bench_series_median(&with);
  bench_line_note(&line, "%.2f of the rate without limits (%.0f/s)", bench_series_median(&ratio),
                  bench_series_median(&without));
  bench_line_note(&line, "%s; %.1f us CPU each", limited->says, bench_series_median(&cpu));
  bench_line_note(&line, "median of %u pair%s, %u engine%s", runs, runs == 1 ? "" : "s", engines,
                  engines == 1 ? "" : "s");
  bench_print(b, &line);
  return CLI_OK;
}

int bench_limits(struct bench *b) {
  static const struct limited by_key = {.work = "limits",
                                        .says = "two keyed limits per run, 1000 keys",
                                        .keys = KEYS,
                                        .limits = {"tenant:*", "user:*"},
                                        .engines = 1};
  return compare(b, &by_key);
}

int bench_limits_one(struct bench *b) {
  static const struct limited one = {.work = "limits.one",
                                     .says = "one limit per run",
                                     .limit = "everybody",
                                     .limits = {"everybody"},
                                     .engines = ENGINES_MAX};
  return compare(b, &one);
}
