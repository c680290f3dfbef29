/*
 * `tail`: the load of `throughput` at half of the measured rate, open loop, checkpoints included: p99, p99.9 and the
 * longest stall.
 *
 * Every lifecycle has an intended start on a fixed schedule; a create counts from it, so that a
 * stall counts for everybody it delayed. The callers are asynchronous calls, begun by one thread. The
 * floor commits the same steps on the same schedule, bare: all that is due in one transaction after the
 * other. The two take turns, because what stalls a shared machine comes and goes.
 */
#include "cli/args.h"
#include "bench.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LEASE_MS 30000
#define PATIENCE_MS 1000
#define TURN_S 2
#define SETTLE_NS 300000000 /* what is written behind the answers is none of the floor's */
#define DISCARD_S 6 /* see rest_medium */
#define RATE_LOAD \
  20000 /* lifecycles that find out the full rate when throughput did not run before */

struct tail {
  struct bench *b;
  struct ff_engine *engine;
  const char *lane;
  const unsigned char *payload;
  unsigned callers;
  uint64_t n; /* lifecycles of all turns */
  double rate_per_s;
  char durability[64];
  struct caller *callers_list;
  struct caller *idle; /* under lock, as error is; how many they are says `free` */
  sem_t free;
  _Atomic bool failed;
  pthread_mutex_t lock;
  struct ff_error error;
  /* results */
  int64_t wall_ns, cpu_ns;
  uint64_t batches;
  struct bench_times calls, lifecycles, floor;
};
/* Has one lifecycle under way, or is idle. */
struct caller {
  struct tail *t;
  struct caller *next;
  int64_t due_ns, asked_ns;
  char worker[32];
  struct bench_times calls, lifecycles;
};
struct turn {
  int64_t start_ns;
  uint64_t n;
};
/* What the floor has begun: claims and completes are due at once, since the commit before ended. */
struct pending_steps {
  uint64_t created;
  unsigned claims, completes;
  int64_t before_ns;
};

static int64_t due_at(const struct tail *t, const struct turn *turn, uint64_t index) {
  return turn->start_ns + (int64_t)((double)index * 1e9 / t->rate_per_s);
}

/* ---- ours ---- */

static void rest(struct caller *c) {
  struct tail *t = c->t;
  pthread_mutex_lock(&t->lock);
  c->next = t->idle;
  t->idle = c;
  pthread_mutex_unlock(&t->lock);
  sem_post(&t->free);
}

static void fail(struct caller *c, const struct ff_error *error) {
  struct tail *t = c->t;
  pthread_mutex_lock(&t->lock);
  if (!t->failed) t->error = *error;
  t->failed = true;
  pthread_mutex_unlock(&t->lock);
  rest(c);
}

static void took(struct caller *c) {
  int64_t now = bench_now_ns();
  bench_times_add(&c->calls, now - c->asked_ns);
  c->asked_ns = now;
}

static void completed(void *user, enum ff_rc rc, struct ff_complete_result *result,
                      const struct ff_error *error) {
  struct caller *c = user;
  (void)result;
  if (rc != FF_OK) {
    fail(c, error);
    return;
  }
  took(c);
  bench_times_add(&c->lifecycles, c->asked_ns - c->due_ns);
  rest(c);
}

static void claimed(void *user, enum ff_rc rc, struct ff_claim_task_result *result,
                    const struct ff_error *refusal) {
  struct caller *c = user;
  struct ff_error error = {
      .rc = FF_STATE, .code = FF_CODE_execution_not_found, .retry_after_ms = -1};
  if (rc != FF_OK) {
    fail(c, refusal);
    return;
  }
  if (result->outcome != FF_outcome_claimed) {
    snprintf(error.detail, sizeof(error.detail),
             "a claim returned nothing although runs were waiting");
    fail(c, &error);
    return;
  }
  took(c);
  struct ff_complete_args args = FF_ARGS(complete);
  args.handle = result->task.handle;
  if (ff_complete_async(c->t->engine, &args, completed, c, &error) != FF_OK) fail(c, &error);
}

static void created(void *user, enum ff_rc rc, struct ff_submit_result *result,
                    const struct ff_error *refusal) {
  struct caller *c = user;
  struct ff_error error;
  (void)result;
  if (rc != FF_OK) {
    fail(c, refusal);
    return;
  }
  took(c);
  struct ff_str lane = ff_text(c->t->lane);
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  args.lane_ids = (struct ff_strs){&lane, 1};
  args.worker_id = args.worker_instance_id = ff_text(c->worker);
  args.lease_ttl_ms = LEASE_MS;
  args.max_wait_ms = PATIENCE_MS;
  if (ff_claim_task_async(c->t->engine, &args, claimed, c, &error) != FF_OK) fail(c, &error);
}

