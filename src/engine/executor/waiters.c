/*
 * The calls that are blocked until a commit changes something (waiters.h). A claim waits for a run to become ready, and
 * a watch waits for a change to a run, flow, stream or the event log.
 *
 * Claims are in one list, ordered by how long they have waited. Watches are in a hash table, keyed by the ID that they
 * watch. Watches without a single ID use the nil ID. Asynchronous watches are also hashed by their `user`, so that
 * engine_end_wait can find them.
 *
 * Rules:
 * - engine.lock guards all lists, and a call in a list has the state CALL_WAITING.
 * - A watch is added before it reads the store, so it can't miss a commit. If an asynchronous watch is woken during its
 *   read, it stays in its list, and `was_woken` makes the reader repeat the read.
 * - A claim that only polled for others returns to its old position, so polling doesn't change the order.
 * - A blocking caller enforces its own timeout. waiters_expire handles only asynchronous calls.
 *
 * Costs: offering a run is linear in the number of waiting claims. A changed record visits only its own bucket and, if
 * it is a run, the nil ID's bucket. waiters_expire visits all claims, but only the buckets whose deadline has passed. A
 * poll retries one claim from each group of equivalent claims, and two more after each success.
 */
#include "engine/executor/waiters.h"

#include "base/debug_invariant.h"
#include "base/lines.h"
#include "engine/executor/effects.h"
#include "engine/executor/entry.h"
#include "engine/executor/run_watch.h"
#include "engine/executor/service_calls.h"
#include "engine/executor/state.h"
#include "engine/executor/test_clock.h"
#include "engine/executor/wait.h"
#include "op/claim/names.h"
#include "op/values/place.h"
#include "op/query/feed.h"

/* ---- claims ---- */

/* The list is sorted by look_id, which a claim gets when it joins the end. */
static void insert_claim(struct call_list *claims, struct call *call) {
  struct call *later = claims->first;
  if (!later || claims->last->look_id < call->look_id) {
    list_push(claims, call);
    return;
  }
  while (later->look_id < call->look_id) later = later->next;
  if (later == claims->first) {
    list_push_first(claims, call);
    return;
  }
  call->previous = later->previous;
  call->next = later;
  later->previous->next = call;
  later->previous = call;
  claims->count++;
}

void claims_add(struct engine *e, struct call *call) {
  for (uint32_t i = 0; i < call->request_count; i++) {
    struct request *r = &call->requests[i];
    r->done = r->refused;
    r->settled = false;
    r->tries = 0;
    r->met_outage = false;
  }
  call->state = CALL_WAITING;
  call->alone = false;
  /* A claim that only polled for others returns to its position. */
  if (!call->polled) call->look_id = ++executor_of(e)->waiters.look_count;
  insert_claim(&executor_of(e)->waiters.claims, call);
  call->polled = false;
  service_look_by(e, call);
}

static bool waits_in(const struct call *call, struct ff_str lane) {
  const struct acquire_args *args = call->requests[0].args;
  size_t i = 0;
  while (i < args->lane_ids.count && !text_equal(args->lane_ids.items[i], lane)) i++;
  return i < args->lane_ids.count;
}

/* A reopened node of the admission tree has only the hash of its task, as the first part of `place`. */
static bool names_task(const struct acquire_args *args, const struct execution *x) {
  struct ff_str place = x->place, part;
  bool has_hash = !x->execution_kind.len && place_next(&place, &part) && part_is_kind(part);
  uint64_t hash = has_hash ? part_task_hash(part) : 0;
  for (size_t i = 0; i < args->kinds.count; i++) {
    struct ff_str task = args->kinds.items[i];
    if (has_hash ? name_hash(task) == hash : text_equal(task, x->execution_kind)) return true;
  }
  return false;
}

/* A node doesn't record its task's queue, through which a claim that names other tasks may get the runs. */
static bool is_offered(const struct acquire_args *args, const struct execution *x) {
  if (!x->kind_offer) return false;
  return text_present(x->execution_kind) ? names_task(args, x) : args->kinds.count > 0;
}

static bool declines_task(const struct call *call, const struct execution *x) {
  if (!text_present(call->only_tasks) || !x->execution_kind.len) return false;
  for (struct ff_str rest = call->only_tasks, line; lines_next(&rest, &line);)
    if (text_equal(line_pair(line).key, x->execution_kind)) return false;
  return !names_task(call->requests[0].args, x);
}

