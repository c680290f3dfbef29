/*
 * The service thread: callbacks of async calls, duties, time-outs of async calls that wait.
 *
 * It sleeps until the earliest of these; an idle engine wakes once a minute and writes nothing.
 *
 * On a network store it does no I/O, because every response would wait for that. The writer thread then leads
 * asynchronous writes, the scanner thread runs the duties, the watcher thread polls for the watches, and the pools
 * (executor/pools.h) run the deferred calls.
 */
#include "engine/background/service.h"

#include "engine/background/clock_advance.h"
#include "engine/background/duties.h"
#include "engine/background/poll.h"
#include "engine/background/time.h"
#include "engine/common/clock.h"
#include "engine/executor/event_loop.h"
#include "engine/executor/service_calls.h"
#include "engine/executor/state.h"
#include "store/calls.h"

#define PROBE_PAUSE_MS 10 /* at least, between two polls of the watches */

static int64_t min64(int64_t a, int64_t b) { return a < b ? a : b; }

/* Between two looks of all who watch a store that others write, however often they are told of
 * something new: together they look some 5,000 times a second. One read serves all runs of a worker_events call, so
 * four of them count as one look. A probe costs much less than a look. */
static int64_t pause_ms(struct engine *e) {
  engine_lock(e);
  uint32_t looks = executor_of(e)->waiters.watch_count + watches_count_runs(e) / 4;
  engine_unlock(e);
  return min64(e->is_remote ? PROBE_PAUSE_MS + looks / 10 : looks / 5, POLL_MS);
}

/* How long to sleep, in ms, when the next duty is due in `left`. */
static int64_t sleep_ms(struct engine *e, int64_t left) {
  struct executor *executor = executor_of(e);
  struct service *s = &executor->service;
  engine_lock(e);
  int64_t deadline = waiters_deadline(e);
  if (deadline != INT64_MAX) left = min64(left, deadline - engine_now(e));
  if (executor->waiters.claims.first || (watches_blind(e) && executor->waiters.watch_count))
    left = min64(left, min64(s->last_poll + service_poll_ms(e), s->look_at) - engine_now(e));
  if (left < 0) left = 0;
  if (test_clock_moves(e)) left = min64(left, 1);
  s->until = left == INT64_MAX ? INT64_MAX : engine_now(e) + left;
  engine_unlock(e);
  return left;
}

/* Grants that die and lanes other processes change wake nobody: once a second one claim of each kind
 * tries for all that wait (L-83). */
static void poll_waiters(struct engine *e) {
  struct executor *executor = executor_of(e);
  struct service *s = &executor->service;
  int64_t now = engine_now(e);
  bool told = atomic_exchange(&s->hinted, false), due = now - s->last_poll >= service_poll_ms(e);
  bool missed = s->hinted_watches && atomic_exchange(&s->hinted_watches, false);
  if (told || missed) s->look_at = min64(s->look_at, s->looked_at + pause_ms(e));
  if (due) s->look_at = s->last_poll = now;
  bool look = now >= s->look_at;
  if (look) s->looked_at = now, s->look_at = INT64_MAX;
  bool probes_claims = e->is_remote && due && !told && executor->waiters.claims.count;
  bool probes_watches = e->is_remote && look && !atomic_exchange(&s->reconnected, false);
  engine_lock(e);
  if ((told || due) && !probes_claims) claims_poll(e);
  if (look && !probes_watches && watches_blind(e)) watches_wake_all(e);
  engine_unlock(e);
  if (probes_watches && executor->waiters.watch_count) background_wake(&s->watcher);
  if (!probes_claims) return;
  e->due->claim_poll = true;
  duties_wake(e);
}

static void expire_waiters(struct engine *e) {
  engine_lock(e);
  waiters_expire(e, engine_now(e));
  engine_unlock(e);
}

static void run_duties(struct engine *e) {
  store_time_wakes(&e->store->time, store_boot_ms(e->store));
  time_keep(e);
  test_clock_lock_duties(e);
  (void)duties_run(e, store_now(e));
  test_clock_unlock_duties(e);
}

/* The thread that runs the duties detects a paused process by waking up late. */
static int64_t announce_sleep(struct engine *e, int64_t ms) {
  store_time_sleeps(&e->store->time, store_boot_ms(e->store), ms == UNTIL_WOKEN ? -1 : ms);
  return ms;
}

/* ---- a local store: one thread does everything ---- */

static int64_t local_round(struct engine *e, struct background_thread *self) {
  bool answered;
  service_attach(e);
  do {
    expire_waiters(e);
    run_duties(e);
    poll_waiters(e);
    leaders_serve(e);
    answered = service_answer(e);
    test_clock_step(e);
  } while (answered && self->stopping);
  return announce_sleep(e, sleep_ms(e, duties_left_ms(e, store_now(e))));
}

/* ---- a network store ---- */

static int64_t remote_round(struct engine *e, struct background_thread *self) {
  (void)self;
  service_attach(e);
  expire_waiters(e);
  poll_waiters(e);
  if (executor_of(e)->queue.requests && executor_of(e)->slots.free) writes_wake(e);
  if (!e->store->time.given && engine_now(e) >= e->due->next_offset_check) duties_wake(e);
  (void)service_answer(e);
  return sleep_ms(e, UNTIL_WOKEN);
}

static int64_t writer_round(struct engine *e, struct background_thread *self) {
  (void)self;
  if (!writer_role_take(e)) return UNTIL_WOKEN;
  leaders_serve(e);
  writer_role_release(e);
  return UNTIL_WOKEN;
}

static int64_t scanner_round(struct engine *e, struct background_thread *self) {
  (void)self;
  writer_role_report_stall(e);
  run_duties(e);
  int64_t ms = duties_left_ms(e, store_now(e));
  return announce_sleep(e, ms < 0 ? 0 : ms);
}

static int64_t watcher_round(struct engine *e, struct background_thread *self) {
  (void)self;
  poll_watches(e);
  return UNTIL_WOKEN;
}

static bool start_threads(struct engine *e) {
  struct service *s = &executor_of(e)->service;
  if (!e->is_remote) return background_start(e, &s->thread, local_round);
  return background_start(e, &s->thread, remote_round) &&
         background_start(e, &s->writer, writer_round) &&
         background_start(e, &s->watcher, watcher_round) &&
         background_start(e, &s->scanner, scanner_round);
}

enum ff_rc service_start(struct engine *e, struct ff_error *error) {
  struct executor *executor = executor_of(e);
  executor->service.last_poll = engine_now(e);
  executor->service.look_at = INT64_MAX;
  if (!start_threads(e))
    return error_set(error, FF_CODE_resource_exhausted,
                     "cannot start the engine's background thread; check the process's limits on "
                     "threads and memory");
  executor->service.started = true;
  return FF_OK;
}

/* Each thread stops before those that it hands work to. */
void service_stop(struct engine *e) {
  struct executor *executor = executor_of(e);
  background_stop(&executor->service.scanner);
  background_stop(&executor->service.watcher);
  call_pools_stop(e);
  background_stop(&executor->service.writer);
  background_stop(&executor->service.thread);
  leaders_stop(e);
  executor->service.started = false;
}
