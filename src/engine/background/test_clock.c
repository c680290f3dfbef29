/*
 * The test clock: a store time that is frozen until advance_clock moves it from one due time to the next.
 *
 * The service thread moves the clock between its duties, and the caller waits like a watch on a run. Before each move,
 * the workers get time to finish the available work (schedule.h documents how long). The clock tracks leased runs
 * through the changes that operations make. It expects a worker to claim again soon after its lease or claim ends.
 */
#include "engine/impl.h"

#include "flowfabric/lifecycle.h"
#include "flowfabric/schedule.h"

#include <errno.h>
#include <stdlib.h>

#define WAIT_MS 3000           /* the default wait for a leased run */
#define WAIT_MAX_MS 3600000    /* the maximum for that wait, and for a whole call */
#define COME_US 1000000        /* how long to wait for a worker's next claim, or for the first worker */
#define LATEST INT64_C(253402300799999) /* the last ms of the year 9999 */
#define WORKERS 64             /* the most recent workers that are tracked */
#define ABANDONED 16           /* the latest calls whose callers have hung up */
#define MOVES 256              /* before the service thread does other work */

/* A leased run. Fields in microseconds are real time. */
struct held {
  struct exec_id execution;
  struct uuid lease_id, attempt_id;
  uint64_t epoch;
  int64_t expires_at, ttl_ms;
  int64_t since_us, heard_us; /* the claim, and the last heartbeat since then (0 if none) */
  uint64_t worker;
  int64_t idle_since_us; /* 0 unless its worker reports that it only waits */
  bool has_children;
};

struct test_clock {
  _Atomic int64_t now;
  pthread_mutex_t duties; /* see test_clock_lock_duties; taken before engine.lock */
  pthread_mutex_t lock;   /* guards the rest; taken after engine.lock */
  _Atomic bool moving;
  int64_t target, began_us, wait_us;
  int64_t stopped_at;
  uint64_t stops, calls, ended; /* `ended` is the number of the last finished call */
  struct held *held;
  uint32_t held_count, held_room;
  int64_t claimable; /* the number of ready runs */
  struct seen_worker {
    uint64_t worker;
    int64_t seen_us;
    uint32_t slots;     /* 0 if unknown */
    bool is_registered; /* and has not left since */
    size_t queue_count;
    int64_t grew_us; /* when a later registration raised queue_count (0 if never) */
  } workers[WORKERS];
  struct {
    const void *user;
    uint32_t sequence; /* a later call may have the same `user` */
  } abandoned[ABANDONED];
  uint32_t next_worker, next_abandoned;
  bool had_workers; /* or the wait for the first worker has timed out */
};

static int64_t read_clock(void *user) { return atomic_load(&((struct test_clock *)user)->now); }

enum ff_rc test_clock_open(struct engine *e, struct ff_str url, struct ff_error *error) {
  const char *text = getenv("FF_TEST_CLOCK");
  if (!text || !*text || strcmp(text, "0") == 0 || e->options.manual) return FF_OK;
  char *end;
  errno = 0;
  long long start = strtoll(text, &end, 10); /* 1 starts at the current time */
  if (*end || errno || start < 1 || start > LATEST)
    return error_field(error, FF_CODE_config, "FF_TEST_CLOCK",
                       "must be 0, 1 or a start time in milliseconds since the epoch, got "
                       "\"%.64s\"",
                       text);
  if (url.len < 7 || memcmp(url.ptr, "memory:", 7) != 0)
    return error_field(error, FF_CODE_config, "FF_TEST_CLOCK",
                       "a test clock requires a memory: store; unset the variable or use memory:");
  if (e->options.open.clock_ms)
    return error_field(error, FF_CODE_config, "FF_TEST_CLOCK",
                       "cannot be combined with the clock_ms option; unset one of them");
  e->clock = heap_zalloc(sizeof *e->clock);
  pthread_mutex_init(&e->clock->lock, NULL);
  pthread_mutex_init(&e->clock->duties, NULL);
  atomic_store(&e->clock->now, start == 1 ? clock_wall_ms() : start);
  e->options.open.clock_ms = read_clock;
  e->options.open.clock_user = e->clock;
  return FF_OK;
}

