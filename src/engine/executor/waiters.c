/*
 * The lists of those who wait (waiters.h): claims by how long, watches by what they watch.
 */
#include "engine/composite/commands.h"
#include "engine/impl.h"
#include "op/query/feed.h"

/* ---- claims ---- */

void claims_add(struct engine *e, struct call *call) {
  for (uint32_t i = 0; i < call->request_count; i++) {
    struct request *r = &call->requests[i];
    r->done = r->refused;
    r->settled = false;
    r->tries = 0;
  }
  call->state = CALL_WAITING;
  call->alone = false;
  if (call->polled) /* it keeps its place: nobody has waited longer */
    list_push_first(&e->waiters.claims, call);
  else list_push(&e->waiters.claims, call);
  call->polled = false;
  service_look_by(e, call);
}

static bool waits_in(const struct call *call, struct ff_str lane) {
  const struct acquire_args *args = call->requests[0].args;
  size_t i = 0;
  while (i < args->lane_ids.count && !text_equal(args->lane_ids.items[i], lane)) i++;
  return i < args->lane_ids.count;
}

static bool is_offered(const struct acquire_args *args, const struct execution *x) {
  size_t i = 0;
  if (!x->kind_offer) return false;
  if (!text_present(x->execution_kind)) return args->kinds.count > 0; /* a queue, of any */
  while (i < args->kinds.count && !text_equal(args->kinds.items[i], x->execution_kind)) i++;
  return i < args->kinds.count;
}

bool claim_suits(const struct call *call, const struct execution *x) {
  const struct acquire_args *args = call->requests[0].args;
  bool of_queue = text_present(x->task_lane) && waits_in(call, x->task_lane);
  return (waits_in(call, x->lane_id) || is_offered(args, x) || of_queue) &&
         capabilities_cover(args->capabilities, x->required_capabilities);
}

const struct acquire_args *claims_peek(struct engine *e, struct ff_str lane, struct arena *arena) {
  struct acquire_args *copy = NULL;
  pthread_mutex_lock(&e->lock);
  const struct call *c = e->waiters.claims.first;
  while (c && !waits_in(c, lane)) c = c->next;
  if (c) {
    copy = ARENA_NEW(arena, struct acquire_args);
    *copy = *(const struct acquire_args *)c->requests[0].args;
    copy->lane_ids = (struct ff_strs){arena_copy(arena, &lane, sizeof lane), 1};
    copy->kinds = (struct ff_strs){0};
    copy->max = 1; /* while it waits there is as a rule nothing else for it */
    copy->capabilities = arena_text(arena, copy->capabilities);
    copy->request_id = arena_text(arena, copy->request_id);
  }
  pthread_mutex_unlock(&e->lock);
  return copy;
}

struct call *claims_take_for(struct engine *e, const struct execution *x) {
  pthread_mutex_lock(&e->lock);
  struct call *c = e->waiters.claims.first;
  while (c && !claim_suits(c, x)) c = c->next;
  if (c) {
    list_remove(&e->waiters.claims, c);
    c->state = CALL_RUNNING;
    c->began_us = clock_monotonic_us();
  }
  pthread_mutex_unlock(&e->lock);
  return c;
}

void claim_retry(struct engine *e, struct call *c) {
  list_remove(&e->waiters.claims, c);
  c->began_us = clock_monotonic_us();
  queue_push(&e->queue, c);
}

void claims_retry_all(struct engine *e) {
  while (e->waiters.claims.first) claim_retry(e, e->waiters.claims.first);
}

static const struct acquire_args *claim_args(const struct call *call) {
  return call->requests[0].args;
}

void claims_end_of_worker(struct engine *e, struct ff_str worker_instance_id) {
  pthread_mutex_lock(&e->lock);
  for (struct call *c = e->waiters.claims.first, *next; c; c = next) {
    next = c->next;
    if (c->blocking || !text_equal(claim_args(c)->worker_instance_id, worker_instance_id)) continue;
    list_remove(&e->waiters.claims, c);
    call_answered(e, c);
  }
  pthread_mutex_unlock(&e->lock);
}

static bool same_texts(struct ff_strs p, struct ff_strs q) {
  size_t i = 0;
  while (i < p.count && i < q.count && text_equal(p.items[i], q.items[i])) i++;
  return i == p.count && i == q.count;
}

/* Whoever finds nothing for the one finds nothing for the other. */
static bool same_kind(const struct call *a, const struct call *b) {
  const struct acquire_args *p = claim_args(a), *q = claim_args(b);
  return same_texts(p->lane_ids, q->lane_ids) && same_texts(p->kinds, q->kinds) &&
         text_equal(p->capabilities, q->capabilities);
}

static void poll_with(struct engine *e, struct call *call) {
  call->polled = true;
  claim_retry(e, call);
}

#define POLL_KINDS 64

/* More kinds than that: the others try themselves. */
void claims_poll(struct engine *e) {
  const struct call *kinds[POLL_KINDS];
  uint32_t count = 0;
  for (struct call *c = e->waiters.claims.first, *next; c; c = next) {
    next = c->next;
    uint32_t k = 0;
    while (k < count && !same_kind(kinds[k], c)) k++;
    if (k < count) continue;
    if (count < POLL_KINDS) kinds[count++] = c;
    poll_with(e, c);
  }
}

/* Two, so that n finds take log n batches. */
void claims_poll_next(struct engine *e, const struct call *found) {
  uint32_t more = 2;
  for (struct call *c = e->waiters.claims.first, *next; c && more; c = next) {
    next = c->next;
    if (!same_kind(found, c)) continue;
    poll_with(e, c);
    more--;
  }
}

/* ---- watches ---- */

