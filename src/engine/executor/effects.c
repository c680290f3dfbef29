/*
 * Collects the changes of a batch and notifies the affected calls and threads (effects.h). Never holds a lock during a
 * store call.
 */
#include "engine/executor/effects.h"

#include "engine/common/clock.h"
#include "engine/executor/entry.h"
#include "engine/executor/state.h"
#include "engine/executor/test_clock.h"
#include "op/create/order.h"
#include "op/query/feed.h"
#include "op/task/hold.h"
#include "store/calls.h"

/* ---- while the batch runs ---- */

static void left(void *user) { ((struct batch *)user)->effects.left_work = true; }

static void owes(void *user, int64_t at) {
  struct batch *b = user;
  if (at < b->effects.next_cancel_at) b->effects.next_cancel_at = at;
}

static void schedules(void *user, int64_t at) {
  struct batch *b = user;
  if (at && at < b->effects.next_schedule_at) b->effects.next_schedule_at = at;
}

static void events_due(void *user, int64_t at) {
  struct batch *b = user;
  if (at && at < b->effects.next_event_at) b->effects.next_event_at = at;
}

static void falls_due(void *user, int64_t at) {
  struct batch *b = user;
  if (at && at < b->effects.next_due_at) b->effects.next_due_at = at;
}

static void add_work(struct batch *b, struct ready_work **list, const struct execution *x) {
  struct ready_work *work = ARENA_NEW(&b->arena, struct ready_work);
  *work = (struct ready_work){*list, x};
  *list = work;
}

static void add_declined(struct batch *b, const struct declined_run *runs, uint64_t digest) {
  struct declined_work *work = ARENA_NEW(&b->arena, struct declined_work);
  *work = (struct declined_work){b->effects.declined, NULL, digest};
  for (; runs; runs = runs->next) add_work(b, &work->runs, runs->execution);
  b->effects.declined = work;
}

/* A claim that follows a decline wakes no others, or two versions would keep waking each other. */
void effects_add_declined(struct batch *b, struct call *claim, const struct declined_run *runs) {
  claim->declined_digest = 0;
  for (const struct declined_run *run = runs; run; run = run->next)
    claim->declined_digest += hash_fnv1a64(&run->execution->id, sizeof run->execution->id);
  if (runs && !claim->follows_decline) add_declined(b, runs, claim->declined_digest);
  claim->follows_decline = false;
}

/* Lets a suitable waiting claim take the run in this commit. `more` means that there may be runs
 * for other claims too. */
static void offer(struct batch *b, const struct execution *work, bool more) {
  struct engine *e = b->engine;
  bool waits = executor_of(e)->waiters.claims.count > 0, room = b->pending_count < b->pending_room;
  room &= !b->calls.first->alone; /* or a rejected write would split the batch again and again */
  if (waits && hold_needs_definition(work)) { /* only the store knows which worker may take it */
    add_declined(b, &(struct declined_run){NULL, work}, 0);
    waits = false;
  }
  if (waits && !room)
    b->effects.retry_all = true; /* more claims are waiting than when the batch began */
  struct call *claim = waits && room ? claims_take_for(e, work) : NULL;
  if (claim) {
    claim->polled = more;
    batch_add(b, claim);
    /* If the claim can skip the run without waking others, a claim that is about to wait must learn of the run. */
    if (!text_present(claim->only_tasks) || !work->task_lane.len) return;
  }
  add_work(b, &b->effects.ready, work);
}

static void note_created(struct engine *e, const struct execution *x) {
  int64_t position = order_position(x->created_at, x->partition),
          newest = executor_of(e)->newest_run;
  while (newest < position &&
         !atomic_compare_exchange_weak(&executor_of(e)->newest_run, &newest, position)) {
  }
}

static void changed(void *user, const struct execution *before, const struct execution *after) {
  struct batch *b = user;
  struct engine *e = b->engine;
  if (e->clock) test_clock_changed(e, before, after);
  if (!after) return;
  if (!before) note_created(e, after);
  int64_t purge_from = execution_only_awaits_expiry(after) ? e->due->purge_from : 0;
  int64_t due_at = after->next_due_at < purge_from ? purge_from : after->next_due_at;
  if (after->next_due_at && due_at < b->effects.next_run_due_at)
    b->effects.next_run_due_at = due_at;
  b->effects.blocked |= after->eligibility_state == FF_eligibility_state_blocked_by_route ||
                        !uuid_is_nil(after->blocked_on);
  if (!execution_is_ready(after)) return;
  bool was_offered = before && execution_is_ready(before) &&
                     text_equal(before->lane_id, after->lane_id) &&
                     text_equal(before->place, after->place);
  if (was_offered) return;
  offer(b, after, false);
}

/* A limit has regained capacity for runs that were already waiting. */
static void opened(void *user, const struct queue *q) {
  struct batch *b = user;
  struct execution *work = ARENA_NEW(&b->arena, struct execution);
  work->lane_id = q->lane_id;
  work->required_capabilities = q->required_capabilities;
  work->place = q->place;
  work->kind_offer = text_equal_c(q->lane_id, "default");
  offer(b, work, true);
}

void effects_clear(struct effects *x) {
  *x = (struct effects){.next_run_due_at = INT64_MAX,
                        .next_due_at = INT64_MAX,
                        .next_cancel_at = INT64_MAX,
                        .next_schedule_at = INT64_MAX,
                        .next_event_at = INT64_MAX,
                        .ready_before = x->ready_before};
}

void effects_follow(struct batch *b) {
  b->effects.ready_before = executor_of(b->engine)->waiters.ready_count;
  b->watch = (struct overlay_watch){.user = b,
                                    .changed = changed,
                                    .opened = opened,
                                    .left = left,
                                    .falls_due = falls_due,
                                    .owes = owes,
                                    .events = events_due,
                                    .schedules = schedules};
  overlay_watch(b->overlay, &b->watch);
}

