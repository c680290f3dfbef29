/*
 * Registers and retires workers. Unlike other changes of definitions, these succeed while a shard
 * is down, so that workers can still start and serve the other shards.
 */
#include "engine/executor/internal.h"
#include "engine/shards/claims.h"

static enum ff_rc run_on_reachable(struct routed_call *call, route_job_fn *job) {
  for (struct shard *shard = call->shards->members; shard < call->shards->home; shard++) {
    call->parts[shard->index] = NULL;
    if (!shard_is_down(shard)) route_job(call, shard, job)->may_abandon = true;
  }
  return route_then(call, route_check_reachable);
}

/* ---- register_worker and register_tasks ---- */

/* Registering again changes no definition, but counts as a heartbeat. */
static enum ff_rc copy_and_refresh(struct route_part *part) {
  const struct ff_heartbeat_worker_args *heartbeat = part->call->state;
  struct ff_heartbeat_worker_result ignored;
  TRY(definitions_copy_job(part));
  return run_step(part->shard->engine, OP_heartbeat_worker, heartbeat, &ignored, &part->error);
}

static struct ff_heartbeat_worker_args *new_heartbeat(struct routed_call *call) {
  struct ff_heartbeat_worker_args heartbeat = {.size = sizeof heartbeat};
  if (call->op == OP_register_worker) {
    const struct ff_register_worker_args *args = call->args;
    if (args->namespace_.ptr) heartbeat.namespace_ = arena_text(&call->arena, args->namespace_);
    heartbeat.worker_instance_id = arena_text(&call->arena, args->worker_instance_id);
  } else {
    const struct worker_register_args *args = call->args;
    heartbeat.worker_instance_id = arena_text(&call->arena, args->worker_instance_id);
  }
  return arena_copy(&call->arena, &heartbeat, sizeof heartbeat);
}

static enum ff_rc copy_registration(struct routed_call *call) {
  TRY(route_adopt(call, call->parts[call->shards->count]));
  call->state = new_heartbeat(call);
  return run_on_reachable(call, copy_and_refresh);
}

enum ff_rc route_registration(struct routed_call *call) {
  route_send(call, call->shards->home, call->op, call->args);
  return route_then(call, copy_registration);
}

/* ---- retire_worker ---- */

static enum ff_rc copy_retirement(struct routed_call *call) {
  struct ff_retire_worker_result *result = call->result;
  TRY(route_adopt(call, call->parts[call->shards->count]));
  for (uint32_t i = 0; i < call->shards->count; i++) {
    const struct ff_retire_worker_result *own = call->parts[i] ? call->parts[i]->result : NULL;
    if (own) result->reclaimed += own->reclaimed;
  }
  return run_on_reachable(call, definitions_copy_job);
}

static enum ff_rc retire_at_home(struct routed_call *call) {
  TRY(route_check_reachable(call));
  route_send(call, call->shards->home, call->op, call->args);
  return route_then(call, copy_retirement);
}

/* Each shard ignores the leases of the others. Those of an unreachable shard expire. */
enum ff_rc route_retire_worker(struct routed_call *call) {
  const struct ff_retire_worker_args *args = call->args;
  if (args->crashed || args->frozen) claim_waits_end_worker(call->shards, args->worker_instance_id);
  for (struct shard *shard = call->shards->members; shard < call->shards->home; shard++)
    if (!shard_is_down(shard)) route_send(call, shard, call->op, args)->may_abandon = true;
  return route_then(call, retire_at_home);
}
