/*
 * Runs a routed call: its stages, and between them the parts that each stage has added.
 *
 * The parts of an asynchronous call run concurrently, and the last to finish runs the next stage.
 * Home's service thread makes all callbacks, so they never overlap. A blocking call runs its parts
 * in turn on the caller's thread, except for those that wait for a change or may be abandoned.
 */
#include "engine/common/clock.h"
#include "engine/executor/caller_threads.h"
#include "engine/executor/entry.h"
#include "engine/executor/executor.h"
#include "engine/executor/gate.h"
#include "engine/executor/state.h"
#include "engine/executor/wait.h"
#include "engine/shards/claims.h"

#include <stdlib.h>

/* ---- for stages ---- */

struct route_part *route_send(struct routed_call *call, struct shard *shard, enum op_id op,
                              const void *args) {
  struct route_part *part = ARENA_NEW(&call->arena, struct route_part), **end = &call->added;
  part->call = call;
  part->shard = shard;
  part->op = op;
  part->args = args;
  part->result = arena_zalloc(&call->arena, op_infos[op].result_size);
  error_none(&part->error);
  while (*end) end = &(*end)->next;
  return *end = call->parts[shard->index] = part;
}

void route_scatter(struct routed_call *call, enum op_id op, const void *args) {
  for (uint32_t i = 0; i < call->shards->count; i++)
    route_send(call, &call->shards->members[i], op, args);
}

struct route_part *route_job(struct routed_call *call, struct shard *shard, route_job_fn *job) {
  struct route_part *part = route_send(call, shard, call->op, call->args);
  part->job = job;
  part->job_copy = ARENA_NEW(&call->arena, struct route_part);
  return part;
}

enum ff_rc route_then(struct routed_call *call, route_fn *next) {
  call->then = next;
  return FF_OK;
}

enum ff_rc route_race(struct routed_call *call, route_fn *next) {
  call->is_race = true;
  return route_then(call, next);
}

enum ff_rc route_check(struct routed_call *call) {
  for (size_t i = 0; i < ARRAY_LEN(call->parts); i++)
    if (call->parts[i] && call->parts[i]->rc != FF_OK) return route_adopt(call, call->parts[i]);
  return FF_OK;
}

bool route_part_is_excused(const struct route_part *part) {
  if (shards_are_all_down(part->call->shards)) return false;
  return part->is_abandoned || shard_is_down(part->shard) || part->error.code == FF_CODE_store_full;
}

enum ff_rc route_check_reachable(struct routed_call *call) {
  for (uint32_t i = 0; i <= call->shards->count; i++) {
    const struct route_part *part = call->parts[i];
    if (part && part->rc != FF_OK && !route_part_is_excused(part)) return route_adopt(call, part);
  }
  return FF_OK;
}

enum ff_rc route_adopt(struct routed_call *call, const struct route_part *part) {
  if (part->rc != FF_OK) call->error = part->error;
  else memcpy(call->result, part->result, op_infos[call->op].result_size);
  return part->rc;
}

static enum ff_rc adopt_latest(struct routed_call *call) {
  return route_adopt(call, call->started);
}

enum ff_rc route_forward(struct routed_call *call, struct shard *shard) {
  route_send(call, shard, call->op, call->args);
  return route_then(call, adopt_latest);
}

void *route_copy_args(struct routed_call *call) {
  return arena_copy(&call->arena, call->args, op_infos[call->op].args_size);
}

/* ---- the list of calls ---- */

static struct routed_call **bucket_of(struct shards *shards, const void *user) {
  return &shards->calls[hash_mix64((uintptr_t)user) % ROUTE_BUCKETS];
}

/* cancel_flow can wait for workers, which may in turn wait for the test clock. */
static bool counts_as_busy(enum op_id op) {
  return op_infos[op].class_ != FF_OPERATION_READ && !op_watches(op) && op != OP_cancel_flow;
}

static struct routed_call *new_call(struct shards *shards, enum op_id op, const void *args,
                                    engine_done_fn *done, void *user) {
  struct routed_call *call = heap_alloc(sizeof *call);
  *call = (struct routed_call){.shards = shards,
                               .op = op,
                               .args = args,
                               .then = shards->routes[op_public_form(op)],
                               .done = done,
                               .user = user};
  call->references = 1;
  call->caller = caller_retain(caller_current());
  error_none(&call->error);
  arena_init(&call->arena);
  call->result = arena_zalloc(&call->arena, op_infos[op].result_size);
  if (done) {
    void *copy = route_copy_args(call);
    values_deep_copy(op_infos[op].args, copy, copy, &call->args_memory);
    call->args = copy;
  }
  shards->busy_calls += counts_as_busy(op);
  pthread_mutex_lock(&shards->lock);
  call->is_wait_over = shards->front.gate.closing;
  call->link = bucket_of(shards, user);
  call->next = *call->link;
  if (call->next) call->next->link = &call->next;
  *call->link = call;
  pthread_mutex_unlock(&shards->lock);
  return call;
}

