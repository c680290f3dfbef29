/*
 * Saves a server's calls their trips through the writer thread and the service thread: see event_loop.h.
 */
#include "engine/executor/event_loop.h"

#include "engine/common/clock.h"
#include "engine/executor/caller_threads.h"
#include "engine/executor/executor.h"
#include "engine/executor/gate.h"
#include "engine/executor/state.h"
#include "store/calls.h"

static _Thread_local struct {
  struct engine *engine;
  bool commits;
  bool has_deferred_write; /* counts in gate.calls, so that the engine stays open */
} loop;

/* ---- the writer's role ---- */

bool writer_role_take(struct engine *e) {
  int64_t vacant = 0, now = store_boot_ms(e->store);
  return atomic_compare_exchange_strong(&executor_of(e)->service.writing_since, &vacant,
                                        now ? now : 1);
}

void writer_role_report_stall(struct engine *e) {
  int64_t since = executor_of(e)->service.writing_since;
  if (since) store_time_held_up(&e->store->time, since, store_boot_ms(e->store));
}

void writer_role_release(struct engine *e) {
  writer_role_report_stall(e);
  executor_of(e)->service.loop_is_writer = false;
  executor_of(e)->service.writing_since = 0;
}

/* ---- results ---- */

bool engine_supports_loops(const struct engine *e) { return e->is_remote && !e->clock; }

void engine_attach_loop(struct engine *e, bool commits) {
  loop.engine = e;
  loop.commits = commits;
}

bool event_loop_is_attached(const struct engine *e) { return loop.engine == e; }

void event_loop_deliver(struct engine *e, struct call *call) {
  gate_leave_stream(e, call->op);
  call_run_callback(e, call);
  /* The service thread checks both whenever it runs a callback. */
  if (executor_of(e)->service.hinted) service_wake(e);
  if (!e->store->time.given && engine_now(e) >= e->due->next_offset_check) duties_wake(e);
  gate_leave(e);
}

/* ---- writes ---- */

static bool has_lone_write(const struct engine *e) {
  uint32_t requests = executor_of(e)->queue.requests;
  return executor_of(e)->queue.active_calls == 1 && requests > 0 && requests < MANY_REQUESTS;
}

bool event_loop_defers_write(struct engine *e) {
  if (loop.engine != e || !loop.commits || loop.has_deferred_write || !has_lone_write(e))
    return false;
  e->gate.calls++;
  loop.has_deferred_write = true;
  return true;
}

/* Other threads skip their wake-ups only before the role is released, so this check sees their calls. */
static void leave_writes_to_writer(struct engine *e) {
  if (executor_of(e)->queue.requests) writes_wake(e);
  loop.has_deferred_write = false;
  gate_leave(e);
}

bool engine_loop_begin_commit(void) {
  struct engine *e = loop.engine;
  if (!loop.has_deferred_write) return false;
  bool leads = has_lone_write(e) && writer_role_take(e);
  if (leads) executor_of(e)->service.loop_is_writer = true;
  else leave_writes_to_writer(e);
  return leads;
}

void engine_loop_commit(void) {
  executor_drain(loop.engine);
  writer_role_release(loop.engine);
  leave_writes_to_writer(loop.engine);
}