void test_clock_close(struct engine *e) {
  if (!e->clock || config_is_shard(&e->config)) return; /* a shard uses the clock of home */
  pthread_mutex_destroy(&e->clock->lock);
  pthread_mutex_destroy(&e->clock->duties);
  free(e->clock->held);
  free(e->clock);
}

/* ---- tracking workers and their runs ---- */

static uint64_t worker_hash(struct ff_str instance) {
  return hash_fnv1a64(instance.ptr, instance.len);
}

/* Lock held. */
static struct seen_worker *note_worker(struct test_clock *c, uint64_t worker) {
  uint32_t i = 0;
  while (i < WORKERS && c->workers[i].worker != worker) i++;
  if (i == WORKERS) {
    i = c->next_worker++ % WORKERS;
    c->workers[i] = (struct seen_worker){.worker = worker};
  }
  c->workers[i].seen_us = clock_monotonic_us();
  c->had_workers = true;
  return &c->workers[i];
}

static struct held *held_find(struct test_clock *c, struct exec_id id) {
  for (uint32_t i = 0; i < c->held_count; i++)
    if (uuid_equal(c->held[i].execution.uuid, id.uuid)) return &c->held[i];
  return NULL;
}

static void hold(struct test_clock *c, struct held *h, const struct execution *x) {
  if (!h && c->held_count == c->held_room) {
    c->held_room = c->held_room ? 2 * c->held_room : 16;
    c->held = heap_realloc(c->held, c->held_room * sizeof *c->held);
  }
  if (!h) h = &c->held[c->held_count++];
  *h = (struct held){.execution = execution_id_of(x),
                     .lease_id = x->lease_id,
                     .attempt_id = x->attempt_id,
                     .epoch = x->current_lease_epoch,
                     .expires_at = x->lease_expires_at,
                     .ttl_ms = x->lease_expires_at - x->lease_acquired_at,
                     .has_children = x->open_children > 0,
                     .since_us = clock_monotonic_us(),
                     .worker = worker_hash(x->worker_instance_id)};
}

static bool is_claimable(const struct execution *x) { return x && execution_is_ready(x); }

void test_clock_changed(struct engine *e, const struct execution *before,
                        const struct execution *after) {
  struct test_clock *c = e->clock;
  pthread_mutex_lock(&c->lock);
  c->claimable += is_claimable(after) - is_claimable(before);
  struct held *h = held_find(c, execution_id_of(after ? after : before));
  if (after && after->ownership_state == FF_ownership_state_leased) {
    if (!h || h->epoch != after->current_lease_epoch) hold(c, h, after);
    else h->expires_at = after->lease_expires_at, h->heard_us = clock_monotonic_us();
    if (h) h->has_children = after->open_children > 0;
  } else if (h) {
    bool lost = after && after->lifecycle_phase == FF_lifecycle_phase_active;
    if (!lost) note_worker(c, h->worker);
    *h = c->held[--c->held_count];
  }
  pthread_mutex_unlock(&c->lock);
}

static struct ff_str queue_of(const struct ff_task_definition *task) {
  return task->lane_id.len ? task->lane_id : task->name;
}

static size_t count_queues(const struct ff_register_tasks_args *a) {
  if (a->lanes.count) return a->lanes.count;
  size_t count = 0;
  for (size_t i = 0; i < a->tasks.count; i++) {
    size_t first = 0;
    while (!text_equal(queue_of(&a->tasks.items[first]), queue_of(&a->tasks.items[i]))) first++;
    count += first == i;
  }
  return count;
}

/* A worker that adds queues replaces its claim, so the old claim no longer shows that it is idle. */
static void note_queues(struct engine *e, const struct ff_register_tasks_args *a) {
  struct test_clock *c = e->clock;
  size_t queue_count = count_queues(a);
  pthread_mutex_lock(&c->lock);
  struct seen_worker *w = note_worker(c, worker_hash(a->worker_instance_id));
  if (w->queue_count && queue_count > w->queue_count) w->grew_us = w->seen_us;
  w->queue_count = queue_count;
  pthread_mutex_unlock(&c->lock);
}