static void drop_reference(struct routed_call *call) {
  if (--call->references) return;
  for (struct route_part *part = call->started; part; part = part->next)
    values_free(*(struct ff_memory **)part->result);
  caller_release(call->caller);
  values_free(call->args_memory);
  arena_fini(&call->arena);
  free(call);
}

static void free_call(struct routed_call *call) {
  struct shards *shards = call->shards;
  pthread_mutex_lock(&shards->lock);
  *call->link = call->next;
  if (call->next) call->next->link = call->link;
  pthread_mutex_unlock(&shards->lock);
  shards->busy_calls -= counts_as_busy(call->op);
  drop_reference(call);
}

void routes_drop(struct shards *shards) {
  for (size_t i = 0; i < ROUTE_BUCKETS; i++)
    while (shards->calls[i]) free_call(shards->calls[i]);
}

/* ---- ending waits ---- */

/* The caller holds shards.lock. */
static void end_watches(struct routed_call *call) {
  for (struct route_part *part = call->started; part; part = part->next)
    if (part->watch) watch_end_early(part->shard->engine, part->watch);
}

bool shards_end_wait(struct engine *front, const void *user) {
  struct shards *shards = shards_of(front);
  pthread_mutex_lock(&shards->lock);
  struct routed_call *call = *bucket_of(shards, user);
  while (call && (!call->done || call->user != user || call->is_wait_over ||
                  !op_wait_ms(call->op, call->args)))
    call = call->next;
  if (call) {
    call->is_wait_over = true;
    end_watches(call);
  }
  bool is_found = call != NULL, is_claim = call && !op_watches(call->op);
  pthread_mutex_unlock(&shards->lock);
  if (is_claim) claim_waits_check(shards);
  return is_found;
}

void routes_end_waits(struct shards *shards) {
  pthread_mutex_lock(&shards->lock);
  for (size_t i = 0; i < ROUTE_BUCKETS; i++)
    for (struct routed_call *call = shards->calls[i]; call; call = call->next) {
      call->is_wait_over = true;
      end_watches(call);
    }
  pthread_mutex_unlock(&shards->lock);
  claim_waits_check(shards);
}

/* ---- parts ---- */

static void release(struct routed_call *call);

static void mark_done(struct route_part *part) {
  struct routed_call *call = part->call;
  if (part->rc != FF_OK && !part->is_abandoned) shard_note_error(part->shard, &part->error);
  if (!op_watches(part->op)) return;
  pthread_mutex_lock(&call->shards->lock);
  part->is_done = true;
  part->watch = NULL;
  if (call->is_race && !call->has_winner) {
    call->has_winner = true;
    end_watches(call);
  }
  pthread_mutex_unlock(&call->shards->lock);
}

void routes_abandon_parts(struct shard *shard) {
  struct shards *shards = shard->shards;
  struct route_part *taken = NULL;
  pthread_mutex_lock(&shards->lock);
  for (size_t i = 0; i < ROUTE_BUCKETS; i++)
    for (struct routed_call *call = shards->calls[i]; call; call = call->next)
      for (struct route_part *part = call->started; part; part = part->next) {
        if (part->shard != shard || !part->is_running || part->is_abandoned) continue;
        if (part->watch) watch_end_early(shard->engine, part->watch);
        part->watch = NULL;
        part->is_abandoned = part->is_done = true;
        part->next_abandoned = taken;
        taken = part;
        call->references++;
        if (part->on_late_result) shard->health.late_claims++;
      }
  pthread_mutex_unlock(&shards->lock);
  for (struct route_part *next; taken; taken = next) {
    next = taken->next_abandoned;
    taken->rc = shard_error(shard, &taken->error);
    mark_done(taken);
    release(taken->call);
  }
}

/* Returns false if the part has been abandoned. */
static bool set_running(struct route_part *part, bool is_running) {
  if (!part->may_abandon) return true;
  pthread_mutex_lock(&part->call->shards->lock);
  part->is_running = is_running;
  bool is_wanted = !part->is_abandoned;
  pthread_mutex_unlock(&part->call->shards->lock);
  return is_wanted;
}

static void on_part_done(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  struct route_part *part = user;
  if (!set_running(part, false)) {
    if (rc == FF_OK && part->on_late_result) part->on_late_result(part, result);
    if (part->on_late_result) part->shard->health.late_claims--;
    drop_reference(part->call);
    return;
  }
  if (rc == FF_OK && part->job) {
    rc = part->job_copy->rc;
    error = &part->job_copy->error;
  }
  if (rc != FF_OK) {
    part->rc = rc;
    part->error = *error;
  } else if (!part->job) {
    memcpy(part->result, result, op_infos[part->op].result_size);
    *(struct ff_memory **)result = NULL;
  }
  mark_done(part);
  release(part->call);
}