bool claim_suits(const struct call *call, const struct execution *x) {
  const struct acquire_args *args = call->requests[0].args;
  bool of_queue = text_present(x->task_lane) && waits_in(call, x->task_lane);
  const struct caller *caller = call->requests[0].caller;
  if (call->is_draining) return false;
  if (x->execution_kind.len && !caller_allows_task(caller, x->execution_kind)) return false;
  if (x->task_lane.len && !caller_allows_run(caller, x->execution_kind, x->task_lane)) return false;
  return (waits_in(call, x->lane_id) || is_offered(args, x) || of_queue) &&
         capabilities_cover(args->capabilities, x->required_capabilities) &&
         !declines_task(call, x);
}

/* Whether only SDK workers of `default` that have registered the task are waiting for the run. If one of them skips it
 * because its task has another queue, so would the others. */
static bool would_all_skip_alike(const struct engine *e, const struct execution *x) {
  if (!x->task_lane.len) return false;
  for (const struct call *c = executor_of(e)->waiters.claims.first; c; c = c->next) {
    if (!claim_suits(c, x)) continue;
    if (!text_present(c->only_tasks)) return false;
    if (waits_in(c, x->task_lane) || names_task(c->requests[0].args, x)) return false;
  }
  return true;
}

struct call *claims_choose_for(struct engine *e, const struct execution *x) {
  bool is_node_of_default = x->kind_offer && !text_present(x->execution_kind);
  struct call *chosen = NULL;
  for (struct call *c = executor_of(e)->waiters.claims.first; c; c = c->next) {
    if (!claim_suits(c, x)) continue;
    const struct acquire_args *args = c->requests[0].args;
    /* A worker of `default` skips the tasks of other queues. */
    bool may_skip = is_node_of_default || (x->kind_offer && args->kinds.count);
    bool is_best = !may_skip || names_task(args, x);
    if (is_best || !chosen) chosen = c;
    if (is_best) break;
  }
  if (chosen)
    chosen->may_decline = !names_task(chosen->requests[0].args, x) && !would_all_skip_alike(e, x);
  return chosen;
}

static struct ff_strs copy_names(struct ff_strs names, struct arena *arena) {
  size_t bytes = 1;
  for (size_t i = 0; i < names.count; i++) bytes += names.items[i].len + 1;
  struct ff_str *items = arena_alloc(arena, (names.count + 1) * sizeof *items);
  char *next = arena_zalloc(arena, bytes);
  for (size_t i = 0; i < names.count; i++) {
    items[i] = text_of(next, names.items[i].len);
    if (items[i].len) memcpy(next, names.items[i].ptr, items[i].len);
    next += items[i].len + 1;
  }
  return (struct ff_strs){items, names.count};
}

const struct acquire_args *claims_peek(struct engine *e, const struct execution *x,
                                       struct arena *arena, struct claim_names *names) {
  struct acquire_args *copy = NULL;
  engine_lock(e);
  const struct call *c = executor_of(e)->waiters.claims.first;
  while (c && !claim_suits(c, x)) c = c->next;
  if (c) {
    *names = claim_names_copy(c->requests[0].prep, arena);
    copy = ARENA_NEW(arena, struct acquire_args);
    *copy = *(const struct acquire_args *)c->requests[0].args;
    copy->lane_ids = copy_names(copy->lane_ids, arena);
    copy->kinds = copy_names(copy->kinds, arena);
    copy->max = 1; /* a waiting claim usually has no other run to take */
    copy->capabilities = arena_text(arena, copy->capabilities);
    copy->worker_instance_id = arena_text(arena, copy->worker_instance_id);
    copy->request_id = arena_text(arena, copy->request_id);
  }
  engine_unlock(e);
  return copy;
}

struct call *claims_take_for(struct engine *e, const struct execution *x) {
  engine_lock(e);
  struct call *c = claims_choose_for(e, x);
  if (c) {
    list_remove(&executor_of(e)->waiters.claims, c);
    c->state = CALL_RUNNING;
    c->began_us = clock_monotonic_us();
  }
  engine_unlock(e);
  return c;
}

void claim_retry(struct engine *e, struct call *c) {
  DEBUG_INVARIANT(c->state == CALL_WAITING);
  list_remove(&executor_of(e)->waiters.claims, c);
  c->began_us = clock_monotonic_us();
  queue_push(&executor_of(e)->queue, c);
}

void claims_retry_all(struct engine *e) {
  while (executor_of(e)->waiters.claims.first) claim_retry(e, executor_of(e)->waiters.claims.first);
}

