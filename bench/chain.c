/*
 * `chain`, `chain.c64` and `diamond`: flows whose members wait for one another, worked on by
 * callers that complete one member and claim the next in the same call. Many callers are
 * asynchronous calls in flight, not threads.
 *
 * A flow's time runs from the call that claims its first member to the answer of the call that
 * completes its last one. Graphs are made before, and that is timed apart.
 */
#include "cli/args.h"
#include "bench.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define LEASE_MS 30000
#define WAIT_MS 200 /* of a caller who finds nothing: flows end while it waits */
#define CHAIN 10
#define WIDTH 10

/* What all flows of a workload look like; the first member begins, the last one ends. */
struct shape {
  const char *work;
  uint32_t members;
  size_t edge_count;
  struct bench_edge edges[2 * WIDTH + WIDTH * WIDTH];
};
struct flows {
  struct bench *b;
  const struct shape *shape;
  struct ff_engine *engine;
  const char *lane;
  uint32_t n;
  unsigned callers;
  int64_t *begun_ns, *ended_ns; /* of each flow */
  _Atomic uint32_t ended;
  _Atomic uint32_t next; /* to be made */
  uint32_t until;        /* so many have ended, the workers work */
  struct worker *workers;
  struct bench_flight flight;
  struct bench_trouble trouble;
  struct bench_counters before; /* of the work; of one flow after the other with their making */
  struct bench_usage start;
};
struct figures {
  struct bench_series per_s, p50, p99, max, made_per_s, with_p50, cpu, batches, rounds;
  struct bench_series floor, floor_p50, floor_p99;
};

/* ---- shapes ---- */

static void add_edge(struct shape *s, uint32_t up, uint32_t down) {
  s->edges[s->edge_count++] = (struct bench_edge){up, down};
}

static struct shape chain_shape(const char *work) {
  struct shape s = {.work = work, .members = CHAIN};
  for (uint32_t i = 1; i < CHAIN; i++) add_edge(&s, i - 1, i);
  return s;
}

/* One, ten, ten, one; everybody waits for the whole level before. */
static struct shape diamond_shape(void) {
  struct shape s = {.work = "diamond", .members = 2 + 2 * WIDTH};
  for (uint32_t i = 1; i <= WIDTH; i++) {
    add_edge(&s, 0, i);
    for (uint32_t k = 1; k <= WIDTH; k++) add_edge(&s, i, WIDTH + k);
    add_edge(&s, WIDTH + i, s.members - 1);
  }
  return s;
}

/* ---- making flows ---- */

static bool make_one(struct flows *f, uint32_t number, int64_t *taken_ns) {
  struct bench_graph g = {.engine = f->engine,
                          .lane = f->lane,
                          .number = number,
                          .payload_bytes = (size_t)f->b->payload_bytes};
  struct ff_error error;
  int64_t start = bench_now_ns();
  bool ok = bench_graph_make(&g, f->shape->members, f->shape->edges, f->shape->edge_count, &error);
  *taken_ns = bench_now_ns() - start;
  bench_graph_fini(&g);
  return ok ? true : bench_give_up(&f->trouble, &error);
}

static void make_some(void *shared, unsigned index) {
  struct flows *f = shared;
  int64_t taken;
  (void)index;
  for (uint32_t i; (i = atomic_fetch_add(&f->next, 1)) < f->n && !bench_stopped();)
    if (!make_one(f, i, &taken)) return;
}

/* ---- working ---- */

static struct bench_mark mark_of(const struct ff_task *task) {
  struct bench_mark mark = {0};
  if (task->input_payload.len >= sizeof(mark))
    memcpy(&mark, task->input_payload.ptr, sizeof(mark));
  return mark;
}

static void begins(struct flows *f, struct bench_mark mark, int64_t asked_ns) {
  if (mark.member == 0 && mark.flow < f->n) f->begun_ns[mark.flow] = asked_ns;
}

static void ends(struct flows *f, struct bench_mark mark) {
  if (mark.member != f->shape->members - 1 || mark.flow >= f->n) return;
  f->ended_ns[mark.flow] = bench_now_ns();
  atomic_fetch_add(&f->ended, 1);
}

/* One that works; its answers come to it. */
struct worker {
  struct flows *flows;
  struct ff_str lane;
  char name[32];
  struct bench_mark mark; /* of the member it has */
  int64_t asked_ns;
};