void test_clock_note_call(struct engine *e, const struct call *call) {
  struct test_clock *c = e->clock;
  if (call->op == OP_register_tasks && call->rc == FF_OK) note_queues(e, call->args);
  pthread_mutex_lock(&c->lock);
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    if (r->op != OP_renew || r->rc != FF_OK) continue;
    struct held *h = held_find(c, ((const struct handle_body *)r->prep)->execution);
    if (h) h->heard_us = clock_monotonic_us();
  }
  pthread_mutex_unlock(&c->lock);
}

void test_clock_claim_ended(struct engine *e, const struct call *call) {
  struct test_clock *c = e->clock;
  if (!call->acquire.size) return;
  pthread_mutex_lock(&c->lock);
  note_worker(c, worker_hash(call->acquire.worker_instance_id));
  pthread_mutex_unlock(&c->lock);
}

void test_clock_set_registered(struct engine *e, struct ff_str instance, bool is_registered,
                               uint32_t slots) {
  struct test_clock *c = e->clock;
  pthread_mutex_lock(&c->lock);
  struct seen_worker *w = note_worker(c, worker_hash(instance));
  w->is_registered = is_registered;
  w->slots = slots;
  pthread_mutex_unlock(&c->lock);
}

void test_clock_abandoned(struct engine *e, const void *user) {
  struct test_clock *c = e->clock;
  pthread_mutex_lock(&c->lock);
  uint32_t i = c->next_abandoned++ % ABANDONED;
  c->abandoned[i].user = user;
  c->abandoned[i].sequence = (uint32_t)__atomic_load_n(&e->seed_count, __ATOMIC_RELAXED);
  pthread_mutex_unlock(&c->lock);
}

/* ---- whether workers still have work at this instant ---- */

static bool is_over(int64_t since_us, int64_t us) { return clock_monotonic_us() - since_us >= us; }

static bool is_abandoned(const struct test_clock *c, const struct call *claim) {
  for (uint32_t i = 0; i < ABANDONED && claim->user; i++)
    if (c->abandoned[i].user == claim->user &&
        (int32_t)(c->abandoned[i].sequence - claim->requests[0].sequence) > 0)
      return true;
  return false;
}

/* The server may read a replaced claim, or notice its hang-up, long after the registration. This check expires because
 * a worker may also keep its claim, or divide its queues between several claims. */
static bool is_replaced(const struct test_clock *c, const struct seen_worker *w,
                        const struct call *claim) {
  if (!w->grew_us || is_over(w->grew_us, c->wait_us)) return false;
  return claim->acquire.lane_ids.count < w->queue_count;
}

static bool waits(const struct engine *e, const struct seen_worker *w) {
  if (e->shard) return shards_have_waiting_claim(e->shard, w->worker);
  const struct call *c = e->waiters.claims.first;
  while (c && (worker_hash(c->acquire.worker_instance_id) != w->worker ||
               is_abandoned(e->clock, c) || is_replaced(e->clock, w, c)))
    c = c->next;
  return c != NULL;
}

/* Such a worker claims nothing until the clock moves. A run with open children may have lent its slot to them, so it
 * counts only after the worker has had time to claim. */
static bool is_full_of_waiting_runs(const struct test_clock *c, const struct seen_worker *w) {
  uint32_t waiting = 0;
  for (uint32_t i = 0; i < c->held_count; i++) {
    const struct held *h = &c->held[i];
    if (h->worker != w->worker || !h->idle_since_us) continue;
    waiting +=
        !h->has_children || (is_over(h->idle_since_us, COME_US) && is_over(w->seen_us, COME_US));
  }
  return w->slots && waiting >= w->slots;
}

/* Both locks held. */
static bool expects_claim(struct engine *e, struct test_clock *c) {
  if (!c->claimable || !c->wait_us) return false;
  if (e->shard && shards_have_waiting_claim(e->shard, 0)) c->had_workers = true;
  if (e->waiters.claims.first || is_over(c->began_us, COME_US)) c->had_workers = true;
  if (!c->had_workers) return true;
  for (uint32_t i = 0; i < WORKERS; i++) {
    const struct seen_worker *w = &c->workers[i];
    /* A registered worker reports when it stops, so until then it is only slow. */
    int64_t grace_us = w->is_registered && c->wait_us > COME_US ? c->wait_us : COME_US;
    if (!w->seen_us || is_over(w->seen_us, grace_us)) continue;
    if (!waits(e, w) && !is_full_of_waiting_runs(c, w)) return true;
  }
  return false;
}