void claims_retry_for_declined(struct engine *e, const struct declined_work *work) {
  for (struct call *c = executor_of(e)->waiters.claims.first, *next; c; c = next) {
    next = c->next;
    if (work->digest && work->digest == c->declined_digest) continue;
    const struct ready_work *run = work->runs;
    while (run && !claim_suits(c, run->execution)) run = run->next;
    if (!run) continue;
    c->follows_decline = true;
    claim_retry(e, c);
  }
}

static const struct acquire_args *claim_args(const struct call *call) {
  return call->requests[0].args;
}

void claims_end_of_worker(struct engine *e, struct ff_str worker_instance_id) {
  const struct caller *caller = caller_current();
  engine_lock(e);
  for (struct call *c = executor_of(e)->waiters.claims.first, *next; c; c = next) {
    next = c->next;
    if (c->blocking || !text_equal(claim_args(c)->worker_instance_id, worker_instance_id)) continue;
    if (caller_is_limited(caller) && !callers_have_same_limits(caller, c->caller)) continue;
    list_remove(&executor_of(e)->waiters.claims, c);
    call_answered(e, c);
  }
  engine_unlock(e);
}

static bool same_texts(struct ff_strs p, struct ff_strs q) {
  size_t i = 0;
  while (i < p.count && i < q.count && text_equal(p.items[i], q.items[i])) i++;
  return i == p.count && i == q.count;
}

/* Whether two claims are equivalent: if one finds nothing, so would the other. */
bool claims_are_alike(const struct call *a, const struct call *b) {
  const struct acquire_args *p = claim_args(a), *q = claim_args(b);
  if (a->is_draining != b->is_draining) return false;
  return same_texts(p->lane_ids, q->lane_ids) && same_texts(p->kinds, q->kinds) &&
         text_equal(p->capabilities, q->capabilities) && text_equal(a->only_tasks, b->only_tasks) &&
         callers_have_same_limits(a->requests[0].caller, b->requests[0].caller);
}

static void poll_with(struct engine *e, struct call *call) {
  call->polled = true;
  call->may_decline = !text_present(call->only_tasks);
  claim_retry(e, call);
}

#define POLL_KINDS 64

/* If there are more than POLL_KINDS groups of equivalent claims, each remaining claim polls individually. */
void claims_poll(struct engine *e) {
  const struct call *kinds[POLL_KINDS];
  uint32_t count = 0;
  for (struct call *c = executor_of(e)->waiters.claims.first, *next; c; c = next) {
    next = c->next;
    uint32_t k = 0;
    while (k < count && !claims_are_alike(kinds[k], c)) k++;
    if (k < count) continue;
    if (count < POLL_KINDS) kinds[count++] = c;
    poll_with(e, c);
  }
}

/* Wakes two claims, so that n successful claims take log n batches. */
void claims_poll_next(struct engine *e, const struct call *found) {
  uint32_t more = 2;
  for (struct call *c = executor_of(e)->waiters.claims.first, *next; c && more; c = next) {
    next = c->next;
    if (!claims_are_alike(found, c)) continue;
    poll_with(e, c);
    more--;
  }
}

/* ---- watches ---- */

bool watches_blind(const struct engine *e) {
  return !executor_of(e)->slots.count || e->store->traits.shared;
}

static size_t bucket_of(struct exec_id id) {
  return hash_fnv1a64(&id.uuid, sizeof id.uuid) % WATCH_BUCKETS;
}

struct call_list *watch_bucket(struct engine *e, struct exec_id id) {
  return &executor_of(e)->waiters.watches[bucket_of(id)];
}

bool watched_id_of(enum record_kind kind, const void *key, struct exec_id *id) {
  const struct stream *stream = key;
  const struct flow *flow = key;
  const struct cancel_backlog *backlog = key;
  if (kind == RECORD_KIND_execution) *id = execution_id_of(key);
  else if (kind == RECORD_KIND_stream)
    *id = (struct exec_id){stream->partition, stream->execution_id};
  else if (kind == RECORD_KIND_flow) *id = (struct exec_id){flow->partition, flow->flow_id};
  else if (kind == RECORD_KIND_cancel_backlog)
    *id = (struct exec_id){backlog->partition, backlog->flow_id};
  else return false;
  return true;
}

static struct call **user_bucket(struct engine *e, const void *user) {
  return &executor_of(e)->waiters.by_user[hash_mix64((uintptr_t)user) % WATCH_BUCKETS];
}