static void leave(struct worker *w, const struct ff_error *error) {
  if (error) bench_give_up(&w->flows->trouble, error);
  bench_flight_leave(&w->flows->flight);
}

static void complete_next(struct worker *w, struct ff_handle handle);

static void took(struct worker *w, const struct ff_task *task) {
  w->mark = mark_of(task);
  begins(w->flows, w->mark, w->asked_ns);
  complete_next(w, task->handle);
}

static void claim_next(struct worker *w);

static void claimed(void *user, enum ff_rc rc, struct ff_claim_task_result *result,
                    const struct ff_error *error) {
  struct worker *w = user;
  if (rc != FF_OK)
    leave(w, error);
  else if (result->outcome == FF_outcome_claimed)
    took(w, &result->task);
  else
    claim_next(w);
}

static void claim_next(struct worker *w) {
  struct flows *f = w->flows;
  struct ff_error error;
  if (f->ended >= f->until || f->trouble.any || bench_stopped()) {
    leave(w, NULL);
    return;
  }
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  args.lane_ids = (struct ff_strs){&w->lane, 1};
  args.worker_id = args.worker_instance_id = ff_text(w->name);
  args.lease_ttl_ms = LEASE_MS;
  args.max_wait_ms = WAIT_MS;
  w->asked_ns = bench_now_ns();
  if (ff_claim_task_async(f->engine, &args, claimed, w, &error) != FF_OK) leave(w, &error);
}

static void completed(void *user, enum ff_rc rc, struct ff_complete_and_claim_result *next,
                      const struct ff_error *error) {
  struct worker *w = user;
  if (rc != FF_OK) {
    leave(w, error);
    return;
  }
  ends(w->flows, w->mark);
  if (next->outcome == FF_outcome_claimed)
    took(w, &next->task);
  else
    claim_next(w);
}

static void complete_next(struct worker *w, struct ff_handle handle) {
  struct ff_complete_and_claim_args args = FF_ARGS(complete_and_claim);
  struct ff_error error;
  args.handle = handle;
  args.lane_ids = (struct ff_strs){&w->lane, 1};
  args.worker_id = args.worker_instance_id = ff_text(w->name);
  args.lease_ttl_ms = LEASE_MS;
  w->asked_ns = bench_now_ns();
  if (ff_complete_and_claim_async(w->flows->engine, &args, completed, w, &error) != FF_OK)
    leave(w, &error);
}

static void start(void *shared, unsigned index) {
  struct flows *f = shared;
  struct worker *w = &f->workers[index];
  w->flows = f;
  w->lane = ff_text(f->lane);
  snprintf(w->name, sizeof(w->name), "bench-%u", index);
  claim_next(w);
}

static void work_until(struct flows *f, uint32_t ended) {
  f->until = ended;
  (void)bench_flight_run(&f->flight, f->callers, start, f);
}

/* ---- one run ---- */

static void begin(struct flows *f) {
  f->before = bench_counters_of(f->engine);
  f->start = bench_usage_now();
}

/* All graphs first, then all callers. */
static int run_many(struct flows *f, struct figures *out) {
  int64_t made = bench_parallel(f->callers, make_some, f);
  if (made < 0) return CLI_UNREACHABLE;
  if (f->trouble.any || bench_stopped()) return bench_outcome(f->b, &f->trouble);
  bench_series_add(&out->made_per_s, (double)f->n * 1e9 / (double)made);
  begin(f);
  work_until(f, f->n);
  return bench_outcome(f->b, &f->trouble);
}

/* One flow after the other, by one caller. */
static int run_singly(struct flows *f, struct figures *out) {
  struct bench_times *with = cli_alloc(sizeof(*with));
  int64_t making = 0;
  memset(with, 0, sizeof(*with));
  begin(f);
  for (uint32_t i = 0; i < f->n && !f->trouble.any && !bench_stopped(); i++) {
    int64_t taken = 0;
    if (!make_one(f, i, &taken)) break;
    work_until(f, i + 1);
    bench_times_add(with, taken + f->ended_ns[i] - f->begun_ns[i]);
    making += taken;
  }
  bench_series_add(&out->made_per_s, (double)f->n * 1e9 / (double)making);
  bench_series_add(&out->with_p50, bench_times_ms(with, 0.5));
  free(with);
  return bench_outcome(f->b, &f->trouble);
}

