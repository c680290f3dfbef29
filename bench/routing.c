/*
 * `routing`: work that asks for capabilities, and a hundred workers that wait in claims, in three
 * modes; then one job for a thousand idle workers.
 *
 * Every input says what its execution requires and when it was submitted, so that the worker judges
 * whether it should hold it.
 */
#include "cli/args.h"
#include "bench.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define LEASE_MS 30000
#define WAIT_MS 200 /* of a worker who finds nothing: the work may be over */
#define WORKERS 100
#define NAMES 10
#define RARE 0 /* the name that few have */
#define IDLE_WORKERS 1000
#define IDLE_JOBS 100
#define SETTLE_NS 20000000 /* until all workers wait */

static const char *const names[NAMES] = {"cap-0", "cap-1", "cap-2", "cap-3", "cap-4",
                                         "cap-5", "cap-6", "cap-7", "cap-8", "cap-9"};
/* How many workers have the rare one, and every how manyth execution needs it. */
static const struct mode {
  const char *work;
  unsigned capable, every;
} modes[] = {{"routing.happy", WORKERS, NAMES},
             {"routing.partial", 10, 2},
             {"routing.scarce", 1, 10}};

struct job {
  int64_t submitted_ns;
  uint32_t needs;
};
struct routing {
  struct bench *b;
  const struct mode *mode;
  struct ff_engine *engine;
  const char *lane;
  uint32_t n;
  struct bench_times *times; /* of each worker */
  struct bench_counters before;
  _Atomic uint32_t claimed, wrong;
  struct bench_trouble trouble;
};
struct figures {
  struct bench_series p50, p99, max, tries, floor_p50, floor_p99;
  uint64_t claimed, wrong;
};

/* ---- one run ---- */

static uint32_t need_of(const struct mode *mode, uint32_t i) {
  return i % mode->every == 0 ? RARE : 1 + i % (NAMES - 1);
}

static bool submit(struct ff_engine *engine, const char *lane, const char *needs,
                   struct ff_bytes input, struct ff_error *error) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  char policy[128];
  args.lane_id = ff_text(lane);
  args.input_payload = input;
  if (needs) {
    snprintf(policy, sizeof(policy),
             "{\"routing_requirements\":{\"required_capabilities\":[\"%s\"]}}", needs);
    args.policy = ff_text(policy);
  }
  if (ff_submit(engine, &args, &result, error) != FF_OK) return false;
  ff_clear(&result);
  return true;
}

static void submit_all(struct routing *r) {
  struct ff_error error;
  bench_sleep_until_ns(bench_now_ns() + SETTLE_NS);
  r->before = bench_counters_of(r->engine);
  for (uint32_t i = 0; i < r->n && !r->trouble.any && !bench_stopped(); i++) {
    struct job job = {bench_now_ns(), need_of(r->mode, i)};
    struct ff_bytes input = {(const unsigned char *)&job, sizeof(job)};
    if (!submit(r->engine, r->lane, names[job.needs], input, &error))
      bench_give_up(&r->trouble, &error);
  }
}

static bool handle(struct routing *r, const struct ff_claim_task_args *claim, unsigned index) {
  struct ff_claim_task_result claimed;
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  struct ff_error error;
  struct job job = {0};
  if (ff_claim_task(r->engine, claim, &claimed, &error) != FF_OK)
    return bench_give_up(&r->trouble, &error);
  int64_t entry = bench_now_ns();
  bool found = claimed.outcome == FF_outcome_claimed;
  if (found) memcpy(&job, claimed.task.input_payload.ptr, sizeof(job));
  complete.handle = claimed.task.handle;
  ff_clear(&claimed);
  if (!found) return true;
  bench_times_add(&r->times[index], entry - job.submitted_ns);
  if (job.needs == RARE && index >= r->mode->capable) r->wrong++;
  if (ff_complete(r->engine, &complete, &completed, &error) != FF_OK)
    return bench_give_up(&r->trouble, &error);
  ff_clear(&completed);
  r->claimed++;
  return true;
}

static void work(struct routing *r, unsigned index) {
  struct ff_str lane = ff_text(r->lane), has[NAMES];
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  char worker[32];
  unsigned first = index < r->mode->capable ? 0 : 1;
  for (unsigned i = first; i < NAMES; i++) has[i - first] = ff_text(names[i]);
  snprintf(worker, sizeof(worker), "bench-%u", index);
  claim.lane_ids = (struct ff_strs){&lane, 1};
  claim.capabilities = (struct ff_strs){has, NAMES - first};
  claim.worker_id = claim.worker_instance_id = ff_text(worker);
  claim.lease_ttl_ms = LEASE_MS;
  claim.max_wait_ms = WAIT_MS;
  while (r->claimed < r->n && !r->trouble.any && !bench_stopped() && handle(r, &claim, index)) {
  }
}

static void take_part(void *shared, unsigned index) {
  if (index == WORKERS)
    submit_all(shared);
  else
    work(shared, index);
}