/* Waits for a caller when all are busy; the lifecycle counts from when it was due all the same. */
static void begin(struct tail *t, int64_t due_ns) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_error error;
  while (sem_wait(&t->free)) {
  }
  pthread_mutex_lock(&t->lock);
  struct caller *c = t->idle;
  t->idle = c->next;
  pthread_mutex_unlock(&t->lock);
  c->due_ns = c->asked_ns = due_ns;
  args.lane_id = ff_text(t->lane);
  args.execution_kind = ff_text("bench");
  args.input_payload = (struct ff_bytes){t->payload, (size_t)t->b->payload_bytes};
  if (ff_submit_async(t->engine, &args, created, c, &error) != FF_OK) fail(c, &error);
}

static void land(struct tail *t) {
  for (unsigned i = 0; i < t->callers; i++)
    while (sem_wait(&t->free)) {
    }
  for (unsigned i = 0; i < t->callers; i++) sem_post(&t->free);
}

static int ours(struct tail *t, uint64_t n) {
  uint64_t batches = bench_counters_of(t->engine).batches;
  struct bench_usage start = bench_usage_now();
  struct turn turn = {start.wall_ns + 10000000, n};
  for (uint64_t i = 0; i < n && !t->failed && !bench_stopped(); i++) {
    bench_sleep_until_ns(due_at(t, &turn, i));
    begin(t, due_at(t, &turn, i));
  }
  land(t);
  struct bench_usage used = bench_usage_since(&start);
  t->wall_ns += used.wall_ns;
  t->cpu_ns += used.cpu_ns;
  t->batches += bench_counters_of(t->engine).batches - batches;
  if (t->failed) return cli_fail(t->b->cli, &t->error);
  return bench_stopped() ? CLI_INTERRUPTED : CLI_OK;
}

/* The full rate, when nobody measured it in this call. */
static int find_rate(struct tail *t) {
  struct bench *b = t->b;
  if (b->rate_per_s)
    t->rate_per_s = (double)b->rate_per_s;
  else if (b->measured_per_s > 0)
    t->rate_per_s = b->measured_per_s / 2;
  if (t->rate_per_s > 0) return CLI_OK;
  struct bench_load load = {.engine = t->engine,
                            .lane = t->lane,
                            .n = RATE_LOAD,
                            .callers = t->callers,
                            .bulk = 1,
                            .payload_bytes = (size_t)b->payload_bytes};
  int code = bench_load_quietly(b, &load, load.n / 10, true);
  if (code == CLI_OK) code = bench_load_create(b, &load);
  if (code == CLI_OK) code = bench_load_drain(b, &load);
  int64_t taken = load.create.used.wall_ns + load.drain.used.wall_ns;
  if (code == CLI_OK) t->rate_per_s = (double)load.n * 1e9 / (double)taken / 2;
  return code;
}

/* ---- the floor ---- */

/* One bare commit of all that is due: creates on the schedule, and the next step of what the commit
 * before has done. */
static bool commit_due(struct tail *t, struct bench_floor *floor, const struct turn *turn,
                       struct pending_steps *p) {
  int64_t now = bench_now_ns();
  uint64_t due = p->created;
  while (due < turn->n && due_at(t, turn, due) <= now) due++;
  unsigned creates = (unsigned)(due - p->created), claims = p->claims, completes = p->completes;
  if (!creates && !claims && !completes) {
    bench_sleep_until_ns(due_at(t, turn, due));
    return true;
  }
  if (!bench_floor_commit(floor, creates, claims, completes)) return false;
  int64_t end = bench_now_ns();
  for (uint64_t i = p->created; i < due; i++)
    bench_times_add(&t->floor, end - due_at(t, turn, i));
  for (unsigned i = 0; i < claims + completes; i++) bench_times_add(&t->floor, end - p->before_ns);
  *p = (struct pending_steps){due, creates, claims, end};
  return true;
}

static int bare(struct tail *t, struct bench_floor *floor, uint64_t n) {
  bench_sleep_until_ns(bench_now_ns() + SETTLE_NS);
  struct turn turn = {bench_now_ns(), n};
  struct pending_steps p = {.before_ns = turn.start_ns};
  while (!bench_stopped() && (p.created < n || p.claims || p.completes))
    if (!commit_due(t, floor, &turn, &p)) return CLI_UNREACHABLE;
  return bench_stopped() ? CLI_INTERRUPTED : CLI_OK;
}

/* ---- the workload ---- */