/* ---- watches ---- */

static void take_watches(struct engine *e, const struct record_write *w, int64_t sent_us,
                         struct call_list *taken) {
  struct exec_id id;
  watches_take_for_message(e, w->record_kind, w->record, taken);
  if (!watched_id_of(w->record_kind, w->record, &id)) return;
  if (w->record_kind == RECORD_KIND_execution) {
    const struct execution *x = w->record;
    bool is_open = w->kind != RECORD_DELETE && x->lifecycle_phase != FF_lifecycle_phase_terminal;
    if (sent_us && !is_open && w->kind != RECORD_DELETE) watches_give_finished_run(e, x, sent_us);
    watches_take(e, id, is_open ? WATCH_PROGRESS : WATCH_STATE, taken);
    watches_take_for_run(e, w->record, taken);
  } else {
    watches_take(e, id, w->record_kind == RECORD_KIND_stream ? WATCH_STREAM : WATCH_STATE, taken);
  }
}

static bool wakes_feeds(const struct store_group *group) {
  for (uint32_t i = 0; i < group->changes.event_count; i++)
    if (feed_wakes(group->changes.events[i])) return true;
  return false;
}

/* Runs after the commit, not during the batch, because a watch that starts in between can't have seen the change. */
void effects_on_watches(struct engine *e, const struct store_group *group, int64_t sent_us) {
  struct call_list taken = {.first = NULL};
  if (!executor_of(e)->waiters.watch_count) return;
  engine_lock(e);
  if (sent_us) watches_give_writes(e, &group->changes);
  for (uint32_t i = 0; i < group->changes.write_count; i++)
    take_watches(e, &group->changes.writes[i], sent_us, &taken);
  if (wakes_feeds(group)) watches_take(e, (struct exec_id){0}, WATCH_EVENTS, &taken);
  engine_unlock(e);
  for (struct call *c = taken.first, *next; c; c = next) {
    next = c->next;
    if (c->blocking) park_wake(&c->park, WAKE_DONE);
    else call_defer(e, c);
  }
}

/* ---- claims ---- */

/* Whether the batch made a suitable run ready after this claim had run. */
static bool made_here(const struct batch *b, const struct call *claim) {
  for (const struct ready_work *r = b->effects.ready; r; r = r->next)
    if (claim_suits(claim, r->execution)) return true;
  return false;
}

static uint64_t lane_hash(struct ff_str lane) { return hash_fnv1a64(lane.ptr, lane.len); }

/* Whether another writer has made a run ready in one of the claim's lanes since the batch began.
 * The batch's reads may have missed that run. */
static bool made_elsewhere(const struct batch *b, const struct call *claim) {
  const struct waiters *w = &executor_of(b->engine)->waiters;
  const struct acquire_args *args = claim->requests[0].args;
  uint64_t before = b->effects.ready_before;
  if (w->ready_count - before > READY_LANES) return true;
  for (uint64_t n = before; n < w->ready_count; n++) {
    uint64_t lane = w->ready_lanes[n % READY_LANES];
    for (size_t i = 0; i < args->lane_ids.count; i++)
      if (lane_hash(args->lane_ids.items[i]) == lane) return true;
    if (args->kinds.count && lane_hash(TEXT_LIT("default")) == lane) return true;
  }
  return false;
}

/* Whether the claim stopped at its limit of runs to block, so that claimable runs may follow. */
static bool found_more(const struct call *claim) {
  const struct acquire_result *found = claim->requests[0].result;
  return found->more;
}

bool effects_missed_by(const struct batch *b, const struct call *claim) {
  return made_here(b, claim) || found_more(claim) || made_elsewhere(b, claim);
}

/* With several writers, claims may have started waiting during this batch. Other claims, which read
 * before this commit, may be about to wait. */
void effects_on_claims(struct batch *b) {
  struct engine *e = b->engine;
  struct waiters *w = &executor_of(e)->waiters;
  for (const struct ready_work *r = b->effects.ready; r && executor_of(e)->slots.count > 1;
       r = r->next) {
    struct call *c = claims_choose_for(e, r->execution);
    if (c) claim_retry(e, c);
    w->ready_lanes[w->ready_count % READY_LANES] = lane_hash(r->execution->lane_id);
    w->ready_count++;
  }
  for (const struct declined_work *work = b->effects.declined; work; work = work->next)
    claims_retry_for_declined(e, work);
  if (b->effects.retry_all) claims_retry_all(e);
  /* A claim that lost a run assumed that the winner took the slot, but this batch may have released another one. */
  else if (b->effects.wrote && overlay_lost_runs(b->overlay)) claims_poll(e);
}

/* ---- the service thread and other engines ---- */

void effects_publish(struct engine *e, const struct effects *x) {
  static const struct store_hint hint;
  if (x->left_work) atomic_store(&e->due->flow_work, true);
  scan_hint(e, x->left_work ? 0 : x->next_due_at);
  scan_runs_hint(e, x->next_run_due_at);
  cancels_hint(e, x->next_cancel_at);
  schedules_hint(e, x->next_schedule_at);
  scan_events_hint(e, x->next_event_at);
  if (x->registered) unblock_hint(e, store_now(e));
  else if (x->blocked) unblock_hint(e, store_now(e) + interval_ms(e, SCANNER_UNBLOCK));
  if (!x->wrote) return;
  if (!atomic_exchange(&e->due->housekeeping, true)) duties_wake(e);
  if (!x->notified) store_notify(e->store, e, &hint, 1);
}