static void run_job(void *user) {
  struct route_part *part = ((struct route_part *)user)->job_copy;
  part->rc = part->job(part);
}

/* A job travels as a ping, which runs in the pool for calls that may block. */
static struct call *new_member_call(struct engine *e, struct route_part *part) {
  static const struct ff_ping_args ping = {.size = sizeof ping};
  struct call *inner = part->job ? call_new_async(e, OP_ping, &ping, on_part_done, part)
                                 : call_new_async(e, part->op, part->args, on_part_done, part);
  inner->work = part->job ? run_job : NULL;
  inner->only_repeats = part->only_repeats;
  return inner;
}

static void start_async(struct route_part *part) {
  struct routed_call *call = part->call;
  struct engine *e = part->shard->engine;
  struct call *inner = new_member_call(e, part);
  struct ff_error error;
  if (part->job) *part->job_copy = *part;
  call->pending++;
  (void)set_running(part, true);
  enum ff_rc rc = call_start_async(e, inner, &error);
  if (rc != FF_OK) {
    on_part_done(part, rc, NULL, &error);
    return;
  }
  call->was_accepted = true;
  if (part->job || !op_watches(part->op)) return;
  pthread_mutex_lock(&call->shards->lock);
  if (!part->is_done) part->watch = inner;
  if (part->watch && (call->has_winner || call->is_wait_over)) watch_end_early(e, inner);
  pthread_mutex_unlock(&call->shards->lock);
}

static enum ff_rc run_repeat_lookup(struct engine *e, struct route_part *part) {
  struct call *inner = new_member_call(e, part);
  inner->blocking = true;
  enum ff_rc rc = engine_check_writable(e, &inner->error);
  if (rc == FF_OK) rc = call_prepare(e, inner, &inner->error);
  if (rc == FF_OK) rc = executor_run(e, inner, &inner->error);
  if (rc == FF_OK) {
    time_result(e, part->op, inner->out);
    values_deep_copy(op_infos[part->op].result, inner->out, part->result, part->result);
  }
  part->error = inner->error;
  call_free_async(inner);
  return rc;
}

static void start_part(struct route_part *part) {
  bool may_block = !part->call->done && !part->may_abandon;
  part->rc = may_block ? shard_await_usable(part->shard, &part->error)
                       : shard_check_usable(part->shard, &part->error);
  if (part->rc != FF_OK) {
    mark_done(part);
    return;
  }
  struct engine *e = part->shard->engine;
  bool may_wait = op_watches(part->op) && op_wait_ms(part->op, part->args) && !e->options.manual;
  may_wait |= part->may_abandon && e->is_remote;
  if (part->call->done || (may_wait && !engine_in_callback())) {
    start_async(part);
    return;
  }
  if (part->job) part->rc = part->job(part);
  else if (part->only_repeats) part->rc = run_repeat_lookup(e, part);
  else part->rc = engine_call(e, part->op, part->args, part->result, &part->error);
  mark_done(part);
}

/* Returns true if the part now waits for its shard's opener. */
static bool postpone_part(struct route_part *part) {
  struct routed_call *call = part->call;
  struct shard_opener *opener = &part->shard->opener;
  if (!opener->is_awaited || !call->done || part->may_abandon || shard_is_given_up(part->shard))
    return false;
  pthread_mutex_lock(&call->shards->lock);
  bool waits = opener->is_awaited;
  if (waits) {
    call->pending++;
    call->was_accepted = true;
    if (opener->first_part) opener->last_part->next_postponed = part;
    else opener->first_part = part;
    opener->last_part = part;
  }
  pthread_mutex_unlock(&call->shards->lock);
  return waits;
}

/* New parts join the queue until it is empty, so that they overtake no earlier part. */
void routes_start_postponed_parts(struct shard *shard) {
  while (shard->opener.is_awaited) {
    pthread_mutex_lock(&shard->shards->lock);
    struct route_part *part = shard->opener.first_part;
    if (part) shard->opener.first_part = part->next_postponed;
    else shard->opener.is_awaited = false;
    pthread_mutex_unlock(&shard->shards->lock);
    if (!part) return;
    const struct caller *previous = caller_swap(part->call->caller);
    start_part(part);
    caller_swap(previous);
    release(part->call);
  }
}

/* ---- stages ---- */

