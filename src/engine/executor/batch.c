/*
 * One batch: what waits is loaded, run and applied in one store transaction, and answered.
 *
 * Replies leave only after apply returned. Never holds a lock during a store call, never retries
 * without a bound. Who leads batches is told in slots.h.
 */
#include "engine/common/clock.h"
#include "engine/executor/count.h"
#include "engine/executor/claim_deferral.h"
#include "engine/executor/claim_history.h"
#include "engine/executor/event_loop.h"
#include "engine/executor/process_drains.h"
#include "engine/executor/purpose.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/executor/stats.h"
#include "engine/executor/test_clock.h"
#include "engine/executor/warm_up.h"
#include "engine/unreadable.h"
#include "op/claim/names.h"
#include "op/create/create.h"
#include "store/calls.h"

#include <sched.h>
#include <stdlib.h>

#define TRIES_MAX 3
#define RACE 32 /* what a lost race counts; one that was lost before anything was written counts 1 */
#define WALKS_MAX 64 /* commits that a claim spends on blocking work before it answers none */
#define ROUNDS_MAX 64 /* a claim takes one for each level of queues, several times over */
#define LATE_ROUND 8 /* from here on operations leave for later what they may */
#define LAST_ROUNDS 40 /* and from here on they end with what they have */

/* Below this many requests a batch is not divided: its commit costs more than it gains. */
#define SHARE_MIN 8
/* Above this many the commit is a small part of the batch. */
#define SHARE_MAX 256
#define GATHER_YIELDS 64

/* ---- filling ---- */

/* How many requests to take. With one writer all that wait: running a part of them while another
 * part commits gains less than the further commits cost. Else three quarters of those at work, so that
 * the next writer has some while their batch is on its way.
 */
static uint32_t share(const struct engine *e) {
  struct executor *executor = executor_of(e);
  uint32_t limit = e->options.open.batch_limit;
  uint32_t all = executor->queue.requests + executor->queue.running_requests;
  if (e->options.manual || all > SHARE_MAX || e->store->traits.writers == 1) return limit;
  if (executor->slots.exclusive) return limit;
  uint32_t most = all - all / 4;
  if (most < SHARE_MIN) most = SHARE_MIN;
  return most < limit ? most : limit;
}

/* After an answer to many the next batch would hold only the first of those woken: give the others
 * a moment to come back. */
static void gather(const struct batch *b, uint32_t wanted) {
  const struct engine *e = b->engine;
  if (b->last_size < SHARE_MIN / 2 || e->options.manual) return;
  if (wanted > b->last_size) wanted = b->last_size;
  for (uint32_t i = 0, before = 0; i < GATHER_YIELDS; i++) {
    uint32_t count = executor_of(e)->queue.requests;
    if (count >= wanted - wanted / 8 || (i > 3 && count == before)) return;
    before = count;
    sched_yield();
  }
}

static bool may_linger(const struct engine *e) {
  return e->store->traits.remote && !e->options.manual;
}

static uint32_t take_calls(struct batch *b) {
  struct request_queue *q = &executor_of(b->engine)->queue;
  if (may_linger(b->engine) && !b->calls.count) {
    if (slot_defers(b)) return 0;
    linger_wait(&executor_of(b->engine)->slots.linger, &q->requests);
  }
  uint32_t limit = share(b->engine);
  gather(b, limit);
  return queue_take(q, limit, &b->calls);
}

static void pend(struct batch *b, struct call *call) {
  for (uint32_t i = 0; i < call->request_count; i++) {
    struct request *r = &call->requests[i];
    if (r->done) continue;
    r->result = arena_alloc(&b->arena, op_infos[r->op].result_size);
    r->wrote = false;
    claim_deferral_declare(b, r);
    b->pending[b->pending_count] = r;
    b->pending_calls[b->pending_count++] = call;
  }
}

void batch_add(struct batch *b, struct call *claim) {
  list_push(&b->calls, claim);
  executor_of(b->engine)->queue.active_calls++;
  pend(b, claim);
}

/* What the first creation makes goes to a claim that waits for it, in the same commit. Where loading is a
 * round trip, what that claim reads comes with the first load. */
