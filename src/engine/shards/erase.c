/*
 * The routes of erasure. engine/composite/erase.c deletes the copies that other members hold.
 */
#include "engine/shards/shards.h"
#include "op/publish/event.h"
#include "op/tx/vec.h"

enum ff_rc route_erase_subject(struct routed_call *call) {
  struct ff_str subject = ((const struct ff_erase_subject_args *)call->args)->subject;
  struct uuid topic = event_topic_id(&call->arena, TEXT_LIT(""), subject);
  uint16_t partition = event_topic_key(&call->shards->front.config, topic).partition;
  return route_forward(call, shard_of_partition(call->shards, partition));
}

static enum ff_rc join_orphans(struct routed_call *call) {
  VEC(struct ff_str) ids = {0};
  TRY(route_check(call));
  for (uint32_t shard = 0; shard < call->shards->count; shard++) {
    const struct ff_find_orphaned_runs_result *part = call->parts[shard]->result;
    for (size_t i = 0; i < part->execution_ids.count; i++)
      VEC_PUSH(&call->arena, ids, part->execution_ids.items[i]);
  }
  struct ff_find_orphaned_runs_result *result = call->result;
  result->execution_ids = (struct ff_strs){ids.items, ids.count};
  return FF_OK;
}

enum ff_rc route_find_orphaned_runs(struct routed_call *call) {
  route_scatter(call, call->op, call->args);
  return route_then(call, join_orphans);
}

static enum ff_rc sum_finished(struct routed_call *call) {
  struct ff_finish_erasures_result *sum = call->result;
  TRY(route_check(call));
  for (uint32_t i = 0; i < call->shards->count; i++)
    sum->finished += ((const struct ff_finish_erasures_result *)call->parts[i]->result)->finished;
  return FF_OK;
}

enum ff_rc route_finish_erasures(struct routed_call *call) {
  route_scatter(call, call->op, call->args);
  return route_then(call, sum_finished);
}

static enum ff_rc sum_discarded(struct routed_call *call) {
  struct ff_discard_runs_result *sum = call->result;
  TRY(route_check(call));
  for (uint32_t i = 0; i < call->shards->count; i++)
    sum->discarded += ((const struct ff_discard_runs_result *)call->parts[i]->result)->discarded;
  return FF_OK;
}

/* Each shard skips the runs of the others. */
enum ff_rc route_discard_runs(struct routed_call *call) {
  route_scatter(call, call->op, call->args);
  return route_then(call, sum_discarded);
}