/* Everything that ran beside the submits and completions was a claim's try. */
static void keep(const struct routing *r, uint64_t operations, struct figures *f) {
  for (unsigned i = 1; i < WORKERS; i++) bench_times_merge(&r->times[0], &r->times[i]);
  bench_series_add(&f->p50, bench_times_ms(&r->times[0], 0.5));
  bench_series_add(&f->p99, bench_times_ms(&r->times[0], 0.99));
  bench_series_add(&f->max, bench_times_max_ms(&r->times[0]));
  bench_series_add(&f->tries, ((double)operations - 2.0 * r->n) / r->n);
  f->claimed += r->claimed;
  f->wrong += r->wrong;
}

static int run_ours(struct routing *r, struct figures *f) {
  r->times = cli_alloc(WORKERS * sizeof(*r->times));
  memset(r->times, 0, WORKERS * sizeof(*r->times));
  int code = bench_parallel(WORKERS + 1, take_part, r) < 0 ? CLI_UNREACHABLE
                                                          : bench_outcome(r->b, &r->trouble);
  struct bench_counters after = bench_counters_of(r->engine);
  if (code == CLI_OK) keep(r, after.operations - r->before.operations, f);
  free(r->times);
  return code;
}

/* ---- the floor ---- */

/* Each created and claimed in one commit, with the completion of the one before. */
static int run_floor(struct bench *b, uint32_t n, const char *durability, struct figures *f) {
  struct bench_floor *floor = bench_floor_open(b, durability);
  struct bench_times *times = cli_alloc(sizeof(*times));
  memset(times, 0, sizeof(*times));
  bool ok = floor != NULL;
  for (uint32_t i = 0; ok && i < n && !bench_stopped(); i++) {
    int64_t start = bench_now_ns();
    ok = bench_floor_commit(floor, 1, 1, 1);
    bench_times_add(times, bench_now_ns() - start);
  }
  bench_series_add(&f->floor_p50, bench_times_ms(times, 0.5));
  bench_series_add(&f->floor_p99, bench_times_ms(times, 0.99));
  free(times);
  bench_floor_close(floor);
  return ok ? CLI_OK : CLI_UNREACHABLE;
}

/* ---- a thousand idle workers ---- */

struct idle {
  struct bench *b;
  struct ff_engine *engine;
  struct ff_claim_task_args claim;
  pthread_mutex_t lock;
  pthread_cond_t said;
  struct ff_handle handle;
  int64_t claimed_ns;
  uint32_t claimed, waiting;
  bool closing;
  struct bench_trouble trouble;
};

static void answered(void *user, enum ff_rc rc, struct ff_claim_task_result *result,
                     const struct ff_error *error) {
  struct idle *idle = user;
  if (rc != FF_OK && !idle->closing) bench_give_up(&idle->trouble, error);
  pthread_mutex_lock(&idle->lock);
  idle->waiting--;
  if (rc == FF_OK && result->outcome == FF_outcome_claimed) {
    idle->claimed_ns = bench_now_ns();
    idle->handle = result->task.handle;
    idle->claimed++;
  }
  pthread_cond_signal(&idle->said);
  pthread_mutex_unlock(&idle->lock);
}

/* Claims until so many wait. */
static bool refill(struct idle *idle, uint32_t count) {
  struct ff_error error;
  pthread_mutex_lock(&idle->lock);
  uint32_t missing = count - idle->waiting;
  idle->waiting = count;
  pthread_mutex_unlock(&idle->lock);
  for (; missing; missing--) {
    if (ff_claim_task_async(idle->engine, &idle->claim, answered, idle, &error) != FF_OK)
      return bench_give_up(&idle->trouble, &error);
  }
  return true;
}

static bool one_job(struct idle *idle, const char *lane, struct bench_times *times,
                    struct bench_series *tries) {
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  struct ff_error error;
  uint32_t wanted = idle->claimed + 1;
  if (!refill(idle, IDLE_WORKERS)) return false;
  bench_sleep_until_ns(bench_now_ns() + SETTLE_NS);
  struct bench_counters before = bench_counters_of(idle->engine);
  int64_t start = bench_now_ns();
  if (!submit(idle->engine, lane, NULL, (struct ff_bytes){0}, &error))
    return bench_give_up(&idle->trouble, &error);
  pthread_mutex_lock(&idle->lock);
  while (idle->claimed < wanted && !idle->trouble.any)
    pthread_cond_wait(&idle->said, &idle->lock);
  pthread_mutex_unlock(&idle->lock);
  struct bench_counters after = bench_counters_of(idle->engine);
  bench_times_add(times, idle->claimed_ns - start);
  if (tries->count < BENCH_RUNS_MAX)
    bench_series_add(tries, (double)(after.operations - before.operations) - 1);
  complete.handle = idle->handle;
  if (ff_complete(idle->engine, &complete, &completed, &error) != FF_OK)
    return bench_give_up(&idle->trouble, &error);
  ff_clear(&completed);
  return true;
}