static void foresee_claim(struct batch *b) {
  struct engine *e = b->engine;
  if (!e->store->traits.shared || !executor_of(e)->waiters.claims.count) return;
  uint32_t i = 0;
  while (i < b->pending_count && b->pending[i]->op != OP_submit &&
         b->pending[i]->op != OP_create_execution)
    i++;
  if (i == b->pending_count) return;
  const struct request *r = b->pending[i];
  struct execution run = {.lane_id = op_create_lane(r->op, r->args)};
  const struct ff_submit_args *submit = r->op == OP_submit ? r->args : NULL;
  if (submit) run.execution_kind = submit->execution_kind;
  if (submit && !submit->lane_id.len && run.execution_kind.len) run.kind_offer = FF_kind_offer_kept;
  struct claim_names names;
  const struct acquire_args *claim = claims_peek(e, &run, &b->arena, &names);
  if (claim) overlay_declare(b->overlay, op_infos[OP_acquire].code, claim, &names);
}

/* ---- running ---- */

static void start_lease_grace(struct engine *e) {
  int64_t boot_ms = store_boot_ms(e->store);
  store_time_held_up(&e->store->time, boot_ms - TIME_OUTAGE_MAX_MS, boot_ms);
}

/* A lost connection is excluded, because store_time_read measures that outage. */
static void note_rejected_renewal(struct engine *e, enum op_id op, enum ff_code code) {
  if (!op_renews_handle(op) && op != OP_renew_lease) return;
  if (code == FF_CODE_store_full || store_is_sqlite_file(e->store)) start_lease_grace(e);
}

/* No worker can renew at any engine while the database rejects all writes, so that counts as an outage of unknown
 * duration. A full SQLite or Valkey store rejects new work first, and its leases must still expire. */
static void note_write_outage(struct engine *e, const struct ff_error *error) {
  bool is_full = error->code == FF_CODE_store_full &&
                 store_classify(e->store, error) == STORE_FAILURE_REJECTED;
  if (e->is_remote && (is_full || error->code == FF_CODE_store_read_only)) start_lease_grace(e);
}

static void fail_pending(struct batch *b, const struct ff_error *error) {
  note_write_outage(b->engine, error);
  for (uint32_t i = 0; i < b->pending_count; i++) {
    struct request *r = b->pending[i];
    r->rc = error->rc;
    r->error = *error;
    r->done = true;
  }
  b->pending_count = 0;
}

/* Its answer stands whatever becomes of this batch. */
static bool stands(const struct request *r) { return r->refused || r->settled; }

/* A row that cannot be read, or not be written, must not fail those who have nothing to do with it: nothing of
 * this batch is applied, everybody runs again, each in a batch of its own. */
static void run_apart(struct batch *b) {
  struct engine *e = b->engine;
  for (struct call *c = b->calls.first; c; c = c->next) {
    c->alone = true;
    for (uint32_t i = 0; i < c->request_count; i++) c->requests[i].done = stands(&c->requests[i]);
  }
  b->pending_count = 0;
  effects_clear(&b->effects);
  b->overlay = overlay_new(&b->arena, &e->config);
}

/* The earlier request of the call that has failed and without which this one must not happen. An
 * unknown commit may leave a registration failed while its create, which wrote nothing, runs again.
 */
static const struct request *broken_link(const struct call *call, const struct request *r) {
  const struct request *before = call->chained && r > call->requests ? r - 1 : r->needs;
  return before && before->done && before->rc != FF_OK ? before : NULL;
}

static void learn_about_isolation(struct batch *b, struct call *call,
                                  const struct acquire_result *r) {
  int64_t soon = engine_now(b->engine) + DRAIN_CLAIM_WAIT_MS;
  /* A worker that only yields to a sibling doesn't prolong the drain, whose queue may be paused. */
  if (r->is_draining || call->acquire.drain)
    drains_update(b->engine, &call->acquire, r->is_draining && r->awaits_idle_worker);
  /* The claim may have been woken for a run that another worker must now get. */
  b->effects.retry_all |= r->is_draining && !call->is_draining && call->look_id;
  call->is_draining = r->is_draining;
  if ((r->awaits_idle_worker || r->is_draining) && !call->blocking && call->deadline > soon)
    call->deadline = soon;
}

