/*
 * `fanout`: one member, a thousand that wait for it, one that waits for all of them; a worker that
 * claims and completes as many as a call takes.
 *
 * The flow's time runs from the first claim to the answer of the join's completion. Making it is
 * timed apart.
 */
#include "cli/args.h"
#include "bench.h"

#include <stdlib.h>
#include <string.h>

#define LEASE_MS 30000
#define WAIT_MS 1000
#define CHILDREN 1000
#define FIRST 0

struct fanout {
  struct bench *b;
  struct ff_engine *engine;
  const char *lane;
  uint32_t children;
  struct bench_times made, worked, both, floor;
  uint64_t batches, rounds, runs;
  int64_t cpu_ns;
  struct ff_error error;
};

/* ---- making it ---- */

/* What one call takes, with the join as its last member; then the others one by one. */
static bool make(struct fanout *f, struct bench_graph *g) {
  uint32_t at_once = f->children + 2 < BENCH_GRAPH_MAX ? f->children + 2 : BENCH_GRAPH_MAX;
  uint32_t join = at_once - 1, left = f->children + 2 - at_once;
  struct bench_edge *edges = cli_alloc(2 * at_once * sizeof(*edges));
  size_t count = 0;
  for (uint32_t i = 1; i < join; i++) {
    edges[count++] = (struct bench_edge){FIRST, i};
    edges[count++] = (struct bench_edge){i, join};
  }
  bool ok = bench_graph_make(g, at_once, edges, count, &f->error);
  if (ok && left) ok = bench_graph_grow(g, left, &f->error);
  for (uint32_t i = at_once; ok && i < at_once + left; i++)
    ok = bench_graph_link(g, (struct bench_edge){FIRST, i}, &f->error) &&
         bench_graph_link(g, (struct bench_edge){i, join}, &f->error);
  free(edges);
  return ok;
}

/* ---- working ---- */

static bool complete(struct fanout *f, const struct ff_tasks *tasks) {
  struct ff_complete_many_args args = FF_ARGS(complete_many);
  struct ff_complete_many_result result;
  struct ff_complete_item *items = cli_alloc(tasks->count * sizeof(*items));
  for (size_t i = 0; i < tasks->count; i++)
    items[i] = (struct ff_complete_item){.handle = tasks->items[i].handle};
  args.items = (struct ff_complete_items){items, tasks->count};
  bool ok = ff_complete_many(f->engine, &args, &result, &f->error) == FF_OK;
  for (size_t i = 0; ok && i < result.slots.count; i++)
    if (result.slots.items[i].error.rc != FF_OK) {
      f->error = result.slots.items[i].error;
      ok = false;
    }
  if (ok) ff_clear(&result);
  free(items);
  return ok;
}

static bool work(struct fanout *f) {
  struct ff_str lane = ff_text(f->lane);
  struct ff_claim_tasks_args args = FF_ARGS(claim_tasks);
  struct ff_claim_tasks_result result;
  args.lane_ids = (struct ff_strs){&lane, 1};
  args.worker_id = args.worker_instance_id = ff_text("bench-fanout");
  args.lease_ttl_ms = LEASE_MS;
  args.max_wait_ms = WAIT_MS;
  args.max = BENCH_GRAPH_MAX;
  for (uint32_t done = 0; done < f->children + 2 && !bench_stopped();) {
    if (ff_claim_tasks(f->engine, &args, &result, &f->error) != FF_OK) return false;
    bool ok = !result.tasks.count || complete(f, &result.tasks);
    done += (uint32_t)result.tasks.count;
    ff_clear(&result);
    if (!ok) return false;
  }
  return true;
}

static bool one_flow(struct fanout *f, uint32_t number) {
  struct bench_graph g = {.engine = f->engine,
                          .lane = f->lane,
                          .number = number,
                          .payload_bytes = (size_t)f->b->payload_bytes};
  int64_t start = bench_now_ns();
  bool ok = make(f, &g);
  int64_t made = bench_now_ns();
  struct bench_counters before = bench_counters_of(f->engine);
  struct bench_usage usage = bench_usage_now();
  int64_t begun = bench_now_ns();
  ok = ok && work(f);
  int64_t taken = bench_now_ns() - begun;
  usage = bench_usage_since(&usage);
  struct bench_counters after = bench_counters_of(f->engine);
  bench_times_add(&f->made, made - start);
  bench_times_add(&f->worked, taken);
  bench_times_add(&f->both, made - start + taken);
  f->batches += after.batches - before.batches;
  f->rounds += after.rounds - before.rounds;
  f->cpu_ns += usage.cpu_ns;
  f->runs++;
  bench_graph_fini(&g);
  return ok;
}