static void print_idle(struct idle *idle, const struct bench_times *times,
                       const struct bench_series *tries, uint32_t jobs) {
  struct bench_line line;
  double most = 0;
  for (unsigned i = 0; i < tries->count; i++) most = fmax(most, tries->values[i]);
  bench_line_init(&line, "routing.idle", ff_durability(idle->engine), jobs);
  line.p50_ms = bench_times_ms(times, 0.5);
  line.p99_ms = bench_times_ms(times, 0.99);
  bench_line_note(&line, "one run for %d idle workers; submit to claim", IDLE_WORKERS);
  bench_line_note(&line, "claim attempts in the store: median %.0f, max %.0f",
                  bench_series_median(tries),
                  most);
  bench_print(idle->b, &line);
}

static int run_idle(struct bench *b) {
  struct bench_store store;
  char lane[64];
  uint32_t jobs = b->n && b->n < IDLE_JOBS ? (uint32_t)b->n : IDLE_JOBS;
  int code = bench_store_open(b, false, &store);
  if (code != CLI_OK) return code;
  bench_lane_name(b, lane);
  struct ff_str lanes = ff_text(lane);
  struct idle idle = {.b = b, .engine = store.engine, .claim = FF_ARGS(claim_task)};
  struct bench_series *tries = cli_alloc(sizeof(*tries));
  struct bench_times *times = cli_alloc(sizeof(*times));
  memset(tries, 0, sizeof(*tries));
  memset(times, 0, sizeof(*times));
  pthread_mutex_init(&idle.lock, NULL);
  pthread_cond_init(&idle.said, NULL);
  idle.claim.lane_ids = (struct ff_strs){&lanes, 1};
  idle.claim.worker_id = idle.claim.worker_instance_id = ff_text("bench-idle");
  idle.claim.lease_ttl_ms = idle.claim.max_wait_ms = LEASE_MS;
  for (uint32_t i = 0; i < jobs && !bench_stopped() && one_job(&idle, lane, times, tries); i++) {
  }
  code = bench_outcome(b, &idle.trouble);
  if (code == CLI_OK) print_idle(&idle, times, tries, jobs);
  idle.closing = true;
  bench_store_close(&store); /* answers those that wait */
  pthread_mutex_destroy(&idle.lock);
  pthread_cond_destroy(&idle.said);
  free(tries);
  free(times);
  return code;
}

/* ---- the workload ---- */

static void print(struct bench *b, const struct mode *mode, uint32_t n, unsigned runs,
                  const char *durability, const struct figures *f) {
  struct bench_line line;
  bench_line_init(&line, mode->work, durability, n);
  line.p50_ms = bench_series_median(&f->p50);
  line.p99_ms = bench_series_median(&f->p99);
  bench_line_note(&line, "%.3f claimed by a capable worker; submit to claim, max %.3f ms",
                  1 - (double)f->wrong / (double)f->claimed, bench_series_median(&f->max));
  if (f->floor_p50.count)
    bench_line_note(&line, "floor: p50 %.3f p99 %.3f ms",
                    bench_series_median(&f->floor_p50), bench_series_median(&f->floor_p99));
  bench_line_note(&line, "%.2f store attempts per claim", bench_series_median(&f->tries));
  bench_line_note(&line, "%d workers, %u with the rare capability, which 1 run in %u requires",
                  WORKERS, mode->capable, mode->every);
  bench_line_note(&line, "median of %u trial%s", runs, runs == 1 ? "" : "s");
  bench_print(b, &line);
}

static int measure(struct bench *b, const struct mode *mode, uint32_t n, unsigned runs) {
  struct figures *f = cli_alloc(sizeof(*f));
  char lane[64], durability[64] = "";
  int code = CLI_OK;
  memset(f, 0, sizeof(*f));
  for (unsigned run = 0; run < runs && code == CLI_OK; run++) {
    struct bench_store store;
    code = bench_store_open(b, false, &store);
    if (code != CLI_OK) break;
    snprintf(durability, sizeof(durability), "%s", ff_durability(store.engine));
    bench_lane_name(b, lane);
    struct routing r = {.b = b, .mode = mode, .engine = store.engine, .lane = lane, .n = n};
    code = run_ours(&r, f);
    bench_store_close(&store);
    if (code == CLI_OK && bench_floor_wanted(b, durability)) code = run_floor(b, n, durability, f);
  }
  if (code == CLI_OK) print(b, mode, n, runs, durability, f);
  free(f);
  return code;
}

int bench_routing(struct bench *b) {
  uint32_t n = b->n ? (uint32_t)b->n : 1000;
  unsigned runs = b->runs ? (unsigned)b->runs : 5;
  int code = CLI_OK;
  for (size_t i = 0; i < CLI_COUNT(modes) && code == CLI_OK; i++)
    code = measure(b, &modes[i], n, runs);
  return code == CLI_OK ? run_idle(b) : code;
}