static void keep(const struct flows *f, struct figures *out) {
  struct bench_times *times = cli_alloc(sizeof(*times));
  int64_t begun = INT64_MAX, ended = 0, worked = 0;
  memset(times, 0, sizeof(*times));
  for (uint32_t i = 0; i < f->n; i++) {
    bench_times_add(times, f->ended_ns[i] - f->begun_ns[i]);
    worked += f->ended_ns[i] - f->begun_ns[i];
    if (f->begun_ns[i] < begun) begun = f->begun_ns[i];
    if (f->ended_ns[i] > ended) ended = f->ended_ns[i];
  }
  if (f->callers > 1) worked = ended - begun;
  bench_series_add(&out->per_s, (double)f->n * 1e9 / (double)worked);
  bench_series_add(&out->p50, bench_times_ms(times, 0.5));
  bench_series_add(&out->p99, bench_times_ms(times, 0.99));
  bench_series_add(&out->max, bench_times_max_ms(times));
  free(times);
}

static void keep_cost(const struct flows *f, const struct bench_usage *used, struct figures *out) {
  struct bench_counters now = bench_counters_of(f->engine);
  double batches = (double)(now.batches - f->before.batches);
  bench_series_add(&out->cpu, (double)used->cpu_ns / 1e3 / f->n / f->shape->members);
  bench_series_add(&out->batches, batches / f->n);
  bench_series_add(&out->rounds, (double)(now.rounds - f->before.rounds) / batches);
}

static int run_flows(struct flows *f, struct figures *out) {
  f->begun_ns = cli_alloc(2 * f->n * sizeof(*f->begun_ns));
  f->ended_ns = f->begun_ns + f->n;
  memset(f->begun_ns, 0, 2 * f->n * sizeof(*f->begun_ns));
  f->workers = cli_alloc(f->callers * sizeof(*f->workers));
  int code = f->callers > 1 ? run_many(f, out) : run_singly(f, out);
  struct bench_usage used = bench_usage_since(&f->start);
  if (code == CLI_OK) keep(f, out);
  if (code == CLI_OK) keep_cost(f, &used, out);
  free(f->workers);
  free(f->begun_ns);
  return code;
}

static int run_ours(struct bench *b, const struct shape *shape, uint32_t n, unsigned callers,
                    struct figures *out, char durability[64]) {
  struct bench_store store;
  struct figures *warm = cli_alloc(sizeof(*warm));
  char lane[64];
  int code = bench_store_open(b, false, &store);
  memset(warm, 0, sizeof(*warm));
  if (code == CLI_OK) {
    snprintf(durability, 64, "%s", ff_durability(store.engine));
    bench_lane_name(b, lane);
    struct flows f = {.b = b, .shape = shape, .engine = store.engine, .lane = lane};
    f.callers = callers;
    f.n = n / 10 + 1;
    code = run_flows(&f, warm);
    f = (struct flows){.b = b, .shape = shape, .engine = store.engine, .lane = lane};
    f.callers = callers;
    f.n = n;
    if (code == CLI_OK) code = run_flows(&f, out);
    bench_store_close(&store);
  }
  free(warm);
  return code;
}

/* ---- the floor ---- */

/* The commits of one chain at a time: a claim, nine times a completion with the next claim, a
 * completion. */
static bool floor_chain(struct bench_floor *floor, struct bench_times *times) {
  bool ok = bench_floor_commit(floor, CHAIN, 0, 0);
  int64_t start = bench_now_ns();
  ok = ok && bench_floor_commit(floor, 0, 1, 0);
  for (int i = 1; ok && i < CHAIN; i++) ok = bench_floor_commit(floor, 0, 1, 1);
  ok = ok && bench_floor_commit(floor, 0, 0, 1);
  bench_times_add(times, bench_now_ns() - start);
  return ok;
}

static int floor_singly(struct bench_floor *floor, uint32_t n, struct figures *f) {
  struct bench_times *times = cli_alloc(sizeof(*times));
  bool ok = true;
  for (uint32_t i = 0; ok && i < n + n / 10 && !bench_stopped(); i++) {
    if (i <= n / 10) memset(times, 0, sizeof(*times)); /* warm now */
    ok = floor_chain(floor, times);
  }
  bench_series_add(&f->floor_p50, bench_times_ms(times, 0.5));
  bench_series_add(&f->floor_p99, bench_times_ms(times, 0.99));
  free(times);
  return ok ? CLI_OK : CLI_UNREACHABLE;
}