/* ---- the floor ---- */

/* The same claims and completions in as many commits. */
static bool floor_one(struct fanout *f, struct bench_floor *floor, unsigned commits) {
  unsigned members = f->children + 2, pairs = commits > 6 ? (commits - 4) / 2 : 1;
  unsigned group = (f->children + pairs - 1) / pairs;
  bool ok = bench_floor_commit(floor, members, 0, 0);
  int64_t start = bench_now_ns();
  ok = ok && bench_floor_commit(floor, 0, 1, 0) && bench_floor_commit(floor, 0, 0, 1);
  for (unsigned done = 0; ok && done < f->children; done += group) {
    unsigned count = f->children - done < group ? f->children - done : group;
    ok = bench_floor_commit(floor, 0, count, 0) && bench_floor_commit(floor, 0, 0, count);
  }
  ok = ok && bench_floor_commit(floor, 0, 1, 0) && bench_floor_commit(floor, 0, 0, 1);
  bench_times_add(&f->floor, bench_now_ns() - start);
  return ok;
}

/* ---- the workload ---- */

static void forget(struct fanout *f) {
  memset(&f->made, 0, sizeof(f->made));
  memset(&f->worked, 0, sizeof(f->worked));
  memset(&f->both, 0, sizeof(f->both));
  memset(&f->floor, 0, sizeof(f->floor));
  f->batches = f->rounds = f->runs = 0;
  f->cpu_ns = 0;
}

static int run(struct fanout *f, uint32_t n, const char *durability) {
  struct bench_floor *floor = NULL;
  if (bench_floor_wanted(f->b, durability)) {
    floor = bench_floor_open(f->b, durability);
    if (!floor) return CLI_UNREACHABLE;
  }
  uint32_t warm = n / 10 + 1;
  bool ok = true, bare = true;
  for (uint32_t i = 0; ok && bare && i < n + warm && !bench_stopped(); i++) {
    if (i == warm) forget(f);
    ok = one_flow(f, i);
    if (ok && floor) bare = floor_one(f, floor, (unsigned)(f->batches / f->runs));
  }
  bench_floor_close(floor);
  if (!ok && !bench_stopped()) return cli_fail(f->b->cli, &f->error);
  return bench_stopped() ? CLI_INTERRUPTED : bare ? CLI_OK : CLI_UNREACHABLE;
}

static void print(struct fanout *f, uint32_t n, const char *durability) {
  struct bench_line line;
  bench_line_init(&line, "fanout", durability, n);
  line.p50_ms = bench_times_ms(&f->worked, 0.5);
  line.p99_ms = bench_times_ms(&f->worked, 0.99);
  line.per_s = 1000 / line.p50_ms;
  bench_line_note(&line, "one run, %u children and a join; first claim to the join's completion",
                  f->children);
  if (f->floor.count)
    bench_line_note(&line, "floor: p50 %.3f p99 %.3f ms",
                    bench_times_ms(&f->floor, 0.5), bench_times_ms(&f->floor, 0.99));
  bench_line_note(&line, "creation p50 %.3f ms, creation and execution %.3f ms",
                  bench_times_ms(&f->made, 0.5), bench_times_ms(&f->both, 0.5));
  bench_line_note(&line, "%.1f commits, %.2f loads per commit, %.1f us CPU per run",
                  (double)f->batches / (double)f->runs, (double)f->rounds / (double)f->batches,
                  (double)f->cpu_ns / 1e3 / (double)f->runs / (f->children + 2));
  bench_line_note(&line, "one worker, up to %d runs per call, payload %lld B", BENCH_GRAPH_MAX,
                  (long long)f->b->payload_bytes);
  bench_print(f->b, &line);
}

int bench_fanout(struct bench *b) {
  struct bench_store store;
  char lane[64], durability[64];
  uint32_t n = b->runs ? (uint32_t)b->runs : 20;
  int code = bench_store_open(b, false, &store);
  if (code != CLI_OK) return code;
  snprintf(durability, sizeof(durability), "%s", ff_durability(store.engine));
  bench_lane_name(b, lane);
  struct fanout *f = cli_alloc(sizeof(*f));
  memset(f, 0, sizeof(*f));
  f->b = b, f->engine = store.engine, f->lane = lane;
  f->children = b->n ? (uint32_t)b->n : CHILDREN;
  code = run(f, n, durability);
  if (code == CLI_OK) print(f, n, durability);
  bench_store_close(&store);
  free(f);
  return code;
}