void watch_add(struct engine *e, struct call *call) {
  call->state = CALL_WAITING;
  call->is_outdated = false;
  call->looked_run = call->finished_run;
  watch_cache_begin_look(&call->watch_cache);
  call->look_id = 0;
  call->hints_before = executor_of(e)->service.hint_count;
  list_push(watch_bucket(e, call->watched), call);
  executor_of(e)->waiters.watch_count++;
  if (call->blocking) return;
  call->link_by_user = user_bucket(e, call->user);
  call->next_by_user = *call->link_by_user;
  if (call->next_by_user) call->next_by_user->link_by_user = &call->next_by_user;
  *call->link_by_user = call;
}

void watch_sleep(struct engine *e, struct call *call) {
  struct executor *executor = executor_of(e);
  struct waiters *w = &executor->waiters;
  int64_t *of_bucket = &w->bucket_deadlines[bucket_of(call->watched)];
  call->look_id = ++w->look_count;
  if (!call->blocking && call->deadline < *of_bucket) *of_bucket = call->deadline;
  if (*of_bucket < w->watch_deadline) w->watch_deadline = *of_bucket;
  if (watches_blind(e) || e->is_remote) service_look_by(e, call);
  /* The poll for that hint may have skipped the call, because it had no versions yet. */
  bool missed_hint = e->is_remote && call->hints_before != executor->service.hint_count;
  if (missed_hint && !atomic_exchange(&executor->service.hinted_watches, true)) service_wake(e);
}

/* False if a thread is reading for the call. That thread then repeats the read. */
static bool take_watch(struct engine *e, struct call *c) {
  if (c->is_looking) {
    c->was_woken = true;
    return false;
  }
  watch_remove(e, c);
  c->state = CALL_QUEUED;
  return true;
}

void watch_wake(struct engine *e, struct call *c) {
  if (!take_watch(e, c)) return;
  if (c->blocking) park_wake(&c->park, WAKE_DONE);
  else call_defer_locked(e, c);
}

void watch_remove(struct engine *e, struct call *call) {
  DEBUG_INVARIANT(call->state == CALL_WAITING && !call->is_looking);
  list_remove(watch_bucket(e, call->watched), call);
  executor_of(e)->waiters.watch_count--;
  if (call->blocking) return;
  *call->link_by_user = call->next_by_user;
  if (call->next_by_user) call->next_by_user->link_by_user = call->link_by_user;
}

/* A state change can end a stream, but a new frame never changes the state. */
void watches_take(struct engine *e, struct exec_id id, enum watch_change change,
                  struct call_list *taken) {
  for (struct call *c = watch_bucket(e, id)->first, *next; c; c = next) {
    next = c->next;
    if (c->watched.partition != id.partition || !uuid_equal(c->watched.uuid, id.uuid)) continue;
    if (change == WATCH_STREAM && c->op != OP_tail_stream && c->op != OP_read_run_stream) continue;
    if (change == WATCH_EVENTS && !op_is_feed(c->op)) continue;
    if (change == WATCH_PROGRESS && watch_is_for_message(c->op)) continue;
    /* Otherwise a caller that waits for the result would read the run again after every step. */
    if (change == WATCH_PROGRESS && c->op == OP_wait_execution &&
        !((const struct ff_wait_execution_args *)c->args)->until_change) {
      c->is_outdated = true;
      continue;
    }
    if (take_watch(e, c)) list_push(taken, c);
  }
}

/* A call that began later may follow a retry or an erasure of the run, so it has to read the store. */
void watches_give_finished_run(struct engine *e, const struct execution *x, int64_t sent_us) {
  for (struct call *c = watch_bucket(e, execution_id_of(x))->first; c; c = c->next) {
    if (c->watched.partition != x->partition || !uuid_equal(c->watched.uuid, x->id)) continue;
    if (c->op != OP_wait_execution || c->finished_run || c->waits_since_us >= sent_us) continue;
    c->finished_run = record_copy(RECORD_KIND_execution, x, &c->arena);
  }
}

void watches_take_if(struct engine *e, struct exec_id id,
                     bool (*awaits)(const struct call *, const void *record), const void *record,
                     struct call_list *taken) {
  for (struct call *c = watch_bucket(e, id)->first, *next; c; c = next) {
    next = c->next;
    if (c->watched.partition != id.partition || !uuid_equal(c->watched.uuid, id.uuid)) continue;
    if (awaits(c, record) && take_watch(e, c)) list_push(taken, c);
  }
}