/* A worker may have been woken for a task that it hasn't registered, or for a run that needs another definition.
 * Another waiting claim must then get the run. */
static void learn_from_claim(struct batch *b, struct call *call, const struct acquire_result *r) {
  effects_add_declined(b, call, r->declined);
  if (r->awaits_idle_worker || call->acquire.drain || call->is_draining)
    learn_about_isolation(b, call, r);
  if (r->runs.count && r->runs.items[0].alone_ms)
    drains_watch_process(b->engine, call->acquire.worker_instance_id,
                         (int64_t)r->runs.items[0].alone_ms);
  if (!r->notes) return;
  claim_history_save(executor_of(b->engine)->claim_history, r->notes);
  b->effects.retry_all |= call->may_decline && text_present(r->only_tasks);
  call->may_decline = false;
  if (!text_present(r->only_tasks)) call->only_tasks = r->only_tasks;
  else if (!text_present(call->only_tasks) || !text_equal(call->only_tasks, r->only_tasks))
    call->only_tasks = arena_text(&call->arena, r->only_tasks);
}

/* Assumes that the next request writes as many rows as the average of the earlier ones. */
static bool would_overfill(struct commit_cost planned, uint32_t requests) {
  planned.rows += planned.rows / requests;
  return commit_is_full(planned);
}

/* Whether the request is left for a later commit. The first request of a call always runs. */
static bool is_cut_off(const struct batch *b, struct call *call, const struct request *r) {
  if (!call->is_divisible) return false;
  uint32_t position = (uint32_t)(r - call->requests);
  while (position && position < call->request_count && would_overfill(b->planned, position)) {
    struct request *later = &call->requests[--call->request_count];
    later->done = stands(later);
    later->audit = NULL;
  }
  return position >= call->request_count;
}

static void run_request(struct batch *b, struct call *call, struct request *r, int round) {
  struct engine *e = b->engine;
  const struct op_info *info = &op_infos[r->op];
  const struct request *broken = broken_link(call, r);
  if (broken) {
    r->rc = broken->rc;
    r->error = broken->error;
    r->done = true;
    return;
  }
  if (r->op == OP_acquire) call->acquire.drain = (uint8_t)drains_apply_to(e, &call->acquire);
  struct commit_cost cost = {0};
  struct overlay_run run = {.code = info->code,
                            .args = r->args,
                            .prep = r->prep,
                            .result = r->result,
                            .caller = r->caller,
                            .op = r->op,
                            .seed = r->seed,
                            .sequence = r->sequence,
                            .company = b->pending_count,
                            .dry = call->missed,
                            .audit = r->audit,
                            .cost = call->is_divisible ? &cost : NULL,
                            .contended = r->tries > 0 || round >= LATE_ROUND,
                            .hurried = round >= LAST_ROUNDS,
                            .read_only = info->how == OP_HOW_READER};
  r->rc = overlay_run(b->overlay, &run, info->result_size, &r->wrote, &r->error);
  commit_cost_add(&b->planned, cost);
  if (r->rc == FF_MISS) {
    call->missed = true;
    e->counts->reruns++;
    return;
  }
  commit_cost_add(&b->spent, cost);
  r->done = b->progress = true;
  e->counts->operations++;
  if (r->op == OP_acquire && r->rc == FF_OK) learn_from_claim(b, call, r->result);
  if ((r->op == OP_set_lane_state || r->op == OP_set_task_state) && r->wrote)
    b->effects.retry_all = true;
  if (r->op == OP_accept_permits && r->wrote) b->effects.has_grant = true;
  if (r->op == OP_register_worker && r->wrote) b->effects.registered = true;
  if (r->op == OP_copy_definitions && r->wrote) b->effects.retry_all = b->effects.registered = true;
  if (r->op == OP_store_tasks && r->wrote) b->effects.retry_all = true;
}