/* A live worker's runtime checks its lease every 1 to 2 s, which distinguishes it from a dead worker. */
static bool may_pass(const struct test_clock *c, const struct held *h) {
  if (!is_over(h->since_us, c->wait_us)) return false;
  return h->heard_us >= c->began_us || is_over(h->heard_us, c->wait_us);
}

static bool work_is_done(struct engine *e, struct test_clock *c) {
  pthread_mutex_lock(&e->lock);
  bool done = !atomic_load(&e->queue.active_calls);
  pthread_mutex_lock(&c->lock);
  for (uint32_t i = 0; i < c->held_count && done; i++) {
    struct held *h = &c->held[i];
    if (watches_have_idle_run(e, h->execution.uuid, h->epoch)) {
      h->heard_us = clock_monotonic_us();
      if (!h->idle_since_us) h->idle_since_us = h->heard_us;
    } else {
      h->idle_since_us = 0;
      done = may_pass(c, h);
    }
  }
  done = done && !expects_claim(e, c) && !(e->shard && shards_are_busy(e->shard));
  pthread_mutex_unlock(&c->lock);
  pthread_mutex_unlock(&e->lock);
  return done;
}

/* ---- extending the leases of live workers past the target time ---- */

static bool next_to_renew(struct test_clock *c, int64_t until, struct held *out) {
  bool found = false;
  pthread_mutex_lock(&c->lock);
  for (uint32_t i = 0; i < c->held_count && !found; i++) {
    *out = c->held[i];
    found = out->expires_at <= until && out->heard_us >= c->began_us;
  }
  pthread_mutex_unlock(&c->lock);
  return found;
}

static void renew(struct engine *e, struct test_clock *c, const struct held *held) {
  struct ff_renew_args args = FF_ARGS(renew);
  struct ff_renew_result result;
  struct handle_body lease = {.execution = held->execution,
                              .attempt_id = held->attempt_id,
                              .lease_id = held->lease_id,
                              .lease_epoch = held->epoch,
                              .lease_ttl_ms = (uint64_t)(c->target - c->now + held->ttl_ms),
                              .lane_id = TEXT_LIT("default"), /* renew ignores these two */
                              .worker_instance_id = TEXT_LIT("")};
  handle_encode(&lease, e->config.backend, FF_handle_kind_fresh, &args.handle);
  if (e->shard) e = shards_member(e, held->execution.partition % e->config.shard_count);
  bool renewed = run_step(e, OP_renew, &args, &result, NULL) == FF_OK;
  pthread_mutex_lock(&c->lock);
  struct held *h = held_find(c, held->execution);
  if (h && h->epoch == held->epoch)
    h->heard_us = renewed ? held->heard_us : 0; /* our own renewal is not a heartbeat */
  pthread_mutex_unlock(&c->lock);
}

/* ---- moving ---- */

bool test_clock_moves(const struct engine *e) {
  return e->clock && !config_is_shard(&e->config) && atomic_load(&e->clock->moving);
}

void test_clock_lock_duties(struct engine *e) {
  if (e->clock && config_is_shard(&e->config)) pthread_mutex_lock(&e->clock->duties);
}

void test_clock_unlock_duties(struct engine *e) {
  if (e->clock && config_is_shard(&e->config)) pthread_mutex_unlock(&e->clock->duties);
}

static void arrive(struct engine *e, struct test_clock *c) {
  pthread_mutex_lock(&e->lock);
  pthread_mutex_lock(&c->lock);
  c->ended = c->calls;
  atomic_store(&c->moving, false);
  pthread_mutex_unlock(&c->lock);
  watches_wake_all(e);
  pthread_mutex_unlock(&e->lock);
  service_wake(e);
}

