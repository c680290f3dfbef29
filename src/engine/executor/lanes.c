/*
 * The lanes this process knows to be registered: spares each create the registration step (OC-1).
 *
 * Entries are only ever added, after the commit that registered them; the store's registry never
 * shrinks either, unless a fail-over loses its newest writes: so all that are known are registered again
 * whenever the store has been away.
 */
#include "engine/executor/lanes.h"

#include "engine/common/clock.h"
#include "engine/executor/internal.h"
#include "engine/executor/prefetch.h"
#include "engine/executor/state.h"

#include <stdlib.h>

struct lane_key {
  struct lane_key *next;
  uint64_t hash;
  struct ff_str lane;
};

#define ASSURE_AGAIN_MS 1000 /* before lanes that could not be registered again are tried once more */
#define LANE_BUCKETS 256
struct lanes {
  pthread_mutex_t lock; /* guards `known` */
  struct lane_key *known[LANE_BUCKETS];
  _Atomic bool doubted; /* a fail-over may have lost them */
  int64_t assure_at;    /* not before; engine time, owned by the thread that runs duties */
};

static void free_lanes(void *state) {
  struct lanes *lanes = state;
  pthread_mutex_destroy(&lanes->lock);
  for (int i = 0; i < LANE_BUCKETS; i++)
    while (lanes->known[i]) {
      struct lane_key *k = lanes->known[i];
      lanes->known[i] = k->next;
      free((void *)(uintptr_t)k->lane.ptr);
      free(k);
    }
}

const struct module lanes_module = {
    .state_size = sizeof(struct lanes), .init = module_init_lock, .fini = free_lanes};

static uint64_t lane_hash(struct ff_str lane) {
  return hash_mix64(hash_fnv1a64(lane.ptr, lane.len));
}

static struct lane_key *find(const struct engine *e, struct ff_str lane) {
  uint64_t hash = lane_hash(lane);
  struct lane_key *k = modules_of(e)->lanes->known[hash % LANE_BUCKETS];
  while (k && (k->hash != hash || !text_equal(k->lane, lane))) k = k->next;
  return k;
}

bool lane_known(struct engine *e, struct ff_str lane) {
  pthread_mutex_lock(&modules_of(e)->lanes->lock);
  bool known = find(e, lane) != NULL;
  pthread_mutex_unlock(&modules_of(e)->lanes->lock);
  return known;
}

static struct ff_str own(struct ff_str t) {
  char *copy = heap_alloc(t.len + 1);
  if (t.len) memcpy(copy, t.ptr, t.len);
  return text_of(copy, t.len);
}

void lane_learn(struct engine *e, struct ff_str lane) {
  struct lanes *lanes = modules_of(e)->lanes;
  pthread_mutex_lock(&lanes->lock);
  if (!find(e, lane)) {
    struct lane_key *k = heap_zalloc(sizeof *k);
    k->hash = lane_hash(lane);
    k->lane = own(lane);
    k->next = lanes->known[k->hash % LANE_BUCKETS];
    lanes->known[k->hash % LANE_BUCKETS] = k;
  }
  pthread_mutex_unlock(&lanes->lock);
}

/* ---- after a fail-over ---- */

void lanes_doubt(struct engine *e) {
  atomic_store(&modules_of(e)->lanes->doubted, true);
  duties_wake(e);
}

bool lanes_are_doubted(const struct engine *e) { return modules_of(e)->lanes->doubted; }

int64_t lanes_left_ms(const struct engine *e, int64_t now) {
  (void)now;
  bool idle = !atomic_load(&modules_of(e)->lanes->doubted) || atomic_load(&e->gate.closing);
  return idle ? INT64_MAX : modules_of(e)->lanes->assure_at - engine_now(e);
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
  struct lanes *lanes = modules_of(e)->lanes;
  int64_t now = engine_now(e);
  if (!atomic_load(&lanes->doubted) || atomic_load(&e->gate.closing)) return;
  if (now < lanes->assure_at) return;
  atomic_store(&lanes->doubted, false);
  for (int i = 0; i < LANE_BUCKETS; i++) {
    pthread_mutex_lock(&lanes->lock);
    const struct lane_key *first = lanes->known[i];
    pthread_mutex_unlock(&lanes->lock);
    if (register_again(e, first)) continue;
    lanes->assure_at = now + ASSURE_AGAIN_MS;
    atomic_store(&lanes->doubted, true);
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
  if (prefetch_makes_redundant(e, OP_register_lane, args)) lane_learn(e, lane);
  else call_request(e, call, OP_register_lane, args);
  return FF_OK;
}

static struct ff_str trim(struct ff_str t) {
  while (t.len && (*t.ptr == ' ' || *t.ptr == '\t')) t = text_of(t.ptr + 1, t.len - 1);
  while (t.len && (t.ptr[t.len - 1] == ' ' || t.ptr[t.len - 1] == '\t')) t.len--;
  return t;
}

/* Returns the next item of a comma-separated list, which may be empty. */
static struct ff_str next_seed(const char **list) {
  size_t len = strcspn(*list, ",");
  struct ff_str lane = trim(text_of(*list, len));
  *list += len + ((*list)[len] == ',');
  return lane;
}

void lanes_declare_seeds(struct declare *d) {
  struct ff_error ignored;
  for (const char *at = getenv("FF_LANES"); at && *at;) {
    struct lane key = {.lane_id = next_seed(&at)};
    if (key.lane_id.len && lane_check(key.lane_id, "FF_LANES", &ignored) == FF_OK)
      declare_get(d, RECORD_KIND_lane, &key);
  }
}

enum ff_rc lanes_seed(struct engine *e, struct ff_error *error) {
  const char *list = getenv("FF_LANES");
  if (!list || !*list) return FF_OK;
  struct call call = {.op = OP_prepare};
  enum ff_rc rc = FF_OK;
  arena_init(&call.arena);
  call.requests = ARENA_ARRAY(&call.arena, struct request, strlen(list) + 1);
  for (const char *at = list; *at && rc == FF_OK;) {
    struct ff_str lane = next_seed(&at);
    if (lane.len) rc = seed_one(e, &call, lane, error);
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