static void print(const struct tail *t) {
  struct bench_line line;
  bench_line_init(&line, "tail", t->durability, t->n);
  line.per_s = (double)t->n * 1e9 / (double)t->wall_ns;
  line.p50_ms = bench_times_ms(&t->calls, 0.5);
  line.p99_ms = bench_times_ms(&t->calls, 0.99);
  line.p999_ms = bench_times_ms(&t->calls, 0.999);
  bench_line_note(&line, "per call, from the intended start; longest stall %.2f ms",
                  bench_times_max_ms(&t->calls));
  if (t->floor.count)
    bench_line_note(&line,
                    "floor: p50 %.3f p99 %.3f p99.9 %.3f, max %.2f ms",
                    bench_times_ms(&t->floor, 0.5), bench_times_ms(&t->floor, 0.99),
                    bench_times_ms(&t->floor, 0.999), bench_times_max_ms(&t->floor));
  bench_line_note(&line, "whole lifecycles p50 %.3f p99 %.3f p99.9 %.3f ms",
                  bench_times_ms(&t->lifecycles, 0.5), bench_times_ms(&t->lifecycles, 0.99),
                  bench_times_ms(&t->lifecycles, 0.999));
  bench_line_note(&line, "%u asynchronous callers at %.0f lifecycles/s for %.0f s, payload %lld B",
                  t->callers, t->rate_per_s, (double)t->wall_ns / 1e9,
                  (long long)t->b->payload_bytes);
  bench_line_note(&line, "%.1f operations per commit, %.1f us CPU per lifecycle",
                  3 * (double)t->n / (double)t->batches, (double)t->cpu_ns / 1e3 / (double)t->n);
  bench_print(t->b, &line);
}

/* What earlier runs have deleted a file system gives back to the medium with its next commit, seconds later,
 * and that stalls everybody for up to 100 ms. */
static void rest_medium(int64_t seconds) {
  sync();
  bench_sleep_until_ns(bench_now_ns() + (seconds < DISCARD_S ? seconds : DISCARD_S) * 1000000000);
}

static int take_turns(struct tail *t, struct bench_floor *floor) {
  uint64_t each = (uint64_t)(t->rate_per_s * TURN_S) + 1;
  int code = CLI_OK;
  for (uint64_t done = 0; done < t->n && code == CLI_OK; done += each) {
    uint64_t n = t->n - done < each ? t->n - done : each;
    code = ours(t, n);
    if (code == CLI_OK && floor) code = bare(t, floor, n);
  }
  return code;
}

static int run_open(struct tail *t) {
  struct bench_floor *floor = NULL;
  int code = find_rate(t);
  if (code != CLI_OK) return code;
  int64_t seconds = t->b->seconds ? t->b->seconds : 60;
  t->n = (uint64_t)(t->rate_per_s * (double)seconds);
  if (t->n == 0) t->n = 1;
  rest_medium(seconds);
  if (bench_floor_wanted(t->b, t->durability)) {
    floor = bench_floor_open(t->b, t->durability);
    if (!floor) return CLI_UNREACHABLE;
  }
  sem_init(&t->free, 0, 0);
  t->callers_list = cli_alloc(t->callers * sizeof(*t->callers_list));
  memset(t->callers_list, 0, t->callers * sizeof(*t->callers_list));
  for (unsigned i = 0; i < t->callers; i++) {
    struct caller *c = &t->callers_list[i];
    c->t = t;
    snprintf(c->worker, sizeof(c->worker), "bench-%u", i);
    rest(c);
  }
  code = take_turns(t, floor);
  for (unsigned i = 0; i < t->callers; i++) {
    bench_times_merge(&t->calls, &t->callers_list[i].calls);
    bench_times_merge(&t->lifecycles, &t->callers_list[i].lifecycles);
  }
  free(t->callers_list);
  sem_destroy(&t->free);
  bench_floor_close(floor);
  return code;
}

int bench_tail(struct bench *b) {
  struct bench_store store;
  char lane[64];
  int code = bench_store_open(b, false, &store);
  if (code != CLI_OK) return code;
  bench_lane_name(b, lane);
  struct tail *t = cli_alloc(sizeof(*t));
  memset(t, 0, sizeof(*t));
  unsigned char *payload = bench_payload_new((size_t)b->payload_bytes);
  t->b = b, t->engine = store.engine, t->lane = lane, t->payload = payload;
  t->callers = b->callers ? (unsigned)b->callers : 64;
  pthread_mutex_init(&t->lock, NULL);
  snprintf(t->durability, sizeof(t->durability), "%s", ff_durability(store.engine));
  code = run_open(t);
  bench_store_close(&store);
  if (code == CLI_OK) print(t);
  free(payload);
  free(t);
  return code;
}