bool watches_blind(const struct engine *e) { return !e->slots.count || e->store->traits.shared; }

static size_t bucket_of(struct exec_id id) {
  return hash_fnv1a64(&id.uuid, sizeof id.uuid) % WATCH_BUCKETS;
}

static struct call_list *watch_bucket(struct engine *e, struct exec_id id) {
  return &e->waiters.watches[bucket_of(id)];
}

void watch_add(struct engine *e, struct call *call) {
  call->state = CALL_WAITING;
  call->is_outdated = false;
  list_push(watch_bucket(e, call->watched), call);
  e->waiters.watch_count++;
  if (watches_blind(e)) service_look_by(e, call);
}

void watch_remove(struct engine *e, struct call *call) {
  list_remove(watch_bucket(e, call->watched), call);
  e->waiters.watch_count--;
}

/* A stream may end with a change of the state; a state does not change with a frame. */
void watches_take(struct engine *e, struct exec_id id, enum watch_change change,
                  struct call_list *taken) {
  for (struct call *c = watch_bucket(e, id)->first, *next; c; c = next) {
    next = c->next;
    if (c->watched.partition != id.partition || !uuid_equal(c->watched.uuid, id.uuid)) continue;
    if (change == WATCH_STREAM && c->op != OP_tail_stream && c->op != OP_read_run_stream) continue;
    if (change == WATCH_EVENTS && !op_is_feed(c->op)) continue;
    /* Otherwise a caller that waits for the result would read the run again after every step. */
    if (change == WATCH_PROGRESS && c->op == OP_wait_execution &&
        !((const struct ff_wait_execution_args *)c->args)->until_change) {
      c->is_outdated = true;
      continue;
    }
    watch_remove(e, c);
    c->state = CALL_QUEUED;
    list_push(taken, c);
  }
}

/* Calls of watch_runs watch no single id, so they are in the bucket of the nil id. */
void watches_take_for_run(struct engine *e, const struct execution *x, struct call_list *taken) {
  for (struct call *c = watch_bucket(e, (struct exec_id){0})->first, *next; c; c = next) {
    next = c->next;
    if (!c->run_watch || !run_watch_wakes(c, x)) continue;
    watch_remove(e, c);
    c->state = CALL_QUEUED;
    list_push(taken, c);
  }
}

uint32_t watches_count_runs(const struct engine *e) {
  uint32_t runs = 0;
  const struct call *c = e->waiters.watches[bucket_of((struct exec_id){0})].first;
  for (; c; c = c->next) runs += c->watched_runs;
  return runs;
}

void watches_look_again(struct engine *e) {
  for (uint32_t i = 0; i < WATCH_BUCKETS && e->waiters.watch_count; i++)
    for (struct call *c = e->waiters.watches[i].first, *next; c; c = next) {
      next = c->next;
      watch_remove(e, c);
      c->state = CALL_QUEUED;
      if (c->blocking) park_wake(&c->park, WAKE_DONE);
      else list_push(&e->service.deferred, c);
    }
}

void watches_drop(struct engine *e, void (*drop)(struct call_list *)) {
  for (uint32_t i = 0; i < WATCH_BUCKETS; i++) drop(&e->waiters.watches[i]);
}

/* ---- both ---- */

/* Ends the wait of an asynchronous call. If its result is outdated, it looks once more. */
static void time_out(struct engine *e, struct call_list *list, struct call *c) {
  list_remove(list, c);
  if (!c->is_outdated) {
    call_answered(e, c);
    return;
  }
  c->deadline = 0;
  c->state = CALL_QUEUED;
  list_push(&e->service.deferred, c);
  service_wake(e);
}

static void expire_list(struct engine *e, struct call_list *list, int64_t now) {
  for (struct call *c = list->first, *next; c; c = next) {
    next = c->next;
    if (c->blocking || c->deadline > now) continue; /* a sleeping caller watches its own clock */
    time_out(e, list, c);
  }
}

static void watches_expire(struct engine *e, struct call_list *list, int64_t now) {
  uint32_t before = list->count;
  expire_list(e, list, now);
  e->waiters.watch_count -= before - list->count;
}

void waiters_expire(struct engine *e, int64_t now) {
  expire_list(e, &e->waiters.claims, now);
  for (uint32_t i = 0; i < WATCH_BUCKETS && e->waiters.watch_count; i++)
    if (e->waiters.watches[i].count) watches_expire(e, &e->waiters.watches[i], now);
}

static bool end_in(struct engine *e, struct call_list *list, const void *user) {
  struct call *c = list->first;
  while (c && (c->blocking || c->user != user)) c = c->next;
  if (c) time_out(e, list, c);
  return c != NULL;
}

bool engine_end_wait(struct engine *e, const void *user) {
  pthread_mutex_lock(&e->lock);
  bool found = end_in(e, &e->waiters.claims, user);
  for (uint32_t i = 0; i < WATCH_BUCKETS && e->waiters.watch_count && !found; i++) {
    found = end_in(e, &e->waiters.watches[i], user);
    e->waiters.watch_count -= found;
  }
  if (!found && e->clock) test_clock_abandoned(e, user);
  pthread_mutex_unlock(&e->lock);
  return found;
}

static int64_t list_deadline(const struct call_list *list, int64_t earliest) {
  for (const struct call *c = list->first; c; c = c->next)
    if (!c->blocking && c->deadline < earliest) earliest = c->deadline;
  return earliest;
}

int64_t waiters_deadline(const struct engine *e) {
  int64_t earliest = list_deadline(&e->waiters.claims, INT64_MAX);
  for (uint32_t i = 0; i < WATCH_BUCKETS && e->waiters.watch_count; i++)
    earliest = list_deadline(&e->waiters.watches[i], earliest);
  return earliest;
}
