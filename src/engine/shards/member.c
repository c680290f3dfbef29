/*
 * Passes a member's callbacks to the modules that they concern.
 */
#include "engine/shards/member.h"

#include "engine/executor/state.h"
#include "engine/shards/claims.h"
#include "engine/shards/moved_keys.h"
#include "engine/shards/permits.h"
#include "engine/shards/view.h"

static void after_batch(struct shard *shard, const struct record_changes *changes,
                        const struct effects *effects) {
  if (changes) {
    claim_waits_committed(shard, effects);
    definitions_committed(shard, changes);
    permits_committed(shard, changes);
  }
  if (effects->declined) shard_runs_declined(shard, effects);
}

static bool has_unreadable_member(struct shard *home) {
  for (const struct shard *shard = home->shards->members; shard <= home; shard++)
    if (!shard_is_readable(shard)) return true;
  return false;
}

static void forward_hint(struct shard *shard, const struct store_hint *hint) {
  claim_waits_hinted(shard);
  definitions_hinted(shard, hint);
  permits_hinted(shard, hint);
}

static void start_relays(struct shard *shard) {
  shard_duty_due(shard, &shard->relays.due_at,
                 relay_first_due_at(shard->shards->home->engine, shard->index));
}

static struct engine *find_member(struct shard *shard, uint32_t index) {
  return shard->shards->members[index].engine;
}

static const struct engine_owner owner = {
    .apply = shard_apply,
    .after_batch = after_batch,
    .release_keys = moved_keys_release,
    .limits_due = permits_wake,
    .is_busy = shards_are_busy,
    .has_waiting_claim = shards_have_waiting_claim,
    .is_readable = shard_is_readable,
    .is_partial = has_unreadable_member,
    .read_available = view_read_readable,
    .hinted = forward_hint,
    .scanners_started = start_relays,
    .member = find_member,
};

void member_attach(struct engine *e, struct shard *shard) {
  e->front = &shard->shards->front;
  executor_of(e)->owner = &owner;
  executor_of(e)->shard = shard;
}

void member_detach(struct engine *e) {
  e->front = e;
  executor_of(e)->owner = NULL;
  executor_of(e)->shard = NULL;
}