/* As many members, as many steps in a commit as ours had. */
static int floor_many(struct bench_floor *floor, const struct shape *shape, uint32_t n,
                      struct figures *f) {
  struct bench_floor_load load = {.n = (uint64_t)n * shape->members, .create_group = 1000};
  load.drain_group = (unsigned)(2 * shape->members / f->batches.values[f->batches.count - 1]);
  int code = bench_floor_run(floor, &load);
  if (code == CLI_OK)
    bench_series_add(&f->floor, (double)n * 1e9 / (double)load.drain.used.wall_ns);
  return code;
}

static int run_floor(struct bench *b, const struct shape *shape, uint32_t n, unsigned callers,
                     const char *durability, struct figures *f) {
  struct bench_floor *floor = bench_floor_open(b, durability);
  if (!floor) return CLI_UNREACHABLE;
  int code = callers > 1 ? floor_many(floor, shape, n, f) : floor_singly(floor, n, f);
  bench_floor_close(floor);
  return code;
}

/* ---- lines ---- */

static void print(struct bench *b, const struct shape *shape, uint32_t n, unsigned callers,
                  unsigned runs, const char *durability, const struct figures *f) {
  struct bench_line line;
  bench_line_init(&line, shape->work, durability, n);
  line.per_s = bench_series_median(&f->per_s);
  line.p50_ms = bench_series_median(&f->p50);
  line.p99_ms = bench_series_median(&f->p99);
  line.floor_per_s = bench_series_median(&f->floor);
  bench_line_note(&line, "flows of %u runs and %zu edges", shape->members, shape->edge_count);
  bench_line_note(&line, "first claim to last completion; max %.3f ms",
                  bench_series_median(&f->max));
  if (f->floor_p50.count)
    bench_line_note(&line, "floor: p50 %.3f p99 %.3f ms",
                    bench_series_median(&f->floor_p50), bench_series_median(&f->floor_p99));
  bench_line_note(&line, "flows created in advance at %.0f/s", bench_series_median(&f->made_per_s));
  if (f->with_p50.count)
    bench_line_note(&line, "including creation: p50 %.3f ms", bench_series_median(&f->with_p50));
  bench_line_note(&line, "%s%.2f commits per flow, %.2f loads per commit, %.1f us CPU per run",
                  f->with_p50.count ? "including creation: " : "",
                  bench_series_median(&f->batches), bench_series_median(&f->rounds),
                  bench_series_median(&f->cpu));
  bench_line_note(&line, "%u asynchronous caller%s, payload %lld B; median of %u trial%s", callers,
                  callers == 1 ? "" : "s", (long long)b->payload_bytes, runs, runs == 1 ? "" : "s");
  bench_print(b, &line);
}

static int measure(struct bench *b, const struct shape *shape, uint32_t n, unsigned callers) {
  struct figures *f = cli_alloc(sizeof(*f));
  unsigned runs = b->runs ? (unsigned)b->runs : 5;
  char durability[64] = "";
  int code = CLI_OK;
  memset(f, 0, sizeof(*f));
  if (b->n) n = (uint32_t)b->n;
  for (unsigned run = 0; run < runs && code == CLI_OK; run++) {
    code = run_ours(b, shape, n, callers, f, durability);
    if (code == CLI_OK && bench_floor_wanted(b, durability))
      code = run_floor(b, shape, n, callers, durability, f);
  }
  if (code == CLI_OK) print(b, shape, n, callers, runs, durability, f);
  free(f);
  return code;
}

int bench_chain(struct bench *b) {
  struct shape shape = chain_shape("chain");
  return measure(b, &shape, 640, 1);
}

int bench_chain_64(struct bench *b) {
  struct shape shape = chain_shape("chain.c64");
  return measure(b, &shape, 640, b->callers > 1 ? (unsigned)b->callers : 64);
}

int bench_diamond(struct bench *b) {
  struct shape shape = diamond_shape();
  return measure(b, &shape, 100, b->callers > 1 ? (unsigned)b->callers : 64);
}
