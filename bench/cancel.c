/*
 * `cancel`: a large flow is cancelled while callers go on with work of their own. How long until
 * the last member is cancelled, and what the others notice of it.
 *
 * The callers' times are kept apart for calls that began before the cancel and while it was under way.
 */
#include "cli/args.h"
#include "bench.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define LEASE_MS 30000
#define MEMBERS 10000
#define QUIET_NS 500000000 /* of the callers alone, before */

enum phase { BEFORE, DURING, OVER };

struct member {
  struct bench_times times[OVER];
};
struct cancel {
  struct bench *b;
  struct ff_engine *engine;
  const char *lane;
  const char *flow;
  const unsigned char *payload;
  struct member *members;
  _Atomic int phase;
  int64_t taken_ns;
  uint32_t cancelled;
  uint64_t calls, batches; /* of the callers while the cancel was under way */
  struct bench_trouble trouble;
};
struct figures {
  struct bench_series taken, before_p99, p50, p99, max, floor, floor_p99;
};

/* ---- the others ---- */

static void add(struct member *m, int phase, int64_t start) {
  if (phase < OVER) bench_times_add(&m->times[phase], bench_now_ns() - start);
}

static bool lifecycle(struct cancel *c, const struct ff_claim_task_args *claim, struct member *m) {
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_submit_result submitted;
  struct ff_claim_task_result claimed;
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  struct ff_error error;
  submit.lane_id = claim->lane_ids.items[0];
  submit.input_payload = (struct ff_bytes){c->payload, (size_t)c->b->payload_bytes};
  int phase = c->phase;
  int64_t start = bench_now_ns();
  if (ff_submit(c->engine, &submit, &submitted, &error) != FF_OK)
    return bench_give_up(&c->trouble, &error);
  ff_clear(&submitted);
  add(m, phase, start);
  phase = c->phase, start = bench_now_ns();
  if (ff_claim_task(c->engine, claim, &claimed, &error) != FF_OK)
    return bench_give_up(&c->trouble, &error);
  add(m, phase, start);
  complete.handle = claimed.task.handle;
  bool found = claimed.outcome == FF_outcome_claimed;
  ff_clear(&claimed);
  if (!found) return true;
  phase = c->phase, start = bench_now_ns();
  if (ff_complete(c->engine, &complete, &completed, &error) != FF_OK)
    return bench_give_up(&c->trouble, &error);
  ff_clear(&completed);
  add(m, phase, start);
  return true;
}

static void call(struct cancel *c, unsigned index) {
  struct ff_str lane = ff_text(c->lane);
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  char worker[32];
  snprintf(worker, sizeof(worker), "bench-%u", index);
  claim.lane_ids = (struct ff_strs){&lane, 1};
  claim.worker_id = claim.worker_instance_id = ff_text(worker);
  claim.lease_ttl_ms = LEASE_MS;
  while (c->phase != OVER && !c->trouble.any && !bench_stopped() &&
         lifecycle(c, &claim, &c->members[index])) {
  }
}

/* ---- who cancels ---- */

static void cancel(struct cancel *c) {
  struct ff_cancel_flow_args args = FF_ARGS(cancel_flow);
  struct ff_cancel_flow_result result;
  struct ff_error error;
  args.flow_id = ff_text(c->flow);
  args.cancellation_policy = ff_text("cancel_all");
  args.wait = FF_flow_wait_wait_indefinite;
  bench_sleep_until_ns(bench_now_ns() + QUIET_NS);
  struct bench_counters before = bench_counters_of(c->engine);
  int64_t start = bench_now_ns();
  c->phase = DURING;
  if (ff_cancel_flow(c->engine, &args, &result, &error) == FF_OK) {
    c->taken_ns = bench_now_ns() - start;
    c->cancelled = result.member_count - (uint32_t)result.failed_member_execution_ids.count;
    ff_clear(&result);
  } else {
    bench_give_up(&c->trouble, &error);
  }
  c->phase = OVER;
  c->batches = bench_counters_of(c->engine).batches - before.batches;
}

static void take_part(void *shared, unsigned index) {
  if (index == 0)
    cancel(shared);
  else
    call(shared, index - 1);
}

/* ---- runs ---- */

static void keep(struct cancel *c, unsigned callers, struct figures *f) {
  struct member *all = &c->members[0];
  for (unsigned i = 1; i < callers; i++)
    for (int phase = BEFORE; phase < OVER; phase++)
      bench_times_merge(&all->times[phase], &c->members[i].times[phase]);
  c->calls = all->times[DURING].count;
  bench_series_add(&f->taken, (double)c->taken_ns / 1e6);
  bench_series_add(&f->before_p99, bench_times_ms(&all->times[BEFORE], 0.99));
  bench_series_add(&f->p50, bench_times_ms(&all->times[DURING], 0.5));
  bench_series_add(&f->p99, bench_times_ms(&all->times[DURING], 0.99));
  bench_series_add(&f->max, bench_times_max_ms(&all->times[DURING]));
}

