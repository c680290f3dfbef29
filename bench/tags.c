/*
 * `tags`: the CPU time that one tag adds to creating a run, from trials that alternate with and
 * without the tag.
 */
#include "cli/args.h"
#include "bench.h"

enum { CALLERS = 64, PAIRS = 5, RUNS = 100000 };

struct trial {
  double per_s, cpu_us;
  char durability[64];
};

/* Closing the store counts, because SQLite's tables are written after a call has returned. */
static int create_runs(struct bench *b, uint64_t n, unsigned tags, struct trial *out) {
  struct bench_store store;
  char lane[64];
  int code = bench_store_open(b, true, &store);
  if (code != CLI_OK) return code;
  snprintf(out->durability, sizeof out->durability, "%s", store.durability);
  bench_lane_name(b, lane);
  struct bench_load load = {.engine = store.engine,
                            .lane = lane,
                            .n = n,
                            .callers = b->callers ? (unsigned)b->callers : CALLERS,
                            .bulk = 1,
                            .tags = tags,
                            .payload_bytes = (size_t)b->payload_bytes};
  struct bench_usage start = bench_usage_now();
  code = bench_load_create(b, &load);
  bench_store_close(&store);
  out->cpu_us = (double)bench_usage_since(&start).cpu_ns / 1e3 / (double)n;
  out->per_s = (double)n * 1e9 / (double)load.create.used.wall_ns;
  return code;
}

int bench_tags(struct bench *b) {
  struct bench_series per_s = {0}, with = {0}, without = {0}, added = {0};
  struct trial trials[2]; /* by the number of tags */
  uint64_t n = b->n ? (uint64_t)b->n : RUNS;
  unsigned pairs = b->runs ? (unsigned)b->runs : PAIRS, done = 0;
  do {
    unsigned first = done % 2;
    int code = create_runs(b, n, first, &trials[first]);
    if (code == CLI_OK) code = create_runs(b, n, !first, &trials[!first]);
    if (code != CLI_OK) return code;
    bench_series_add(&per_s, trials[1].per_s);
    bench_series_add(&with, trials[1].cpu_us);
    bench_series_add(&without, trials[0].cpu_us);
    bench_series_add(&added, 100 * (trials[1].cpu_us / trials[0].cpu_us - 1));
  } while (++done < pairs);
  struct bench_line line;
  bench_line_init(&line, "tags", trials[1].durability, n);
  line.per_s = bench_series_median(&per_s);
  bench_line_note(&line, "one tag adds %.0f%% to the CPU time of creating a run",
                  bench_series_median(&added));
  bench_line_note(&line, "%.1f us with the tag, %.1f us without", bench_series_median(&with),
                  bench_series_median(&without));
  bench_line_note(&line, "median of %u pair%s", pairs, pairs == 1 ? "" : "s");
  bench_print(b, &line);
  return CLI_OK;
}