/* Returns false if the call now belongs to the parts that are still running. */
static bool run_stages(struct routed_call *call) {
  while (call->then) {
    route_fn *stage = call->then;
    call->then = NULL;
    call->is_race = call->has_winner = false;
    call->pending = 1;
    call->rc = stage(call);
    if (call->rc != FF_OK) break;
    for (struct route_part *part; (part = call->added);) {
      call->added = part->next;
      pthread_mutex_lock(&call->shards->lock);
      part->next = call->started;
      call->started = part;
      pthread_mutex_unlock(&call->shards->lock);
      if (!postpone_part(part)) start_part(part);
    }
    if (--call->pending) return false;
  }
  return true;
}

static void export_result(struct routed_call *call, void *out) {
  const struct op_info *info = &op_infos[call->op];
  values_deep_copy(info->result, call->result, out, out);
}

static void call_back(void *user, enum ff_rc rc, void *unused, const struct ff_error *none) {
  struct routed_call *call = user;
  struct engine *front = &call->shards->front;
  void *result = arena_zalloc(&call->arena, op_infos[call->op].result_size);
  (void)rc, (void)unused, (void)none;
  if (call->rc == FF_OK) export_result(call, result);
  front->gate.async_calls--;
  call->is_wait_over = true; /* the callback may reuse `user` for another call */
  if (call->rc != FF_OK) call->done(call->user, call->rc, NULL, &call->error);
  else if (call->is_converted) engine_deliver_converted(call->op, result, call->done, call->user);
  else call->done(call->user, FF_OK, result, NULL);
  values_free(*(struct ff_memory **)result);
  free_call(call);
}

static void post_callback(struct routed_call *call) {
  static const struct ff_ping_args ping = {.size = sizeof ping};
  struct engine *home = call->shards->home->engine, *front = &call->shards->front;
  struct call *carrier = call_new_async(home, OP_ping, &ping, call_back, call);
  carrier->async_bytes = 0;
  home->gate.calls++;
  home->gate.async_calls++;
  engine_lock(home);
  call_answered(home, carrier);
  engine_unlock(home);
  gate_leave(front);
}

static void release(struct routed_call *call) {
  if (--call->pending) return;
  if (!call->done) {
    park_wake(&call->park, WAKE_DONE);
    return;
  }
  const struct caller *previous = caller_swap(call->caller);
  if (run_stages(call)) post_callback(call);
  caller_swap(previous);
}

void route_suspend(struct routed_call *call) {
  call->was_accepted = true;
  call->pending++;
  call->shards->busy_calls--;
}

void route_resume(struct routed_call *call) {
  call->shards->busy_calls++;
  release(call);
}

/* ---- entry points ---- */

static enum ff_rc finish_on_calling_thread(struct routed_call *call, struct ff_error *error) {
  struct engine *front = &call->shards->front;
  enum ff_rc rc = call->rc;
  if (rc != FF_OK && error) *error = call->error;
  free_call(call);
  gate_leave(front);
  return rc;
}

static void run_blocking(struct routed_call *call) {
  while (!run_stages(call))
    while (park_wait(&call->park, -1) != WAKE_DONE) {
    }
}

enum ff_rc route_run_stages(struct shards *shards, route_fn *first, void *state,
                            struct ff_error *error) {
  static const struct ff_ping_args ping = {.size = sizeof ping};
  TRY(gate_enter(&shards->front, error));
  struct routed_call *call = new_call(shards, OP_ping, &ping, NULL, NULL);
  call->then = first;
  call->state = state;
  run_blocking(call);
  return finish_on_calling_thread(call, error);
}

enum ff_rc shards_call(struct engine *front, enum op_id op, const void *args, void *result,
                       struct ff_error *error) {
  struct shards *shards = shards_of(front);
  TRY(gate_enter(&shards->front, error));
  struct routed_call *call = new_call(shards, op, args, NULL, NULL);
  run_blocking(call);
  if (call->rc == FF_OK) export_result(call, result);
  return finish_on_calling_thread(call, error);
}

enum ff_rc shards_call_async(struct engine *front, enum op_id op, const void *args,
                             bool is_converted, engine_done_fn *done, void *user,
                             struct ff_error *error) {
  struct shards *shards = shards_of(front);
  static const struct call weightless; /* the members limit the bytes of arguments */
  enum ff_rc rc = gate_enter_async(&shards->front, &weightless, error);
  if (rc == FF_OK) rc = gate_enter(&shards->front, error);
  if (rc != FF_OK) {
    gate_leave_async(&shards->front, &weightless);
    return rc;
  }
  struct routed_call *call = new_call(shards, op, args, done, user);
  call->is_converted = is_converted;
  if (!run_stages(call)) return FF_OK;
  if (call->rc == FF_OK || call->was_accepted) {
    post_callback(call);
    return FF_OK;
  }
  gate_leave_async(&shards->front, &weightless);
  return finish_on_calling_thread(call, error);
}