/* Calls of worker_events watch no single id, so they are in the bucket of the nil id. */
void watches_take_for_run(struct engine *e, const struct execution *x, struct call_list *taken) {
  for (struct call *c = watch_bucket(e, (struct exec_id){0})->first, *next; c; c = next) {
    next = c->next;
    if (!c->run_watch || !run_watch_wakes(c, x)) continue;
    if (take_watch(e, c)) list_push(taken, c);
  }
}

bool watches_have_idle_run(struct engine *e, struct uuid run, uint64_t lease_epoch) {
  for (const struct call *c = watch_bucket(e, (struct exec_id){0})->first; c; c = c->next)
    if (c->run_watch && !c->is_looking && run_watch_lists_idle(c, run, lease_epoch)) return true;
  return false;
}

uint32_t watches_count_runs(const struct engine *e) {
  uint32_t runs = 0;
  const struct call *c = executor_of(e)->waiters.watches[bucket_of((struct exec_id){0})].first;
  for (; c; c = c->next) runs += c->watched_runs;
  return runs;
}

void watches_wake_all(struct engine *e) {
  for (uint32_t i = 0; i < WATCH_BUCKETS && executor_of(e)->waiters.watch_count; i++)
    for (struct call *c = executor_of(e)->waiters.watches[i].first, *next; c; c = next) {
      next = c->next;
      watch_wake(e, c);
    }
}

void watches_drop(struct engine *e, void (*drop)(struct call_list *)) {
  for (uint32_t i = 0; i < WATCH_BUCKETS; i++) drop(&executor_of(e)->waiters.watches[i]);
}

/* ---- both ---- */

/* Ends the wait of an asynchronous call. If its result is outdated, it reads once more. */
static void time_out(struct engine *e, struct call *c) {
  if (c->is_looking) {
    c->deadline = 0;
    return;
  }
  if (op_watches(c->op)) watch_remove(e, c);
  else list_remove(&executor_of(e)->waiters.claims, c);
  if (!c->is_outdated) {
    call_answered(e, c);
    return;
  }
  c->deadline = 0;
  c->state = CALL_QUEUED;
  call_defer_locked(e, c);
}

static void expire_list(struct engine *e, struct call_list *list, int64_t now) {
  for (struct call *c = list->first, *next; c; c = next) {
    next = c->next;
    if (c->blocking || c->deadline > now) continue; /* a blocking caller enforces its own timeout */
    time_out(e, c);
  }
}

static int64_t list_deadline(const struct call_list *list, int64_t earliest) {
  for (const struct call *c = list->first; c; c = c->next)
    if (!c->blocking && !c->is_looking && c->deadline < earliest) earliest = c->deadline;
  return earliest;
}

void waiters_expire(struct engine *e, int64_t now) {
  struct waiters *w = &executor_of(e)->waiters;
  expire_list(e, &w->claims, now);
  if (!w->watch_count || now < w->watch_deadline) return;
  w->watch_deadline = INT64_MAX;
  for (uint32_t i = 0; i < WATCH_BUCKETS; i++) {
    if (w->bucket_deadlines[i] <= now) {
      expire_list(e, &w->watches[i], now);
      w->bucket_deadlines[i] = list_deadline(&w->watches[i], INT64_MAX);
    }
    if (w->bucket_deadlines[i] < w->watch_deadline) w->watch_deadline = w->bucket_deadlines[i];
  }
}

static struct call *find_by_user(struct engine *e, const void *user) {
  for (struct call *c = executor_of(e)->waiters.claims.first; c; c = c->next)
    if (!c->blocking && c->user == user) return c;
  for (struct call *c = *user_bucket(e, user); c; c = c->next_by_user)
    if (c->user == user) return c;
  return NULL;
}

void watch_end_early(struct engine *e, struct call *call) {
  engine_lock(e);
  call->deadline = 0;
  if (call->state == CALL_WAITING) time_out(e, call);
  engine_unlock(e);
}

bool waiters_end_for_user(struct engine *e, const void *user) {
  engine_lock(e);
  struct call *call = find_by_user(e, user);
  bool found = call != NULL;
  if (found) time_out(e, call);
  if (!found && e->clock) test_clock_abandoned(e, user);
  engine_unlock(e);
  return found;
}

int64_t waiters_deadline(const struct engine *e) {
  const struct waiters *w = &executor_of(e)->waiters;
  return list_deadline(&w->claims, w->watch_count ? w->watch_deadline : INT64_MAX);
}