static int run_ours(struct cancel *c, uint32_t n, unsigned callers, struct figures *f) {
  struct bench_graph g = {.engine = c->engine,
                          .lane = "bench-cancelled",
                          .payload_bytes = (size_t)c->b->payload_bytes};
  struct ff_error error;
  uint32_t first = n < BENCH_GRAPH_MAX ? n : BENCH_GRAPH_MAX;
  c->phase = BEFORE;
  c->members = cli_alloc(callers * sizeof(*c->members));
  memset(c->members, 0, callers * sizeof(*c->members));
  if (!bench_graph_make(&g, first, NULL, 0, &error) || !bench_graph_grow(&g, n - first, &error))
    bench_give_up(&c->trouble, &error);
  c->flow = g.id;
  int code = bench_outcome(c->b, &c->trouble);
  if (code == CLI_OK && bench_parallel(callers + 1, take_part, c) < 0) code = CLI_UNREACHABLE;
  if (code == CLI_OK) code = bench_outcome(c->b, &c->trouble);
  if (code == CLI_OK && c->cancelled != n)
    code = cli_error(CLI_REFUSED, "only %u of the flow's %u runs were cancelled", c->cancelled, n);
  if (code == CLI_OK) keep(c, callers, f);
  free(c->members);
  bench_graph_fini(&g);
  return code;
}

/* The same rows in as many commits: members ended between commits of the callers' steps. A caller waits
 * for the commit under way and for its own. */
static int run_floor(const struct cancel *c, uint32_t n, const char *durability,
                     struct figures *f) {
  struct bench_floor *floor = bench_floor_open(c->b, durability);
  if (!floor) return CLI_UNREACHABLE;
  struct bench_times *times = cli_alloc(sizeof(*times));
  memset(times, 0, sizeof(*times));
  uint32_t commits = c->batches > 1 ? (uint32_t)c->batches / 2 : 1;
  uint32_t members = (n + commits - 1) / commits, steps = (uint32_t)(c->calls / commits / 3) + 1;
  bool ok = bench_floor_commit(floor, n + steps, 0, 0) &&
            bench_floor_commit(floor, 0, n + steps, 0);
  int64_t start = bench_now_ns(), before = start;
  for (uint32_t i = 0; ok && i < commits; i++) {
    ok = bench_floor_commit(floor, 0, 0, members) && bench_floor_commit(floor, steps, steps, steps);
    int64_t end = bench_now_ns();
    bench_times_add(times, end - before);
    before = end;
  }
  bench_series_add(&f->floor, (double)(before - start) / 1e6);
  bench_series_add(&f->floor_p99, bench_times_ms(times, 0.99));
  free(times);
  bench_floor_close(floor);
  return ok ? CLI_OK : CLI_UNREACHABLE;
}

static void print(struct bench *b, uint32_t n, unsigned callers, unsigned runs,
                  const char *durability, const struct figures *f) {
  struct bench_line line;
  double taken = bench_series_median(&f->taken);
  bench_line_init(&line, "cancel", durability, n);
  line.per_s = n * 1000 / taken;
  line.p50_ms = bench_series_median(&f->p50);
  line.p99_ms = bench_series_median(&f->p99);
  bench_line_note(&line, "cancelled the whole flow in %.1f ms (the basis of PER S)", taken);
  bench_line_note(&line, "latencies are those of other calls during the cancellation");
  if (f->floor.count)
    bench_line_note(&line, "floor: %.1f ms, p99 %.3f ms per call",
                    bench_series_median(&f->floor), bench_series_median(&f->floor_p99));
  bench_line_note(&line, "p99 before the cancellation %.3f ms, max during it %.3f ms",
                  bench_series_median(&f->before_p99), bench_series_median(&f->max));
  bench_line_note(&line, "%u callers; median of %u trial%s", callers, runs, runs == 1 ? "" : "s");
  bench_print(b, &line);
}

int bench_cancel(struct bench *b) {
  struct figures *f = cli_alloc(sizeof(*f));
  uint32_t n = b->n ? (uint32_t)b->n : MEMBERS;
  unsigned runs = b->runs ? (unsigned)b->runs : 5, callers = b->callers ? (unsigned)b->callers : 64;
  unsigned char *payload = bench_payload_new((size_t)b->payload_bytes);
  char lane[64], durability[64] = "";
  int code = CLI_OK;
  memset(f, 0, sizeof(*f));
  for (unsigned run = 0; run < runs && code == CLI_OK; run++) {
    struct bench_store store;
    code = bench_store_open(b, false, &store);
    if (code != CLI_OK) break;
    snprintf(durability, sizeof(durability), "%s", ff_durability(store.engine));
    bench_lane_name(b, lane);
    struct cancel c = {.b = b, .engine = store.engine, .lane = lane, .payload = payload};
    code = run_ours(&c, n, callers, f);
    bench_store_close(&store);
    if (code == CLI_OK && bench_floor_wanted(b, durability)) code = run_floor(&c, n, durability, f);
  }
  if (code == CLI_OK) print(b, n, callers, runs, durability, f);
  free(payload);
  free(f);
  return code;
}
