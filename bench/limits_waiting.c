/*
 * `limits.waiting`: compares claims in a queue where many runs wait for full limits with claims in a queue where none
 * do.
 *
 * A thousand keys are full, and their runs are first in the queue. They are followed by -n runs (a million by default)
 * whose limit has capacity. That limit is then closed and raised again.
 */
#include "bench.h"
#include "cli/args.h"

#include <stdlib.h>
#include <string.h>

enum { FULL_KEYS = 1000, WAITING = 1000000, WAITING_MIN = 5, CLAIMS = 2000, PAGE = 1000 };

struct waiting {
  struct bench *b;
  struct ff_engine *engine;
  struct ff_error error;
};

/* ---- calls ---- */

/* Each run names the limit `key` with one of a thousand keys, and any `others`. A NULL key means no limits. */
static bool create(struct waiting *w, const char *lane, uint64_t count, const char *key,
                   const char *others) {
  struct ff_create_execution_args items[PAGE];
  char policies[PAGE][96];
  for (uint64_t at = 0; at < count && !bench_stopped(); at += PAGE) {
    struct ff_create_executions_args args = FF_ARGS(create_executions);
    struct ff_create_executions_result result;
    args.items = (struct ff_create_list){items, count - at < PAGE ? (size_t)(count - at) : PAGE};
    for (size_t i = 0; i < args.items.count; i++) {
      snprintf(policies[i], sizeof policies[i], "{\"limits\":[\"%s:%u\"%s]}", key,
               (unsigned)((at + i) % FULL_KEYS), others);
      items[i] = (struct ff_create_execution_args)FF_ARGS(create_execution);
      items[i].lane_id = ff_text(lane);
      if (key) items[i].policy = ff_text(policies[i]);
    }
    if (ff_create_executions(w->engine, &args, &result, &w->error) != FF_OK) return false;
    ff_clear(&result);
  }
  return true;
}

static bool limit(struct waiting *w, const char *name, uint32_t running) {
  struct ff_set_limit_args args = FF_ARGS(set_limit);
  args.limit = ff_text(name);
  args.running = running;
  return ff_set_limit(w->engine, &args, NULL, &w->error) == FF_OK;
}

/* Claims one run per call, like a worker. Reports the time of the first claim and of all claims. */
static bool claim(struct waiting *w, const char *lane, uint32_t count, struct bench_times *times,
                  double *first_ms, double *all_ms) {
  struct ff_str lanes[] = {ff_text(lane)};
  int64_t began = bench_now_ns(), before = began;
  for (uint32_t i = 0; i < count; i++) {
    struct ff_claim_task_args args = FF_ARGS(claim_task);
    struct ff_claim_task_result result;
    args.lane_ids = (struct ff_strs){lanes, 1};
    args.worker_id = args.worker_instance_id = ff_text("w");
    args.lease_ttl_ms = 3600000;
    if (ff_claim_task(w->engine, &args, &result, &w->error) != FF_OK) return false;
    bool claimed = result.outcome == FF_outcome_claimed;
    ff_clear(&result);
    if (!claimed) {
      snprintf(w->error.detail, sizeof w->error.detail, "only %u of %u runs were claimed from %s",
               i, count, lane);
      return false;
    }
    int64_t now = bench_now_ns();
    if (!i) *first_ms = (double)(now - before) / 1e6;
    else bench_times_add(times, now - before);
    before = now;
  }
  *all_ms = (double)(before - began) / 1e6;
  return true;
}

/* ---- the figures ---- */

struct figures {
  uint32_t claims; /* in each of the three measurements */
  struct bench_times empty, waiting, raised;
  double first_empty, first_waiting, first_raised, all_empty, all_waiting, all_raised;
};

static bool measure(struct waiting *w, uint64_t n, struct figures *f) {
  struct bench_times ignored = {0};
  double none;
  uint32_t claims = f->claims = n > 2 * CLAIMS ? CLAIMS : (uint32_t)(n - 1) / 2;
  return limit(w, "full:*", 1) && limit(w, "shared", UINT32_MAX) &&
         create(w, "busy", 2 * FULL_KEYS, "full", "") &&
         claim(w, "busy", FULL_KEYS, &ignored, &none, &none) &&
         create(w, "busy", n, "tenant", ",\"shared\"") && create(w, "empty", claims, NULL, "") &&
         claim(w, "empty", claims, &f->empty, &f->first_empty, &f->all_empty) &&
         claim(w, "busy", claims, &f->waiting, &f->first_waiting, &f->all_waiting) &&
         limit(w, "shared", claims + 1) && claim(w, "busy", 1, &ignored, &none, &none) &&
         limit(w, "shared", 2 * claims + 1) &&
         claim(w, "busy", claims, &f->raised, &f->first_raised, &f->all_raised);
}

int bench_limits_waiting(struct bench *b) {
  struct bench_store store;
  struct bench_line line;
  uint64_t n = !b->n ? WAITING : b->n < WAITING_MIN ? WAITING_MIN : (uint64_t)b->n;
  int code = bench_store_open(b, false, &store);
  if (code != CLI_OK) return code;
  struct waiting w = {.b = b, .engine = store.engine};
  struct figures *f = cli_alloc(sizeof *f);
  memset(f, 0, sizeof *f);
  if (!measure(&w, n, f)) {
    code = cli_fail(b->cli, &w.error);
  } else {
    bench_line_init(&line, "limits.waiting", store.durability, n);
    line.p50_ms = bench_times_ms(&f->waiting, 0.5);
    line.p99_ms = bench_times_ms(&f->waiting, 0.99);
    line.p999_ms = bench_times_ms(&f->waiting, 0.999);
    bench_line_note(
        &line, "relative to no backlog: p50 %.2f, p99 %.2f; first claim %.2f ms and %.2f ms",
        line.p50_ms / bench_times_ms(&f->empty, 0.5), line.p99_ms / bench_times_ms(&f->empty, 0.99),
        f->first_waiting, f->first_empty);
    bench_line_note(&line, "%u claims after raising the limit: %.2f of the time with no backlog",
                    f->claims, f->all_raised / f->all_empty);
    bench_print(b, &line);
  }
  free(f);
  bench_store_close(&store);
  return code;
}
