/*
 * Runs the service thread's deferred calls and callbacks.
 */
#include "engine/executor/service_calls.h"

#include "engine/common/clock.h"
#include "engine/executor/caller_threads.h"
#include "engine/executor/entry.h"
#include "engine/executor/state.h"

static struct call *take_first(struct engine *e, struct call_list *list) {
  engine_lock(e);
  struct call *c = list->first;
  if (c) list_remove(list, c);
  engine_unlock(e);
  return c;
}

static _Thread_local bool calling_back;
static _Thread_local const struct engine *served_engine; /* set on its service thread */

void service_attach(const struct engine *e) { served_engine = e; }

bool engine_in_callback(void) { return calling_back; }

static void run_callback(struct engine *e, struct call *c) {
  calling_back = true;
  call_run_callback(e, c);
  calling_back = false;
}

/* A call that is deferred again runs in the next round, after the callbacks and the duties. */
bool service_answer(struct engine *e) {
  struct executor *executor = executor_of(e);
  bool any = false;
  uint32_t turns = executor->service.deferred.count;
  for (struct call *c; turns && (c = take_first(e, &executor->service.deferred));
       turns--, any = true)
    call_run_deferred(e, c);
  for (struct call *c; (c = take_first(e, &executor->service.answered)); any = true)
    run_callback(e, c);
  return any;
}

/* Does nothing inside a callback, because callbacks must not overlap. */
void service_give_way(struct engine *e) {
  static _Thread_local bool giving;
  if (!served_engine || giving || calling_back) return;
  giving = true;
  (void)service_answer(e);
  giving = false;
}

/* A test clock is locked during the duties, and a deferred call may need it. */
void duties_give_way(struct engine *e) {
  if (e->clock || served_engine != e || calling_back) return;
  if (!e->is_remote) leaders_serve(e);
  service_give_way(e);
}

int64_t service_poll_ms(const struct engine *e) {
  return e->is_writable ? POLL_MS : POLL_READING_MS;
}

void service_look_by(struct engine *e, const struct call *waiting) {
  struct executor *executor = executor_of(e);
  /* A hint from before the wait may concern this call. */
  int64_t by = engine_now(e) + (atomic_load(&executor->service.hinted) ? 0 : service_poll_ms(e));
  if (!waiting->blocking && waiting->deadline < by) by = waiting->deadline;
  if (!executor->service.started || executor->service.until <= by) return;
  executor->service.until = by;
  service_wake(e);
}
