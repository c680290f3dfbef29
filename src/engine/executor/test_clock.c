/*
 * Tracks workers and their runs for the test clock, and accepts calls of advance_clock.
 */
#include "engine/executor/test_clock.h"

#include "engine/common/clock.h"
#include "engine/executor/state.h"
#include "flowfabric/schedule.h"

#include <errno.h>
#include <stdlib.h>

#define WAIT_MS 3000           /* the default wait for a leased run */
#define WAIT_MAX_MS 3600000    /* the maximum for that wait, and for a whole call */
#define LATEST INT64_C(253402300799999) /* the last ms of the year 9999 */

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

uint64_t test_clock_worker(struct ff_str instance) {
  return hash_fnv1a64(instance.ptr, instance.len);
}

/* Lock held. */
static struct seen_worker *note_worker(struct test_clock *c, uint64_t worker) {
  uint32_t i = 0;
  while (i < CLOCK_WORKERS && c->workers[i].worker != worker) i++;
  if (i == CLOCK_WORKERS) {
    i = c->next_worker++ % CLOCK_WORKERS;
    c->workers[i] = (struct seen_worker){.worker = worker};
  }
  c->workers[i].seen_us = clock_monotonic_us();
  c->had_workers = true;
  return &c->workers[i];
}

struct held_run *test_clock_find_run(struct test_clock *c, struct exec_id id) {
  for (uint32_t i = 0; i < c->held_count; i++)
    if (uuid_equal(c->held[i].execution.uuid, id.uuid)) return &c->held[i];
  return NULL;
}

static void hold(struct test_clock *c, struct held_run *h, const struct execution *x) {
  if (!h && c->held_count == c->held_room) {
    c->held_room = c->held_room ? 2 * c->held_room : 16;
    c->held = heap_realloc(c->held, c->held_room * sizeof *c->held);
  }
  if (!h) h = &c->held[c->held_count++];
  *h = (struct held_run){.execution = execution_id_of(x),
                         .lease_id = x->lease_id,
                         .attempt_id = x->attempt_id,
                         .epoch = x->current_lease_epoch,
                         .expires_at = x->lease_expires_at,
                         .ttl_ms = x->lease_expires_at - x->lease_acquired_at,
                         .has_children = x->open_children > 0,
                         .since_us = clock_monotonic_us(),
                         .worker = test_clock_worker(x->worker_instance_id)};
}

static bool is_claimable(const struct execution *x) { return x && execution_is_ready(x); }

void test_clock_changed(struct engine *e, const struct execution *before,
                        const struct execution *after) {
  struct test_clock *c = e->clock;
  pthread_mutex_lock(&c->lock);
  c->claimable += is_claimable(after) - is_claimable(before);
  struct held_run *h = test_clock_find_run(c, execution_id_of(after ? after : before));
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

static struct ff_str queue_of(const struct task_definition *task) {
  return task->lane_id.len ? task->lane_id : task->name;
}

static size_t count_queues(const struct worker_register_args *a) {
  if (a->lanes.count) return a->lanes.count;
  size_t count = 0;
  for (size_t i = 0; i < a->tasks.count; i++) {
    size_t first = 0;
    while (
        !text_equal(queue_of(&a->tasks.items[first].record), queue_of(&a->tasks.items[i].record)))
      first++;
    count += first == i;
  }
  return count;
}

/* A worker that adds queues replaces its claim, so the old claim no longer shows that it is idle. */
static void note_queues(struct engine *e, const struct worker_register_args *a) {
  struct test_clock *c = e->clock;
  size_t queue_count = count_queues(a);
  pthread_mutex_lock(&c->lock);
  struct seen_worker *w = note_worker(c, test_clock_worker(a->worker_instance_id));
  if (w->queue_count && queue_count > w->queue_count) w->grew_us = w->seen_us;
  w->queue_count = queue_count;
  pthread_mutex_unlock(&c->lock);
}

void test_clock_note_call(struct engine *e, const struct call *call) {
  struct test_clock *c = e->clock;
  if (call->op == OP_worker_register && call->rc == FF_OK) note_queues(e, call->args);
  pthread_mutex_lock(&c->lock);
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    if (!op_renews_handle(r->op) || r->rc != FF_OK) continue;
    struct held_run *h = test_clock_find_run(c, ((const struct handle_body *)r->prep)->execution);
    if (h) h->heard_us = clock_monotonic_us();
  }
  pthread_mutex_unlock(&c->lock);
}

void test_clock_claim_ended(struct engine *e, const struct call *call) {
  struct test_clock *c = e->clock;
  if (!call->acquire.size) return;
  pthread_mutex_lock(&c->lock);
  note_worker(c, test_clock_worker(call->acquire.worker_instance_id));
  pthread_mutex_unlock(&c->lock);
}

void test_clock_set_registered(struct engine *e, struct ff_str instance, bool is_registered,
                               uint32_t slots) {
  struct test_clock *c = e->clock;
  pthread_mutex_lock(&c->lock);
  struct seen_worker *w = note_worker(c, test_clock_worker(instance));
  w->is_registered = is_registered;
  w->slots = slots;
  pthread_mutex_unlock(&c->lock);
}

void test_clock_abandoned(struct engine *e, const void *user) {
  struct test_clock *c = e->clock;
  pthread_mutex_lock(&c->lock);
  uint32_t i = c->next_abandoned++ % CLOCK_ABANDONED;
  c->abandoned[i].user = user;
  c->abandoned[i].sequence =
      (uint32_t)__atomic_load_n(&executor_of(e)->seed_count, __ATOMIC_RELAXED);
  pthread_mutex_unlock(&c->lock);
}

/* ---- advance_clock ---- */

static enum ff_rc check_target(const struct ff_advance_clock_args *a, int64_t now, int64_t *target,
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
  enum ff_rc rc = check_target(args, c->now, &target, error);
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
