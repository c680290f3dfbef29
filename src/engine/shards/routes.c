/*
 * The routes that choose a member from the arguments, and those that repeat a call on every member.
 */
#include "engine/shards/moved_submit.h"
#include "engine/shards/placement.h"
#include "op/create/submit.h"
#include "op/flow/flow.h"
#include "op/schedule/schedule.h"

/* ---- choosing a shard ---- */

static struct ff_str text_field(const struct ff_struct *type, const void *values,
                                const char *name) {
  const struct ff_field *field = values_field(type, ff_text(name));
  struct ff_str text = {0};
  if (field) memcpy(&text, (const char *)values + field->offset, sizeof text);
  return text;
}

static struct ff_str argument(const struct routed_call *call, const char *name) {
  return text_field(op_infos[call->op].args, call->args, name);
}

struct shard *shard_of_run(struct shards *shards, struct ff_str execution_id) {
  uint32_t partitions = shards->front.config.flow_partitions;
  struct exec_id id;
  bool is_valid = exec_id_parse(execution_id, "execution_id", partitions, &id, NULL) == FF_OK;
  return shard_of_partition(shards, is_valid ? id.partition : 0);
}

struct shard *shard_of_handle(struct shards *shards, const struct ff_handle *handle) {
  const struct op_config *config = &shards->front.config;
  struct handle_body lease;
  enum ff_rc rc = handle_decode(handle, config->backend, config->flow_partitions, &lease, NULL);
  return shard_of_partition(shards, rc == FF_OK ? lease.execution.partition : 0);
}

struct shard *shard_of_flow(struct shards *shards, struct ff_str flow_id) {
  struct flow_id id;
  bool is_valid = flow_id_parse(flow_id, &shards->front.config, &id, NULL) == FF_OK;
  return shard_of_partition(shards, is_valid ? id.partition : 0);
}

struct shard *shard_of_fields(struct shards *shards, const struct ff_struct *type,
                              const void *values) {
  const struct ff_field *handle = values_field(type, TEXT_LIT("handle"));
  struct ff_str id = text_field(type, values, "execution_id");
  if (id.len || !handle) return shard_of_run(shards, id);
  return shard_of_handle(shards, (const void *)((const char *)values + handle->offset));
}

struct shard *shard_next(struct shards *shards) {
  if (shards->fixed_placement) return shards->fixed_placement;
  uint32_t first = shards->next_placement++;
  for (uint32_t i = 0; i < shards->count; i++) {
    struct shard *shard = &shards->members[(first + i) % shards->count];
    if (!shard_accepts_new_runs(shard)) continue;
    shards->next_placement += i;
    return shard;
  }
  return &shards->members[first % shards->count];
}

/* A repeated submission must reach the same shard through any engine of any version. */
struct shard *shard_of_submission(struct shards *shards, const struct ff_submit_args *args) {
  if (text_present(args->flow_id)) return shard_of_flow(shards, args->flow_id);
  if (args->idempotency_key.len)
    return shard_of_partition(shards, key_partition(args->idempotency_key, &shards->front.config));
  if (!args->request_id.len) return shard_of_limits(shards, args->limits);
  struct uuid id; /* a UUID has several spellings */
  uint64_t hash = uuid_parse(args->request_id, &id)
                      ? hash_fnv1a64(id.b, sizeof id.b)
                      : hash_fnv1a64(args->request_id.ptr, args->request_id.len);
  return &shards->members[hash_mix64(hash) % shards->count];
}

/* ---- one member ---- */

enum ff_rc route_run(struct routed_call *call) {
  return route_forward(call, shard_of_fields(call->shards, op_infos[call->op].args, call->args));
}

enum ff_rc route_flow(struct routed_call *call) {
  return route_forward(call, shard_of_flow(call->shards, argument(call, "flow_id")));
}

enum ff_rc route_partition(struct routed_call *call) {
  uint32_t count = call->shards->front.config.flow_partitions;
  uint16_t partition;
  if (partition_parse(argument(call, "partition"), "partition", count, &partition, NULL) != FF_OK)
    return route_run(call);
  return route_forward(call, shard_of_partition(call->shards, partition));
}

static enum ff_rc offer_other_shard(struct routed_call *call) {
  struct route_part *part = call->state;
  placement_offer_if_full(call->shards, call->args, &part->error);
  return route_adopt(call, part);
}

static enum ff_rc adopt_submission(struct routed_call *call) {
  const struct route_part *part = call->state;
  if (call->done && placement_prepare_offer(call, call->args, &part->error))
    return route_then(call, offer_other_shard);
  return route_adopt(call, part);
}

enum ff_rc route_submit(struct routed_call *call) {
  if (submit_has_key_options(call->args)) return route_submit_with_key_options(call);
  if (call->done) TRY(placement_check(call->shards, call->args, &call->error));
  struct shard *shard = shard_of_submission(call->shards, call->args);
  call->state = route_send(call, shard, call->op, call->args);
  return route_then(call, adopt_submission);
}

