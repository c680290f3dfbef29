/*
 * `quorum`: siblings of whom the first success is enough; half of them run and half wait. From
 * the winner's completion until the last of the others is cancelled.
 *
 * Siblings are cancelled in the order of their ids, and the winner is the first: whoever waits for the
 * last one waits for all.
 */
#include "cli/args.h"
#include "bench.h"

#include <stdlib.h>
#include <string.h>

#define LEASE_MS 600000
#define WAIT_MS 60000

static const char any_one[] =
    "{\"kind\":\"quorum\",\"k\":1,\"on_satisfied\":\"cancel_remaining\"}";
static const struct {
  uint32_t siblings, rounds;
} sizes[] = {{10, 200}, {100, 200}, {1000, 20}, {10000, 2}};

struct quorum {
  struct bench *b;
  struct ff_engine *engine;
  const char *lane;
  uint32_t siblings;
  struct bench_times ours, answers, floor;
  struct ff_error error;
};

/* ---- making the group ---- */

static bool make_at_once(struct quorum *q, struct bench_graph *g) {
  struct bench_edge *edges = cli_alloc(q->siblings * sizeof(*edges));
  for (uint32_t i = 0; i < q->siblings; i++) edges[i] = (struct bench_edge){i, q->siblings};
  g->last_policy = any_one;
  bool ok = bench_graph_make(g, q->siblings + 1, edges, q->siblings, &q->error);
  free(edges);
  return ok;
}

/* Edges to the member that joined last need no look at the others. */
static bool make_by_parts(struct quorum *q, struct bench_graph *g) {
  struct ff_set_edge_group_policy_args args = FF_ARGS(set_edge_group_policy);
  struct ff_set_edge_group_policy_result result;
  if (!bench_graph_make(g, BENCH_GRAPH_MAX, NULL, 0, &q->error)) return false;
  if (!bench_graph_grow(g, q->siblings + 1 - BENCH_GRAPH_MAX, &q->error)) return false;
  args.flow_id = ff_text(g->id);
  args.downstream_execution_id = ff_text(g->members[q->siblings]);
  args.policy = ff_text(any_one);
  if (ff_set_edge_group_policy(q->engine, &args, &result, &q->error) != FF_OK) return false;
  ff_clear(&result);
  for (uint32_t i = 0; i < q->siblings && !bench_stopped(); i++)
    if (!bench_graph_link(g, (struct bench_edge){i, q->siblings}, &q->error)) return false;
  return true;
}

/* Half of the siblings are claimed; the first claimed is the first of all. */
static bool claim_half(struct quorum *q, struct ff_handle *winner) {
  struct ff_str lane = ff_text(q->lane);
  struct ff_claim_tasks_args args = FF_ARGS(claim_tasks);
  struct ff_claim_tasks_result result;
  args.lane_ids = (struct ff_strs){&lane, 1};
  args.worker_id = args.worker_instance_id = ff_text("bench-quorum");
  args.lease_ttl_ms = LEASE_MS;
  for (uint32_t claimed = 0, half = (q->siblings + 1) / 2; claimed < half;) {
    args.max = half - claimed < 1000 ? half - claimed : 1000;
    if (ff_claim_tasks(q->engine, &args, &result, &q->error) != FF_OK) return false;
    size_t count = result.tasks.count;
    if (count && !claimed) *winner = result.tasks.items[0].handle;
    ff_clear(&result);
    if (!count) {
      snprintf(q->error.detail, sizeof(q->error.detail), "could not claim a sibling");
      return false;
    }
    claimed += (uint32_t)count;
  }
  return true;
}

/* ---- the race ---- */

static bool is_over(struct quorum *q, const struct bench_graph *g) {
  struct ff_describe_flow_args args = FF_ARGS(describe_flow);
  struct ff_describe_flow_result result;
  args.flow_id = ff_text(g->id);
  if (ff_describe_flow(q->engine, &args, &result, &q->error) != FF_OK) return false;
  bool over = result.flow.members_cancelled_quorum == q->siblings - 1;
  if (!over)
    snprintf(q->error.detail, sizeof(q->error.detail), "only %u of %u siblings were cancelled",
             result.flow.members_cancelled_quorum, q->siblings - 1);
  ff_clear(&result);
  return over;
}

static bool fire(struct quorum *q, const struct bench_graph *g, struct ff_handle winner) {
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  struct ff_wait_execution_args wait = FF_ARGS(wait_execution);
  struct ff_wait_execution_result waited;
  complete.handle = winner;
  wait.execution_id = ff_text(g->members[q->siblings - 1]);
  wait.timeout_ms = WAIT_MS;
  int64_t start = bench_now_ns();
  if (ff_complete(q->engine, &complete, &completed, &q->error) != FF_OK) return false;
  int64_t answered = bench_now_ns();
  if (ff_wait_execution(q->engine, &wait, &waited, &q->error) != FF_OK) return false;
  bench_times_add(&q->ours, bench_now_ns() - start);
  bench_times_add(&q->answers, answered - start);
  ff_clear(&completed);
  ff_clear(&waited);
  return is_over(q, g);
}