static bool move(struct engine *e, struct test_clock *c) {
  if (atomic_load(&e->gate.closing)) return false;
  bool is_done = work_is_done(e, c); /* first, because the last work may make something due */
  int64_t now = c->now, left = duties_stop_ms(e, now), next = c->target;
  if (left <= 0) return true;
  for (uint32_t i = 0; i < e->config.shard_count; i++) {
    int64_t shard_left = duties_stop_ms(shards_member(e, i), now);
    if (shard_left <= 0 || now == c->target) duties_wake(shards_member(e, i));
    if (shard_left < left) left = shard_left;
  }
  if (!is_done || left <= 0) return false;
  if (now == c->target) {
    arrive(e, c);
    return false;
  }
  if (left < next - now) next = now + left;
  for (struct held held; next_to_renew(c, next, &held);) renew(e, c, &held);
  atomic_store(&c->now, next);
  return true;
}

void test_clock_stopped(struct engine *e, int64_t now) {
  struct test_clock *c = e->clock;
  pthread_mutex_lock(&c->lock);
  c->stops += c->stopped_at != now;
  c->stopped_at = now;
  pthread_mutex_unlock(&c->lock);
}

void test_clock_step(struct engine *e) {
  for (int i = 0; i < MOVES && test_clock_moves(e); i++) {
    pthread_mutex_lock(&e->clock->duties);
    bool has_duties = move(e, e->clock);
    pthread_mutex_unlock(&e->clock->duties);
    if (!has_duties) return;
    (void)duties_run(e, store_now(e));
  }
}

/* ---- advance_clock ---- */

static enum ff_rc check(const struct ff_advance_clock_args *a, int64_t now, int64_t *target,
                        struct ff_error *error) {
  if (!a->by_ms == !a->to)
    return error_field(error, FF_CODE_invalid_input, "by_ms",
                       "set exactly one of by_ms and to, got %s", a->to ? "both" : "neither");
  if (a->by_ms > (uint64_t)(LATEST - now))
    return error_field(error, FF_CODE_invalid_input, "by_ms", "must be at most %lld, got %llu",
                       (long long)(LATEST - now), (unsigned long long)a->by_ms);
  if (a->to && (a->to < now || a->to > LATEST))
    return error_field(error, FF_CODE_invalid_input, "to", "must be %lld (now) to %lld, got %lld",
                       (long long)now, (long long)LATEST, (long long)a->to);
  if (a->has_wait_ms && a->wait_ms > WAIT_MAX_MS)
    return error_field(error, FF_CODE_invalid_input, "wait_ms", "must be at most %d, got %llu",
                       WAIT_MAX_MS, (unsigned long long)a->wait_ms);
  *target = a->to ? a->to : now + (int64_t)a->by_ms;
  return FF_OK;
}

enum ff_rc test_clock_begin(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_advance_clock_args *args = call->args;
  struct test_clock *c = e->clock;
  int64_t target = 0;
  if (!c)
    return error_set(error, FF_CODE_unavailable,
                     "this engine has no test clock; open a memory: store with FF_TEST_CLOCK=1 in "
                     "the environment");
  pthread_mutex_lock(&c->lock);
  enum ff_rc rc = check(args, c->now, &target, error);
  if (rc == FF_OK && atomic_load(&c->moving))
    rc =
        error_set(error, FF_CODE_resource_exhausted, "another call is already advancing the clock");
  if (rc == FF_OK) {
    c->target = target;
    c->began_us = clock_monotonic_us();
    c->wait_us = (args->has_wait_ms ? (int64_t)args->wait_ms : WAIT_MS) * 1000;
    c->stops = 0;
    c->stopped_at = c->now;
    c->calls++;
    call->move = c->calls;
    atomic_store(&c->moving, true);
  }
  pthread_mutex_unlock(&c->lock);
  if (rc != FF_OK) return rc;
  call->deadline = engine_now(e) + WAIT_MAX_MS;
  service_wake(e);
  return FF_OK;
}

void test_clock_poll(struct engine *e, const struct call *call, bool *over) {
  struct ff_advance_clock_result *out = call->out;
  struct test_clock *c = e->clock;
  pthread_mutex_lock(&c->lock);
  *over = c->ended >= call->move;
  out->now_ms = c->now;
  out->stops = c->stops;
  pthread_mutex_unlock(&c->lock);
}
