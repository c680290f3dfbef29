/*
 * The front of a sharded store: the implementation of an engine that owns the members.
 */
#include "engine/shards/front.h"

#include "engine/background/service.h"
#include "engine/boot.h"
#include "engine/executor/state.h"
#include "engine/migrate/raise.h"
#include "engine/shards/claims.h"
#include "engine/shards/member.h"
#include "engine/shards/open.h"
#include "engine/shards/permits.h"
#include "engine/shards/view.h"
#include "store/calls.h"

#include <stdio.h>
#include <stdlib.h>

static bool start_scanners(struct engine *front) {
  struct shards *shards = shards_of(front);
  if (atomic_exchange(&shards->home->engine->due->scanners_started, true)) return false;
  for (uint32_t i = 0; i <= shards->count; i++) member_start_scanners(shards->members[i].engine);
  return true;
}

/* ---- a manual engine ---- */

/* A batch that is loaded goes first, so that every other step may call any member and block. */
static bool step_members(struct engine *front, int64_t now) {
  struct shards *shards = shards_of(front);
  uint32_t members = shards->count + 1;
  shards->view.engine->step_now = now;
  for (uint32_t i = 0; i < members; i++) shards->members[i].engine->step_now = now;
  for (uint32_t i = 0; i < members; i++) {
    struct engine *e = shards->members[i].engine;
    if (executor_of(e)->slots.batches[0].loaded) return engine_step(e, now);
  }
  if (claim_waits_check(shards)) return true;
  for (uint32_t i = 0; i < members; i++) {
    struct shard *shard = &shards->members[shards->next_step++ % members];
    if ((shard->is_open && engine_step(shard->engine, now)) || shard_run_duty(shard)) return true;
  }
  return engine_step(shards->view.engine, now);
}

/* ---- closing ---- */

/* The members stay open until the routed calls have finished, which may need further parts. */
static bool quiesce_members(struct engine *front, int64_t grace_ms) {
  struct shards *shards = shards_of(front);
  int64_t until = clock_monotonic_us() / 1000 + grace_ms;
  struct gate *gate = &shards->front.gate;
  struct park pause = {0};
  gate->closing = true;
  routes_end_waits(shards);
  while (gate->calls && clock_monotonic_us() / 1000 < until) (void)park_wait(&pause, 1000);
  if (gate->calls) return false;
  bool is_idle = true;
  for (uint32_t i = 0; i <= shards->count; i++)
    is_idle &= engine_quiesce(shards->members[i].engine, until - clock_monotonic_us() / 1000);
  return is_idle;
}

/* The threads of one member call the others, so all of them stop before any member is freed. */
static void stop_threads(struct shards *shards) {
  raise_stop(shards->home->engine);
  (void)quiesce_members(&shards->front, INT64_MAX / 4096);
  claim_waits_stop(shards);
  for (uint32_t i = 0; i <= shards->count; i++) shard_stop_duties(&shards->members[i]);
  for (uint32_t i = 0; i < shards->count; i++) shard_stop_opener(&shards->members[i]);
  for (uint32_t i = 0; i < shards->count; i++) permits_finish(&shards->members[i]);
  view_close(shards);
  for (uint32_t i = 0; i <= shards->count; i++) {
    struct engine *e = shards->members[i].engine;
    background_stop(e->is_remote ? &executor_of(e)->service.scanner
                                 : &executor_of(e)->service.thread);
  }
  for (uint32_t i = 0; i <= shards->count; i++) service_stop(shards->members[i].engine);
}

static void close_members(struct engine *front) {
  struct shards *shards = shards_of(front);
  if (!shards->front.options.manual) stop_threads(shards);
  else view_close(shards);
  for (uint32_t i = 0; i <= shards->count; i++) {
    struct engine *e = shards->members[i].engine;
    if (executor_of(e)->listening) store_unlisten(e->store, e);
    executor_of(e)->listening = false;
    member_detach(e);
    arena_fini(&shards->members[i].relays.arena);
    health_fini(&shards->members[i]);
    if (shards->members[i].stand_in != e) engine_close(shards->members[i].stand_in);
  }
  for (uint32_t i = 0; i <= shards->count; i++) engine_close(shards->members[i].engine);
  for (uint32_t i = 0; i <= shards->count; i++) permits_close(&shards->members[i]);
  routes_drop(shards);
  claim_waits_fini(shards);
  buffer_fini(&shards->url);
  engine_base_fini(front);
  pthread_mutex_destroy(&shards->lock);
  free(shards);
}

/* ---- opening ---- */

static const struct engine_vtable vtable = {
    .call = shards_call,
    .call_async = shards_call_async,
    .end_wait = shards_end_wait,
    .start_scanners = start_scanners,
    .quiesce = quiesce_members,
    .step = step_members,
    .close = close_members,
};

static route_fn *const routes[OP_COUNT] = {
#define X(op, route) [OP_##op] = route_##route,
    OP_ROUTES(X)
#undef X
};

static struct shards *new_shards(struct engine *home, struct ff_str url) {
  struct shards *shards = heap_zalloc(sizeof *shards);
  pthread_mutex_init(&shards->lock, NULL);
  claim_waits_init(shards);
  shards->count = home->config.shard_count;
  shards->home = &shards->members[shards->count];
  shards->home->engine = home;
  shards->home->is_open = true;
  shards->view.shards = shards;
  buffer_init(&shards->url);
  buffer_append(&shards->url, url.ptr, url.len);
  shards->next_placement = (uint32_t)home->seed; /* a short-lived program places only one run */
  shards->routes = routes;
  engine_base_init(&shards->front, &vtable, &home->options);
  shards->front.is_writable = home->is_writable;
  shards->front.store = home->store;
  shards->front.config = home->config;
  for (uint32_t i = 0; i <= shards->count; i++) {
    struct shard *shard = &shards->members[i];
    shard->shards = shards;
    shard->index = i;
    shard->copy_at = INT64_MAX;
    if (shard == shards->home) snprintf(shard->name, sizeof shard->name, "home");
    else snprintf(shard->name, sizeof shard->name, "%u", i);
    if (shard != shards->home) shard->engine = shard->stand_in = shard_new_stand_in(shard);
    health_init(shard);
    permits_open(shard);
    member_attach(shard->engine, shard);
    shard->relays.due_at = relay_first_due_at(home, i);
  }
  return shards;
}

enum ff_rc shards_open(struct engine *home, struct ff_str url, struct engine **front,
                       struct ff_error *error) {
  struct shards *shards = new_shards(home, url);
  enum ff_rc rc = shards_start_members(shards, error);
  *front = rc == FF_OK ? &shards->front : NULL;
  if (rc != FF_OK) engine_close(&shards->front);
  return rc;
}