/* SDKs and the console need the two descriptions of the engine when they connect. */
enum ff_rc route_home(struct routed_call *call) {
  bool is_description = call->op == OP_capabilities || call->op == OP_read_config;
  if (is_description && shard_is_down(call->shards->home)) return route_any(call);
  return route_forward(call, call->shards->home);
}

enum ff_rc route_any(struct routed_call *call) {
  struct shard *shard = call->shards->members;
  while (shard < call->shards->home && shard_is_down(shard)) shard++;
  return route_forward(call, shard);
}

/* ---- schedules ---- */

static struct shard *shard_of_schedule(struct routed_call *call) {
  struct schedule key;
  enum ff_rc rc =
      schedule_prepare(&call->shards->front.config, call->args, &key, &call->arena, NULL);
  return shard_of_partition(call->shards, rc == FF_OK ? key.partition : 0);
}

static enum ff_rc adopt_schedule_result(struct routed_call *call) {
  return route_adopt(call, call->state);
}

/* Only a recreated shard reads the pause from home, so an error at home doesn't fail the call. */
static enum ff_rc mirror_pause_at_home(struct routed_call *call) {
  struct shard *home = call->shards->home;
  TRY(route_check(call));
  if (shard_is_down(home)) return adopt_schedule_result(call);
  route_send(call, home, call->op, call->args)->may_abandon = true;
  return route_then(call, adopt_schedule_result);
}

enum ff_rc route_schedule(struct routed_call *call) {
  bool changes_pause = call->op == OP_pause_schedule || call->op == OP_resume_schedule;
  call->state = route_send(call, shard_of_schedule(call), call->op, call->args);
  return route_then(call, changes_pause ? mirror_pause_at_home : adopt_schedule_result);
}

/* If the schedule belongs to a task, the background copy may have reached the shard first. */
static enum ff_rc merge_schedule_outcomes(struct routed_call *call) {
  size_t offset = values_field(op_infos[call->op].result, TEXT_LIT("outcome"))->offset;
  uint8_t *outcome = (uint8_t *)call->result + offset;
  TRY(route_adopt(call, call->state));
  if (*outcome == FF_outcome_already_set || *outcome == FF_outcome_already_satisfied)
    *outcome = ((const uint8_t *)call->parts[call->shards->count]->result)[offset];
  return FF_OK;
}

static enum ff_rc change_schedule_in_shard(struct routed_call *call) {
  TRY(route_check(call));
  call->state = route_send(call, shard_of_schedule(call), call->op, call->args);
  return route_then(call, merge_schedule_outcomes);
}

/* Home has a row for every schedule, so that a deploy knows which names are taken. */
enum ff_rc route_schedule_definition(struct routed_call *call) {
  route_send(call, call->shards->home, call->op, call->args);
  return route_then(call, change_schedule_in_shard);
}

/* ---- every member ---- */

static enum ff_rc send_to_members(struct routed_call *call, route_fn *merge) {
  route_send(call, call->shards->home, call->op, call->args);
  route_scatter(call, call->op, call->args);
  return route_then(call, merge);
}

static route_fn ping_next_shard;

static enum ff_rc ping_shard(struct routed_call *call, struct shard *shard) {
  struct route_part *part = call->state = route_send(call, shard, call->op, call->args);
  part->may_abandon = true;
  return route_then(call, ping_next_shard);
}

static enum ff_rc ping_next_shard(struct routed_call *call) {
  const struct route_part *last = call->state;
  for (struct shard *shard = last->shard + 1; last->rc && shard < call->shards->home; shard++)
    if (!shard_is_down(shard)) return ping_shard(call, shard);
  return route_adopt(call, last);
}

/* One shard is enough. Otherwise a load balancer would remove every server when a shard fails. */
enum ff_rc route_ping(struct routed_call *call) {
  struct shard *shard = call->shards->members;
  while (shard + 1 < call->shards->home && shard_is_down(shard)) shard++;
  return ping_shard(call, shard);
}

static enum ff_rc merge_prepared(struct routed_call *call) {
  const struct ff_prepare_result *result = call->result;
  TRY(route_check(call));
  for (uint32_t i = 0; i <= call->shards->count && result->outcome != FF_outcome_applied; i++)
    TRY(route_adopt(call, call->parts[i]));
  return FF_OK;
}

enum ff_rc route_prepare(struct routed_call *call) { return send_to_members(call, merge_prepared); }

static enum ff_rc sum_scanned(struct routed_call *call) {
  struct ff_run_scanner_result *total = call->result;
  TRY(route_check(call));
  for (uint32_t i = 0; i <= call->shards->count; i++) {
    const struct ff_run_scanner_result *scanned = call->parts[i]->result;
    total->processed += scanned->processed;
    total->errors += scanned->errors;
  }
  return route_copy_definitions(call);
}

enum ff_rc route_run_scanner(struct routed_call *call) {
  return send_to_members(call, sum_scanned);
}
