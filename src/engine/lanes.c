/*
 * The lanes this process knows to be registered: spares each create the registration step (OC-1).
 *
 * Entries are only ever added, after the commit that registered them; the store's registry never
 * shrinks either, unless a fail-over loses its newest writes: so all that are known are registered again
 * whenever the store has been away.
 */
#include "engine/impl.h"

#include <stdlib.h>

struct lane_key {
  struct lane_key *next;
  uint64_t hash;
  struct ff_str lane;
};

static uint64_t lane_hash(struct ff_str lane) {
  return hash_mix64(hash_fnv1a64(lane.ptr, lane.len));
}

static struct lane_key *find(const struct engine *e, struct ff_str lane) {
  uint64_t hash = lane_hash(lane);
  struct lane_key *k = e->lanes.known[hash % LANE_BUCKETS];
  while (k && (k->hash != hash || !text_equal(k->lane, lane))) k = k->next;
  return k;
}

bool lane_known(struct engine *e, struct ff_str lane) {
  pthread_mutex_lock(&e->lanes.lock);
  bool known = find(e, lane) != NULL;
  pthread_mutex_unlock(&e->lanes.lock);
  return known;
}

static struct ff_str own(struct ff_str t) {
  char *copy = heap_alloc(t.len + 1);
  if (t.len) memcpy(copy, t.ptr, t.len);
  return text_of(copy, t.len);
}

void lane_learn(struct engine *e, struct ff_str lane) {
  pthread_mutex_lock(&e->lanes.lock);
  if (!find(e, lane)) {
    struct lane_key *k = heap_zalloc(sizeof *k);
    k->hash = lane_hash(lane);
    k->lane = own(lane);
    k->next = e->lanes.known[k->hash % LANE_BUCKETS];
    e->lanes.known[k->hash % LANE_BUCKETS] = k;
  }
  pthread_mutex_unlock(&e->lanes.lock);
}

void lanes_fini(struct engine *e) {
  for (int i = 0; i < LANE_BUCKETS; i++)
    while (e->lanes.known[i]) {
      struct lane_key *k = e->lanes.known[i];
      e->lanes.known[i] = k->next;
      free((void *)(uintptr_t)k->lane.ptr);
      free(k);
    }
}

/* ---- after a fail-over ---- */

void lanes_doubt(struct engine *e) {
  atomic_store(&e->lanes.doubted, true);
  duties_wake(e);
}

/* From `first` on: what is known stays, and new entries come before it. */
static bool register_again(struct engine *e, const struct lane_key *first) {
  struct call call = {.op = OP_prepare};
  struct ff_error error;
  uint32_t count = 0;
  for (const struct lane_key *k = first; k; k = k->next) count++;
  if (!count) return true;
  arena_init(&call.arena);
  call.requests = ARENA_ARRAY(&call.arena, struct request, count);
  for (const struct lane_key *k = first; k; k = k->next) {
    struct ff_register_lane_args *args = ARENA_NEW(&call.arena, struct ff_register_lane_args);
    *args = (struct ff_register_lane_args){.size = sizeof *args,
                                           .lane_id = k->lane,
                                           .registered_by = TEXT_LIT("create_execution")};
    call_request(e, &call, OP_register_lane, args);
  }
  bool ok = internal_run(e, &call, &error) == FF_OK;
  for (uint32_t i = 0; i < count; i++) ok = ok && call.requests[i].rc == FF_OK;
  arena_fini(&call.arena);
  return ok;
}

void lanes_assure(struct engine *e) {
  int64_t now = engine_now(e);
  if (!atomic_load(&e->lanes.doubted) || atomic_load(&e->gate.closing)) return;
  if (now < e->lanes.assure_at) return;
  atomic_store(&e->lanes.doubted, false);
  for (int i = 0; i < LANE_BUCKETS; i++) {
    pthread_mutex_lock(&e->lanes.lock);
    const struct lane_key *first = e->lanes.known[i];
    pthread_mutex_unlock(&e->lanes.lock);
    if (register_again(e, first)) continue;
    e->lanes.assure_at = now + ASSURE_AGAIN_MS;
    atomic_store(&e->lanes.doubted, true);
    return;
  }
}

/* ---- seeding ---- */

static enum ff_rc seed_one(struct engine *e, struct call *call, struct ff_str lane,
                           struct ff_error *error) {
  struct ff_error why;
  if (lane_check(lane, "FF_LANES", &why) != FF_OK)
    return error_field(error, FF_CODE_config, "FF_LANES", "invalid queue \"" TEXT_FMT "\": %s",
                       TEXT_ARG(lane), why.detail);
  struct ff_register_lane_args *args = ARENA_NEW(&call->arena, struct ff_register_lane_args);
  *args = (struct ff_register_lane_args){
      .size = sizeof *args, .lane_id = lane, .registered_by = TEXT_LIT("FF_LANES")};
  call_request(e, call, OP_register_lane, args);
  return FF_OK;
}

static struct ff_str trim(struct ff_str t) {
  while (t.len && (*t.ptr == ' ' || *t.ptr == '\t')) t = text_of(t.ptr + 1, t.len - 1);
  while (t.len && (t.ptr[t.len - 1] == ' ' || t.ptr[t.len - 1] == '\t')) t.len--;
  return t;
}

enum ff_rc lanes_seed(struct engine *e, struct ff_error *error) {
  const char *list = getenv("FF_LANES");
  if (!list || !*list) return FF_OK;
  struct call call = {.op = OP_prepare};
  enum ff_rc rc = FF_OK;
  arena_init(&call.arena);
  call.requests = ARENA_ARRAY(&call.arena, struct request, strlen(list) + 1);
  for (const char *at = list; *at && rc == FF_OK;) {
    size_t len = strcspn(at, ",");
    struct ff_str lane = trim(text_of(at, len));
    if (lane.len) rc = seed_one(e, &call, lane, error);
    at += len + (at[len] == ',');
  }
  if (rc == FF_OK && call.request_count) rc = internal_run(e, &call, error);
  for (uint32_t i = 0; i < call.request_count && rc == FF_OK; i++)
    if (call.requests[i].rc != FF_OK) {
      rc = call.requests[i].rc;
      if (error) *error = call.requests[i].error;
    } else {
      const struct ff_register_lane_args *args = call.requests[i].args;
      lane_learn(e, args->lane_id);
    }
  arena_fini(&call.arena);
  return rc;
}