/* One pass over what is pending. A claim that joins during the pass is appended and run in the same
 * pass. Requests behind one that missed only ask for what they need: they take effect in their
 * order, and the rounds do not grow with their number. */
static void run_pass(struct batch *b, int round) {
  b->planned = b->spent;
  for (uint32_t i = 0; i < b->pending_count; i++) {
    if (is_cut_off(b, b->pending_calls[i], b->pending[i])) b->pending[i] = NULL;
    else run_request(b, b->pending_calls[i], b->pending[i], round);
  }
  uint32_t kept = 0;
  for (uint32_t i = 0; i < b->pending_count; i++) {
    b->pending_calls[i]->missed = false;
    if (!b->pending[i] || b->pending[i]->done) continue;
    b->pending[kept] = b->pending[i];
    b->pending_calls[kept++] = b->pending_calls[i];
  }
  b->pending_count = kept;
}

static void run_rounds(struct batch *b) {
  struct engine *e = b->engine;
  struct ff_error error;
  for (int round = 0; b->pending_count; round++) {
    if (round == ROUNDS_MAX && b->progress) {
      b->pending_count = 0; /* what the others did made them need more: they run in a batch to come */
      return;
    }
    if (round == ROUNDS_MAX) {
      (void)error_set(&error, FF_CODE_resource_exhausted,
                      "the operation needed more than %d round trips to the store", ROUNDS_MAX);
      fail_pending(b, &error);
      return;
    }
    e->counts->rounds++;
    int64_t began_us = b->defers_claims ? clock_monotonic_us() : 0;
    if (overlay_fetch(e, b->writer, b->overlay, &b->arena, &error) != FF_OK) {
      if (error.code == FF_CODE_corruption && b->calls.count > 1)
        run_apart(b);
      else
        fail_pending(b, &error);
      return;
    }
    if (b->defers_claims) claim_deferral_end(b, clock_monotonic_us() - began_us);
    run_pass(b, round);
    unreadable_report(e, b->overlay);
  }
}

/* An operation needs it now. What fails is asked for again by the next round, which tells why. */
static bool load_one(void *user, struct record_get *get, struct record_scan *scan) {
  struct batch *b = user;
  int64_t ignored;
  return store_fetch(b->writer, &b->arena, get, get != NULL, scan, scan != NULL, &ignored, NULL) ==
         FF_OK;
}

/* Other slots keep refilling the cache with a busy run, so a retry that trusted the cache could lose every attempt. */
static bool retries_after_conflict(const struct batch *b) {
  for (uint32_t i = 0; i < b->pending_count; i++)
    if (b->pending[i]->tries >= RACE) return true;
  return false;
}

bool batch_begin(struct batch *b) {
  struct engine *e = b->engine;
  INVARIANT(!b->loaded);
  effects_clear(&b->effects);
  uint32_t requests = take_calls(b);
  if (requests == 0) return false;
  b->last_size = requests;
  arena_reset(&b->arena);
  e->counts->batches++;
  b->overlay = overlay_new(&b->arena, &e->config);
  if (e->store->traits.merges) overlay_enable_merges(b->overlay, &executor_of(e)->slots.contention);
  effects_follow(b);
  b->source = (struct overlay_source){b, load_one};
  if (e->store->traits.near) overlay_load_from(b->overlay, &b->source);
  b->progress = false;
  b->spent = (struct commit_cost){0};
  b->pending_count = 0;
  /* Every waiting claim may join, each with one request. */
  uint32_t room = requests + executor_of(e)->waiters.claims.count;
  b->pending_room = room;
  b->pending = arena_alloc(&b->arena, room * sizeof *b->pending);
  b->pending_calls = arena_alloc(&b->arena, room * sizeof *b->pending_calls);
  claim_deferral_begin(b);
  for (struct call *c = b->calls.first; c; c = c->next) pend(b, c);
  store_set_contended(b->writer, retries_after_conflict(b));
  if (b->calls.first->job) b->calls.first->job(b->writer, b->calls.first->user);
  if (!b->defers_claims) foresee_claim(b);
  run_rounds(b);
  b->loaded = true;
  return true;
}

