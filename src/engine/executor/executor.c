/*
 * Runs calls: whoever calls leads batches until it is answered, or sleeps until a leader has answered it.
 *
 * slots.h says who leads when. Nobody holds a lock during a batch. A leader passes its slot on before it wakes those it
 * has answered, so that the next batch begins meanwhile.
 */
#include "engine/executor/event_loop.h"
#include "engine/impl.h"

/* ---- waking ---- */

/* One system call for each wake group. */
static void wake_answered(struct call *chain) {
  struct wake_group *group = NULL;
  uint32_t bits = 0;
  for (struct call *next; chain; chain = next) {
    next = chain->next;
    uint32_t its_bits = chain->park.bits; /* it may be gone once it is told */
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

/* Leads until `own` is answered, waits or is in another's batch; the service thread (own NULL) for
 * one batch, because callbacks and due work wait for it meanwhile. True when this leader answered
 * `own`; an answer by anybody else comes with a wake-up, which must be awaited. */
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

/* Behind a batch that only asynchronous calls were in, the slot is given up: more come in the meantime, 32 a batch
 * instead of 28. */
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
  if (!e->queue.requests) return;
  struct batch *b = slot_take(e);
  if (b) (void)lead(b, NULL);
}

/* ---- calling ---- */

/* The engine's own work comes in batches of bounded size and must not starve behind callers. */
static enum ff_rc enqueue(struct engine *e, struct call *call, struct ff_error *error) {
  uint32_t limit = call->internal ? UINT32_MAX : e->options.open.inbox_limit, waiting;
  if (call->internal) e->gate.calls++; /* also while it closes */
  else TRY(gate_enter(e, error));
  /* Who waits for the same batch to begin is mostly answered by the same, and a batch answers neighbours. */
  call->park.group = &e->queue.groups[e->counts.batches % WAKE_GROUPS];
  call->park.bits = 1u << call->requests[0].sequence / 2 % 32;
  count_begin(call);
  if (queue_offer(&e->queue, call, limit, &waiting)) return FF_OK;
  gate_leave(e);
  (void)error_set(error, FF_CODE_resource_exhausted,
                  "too many pending operations (%u); retry with backoff", waiting);
  error_context(error, "pool", "inbox");
  error_context(error, "max", "%u", limit);
  return FF_RESOURCE_EXHAUSTED;
}

enum ff_rc executor_submit(struct engine *e, struct call *call, struct ff_error *error) {
  enum ff_rc rc = enqueue(e, call, error);
  if (rc == FF_OK && !e->options.manual && e->slots.free && !event_loop_defers_write(e))
    writes_wake(e);
  return rc;
}

/* True when the call is over. One that waits watches its own clock. */
static bool sleep_once(struct engine *e, struct call *call) {
  int64_t left = -1;
  if (call->state == CALL_WAITING) {
    pthread_mutex_lock(&e->lock);
    bool waits = call->state == CALL_WAITING;
    if (waits) left = call->deadline - engine_now(e);
    bool timed_out = waits && left <= 0;
    if (timed_out) list_remove(&e->waiters.claims, call);
    if (timed_out && e->clock) test_clock_claim_ended(e, call);
    pthread_mutex_unlock(&e->lock);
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
  gate_leave(e); /* the last touch: the engine may be gone now */
  return rc;
}

enum ff_rc executor_run_internal(struct engine *e, struct call *call, struct ff_error *error) {
  call->blocking = true;
  call->internal = true;
  if (!e->options.manual) return executor_run(e, call, error);
  struct batch *b = &e->slots.batches[0];
  enum ff_rc rc = executor_submit(e, call, error);
  if (rc != FF_OK) return rc;
  while (call->state != CALL_DONE && batch_begin(b)) {
    batch_end(b);
    batch_announce(b);
  }
  gate_leave(e);
  return FF_OK;
}

/* A call like others, whose one request is over from the start. */
void executor_run_job(struct engine *e, session_job_fn *job, void *user) {
  struct call call = {.op = OP_run_scanner, .alone = true, .job = job, .user = user};
  call.requests = &call.one;
  call.request_count = 1;
  call.one = (struct request){.op = OP_run_scanner, .refused = true, .done = true};
  arena_init(&call.arena);
  enum ff_rc rc = internal_run(e, &call, NULL);
  INVARIANT(rc == FF_OK); /* nobody refuses it */
  arena_fini(&call.arena);
}
