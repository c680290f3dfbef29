/*
 * Offers request IDs that select a healthy shard: see placement.h.
 */
#include "engine/shards/placement.h"

#include "engine/common/clock.h"

enum { CANDIDATES_MAX = 1024, NEWLY_FULL_MS = 5000 };

/* Keeps the time and the counter of the ID, which order the runs. */
static bool find_healthy_id(const struct shard *avoided, struct uuid id, char text[37]) {
  uint64_t seed = hash_fnv1a64(id.b, sizeof id.b);
  for (uint64_t i = 0; i < CANDIDATES_MAX; i++) {
    uint64_t random = hash_mix64(seed + i);
    memcpy(id.b + 9, &random, sizeof id.b - 9);
    uuid_format(id, text);
    struct ff_submit_args candidate = {.request_id = ff_text(text)};
    const struct shard *shard = shard_of_submission(avoided->shards, &candidate);
    if (shard != avoided && shard_accepts_new_runs(shard)) return true;
  }
  return false;
}

static bool is_partly_healthy(const struct shards *shards) {
  uint32_t healthy = 0;
  for (uint32_t i = 0; i < shards->count; i++)
    healthy += shard_accepts_new_runs(&shards->members[i]);
  return healthy && healthy < shards->count;
}

/* The SDKs send such an ID, and repeat the submission after a server error. */
static bool has_version7_id(const struct ff_submit_args *args, struct uuid *id) {
  return args->request_id.len && uuid_parse(args->request_id, id) && id->b[6] >> 4 == 7;
}

static bool is_movable(const struct ff_submit_args *args, struct uuid *id) {
  return !text_present(args->flow_id) && !args->idempotency_key.len && has_version7_id(args, id);
}

/* Leaves the error unchanged if there is no offer. */
static bool offer_id(const struct shard *shard, const struct ff_submit_args *args, struct uuid id,
                     int64_t unhealthy_ms, struct ff_error *error) {
  char offered[37];
  if (!find_healthy_id(shard, id, offered)) return false;
  (void)shard_error(shard, error);
  error->context_count = 1; /* only the shard's name fits beside the offer */
  error_context(error, "request_id", TEXT_FMT, TEXT_ARG(args->request_id));
  error_context(error, "new_request_id", "%s", offered);
  error_context(error, "unhealthy_ms", "%lld", (long long)unhealthy_ms);
  return true;
}

enum ff_rc placement_check(struct shards *shards, const struct ff_submit_args *args,
                           struct ff_error *error) {
  struct uuid id;
  if (!is_partly_healthy(shards) || !is_movable(args, &id)) return FF_OK;
  const struct shard *shard = shard_of_submission(shards, args);
  int64_t since = shard->health.unhealthy_since;
  if (since == INT64_MAX) return FF_OK;
  int64_t unhealthy_ms = engine_now(&shards->front) - since;
  /* A client may decline so early an offer, but it accepts the one after the shard's rejection. */
  if (shard->health.state == SHARD_FULL && unhealthy_ms < NEWLY_FULL_MS) return FF_OK;
  return offer_id(shard, args, id, unhealthy_ms, error) ? FF_TRANSPORT : FF_OK;
}

/* ---- submissions that a full shard has rejected ---- */

/* Returns NULL unless a full shard has rejected a submission that could go elsewhere. */
static struct shard *full_shard_of(struct shards *shards, const struct ff_submit_args *args,
                                   const struct ff_error *error, struct uuid *id) {
  if (error->rc == FF_OK || error->code != FF_CODE_store_full || !is_movable(args, id)) return NULL;
  return shard_of_submission(shards, args);
}

static enum ff_rc inspect_shard(struct route_part *part) {
  shard_inspect(part->shard);
  return FF_OK;
}

bool placement_prepare_offer(struct routed_call *call, const struct ff_submit_args *args,
                             const struct ff_error *error) {
  struct uuid id;
  struct shard *full = full_shard_of(call->shards, args, error, &id);
  if (!full) return false;
  shard_note_error(full, error);
  for (struct shard *shard = call->shards->members; shard < call->shards->home; shard++)
    if (shard_accepts_new_runs(shard) && shard->health.inspected_at < full->health.unhealthy_since)
      route_job(call, shard, inspect_shard)->may_abandon = true;
  return true;
}

/* The shard has looked for the run and not found it, so the attempt's duration doesn't matter. */
void placement_offer_if_full(struct shards *shards, const struct ff_submit_args *args,
                             struct ff_error *error) {
  struct uuid id;
  const struct shard *full = full_shard_of(shards, args, error, &id);
  if (full) (void)offer_id(full, args, id, INT32_MAX, error);
}

/* ---- batches ---- */

bool placement_may_repeat(const struct routed_call *call) {
  const struct ff_submit_many_args *args = call->args;
  struct uuid id;
  if (call->op != OP_submit_many || !call->done) return false;
  for (size_t i = 0; i < args->items.count; i++)
    if (!has_version7_id(&args->items.items[i], &id)) return false;
  return true;
}

/* During a long outage, the batch returns the results of its other items instead. */
static bool request_repeat(const struct shard *shard, struct ff_error *error) {
  (void)shard_error(shard, error);
  if (shard_is_given_up(shard)) return false;
  error_context(error, "repeat_batch", "true");
  return true;
}

void placement_explain_failure(struct route_part *part) {
  if (part->error.code == FF_CODE_transport && route_part_is_excused(part))
    (void)request_repeat(part->shard, &part->error);
}

static bool rejects_item(struct shards *shards, const struct ff_submit_args *item,
                         struct ff_error *error) {
  const struct shard *shard = shard_of_submission(shards, item);
  if (placement_check(shards, item, error) != FF_OK) return true;
  return shard_is_skipped(shard) && request_repeat(shard, error);
}

/* No item is stored, so that the repeated batch keeps its order and reports no false duplicates. */
bool placement_rejects_batch(struct routed_call *call) {
  const struct ff_submit_many_args *args = call->args;
  struct ff_submit_many_result *result = call->result;
  bool is_rejected = false;
  if (!is_partly_healthy(call->shards)) return false;
  struct ff_submit_slot *slots =
      ARENA_ARRAY(&call->arena, struct ff_submit_slot, args->items.count + 1);
  for (size_t i = 0; i < args->items.count; i++) {
    if (rejects_item(call->shards, &args->items.items[i], &slots[i].error)) is_rejected = true;
    else
      (void)error_set(&slots[i].error, FF_CODE_transport,
                      "another run of the batch belongs to an unhealthy shard; retry the call");
  }
  if (!is_rejected) return false;
  result->slots.items = slots;
  result->slots.count = args->items.count;
  return true;
}
