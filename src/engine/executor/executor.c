/*
 * Runs calls with group commit. A calling thread either leads batches until its own call has finished, or sleeps until
 * another leader has finished it.
 *
 * slots.h explains which thread leads. No lock is held for the duration of a batch. A leader hands over its slot before
 * it wakes the callers, so that the next batch can start meanwhile.
 */
#include "engine/executor/executor.h"

#include "engine/common/clock.h"
#include "engine/executor/count.h"
#include "engine/executor/event_loop.h"
#include "engine/executor/internal.h"
#include "engine/executor/state.h"
#include "engine/executor/test_clock.h"

/* ---- waking ---- */

/* One system call for each wake group. */
static void wake_answered(struct call *chain) {
  struct wake_group *group = NULL;
  uint32_t bits = 0;
  for (struct call *next; chain; chain = next) {
    next = chain->next;
    uint32_t its_bits = chain->park.bits; /* the call may be freed as soon as it is signalled */
    struct wake_group *its_group = park_tell(&chain->park, WAKE_DONE);
    if (!its_group) continue;
    if (group && its_group != group) {
      park_wake_group(group, bits);
      bits = 0;
    }
    group = its_group;
    bits |= its_bits;
  }
  if (group) park_wake_group(group, bits);
}

static struct call *take_answered(struct batch *b) {
  struct call *chain = b->answered;
  b->answered = NULL;
  return chain;
}

void batch_announce(struct batch *b) {
  wake_answered(take_answered(b));
  effects_publish(b->engine, &b->effects);
}

/* ---- leading ---- */

/* Leads batches until `own` finishes, starts waiting or joins another leader's batch. The service thread passes NULL
 * and leads only one batch, because callbacks and due work are waiting for it. Returns true if this leader finished
 * `own`. Any other leader sends a wake-up, which the caller must wait for. */
static bool lead(struct batch *b, struct call *own) {
  b->own = own;
  b->own_answered = false;
  for (;;) {
    if (batch_begin(b)) batch_end(b);
    if (!own || b->own_answered || own->state != CALL_QUEUED) break;
    batch_announce(b);
  }
  struct engine *e = b->engine;
  bool answered = b->own_answered;
  struct call *others = take_answered(b);
  struct effects effects = b->effects;
  b->own = NULL;
  slot_give(b);
  wake_answered(others);
  effects_publish(e, &effects);
  return answered;
}

/* Releases the slot after a batch of only asynchronous calls. More calls arrive in the meantime,
 * which raises the batch size from 28 to 32. */
bool executor_lead(struct engine *e) {
  struct batch *b = slot_take(e);
  if (!b) return false;
  for (bool sleepers = true; sleepers && batch_begin(b);) {
    batch_end(b);
    sleepers = b->answered != NULL;
    batch_announce(b);
  }
  slot_give(b);
  return true;
}

void executor_drain(struct engine *e) {
  if (!executor_of(e)->queue.requests) return;
  struct batch *b = slot_take(e);
  if (b) (void)lead(b, NULL);
}

/* ---- calling ---- */

/* Internal calls are exempt from the limit, because their size is bounded and callers must not starve them. */
static enum ff_rc enqueue(struct engine *e, struct call *call, struct ff_error *error) {
  uint32_t limit = call->internal ? UINT32_MAX : e->options.open.inbox_limit, waiting;
  if (call->internal) e->gate.calls++; /* even while the engine closes */
  else TRY(gate_enter(e, error));
  /* Calls that wait for the same batch to start usually finish together, as do calls with adjacent sequence numbers. */
  call->park.group = &executor_of(e)->queue.groups[e->counts->batches % WAKE_GROUPS];
  call->park.bits = 1u << call->requests[0].sequence / 2 % 32;
  count_begin(call);
  if (queue_offer(&executor_of(e)->queue, call, limit, &waiting)) return FF_OK;
  gate_leave(e);
  (void)error_set(error, FF_CODE_resource_exhausted,
                  "too many pending operations (%u); retry with backoff", waiting);
  error_context(error, "pool", "inbox");
  error_context(error, "max", "%u", limit);
  return FF_RESOURCE_EXHAUSTED;
}

enum ff_rc executor_submit(struct engine *e, struct call *call, struct ff_error *error) {
  enum ff_rc rc = enqueue(e, call, error);
  if (rc == FF_OK && !e->options.manual && executor_of(e)->slots.free &&
      !event_loop_defers_write(e))
    writes_wake(e);
  return rc;
}

/* Returns true when the call has finished. A waiting caller enforces its own timeout. */
static bool sleep_once(struct engine *e, struct call *call) {
  int64_t left = -1;
  if (call->state == CALL_WAITING) {
    engine_lock(e);
    bool waits = call->state == CALL_WAITING;
    if (waits) left = call->deadline - engine_now(e);
    bool timed_out = waits && left <= 0;
    if (timed_out) list_remove(&executor_of(e)->waiters.claims, call);
    if (timed_out && e->clock) test_clock_claim_ended(e, call);
    engine_unlock(e);
    if (timed_out) return true;
  }
  uint32_t said = park_wait(&call->park, left < 0 ? -1 : left * 1000);
  return said == WAKE_LEAD ? lead(call->batch, call) : said == WAKE_DONE;
}

enum ff_rc executor_run(struct engine *e, struct call *call, struct ff_error *error) {
  enum ff_rc rc = enqueue(e, call, error);
  if (rc != FF_OK) return rc;
  struct batch *b = NULL;
  if (leaders_lead(e)) leaders_wake(e);
  else b = slot_take(e);
  bool done = b && lead(b, call);
  while (!done) done = sleep_once(e, call);
  rc = call->rc;
  gate_leave(e); /* the last access, because the engine may now be freed */
  return rc;
}

enum ff_rc executor_run_internal(struct engine *e, struct call *call, struct ff_error *error) {
  call->blocking = true;
  call->internal = true;
  if (!e->options.manual) return executor_run(e, call, error);
  struct batch *b = &executor_of(e)->slots.batches[0];
  enum ff_rc rc = executor_submit(e, call, error);
  if (rc != FF_OK) return rc;
  while (call->state != CALL_DONE && batch_begin(b)) {
    batch_end(b);
    batch_announce(b);
  }
  gate_leave(e);
  return FF_OK;
}

/* A job is queued as an ordinary call, whose only request is already marked as done. */
void executor_run_job(struct engine *e, session_job_fn *job, void *user) {
  struct call call = {.op = OP_run_scanner, .alone = true, .job = job, .user = user};
  call.requests = &call.one;
  call.request_count = 1;
  call.one = (struct request){.op = OP_run_scanner, .refused = true, .done = true};
  arena_init(&call.arena);
  enum ff_rc rc = internal_run(e, &call, NULL);
  INVARIANT(rc == FF_OK); /* internal calls are never rejected */
  arena_fini(&call.arena);
}