/* ---- applying ---- */

/* What the batch changes; false: nothing. With a seed the ids come again in another run on the same store. */
static bool group_make(struct batch *b, struct store_group *out) {
  *out = (struct store_group){.outcome = STORE_APPLIED};
  return overlay_collect(b->overlay, b->engine->options.open.seed != 0, &out->changes);
}

/* Runs again (at most three tries) or ends with `error`. */
static void retry_request(struct engine *e, struct request *r, const struct ff_error *error,
                          bool outrun) {
  r->done = false;
  r->tries += outrun ? 1 : RACE;
  if (!error && r->tries < TRIES_MAX * RACE) {
    e->counts->conflicts++;
    metric_add(METRIC_store_conflicts, 0, 0, 1);
    return;
  }
  r->done = true;
  if (error)
    r->error = *error;
  else if (r->met_outage) /* not contention, and clients must see that a retry can succeed */
    (void)error_set(&r->error, FF_CODE_transport,
                    "the connection to the store failed during the call; retry it");
  else
    (void)error_set(&r->error, FF_CODE_retry_exhausted,
                    "the call conflicted with concurrent writes too many times; retry it");
  r->rc = r->error.rc;
}

/* What a batch answered rests on everything in it: unless it took effect, those that only read it run again, too. */
static void settle(struct batch *b, enum store_outcome outcome) {
  struct engine *e = b->engine;
  struct ff_error unknown;
  bool is_unknown = outcome == STORE_UNKNOWN;
  if (outcome == STORE_APPLIED) return;
  (void)error_set(&unknown, FF_CODE_transport,
                  "the outcome of the commit is unknown; retry the call");
  if (is_unknown) {
    e->counts->unknowns++;
    metric_add_to(METRIC_store_errors, ff_text(ff_code_name(unknown.code)), 0, 1);
  }
  for (struct call *c = b->calls.first; c; c = c->next)
    for (uint32_t i = 0; i < c->request_count; i++) {
      struct request *r = &c->requests[i];
      bool told = is_unknown && (r->wrote || !b->effects.wrote);
      r->met_outage |= is_unknown;
      if (!stands(r)) retry_request(e, r, told ? &unknown : NULL, outcome == STORE_OUTRUN);
    }
}

/* A batch loses a race as a whole. Its last tries each call has by itself: a completion must not fail because claims
 * beside it lose theirs. Every engine adds statistics to the same rows, so that call is separated at once. */
static void part_losers(struct batch *b) {
  for (struct call *c = b->calls.first; c; c = c->next)
    for (uint32_t i = 0; i < c->request_count; i++)
      c->alone |= c->requests[i].tries >= (TRIES_MAX - 1) * RACE ||
                  c->requests[i].op == OP_add_stats;
}

/* Whether a claim got nothing and may have stopped short of work that could run. What a grant's walk writes without
 * granting is blocks. */
static bool stopped_short(const struct request *r) {
  if (!r->done || r->rc != FF_OK || !r->wrote) return false;
  const struct acquire_result *found = r->result;
  const struct ff_claim_for_worker_result *granted = r->result;
  if (r->op == OP_acquire) return found->more && !found->tasks.count;
  return r->op == OP_claim_for_worker && granted->outcome == FF_outcome_no_work;
}

/* A transaction blocks only so many; the claim goes on behind them in the next one (S-46). */
static void walk_on(struct batch *b) {
  for (struct call *c = b->calls.first; c; c = c->next) {
    struct request *r = c->request_count ? &c->requests[c->request_count - 1] : NULL;
    if (!r || !stopped_short(r) || r->walks == WALKS_MAX) continue;
    r->walks++;
    r->tries = 0;
    r->met_outage = false;
    r->done = false;
  }
}

/* Nothing was applied: who wrote is told so, who read what they had staged runs again, and is told when that does not
 * help. */
