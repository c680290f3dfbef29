/*
 * Moves the test clock from one due time to the next.
 *
 * Before each move, the workers get time to finish the available work (schedule.h documents how long). The clock
 * expects a worker to claim again soon after its lease or claim ends.
 */
#include "engine/background/clock_advance.h"

#include "engine/background/duties.h"
#include "engine/common/clock.h"
#include "engine/executor/internal.h"
#include "engine/executor/state.h"
#include "engine/executor/test_clock.h"
#include "flowfabric/lifecycle.h"

#define COME_US 1000000        /* how long to wait for a worker's next claim, or for the first worker */
#define MOVES 256              /* before the service thread does other work */

/* ---- whether workers still have work at this instant ---- */

static bool is_over(int64_t since_us, int64_t us) { return clock_monotonic_us() - since_us >= us; }

static bool is_abandoned(const struct test_clock *c, const struct call *claim) {
  for (uint32_t i = 0; i < CLOCK_ABANDONED && claim->user; i++)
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
  struct executor *executor = executor_of(e);
  if (executor->owner) return executor->owner->has_waiting_claim(executor->shard, w->worker);
  const struct call *c = executor->waiters.claims.first;
  while (c && (test_clock_worker(c->acquire.worker_instance_id) != w->worker ||
               is_abandoned(e->clock, c) || is_replaced(e->clock, w, c)))
    c = c->next;
  return c != NULL;
}

/* Such a worker claims nothing until the clock moves. A run with open children may have lent its slot to them, so it
 * counts only after the worker has had time to claim. */
static bool is_full_of_waiting_runs(const struct test_clock *c, const struct seen_worker *w) {
  uint32_t waiting = 0;
  for (uint32_t i = 0; i < c->held_count; i++) {
    const struct held_run *h = &c->held[i];
    if (h->worker != w->worker || !h->idle_since_us) continue;
    waiting +=
        !h->has_children || (is_over(h->idle_since_us, COME_US) && is_over(w->seen_us, COME_US));
  }
  return w->slots && waiting >= w->slots;
}

/* Both locks held. */
static bool expects_claim(struct engine *e, struct test_clock *c) {
  struct executor *executor = executor_of(e);
  if (!c->claimable || !c->wait_us) return false;
  if (executor->owner && executor->owner->has_waiting_claim(executor->shard, 0))
    c->had_workers = true;
  if (executor->waiters.claims.first || is_over(c->began_us, COME_US)) c->had_workers = true;
  if (!c->had_workers) return true;
  for (uint32_t i = 0; i < CLOCK_WORKERS; i++) {
    const struct seen_worker *w = &c->workers[i];
    /* A registered worker reports when it stops, so until then it is only slow. */
    int64_t grace_us = w->is_registered && c->wait_us > COME_US ? c->wait_us : COME_US;
    if (!w->seen_us || is_over(w->seen_us, grace_us)) continue;
    if (!waits(e, w) && !is_full_of_waiting_runs(c, w)) return true;
  }
  return false;
}

/* A live worker's runtime checks its lease every 1 to 2 s, which distinguishes it from a dead worker. */
static bool may_pass(const struct test_clock *c, const struct held_run *h) {
  if (!is_over(h->since_us, c->wait_us)) return false;
  return h->heard_us >= c->began_us || is_over(h->heard_us, c->wait_us);
}

static bool work_is_done(struct engine *e, struct test_clock *c) {
  struct executor *executor = executor_of(e);
  engine_lock(e);
  bool done = !atomic_load(&executor->queue.active_calls);
  pthread_mutex_lock(&c->lock);
  for (uint32_t i = 0; i < c->held_count && done; i++) {
    struct held_run *h = &c->held[i];
    if (watches_have_idle_run(e, h->execution.uuid, h->epoch)) {
      h->heard_us = clock_monotonic_us();
      if (!h->idle_since_us) h->idle_since_us = h->heard_us;
    } else {
      h->idle_since_us = 0;
      done = may_pass(c, h);
    }
  }
  done = done && !expects_claim(e, c) &&
         !(executor->owner && executor->owner->is_busy(executor->shard));
  pthread_mutex_unlock(&c->lock);
  engine_unlock(e);
  return done;
}

/* ---- extending the leases of live workers past the target time ---- */

static bool next_to_renew(struct test_clock *c, int64_t until, struct held_run *out) {
  bool found = false;
  pthread_mutex_lock(&c->lock);
  for (uint32_t i = 0; i < c->held_count && !found; i++) {
    *out = c->held[i];
    found = out->expires_at <= until && out->heard_us >= c->began_us;
  }
  pthread_mutex_unlock(&c->lock);
  return found;
}

static void renew(struct engine *e, struct test_clock *c, const struct held_run *held) {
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
  if (executor_of(e)->owner)
    e = engine_member(e, held->execution.partition % e->config.shard_count);
  bool renewed = run_step(e, OP_renew, &args, &result, NULL) == FF_OK;
  pthread_mutex_lock(&c->lock);
  struct held_run *h = test_clock_find_run(c, held->execution);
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
  engine_lock(e);
  pthread_mutex_lock(&c->lock);
  c->ended = c->calls;
  atomic_store(&c->moving, false);
  pthread_mutex_unlock(&c->lock);
  watches_wake_all(e);
  engine_unlock(e);
  service_wake(e);
}

static bool move(struct engine *e, struct test_clock *c) {
  if (atomic_load(&e->gate.closing)) return false;
  bool is_done = work_is_done(e, c); /* first, because the last work may make something due */
  int64_t now = c->now, left = duties_stop_ms(e, now), next = c->target;
  if (left <= 0) return true;
  for (uint32_t i = 0; i < e->config.shard_count; i++) {
    int64_t shard_left = duties_stop_ms(engine_member(e, i), now);
    if (shard_left <= 0 || now == c->target) duties_wake(engine_member(e, i));
    if (shard_left < left) left = shard_left;
  }
  if (!is_done || left <= 0) return false;
  if (now == c->target) {
    arrive(e, c);
    return false;
  }
  if (left < next - now) next = now + left;
  for (struct held_run held; next_to_renew(c, next, &held);) renew(e, c, &held);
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
