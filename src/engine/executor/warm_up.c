/*
 * The writers, the listener and the scanners of an engine that may start cold: see warm_up.h.
 */
#include "engine/executor/warm_up.h"

#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/lanes.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/executor/wait.h"
#include "store/calls.h"

enum { COLD_MS = 500, COLD_BATCHES = 4, RETRY_MS = 5000 };

struct warm_up {
  pthread_mutex_t lock;   /* held while the engine stops being cold */
  _Atomic int64_t due_at; /* engine time; 0 if there is nothing left to do */
  uint32_t batches;       /* since the start; the owner of the only slot counts them */
  bool has_started;       /* constant while the engine has threads */
  bool has_warned;        /* owned by the thread that runs duties */
};

const struct module warm_up_module = {
    .state_size = sizeof(struct warm_up), .init = module_init_lock, .fini = module_fini_lock};

/* ---- writers ---- */

/* A manual engine has one slot, because its behavior must not depend on which slot is free. */
static uint32_t count_wanted_slots(const struct engine *e) {
  uint32_t writers = e->options.manual ? 1 : e->store->traits.writers;
  return writers < SLOTS_MAX ? writers : SLOTS_MAX;
}

static enum ff_rc open_slots(struct engine *e, uint32_t wanted, struct ff_error *error) {
  struct slots *slots = &executor_of(e)->slots;
  enum store_session_kind kind = e->store->traits.recalls ? STORE_RECALLER : STORE_WRITER;
  for (uint32_t i = slots->count; i < wanted; i++) {
    TRY(e->store->vtable->session_open(e->store, kind, &slots->batches[i].writer, error));
    slots->count++;
    if (modules_of(e)->warm_up->has_started) slot_give(&slots->batches[i]);
    else slots->free |= 1U << i;
  }
  return FF_OK;
}

/* Under an injected clock, the start of the scanners must not depend on real time. */
static bool may_start_cold(const struct engine *e) {
  return e->is_remote && !e->store->time.given && !e->options.is_standalone_server &&
         !executor_of(e)->owner;
}

enum ff_rc warm_up_open_writers(struct engine *e, struct ff_error *error) {
  e->due->is_cold = may_start_cold(e);
  TRY(open_slots(e, engine_is_cold(e) ? 1 : count_wanted_slots(e), error));
  e->is_writable = true;
  return FF_OK;
}

enum ff_rc warm_up_before_start(struct engine *e, struct ff_error *error) {
  if (!atomic_exchange(&e->due->is_cold, false)) return FF_OK;
  return open_slots(e, count_wanted_slots(e), error);
}

struct batch *warm_up_borrow_writer(struct engine *e) {
  struct batch *slot = engine_is_cold(e) && e->store->vtable->set_reading ? slot_take(e) : NULL;
  if (!slot) return NULL;
  e->store->vtable->set_reading(slot->writer, true);
  reader_bind(slot->writer);
  return slot;
}

void warm_up_return_writer(struct batch *slot) {
  if (!slot) return;
  reader_bind(NULL);
  slot->engine->store->vtable->set_reading(slot->writer, false);
  slot_give(slot);
}

/* ---- the listener ---- */

static void handle_hint(void *user, const struct store_hint *hint) {
  struct engine *e = user;
  struct executor *executor = executor_of(e);
  bool submitted = hint->submitted || hint->was_deaf;
  if (submitted && engine_scans(e, SCANNER_SUBMISSIONS)) scan_hint(e, store_now(e));
  if (hint->was_deaf) lanes_doubt(e);
  if (hint->was_deaf) executor->service.reconnected = true;
  executor->service.hint_count++;
  if (executor->owner) executor->owner->hinted(executor->shard, hint);
  /* Only calls that wait care; everything due is found by its time. */
  bool waiting = waiters_count(&executor->waiters) > 0;
  if (!atomic_exchange(&executor->service.hinted, true) && waiting) service_wake(e);
}

static enum ff_rc listen_for_hints(struct engine *e, struct ff_error *error) {
  TRY(store_listen(e->store, handle_hint, e, error));
  executor_of(e)->listening = true;
  return FF_OK;
}

/* ---- warming up ---- */

enum ff_rc warm_up_start(struct engine *e, struct ff_error *error) {
  struct warm_up *state = modules_of(e)->warm_up;
  state->has_started = true;
  if (!engine_is_cold(e)) return listen_for_hints(e, error);
  state->due_at = e->due->next_offset_check = engine_now(e) + COLD_MS;
  return FF_OK;
}

void warm_up_now(struct engine *e) {
  struct warm_up *state = modules_of(e)->warm_up;
  struct ff_error error;
  pthread_mutex_lock(&state->lock);
  if (engine_is_cold(e)) {
    if (listen_for_hints(e, &error) != FF_OK)
      engine_log(e, FF_LOG_WARN, "polling for changes, because listening failed: %s", error.detail);
    state->due_at = engine_now(e);
    e->due->is_cold = false;
    duties_wake(e);
  }
  pthread_mutex_unlock(&state->lock);
}

/* Without scanners, a read has the same result in a cold engine. */
static bool can_stay_cold(const struct engine *e, enum op_id op) {
  if (op == OP_submit || op == OP_submit_many) return true;
  if (op == OP_create_execution || op == OP_create_executions) return true;
  if (op == OP_capabilities || op == OP_read_config) return true; /* they don't use the store */
  return op_infos[op].class_ == FF_OPERATION_READ && !op_watches(op) && !e->due->scanners_started;
}

void warm_up_for_call(struct engine *e, enum op_id op) {
  if (!can_stay_cold(e, op) || !executor_of(e)->slots.free) warm_up_now(e);
}

void warm_up_after_batch(struct batch *b) {
  struct engine *e = b->engine;
  struct warm_up *state = modules_of(e)->warm_up;
  const struct store_vtable *store = e->store->vtable;
  if (state->has_started && ++state->batches > COLD_BATCHES) warm_up_now(e);
  else if (b->effects.wrote && store->notify_on)
    b->effects.notified = store->notify_on(b->writer, e);
}

/* ---- the duty ---- */

int64_t warm_up_left_ms(const struct engine *e, int64_t now) {
  int64_t due_at = modules_of(e)->warm_up->due_at;
  (void)now;
  return due_at && !e->gate.closing ? due_at - engine_now(e) : INT64_MAX;
}

/* The engine works with fewer writers, for example while the server is at its connection limit. */
bool warm_up_run(struct engine *e, int64_t now) {
  struct warm_up *state = modules_of(e)->warm_up;
  struct ff_error error;
  (void)now;
  warm_up_now(e);
  enum ff_rc rc = open_slots(e, count_wanted_slots(e), &error);
  state->due_at = rc == FF_OK ? 0 : engine_now(e) + RETRY_MS;
  if (rc != FF_OK && !state->has_warned)
    engine_log(e, FF_LOG_WARN, "cannot open another writer, and will try again: %s", error.detail);
  state->has_warned = true;
  writes_wake(e); /* that thread starts the leader of a new slot */
  return rc == FF_OK;
}