static void fail_written(struct batch *b, const struct ff_error *error) {
  note_write_outage(b->engine, error);
  if (b->calls.count > 1 && store_classify(b->engine->store, error) == STORE_FAILURE_BAD_WRITE) {
    run_apart(b);
    return;
  }
  for (struct call *c = b->calls.first; c; c = c->next)
    for (uint32_t i = 0; i < c->request_count; i++) {
      struct request *r = &c->requests[i];
      r->met_outage |= error->rc == FF_TRANSPORT;
      if (r->wrote) note_rejected_renewal(b->engine, r->op, error->code);
      if (!stands(r))
        retry_request(b->engine, r,
                      r->wrote || r->tries + RACE >= TRIES_MAX * RACE ? error : NULL, false);
    }
}

/* After a failed commit, the requests that wrote fail and the others run again. A command must not overtake an earlier
 * one in this way. The whole call fails, and the worker sends its commands again in order. */
static void fail_later_commands(struct batch *b) {
  for (struct call *c = b->calls.first; c; c = c->next) {
    const struct request *failed = NULL;
    for (uint32_t i = 0; c->op == OP_worker_commands && i < c->request_count; i++) {
      struct request *r = &c->requests[i];
      if (!failed && r->done && !stands(r)) failed = r;
      if (!failed || r->done) continue;
      r->rc = failed->rc;
      r->error = failed->error;
      r->done = true;
    }
  }
}

static bool call_done(const struct call *c) {
  for (uint32_t i = 0; i < c->request_count; i++)
    if (!c->requests[i].done) return false;
  return true;
}

/* The batch's arena is not reset as long as calls hold it. */
static void keep_arena(struct batch *b, struct call *c) {
  if (!b->kept) {
    b->kept = heap_zalloc(sizeof *b->kept);
    b->kept->arena = b->arena;
    arena_init(&b->arena);
  }
  b->kept->users++;
  struct kept_link *link = ARENA_NEW(&c->arena, struct kept_link);
  *link = (struct kept_link){c->kept, b->kept};
  c->kept = link;
}

void call_drop_kept(struct call *c) {
  for (; c->kept; c->kept = c->kept->next) {
    struct kept_arena *kept = c->kept->kept;
    if (--kept->users) continue;
    arena_fini(&kept->arena);
    free(kept);
  }
}

/* Whether some requests of a call that runs again have their answers in the batch's arena. */
static bool settle_part(struct call *c) {
  bool any = false;
  for (uint32_t i = 0; i < c->request_count; i++) {
    struct request *r = &c->requests[i];
    any |= r->done && !stands(r) && r->rc == FF_OK;
    r->settled = r->done;
  }
  return any;
}

/* Lets a concluded call go: back into the queue, among those who wait, or answered. A sleeping
 * caller's memory is its own again once it is woken; the leader's own call needs no waking. Lock
 * held. */
static void release(struct batch *b, struct call *c, struct call_list *for_loops) {
  struct engine *e = b->engine;
  if (!call_done(c)) {
    if (settle_part(c)) keep_arena(b, c);
    queue_push(&executor_of(e)->queue, c);
    return;
  }
  call_drop_kept(c);
  if (c->polled && !c->waits) claims_poll_next(e, c);
  if (c->waits && !e->gate.closing) {
    claims_add(e, c);
    if (c->blocking && c != b->own) park_wake(&c->park, WAKE_WAITING);
    if (effects_missed_by(b, c)) claim_retry(e, c);
  } else if (c->is_from_loop) {
    list_push(for_loops, c);
  } else if (!c->blocking) {
    call_answered(e, c);
  } else {
    if (e->clock) test_clock_claim_ended(e, c);
    c->state = CALL_DONE;
    if (c == b->own) {
      b->own_answered = true;
      return;
    }
    c->next = b->answered;
    b->answered = c;
  }
}

static void reply(struct batch *b, struct call_list *for_loops) {
  struct engine *e = b->engine;
  b->kept = NULL;
  int64_t now_us = clock_monotonic_us();
  for (struct call *c = b->calls.first; c; c = c->next) {
    if (!call_done(c)) continue;
    call_conclude(e, c, &b->arena);
    count_call(c, now_us);
    if (e->clock) test_clock_note_call(e, c);
  }
  engine_lock(e);
  for (struct call *c = b->calls.first, *next; c; c = next) {
    next = c->next;
    list_remove(&b->calls, c);
    release(b, c, for_loops);
  }
  effects_on_claims(b);
  engine_unlock(e);
}