/* The downstream is left over: it must not be claimed as a sibling of the next round. */
static bool finish(struct quorum *q, const struct bench_graph *g) {
  struct ff_cancel_execution_args args = FF_ARGS(cancel_execution);
  struct ff_cancel_execution_result result;
  args.execution_id = ff_text(g->members[q->siblings]);
  args.reason = ff_text("bench");
  args.source = ff_text("operator_override");
  if (ff_cancel_execution(q->engine, &args, &result, &q->error) != FF_OK) return false;
  ff_clear(&result);
  return true;
}

static bool one_round(struct quorum *q, uint32_t number) {
  struct bench_graph g = {.engine = q->engine,
                          .lane = q->lane,
                          .number = number,
                          .payload_bytes = (size_t)q->b->payload_bytes};
  struct ff_handle winner = {0};
  q->error = (struct ff_error){.rc = FF_STATE, .code = FF_CODE_corruption, .retry_after_ms = -1};
  bool ok = q->siblings < BENCH_GRAPH_MAX ? make_at_once(q, &g) : make_by_parts(q, &g);
  ok = ok && claim_half(q, &winner) && fire(q, &g, winner) && finish(q, &g);
  bench_graph_fini(&g);
  return ok;
}

/* One commit that completes the winner and ends all others. */
static bool floor_round(struct quorum *q, struct bench_floor *floor) {
  if (!bench_floor_commit(floor, q->siblings, 0, 0) ||
      !bench_floor_commit(floor, 0, q->siblings, 0))
    return false;
  int64_t start = bench_now_ns();
  bool ok = bench_floor_commit(floor, 0, 0, q->siblings);
  bench_times_add(&q->floor, bench_now_ns() - start);
  return ok;
}

/* ---- the workload ---- */

static void print(const struct quorum *q, uint32_t rounds, const char *durability) {
  struct bench_line line;
  char work[32];
  snprintf(work, sizeof(work), "quorum.%u", q->siblings);
  bench_line_init(&line, work, durability, rounds);
  line.p50_ms = bench_times_ms(&q->ours, 0.5);
  line.p99_ms = bench_times_ms(&q->ours, 0.99);
  bench_line_note(&line, "%u siblings, half of them running; first success to last cancellation",
                  q->siblings);
  if (q->floor.count)
    bench_line_note(&line, "floor (one commit): p50 %.3f p99 %.3f ms",
                    bench_times_ms(&q->floor, 0.5), bench_times_ms(&q->floor, 0.99));
  bench_line_note(&line, "the winner's complete call: p50 %.3f p99 %.3f ms",
                  bench_times_ms(&q->answers, 0.5), bench_times_ms(&q->answers, 0.99));
  bench_print(q->b, &line);
}

static void forget(struct quorum *q) {
  memset(&q->ours, 0, sizeof(q->ours));
  memset(&q->answers, 0, sizeof(q->answers));
  memset(&q->floor, 0, sizeof(q->floor));
}

static int measure(struct quorum *q, struct bench_floor *floor, uint32_t rounds,
                   const char *durability) {
  uint32_t warm = rounds / 10;
  bool bare = true;
  forget(q);
  for (uint32_t i = 0; i < rounds + warm && bare && !bench_stopped(); i++) {
    if (i == warm) forget(q);
    if (!one_round(q, i)) return cli_fail(q->b->cli, &q->error);
    if (floor) bare = floor_round(q, floor);
  }
  if (!bare) return CLI_UNREACHABLE;
  if (bench_stopped()) return CLI_INTERRUPTED;
  print(q, rounds, durability);
  return CLI_OK;
}

int bench_quorum(struct bench *b) {
  struct bench_store store;
  char lane[64], durability[64];
  int code = bench_store_open(b, false, &store);
  if (code != CLI_OK) return code;
  snprintf(durability, sizeof(durability), "%s", ff_durability(store.engine));
  struct quorum *q = cli_alloc(sizeof(*q));
  memset(q, 0, sizeof(*q));
  q->b = b, q->engine = store.engine, q->lane = lane;
  struct bench_floor *floor =
      bench_floor_wanted(b, durability) ? bench_floor_open(b, durability) : NULL;
  for (size_t i = 0; i < CLI_COUNT(sizes) && code == CLI_OK; i++) {
    if (b->n && sizes[i].siblings > b->n) continue;
    bench_lane_name(b, lane);
    q->siblings = sizes[i].siblings;
    code = measure(q, floor, b->runs ? (uint32_t)b->runs : sizes[i].rounds, durability);
  }
  bench_floor_close(floor);
  bench_store_close(&store);
  free(q);
  return code;
}
