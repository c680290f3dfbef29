/*
 * `steps`: sequential runs that each save ten steps, with one commit per step. Compare with `chain`, which does the
 * same in ten runs.
 *
 * A run is timed from the call that claims it until the call that completes it returns.
 */
#include "cli/args.h"
#include "bench.h"

#include <stdlib.h>
#include <string.h>

enum { STEPS = 10, LEASE_MS = 30000, RUNS = 5, EXECUTIONS = 640 };

struct figures {
  struct bench_series per_s, p50, p99, cpu, batches;
};

struct run {
  struct ff_engine *engine;
  struct ff_str lane;
  void *payload;
  size_t payload_bytes;
  struct ff_error error;
};

static bool submit(struct run *r) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = r->lane;
  args.input_payload = (struct ff_bytes){r->payload, r->payload_bytes};
  if (ff_submit(r->engine, &args, &result, &r->error) != FF_OK) return false;
  ff_clear(&result);
  return true;
}

static bool claim(struct run *r, struct ff_handle *handle) {
  struct ff_claim_args args = FF_ARGS(claim);
  struct ff_claim_result result;
  args.lane_id = r->lane;
  args.worker_id = args.worker_instance_id = ff_text("bench");
  args.lease_ttl_ms = LEASE_MS;
  args.max_wait_ms = 1000;
  if (ff_claim(r->engine, &args, &result, &r->error) != FF_OK) return false;
  *handle = result.handle;
  ff_clear(&result);
  return true;
}

static bool save(struct run *r, struct ff_handle handle, int number) {
  struct ff_save_step_args args = FF_ARGS(save_step);
  struct ff_save_step_result result;
  char name[24];
  snprintf(name, sizeof name, "step-%d", number);
  args.handle = handle;
  args.name = ff_text(name);
  args.result = (struct ff_bytes){r->payload, r->payload_bytes};
  args.behind = (uint64_t)number;
  if (ff_save_step(r->engine, &args, &result, &r->error) != FF_OK) return false;
  ff_clear(&result);
  return true;
}

static bool complete(struct run *r, struct ff_handle handle) {
  struct ff_complete_args args = FF_ARGS(complete);
  struct ff_complete_result result;
  args.handle = handle;
  if (ff_complete(r->engine, &args, &result, &r->error) != FF_OK) return false;
  ff_clear(&result);
  return true;
}

static bool work(struct run *r, struct bench_times *times) {
  struct ff_handle handle;
  if (!submit(r)) return false;
  int64_t start = bench_now_ns();
  if (!claim(r, &handle)) return false;
  for (int i = 0; i < STEPS; i++)
    if (!save(r, handle, i)) return false;
  if (!complete(r, handle)) return false;
  bench_times_add(times, bench_now_ns() - start);
  return true;
}

static int measure(struct bench *b, struct run *r, uint32_t n, struct figures *f) {
  struct bench_times *times = cli_alloc(sizeof(*times));
  struct bench_trouble trouble = {0};
  memset(times, 0, sizeof(*times));
  bool ok = true;
  for (uint32_t i = 0; ok && i < n / 10 && !bench_stopped(); i++)
    ok = work(r, times); /* warm now */
  memset(times, 0, sizeof(*times));
  struct bench_counters before = bench_counters_of(r->engine);
  struct bench_usage start = bench_usage_now();
  for (uint32_t i = 0; ok && i < n && !bench_stopped(); i++) ok = work(r, times);
  struct bench_usage used = bench_usage_since(&start);
  if (!ok) bench_give_up(&trouble, &r->error);
  double p50 = bench_times_ms(times, 0.5);
  bench_series_add(&f->p50, p50);
  bench_series_add(&f->p99, bench_times_ms(times, 0.99));
  bench_series_add(&f->per_s, 1e3 / p50);
  bench_series_add(&f->cpu, (double)used.cpu_ns / 1e3 / n);
  bench_series_add(&f->batches,
                   (double)(bench_counters_of(r->engine).batches - before.batches) / n);
  free(times);
  return bench_outcome(b, &trouble);
}

int bench_steps(struct bench *b) {
  struct figures *f = cli_alloc(sizeof(*f));
  uint32_t n = b->n ? (uint32_t)b->n : EXECUTIONS;
  unsigned runs = b->runs ? (unsigned)b->runs : RUNS;
  struct run r = {.payload_bytes = (size_t)b->payload_bytes};
  char durability[64] = "", lane[64];
  int code = CLI_OK;
  memset(f, 0, sizeof(*f));
  r.payload = cli_alloc(r.payload_bytes + 1);
  memset(r.payload, 'x', r.payload_bytes);
  for (unsigned run = 0; run < runs && code == CLI_OK; run++) {
    struct bench_store store;
    code = bench_store_open(b, false, &store);
    if (code != CLI_OK) break;
    snprintf(durability, sizeof durability, "%s", ff_durability(store.engine));
    bench_lane_name(b, lane);
    r.engine = store.engine;
    r.lane = ff_text(lane);
    code = measure(b, &r, n, f);
    bench_store_close(&store);
  }
  if (code == CLI_OK) {
    struct bench_line line;
    bench_line_init(&line, "steps", durability, n);
    line.per_s = bench_series_median(&f->per_s);
    line.p50_ms = bench_series_median(&f->p50);
    line.p99_ms = bench_series_median(&f->p99);
    bench_line_note(&line, "runs of %d steps, claim to completion", STEPS);
    bench_line_note(&line, "%.2f commits and %.1f us CPU per run, including creation",
                    bench_series_median(&f->batches), bench_series_median(&f->cpu));
    bench_line_note(&line, "1 caller, payload and results %lld B; median of %u trial%s",
                    (long long)b->payload_bytes, runs, runs == 1 ? "" : "s");
    bench_print(b, &line);
  }
  free(r.payload);
  free(f);
  return code;
}