/* One other caller sleeps until the outcome is there, mostly for the work that this batch makes: it is awake by
 * then. Where more goes on its processor has better to do. */
static void sent(void *user) {
  const struct batch *b = user;
  struct call *last = b->calls.last;
  if (b->calls.count == 2 && last->blocking && last != b->own) park_wake_early(&last->park);
}

static bool is_empty_claim(const struct call *c) {
  const struct request *r = c->requests;
  if (c->request_count != 1 || r->op != OP_acquire || !r->done || r->rc != FF_OK) return false;
  const struct acquire_result *found = r->result;
  return !found->tasks.count;
}

/* Whether a result may confirm an earlier write, which must then have reached the replicas. */
static bool may_confirm_write(const struct batch *b) {
  for (const struct call *c = b->calls.first; c; c = c->next)
    if (c->acknowledges || (!c->internal && !is_empty_claim(c))) return true;
  return false;
}

void batch_end(struct batch *b) {
  struct engine *e = b->engine;
  struct ff_error error;
  struct store_group group;
  bool wrote = group_make(b, &group);
  /* Answers that write nothing may rest on guesses (store.h, STORE_RECALLER). */
  bool sends = wrote || e->store->traits.recalls;
  group.acknowledges = !wrote && may_confirm_write(b);
  group.purpose = purpose_of_calls(&b->calls);
  group.sent = sent;
  group.sent_user = b;
  b->effects.wrote = wrote;
  int64_t sent_us = e->is_remote ? clock_monotonic_us() : 0;
  int64_t began_us = wrote && may_linger(e) ? clock_monotonic_us() : 0;
  enum ff_rc rc =
      executor_of(e)->owner
          ? executor_of(e)->owner->apply(executor_of(e)->shard, b->writer, &group, sends, &error)
          : store_apply(b->writer, &group, sends, &error);
  if (began_us && rc == FF_OK && group.outcome == STORE_APPLIED) {
    slot_note_commit(b, group.exclusive);
    linger_note_commit(&executor_of(e)->slots.linger, began_us, clock_monotonic_us(),
                       b->calls.count, executor_of(e)->queue.requests);
  }
  if (rc != FF_OK) {
    effects_clear(&b->effects);
    if (sends) fail_written(b, &error);
    if (sends) fail_later_commands(b);
  } else {
    settle(b, group.outcome);
    if (group.limit_due) b->effects.next_due_at = group.changes.merged_at;
    b->effects.wrote &= group.outcome == STORE_APPLIED;
    if (group.outcome == STORE_APPLIED) walk_on(b);
    else part_losers(b);
    if (group.outcome != STORE_APPLIED) fail_later_commands(b);
  }
  if ((rc == FF_OK || !sends) && group.outcome == STORE_APPLIED) {
    count_batch(b->overlay);
    stats_collect(e, b->overlay);
  }
  bool may_have_changed =
      wrote && rc == FF_OK && (group.outcome == STORE_APPLIED || group.outcome == STORE_UNKNOWN);
  if (executor_of(e)->owner)
    executor_of(e)->owner->after_batch(executor_of(e)->shard,
                                       may_have_changed ? &group.changes : NULL, &b->effects);
  effects_on_watches(e, &group, rc == FF_OK && group.outcome == STORE_APPLIED ? sent_us : 0);
  uint32_t calls = b->calls.count;
  struct call_list for_loops = {.first = NULL};
  reply(b, &for_loops);
  /* A test clock may move as soon as no call is active, so it must know the new due times by then. */
  if (e->clock) effects_publish(e, &b->effects);
  queue_batch_over(&executor_of(e)->queue, calls, b->last_size);
  b->loaded = false;
  for (struct call *c = for_loops.first, *next; c; c = next) {
    next = c->next;
    event_loop_deliver(e, c);
  }
  if (engine_is_cold(e)) warm_up_after_batch(b);
}
