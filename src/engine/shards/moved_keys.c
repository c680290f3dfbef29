/*
 * Releases the keys whose runs are in other shards: see moved_keys.h.
 */
#include "engine/shards/moved_keys.h"

#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "op/args/erase.h"
#include "op/create/moved_key.h"

struct moved_keys {
  struct shard *shard;
  struct arena arena;
  struct record_get *rows; /* the shard's stale keys of queues */
  uint32_t count;
  struct ff_error *error;
};

static enum ff_rc fetch(struct moved_keys *keys, struct shard *member, struct record_get *gets,
                        uint32_t count) {
  struct read_loads loads = {.gets = gets, .get_count = count};
  int64_t now;
  return count ? reader_fetch(member->engine, &loads, &keys->arena, &now, keys->error) : FF_OK;
}

static enum ff_rc load_rows(struct moved_keys *keys,
                            const struct list_stale_idempotency_result *stale) {
  keys->rows = ARENA_ARRAY(&keys->arena, struct record_get, stale->count + 1);
  for (const struct key_name *name = stale->items; name < stale->items + stale->count; name++) {
    struct idempotency key = {
        .partition = name->partition, .namespace_ = name->namespace_, .idempotency_key = name->key};
    if (name->of_kind) continue;
    keys->rows[keys->count++] = (struct record_get){
        .kind = RECORD_KIND_idempotency, .key = arena_copy(&keys->arena, &key, sizeof key)};
  }
  return fetch(keys, keys->shard, keys->rows, keys->count);
}

static bool is_still_held(const struct record_get *original, const struct record_get *run) {
  const struct idempotency *key = original->record;
  const struct execution *x = run->record;
  if (original->unreadable || run->unreadable) return true;
  if (!key) return false;
  const struct idempotency *copy = original->key;
  bool has_successor = !uuid_equal(key->execution_id, copy->execution_id);
  return has_successor || (x && x->lifecycle_phase != FF_lifecycle_phase_terminal);
}

/* The step looks for the key in the given partition, and leaves it if another run has taken it. */
static void request_deletion(struct engine *e, struct call *call, const struct idempotency *key) {
  struct execution run = {.partition = key->partition,
                          .id = key->execution_id,
                          .namespace_ = key->namespace_,
                          .idempotency_key = key->idempotency_key};
  struct forget_run_names_args args = {arena_copy(&call->arena, &run, sizeof run)};
  call_request(e, call, OP_forget_run_names, arena_copy(&call->arena, &args, sizeof args));
}

static enum ff_rc release_for_owner(struct moved_keys *keys, struct shard *owner) {
  struct record_get *gets = ARENA_ARRAY(&keys->arena, struct record_get, 2 * keys->count + 1);
  uint32_t count = 0;
  for (uint32_t i = 0; i < keys->count; i++) {
    const struct idempotency *key = keys->rows[i].record;
    if (!key || shard_of_partition(owner->shards, moved_key_run_partition(key)) != owner) continue;
    struct execution run = {.partition = moved_key_run_partition(key), .id = key->execution_id};
    gets[count++] = (struct record_get){.kind = RECORD_KIND_idempotency, .key = key};
    gets[count++] = (struct record_get){.kind = RECORD_KIND_execution,
                                        .key = arena_copy(&keys->arena, &run, sizeof run)};
  }
  if (!count) return FF_OK;
  TRY(fetch(keys, owner, gets, count));
  struct call call = {.op = OP_run_scanner};
  arena_init(&call.arena);
  call_reserve(&call, count / 2);
  for (uint32_t i = 0; i < count; i += 2)
    if (!is_still_held(&gets[i], &gets[i + 1]))
      request_deletion(keys->shard->engine, &call, gets[i].key);
  enum ff_rc rc =
      call.request_count ? internal_run(keys->shard->engine, &call, keys->error) : FF_OK;
  arena_fini(&call.arena);
  return rc;
}

enum ff_rc moved_keys_release(struct shard *shard,
                              const struct list_stale_idempotency_result *stale,
                              struct ff_error *error) {
  struct moved_keys keys = {.shard = shard, .error = error};
  arena_init(&keys.arena);
  enum ff_rc rc = load_rows(&keys, stale);
  for (struct shard *owner = shard->shards->members; owner < shard->shards->home; owner++)
    if (rc == FF_OK && owner != shard && !shard_is_down(owner))
      rc = release_for_owner(&keys, owner);
  arena_fini(&keys.arena);
  return rc;
}
