/*
 * The calls of a worker that concern several of its runs: commands, watches and heartbeats.
 */
#include "engine/common/clock.h"
#include "engine/common/interval.h"
#include "engine/shards/claims.h"
#include "engine/shards/permits.h"
#include "engine/shards/split.h"

/* The worker must drop a run whose shard has been failing for a whole lease. The run occupies a
 * slot. */
static bool is_cut_off(const struct shard *shard, int64_t since, const struct ff_handle *handle) {
  const struct op_config *config = &shard->shards->front.config;
  struct handle_body lease;
  if (since == INT64_MAX) return false;
  if (handle_decode(handle, config->backend, config->flow_partitions, &lease, NULL) != FF_OK)
    return true;
  return !shards_are_all_down(shard->shards) &&
         (uint64_t)(engine_now(shard->engine) - since) >= lease.lease_ttl_ms;
}

static struct route_part *send_abandonable(struct routed_call *call, struct shard *member,
                                           const void *args) {
  struct route_part *part = route_send(call, member, call->op, args);
  part->may_abandon = true;
  return part;
}

/* A silent shard may only be slow. The SDKs retry through the server, whose calls are asynchronous,
 * but a C program may treat any error of a blocking call as final. */
static bool is_awaited(const struct routed_call *call, const struct shard *shard) {
  return !call->done && shard->health.state == SHARD_SILENT;
}

/* ---- worker_commands ---- */

/* `part` is NULL if the command was not sent. The worker repeats it unless the lease is lost. */
static void reject_command(const struct routed_call *call, const struct route_part *part,
                           uint32_t position, struct command_slot *slot) {
  const struct worker_commands_args *args = call->args;
  const struct ff_handle *handle = &args->commands.items[position].handle;
  struct shard *shard = shard_of_handle(call->shards, handle);
  _Atomic int64_t *since = &shard->health.down_since;
  int64_t never = INT64_MAX;
  if (part && part->error.code == FF_CODE_store_full) {
    since = &shard->health.rejects_commands_since;
    atomic_compare_exchange_strong(since, &never, engine_now(shard->engine));
  }
  slot->lease_lost = is_cut_off(shard, *since, handle);
  if (!slot->lease_lost) (void)shard_error(shard, &slot->error);
  else
    (void)error_set(&slot->error, FF_CODE_lease_expired,
                    "the run's shard has been unavailable for longer than the lease");
}

static void merge_command(const struct claim *claim, uint32_t position, uint32_t *merged_counts,
                          struct command_slot *slot) {
  const struct split *split = claim->commands;
  for (uint32_t shard = 0; shard < SHARDS_MAX; shard++) {
    uint32_t own = merged_counts[shard];
    if (own == split->counts[shard] || split->positions[shard][own] != position) continue;
    const struct route_part *part = claim->applied[shard];
    merged_counts[shard]++;
    if (part->rc != FF_OK) {
      reject_command(claim->call, part, position, slot);
      return;
    }
    const struct worker_commands_result *applied = part->result;
    if (!own) part->shard->health.rejects_commands_since = INT64_MAX;
    *slot = applied->results.items[own];
    return;
  }
  reject_command(claim->call, NULL, position, slot);
}

static enum ff_rc merge_commands(struct routed_call *call) {
  const struct claim *claim = call->state;
  struct worker_commands_result *result = call->result;
  size_t count = claim->commands->capacity;
  struct command_slot *slots = ARENA_ARRAY(&call->arena, struct command_slot, count);
  uint32_t merged_counts[SHARDS_MAX] = {0};
  if (!claim->max) TRY(route_check_reachable(call));
  if (claim->found) TRY(route_adopt(call, claim->found));
  for (uint32_t i = 0; i < count; i++) merge_command(claim, i, merged_counts, &slots[i]);
  result->results = (struct command_slots){slots, count};
  return route_fetch_step_permits(call, slots, claim->grants_before);
}

enum ff_rc route_apply_commands(struct routed_call *call) {
  struct worker_commands_args *bare = route_copy_args(call);
  struct command_list commands = bare->commands;
  if (!commands.count) return bare->max ? route_claim(call) : route_any(call);
  TRY(route_validate(call));
  bare->commands.count = 0;
  struct claim *claim = claim_new(call, call->op, bare);
  struct split *split = claim->commands = split_new(call, commands.count);
  claim->finish = merge_commands;
  /* Decide once for each shard, so that a command can't overtake one that was skipped. */
  bool is_skipped[SHARDS_MAX] = {false};
  for (const struct shard *shard = call->shards->members; shard < call->shards->home; shard++)
    is_skipped[shard->index] = !is_awaited(call, shard) && shard_is_skipped(shard);
  for (size_t i = 0; i < commands.count; i++) {
    const struct shard *shard = shard_of_handle(call->shards, &commands.items[i].handle);
    if (!is_skipped[shard->index]) split_add(split, shard, i);
  }
  for (uint32_t i = 0; i < call->shards->count; i++) {
    if (!split->counts[i]) continue;
    struct shard *shard = &call->shards->members[i];
    struct worker_commands_args *args = route_copy_args(call);
    SPLIT_LIST(split, i, args->commands);
    if (claim->max) claim->with_commands[i] = args;
    else if (call->done) claim->applied[i] = send_abandonable(call, shard, args);
    else claim->applied[i] = route_send(call, shard, call->op, args);
  }
  return route_then(call, claim->max ? claim_start : merge_commands);
}

/* ---- worker_events ---- */

static enum ff_rc merge_events(struct routed_call *call) {
  const struct split *split = call->state;
  struct watch_events *merged = &((struct worker_events_result *)call->result)->events;
  size_t total = 0;
  for (uint32_t i = 0; i < call->shards->count; i++) {
    const struct route_part *part = call->parts[i];
    if (part && part->rc == FF_VALIDATION) return route_adopt(call, part);
    if (part) total += ((const struct worker_events_result *)part->result)->events.count;
  }
  if (!total) return route_check_reachable(call);
  struct watch_event *events = ARENA_ARRAY(&call->arena, struct watch_event, total);
  merged->items = events;
  for (uint32_t i = 0; i < call->shards->count; i++) {
    const struct worker_events_result *own = call->parts[i] ? call->parts[i]->result : NULL;
    for (size_t j = 0; own && j < own->events.count; j++) {
      events[merged->count] = own->events.items[j];
      events[merged->count++].run = split->positions[i][own->events.items[j].run];
    }
  }
  return FF_OK;
}

enum ff_rc route_watch_runs(struct routed_call *call) {
  struct watched_runs runs = ((const struct worker_events_args *)call->args)->runs;
  if (!runs.count || runs.count > FF_WATCHED_RUNS_MAX) return route_any(call);
  struct split *split = call->state = split_new(call, runs.count);
  const struct shard *down = NULL;
  size_t watched = 0;
  for (size_t i = 0; i < runs.count; i++) {
    const struct shard *shard = shard_of_handle(call->shards, &runs.items[i].handle);
    if (!is_awaited(call, shard) && shard_is_down(shard)) down = shard;
    else split_add(split, shard, i), watched++;
  }
  if (down && !watched) return shard_error(down, &call->error);
  for (uint32_t i = 0; i < call->shards->count; i++) {
    if (!split->counts[i]) continue;
    struct worker_events_args *args = route_copy_args(call);
    SPLIT_LIST(split, i, args->runs);
    if (down && args->max_wait_ms > POLL_MS) args->max_wait_ms = POLL_MS;
    send_abandonable(call, &call->shards->members[i], args);
  }
  return route_race(call, merge_events);
}

/* ---- heartbeats ---- */

/* A silent member may only be slow, so its leases are still renewed. The call soon abandons it. */
static bool should_ask(const struct shard *member) {
  return !shard_is_skipped(member) || member->health.state == SHARD_SILENT;
}

/* Home knows whether the worker is registered. While it is down, a shard's copy decides. */
static enum ff_rc adopt_heartbeat(struct routed_call *call) {
  const struct route_part *last = NULL;
  TRY(route_check_reachable(call));
  for (uint32_t i = 0; i <= call->shards->count; i++)
    if (call->parts[i] && call->parts[i]->rc == FF_OK) last = call->parts[i];
  if (last) return route_adopt(call, last);
  return error_set(&call->error, FF_CODE_transport, "no shard is reachable; retry the call");
}

enum ff_rc route_heartbeat_worker(struct routed_call *call) {
  for (struct shard *member = call->shards->members; member <= call->shards->home; member++)
    if (should_ask(member)) send_abandonable(call, member, call->args);
  return route_then(call, adopt_heartbeat);
}

static struct ff_handover_leases merge_handover(struct routed_call *call) {
  const struct split *split = call->state;
  struct ff_handover_lease *items =
      ARENA_ARRAY(&call->arena, struct ff_handover_lease, split->capacity + 1);
  size_t count = 0;
  for (uint32_t i = 0; i < call->shards->count; i++) {
    const struct ff_renew_worker_result *own = call->parts[i] ? call->parts[i]->result : NULL;
    for (size_t j = 0; own && j < own->handover.count; j++)
      items[count++].index = split->positions[i][own->handover.items[j].index];
  }
  return (struct ff_handover_leases){items, count};
}

static enum ff_rc merge_lost_leases(struct routed_call *call) {
  struct ff_renew_items leases = ((const struct ff_renew_worker_args *)call->args)->leases;
  const struct split *split = call->state;
  struct ff_renew_worker_result *result = call->result;
  bool *is_lost = ARENA_ARRAY(&call->arena, bool, leases.count + 1);
  TRY(adopt_heartbeat(call));
  result->handover = merge_handover(call);
  for (uint32_t i = 0; i < call->shards->count; i++) {
    const struct ff_renew_worker_result *own = call->parts[i] ? call->parts[i]->result : NULL;
    const struct shard *shard = &call->shards->members[i];
    const uint32_t *positions = split->positions[i];
    for (size_t j = 0; j < split->counts[i]; j++)
      is_lost[positions[j]] =
          is_cut_off(shard, shard->health.down_since, &leases.items[positions[j]].handle);
    for (size_t j = 0; own && j < own->lost.count; j++)
      if (own->lost.items[j].index < split->counts[i])
        is_lost[positions[own->lost.items[j].index]] = true;
  }
  struct ff_lost_lease *lost = ARENA_ARRAY(&call->arena, struct ff_lost_lease, leases.count + 1);
  result->lost = (struct ff_lost_leases){lost, 0};
  for (uint32_t i = 0; i < leases.count; i++)
    if (is_lost[i]) lost[result->lost.count++].index = i;
  return FF_OK;
}

enum ff_rc route_renew_worker(struct routed_call *call) {
  const struct ff_renew_worker_args *a = call->args;
  struct shards *shards = call->shards;
  TRY(route_validate(call));
  struct split *leases = call->state = split_new(call, a->leases.count);
  struct split *running = split_new(call, a->running.count);
  for (size_t i = 0; i < a->leases.count; i++)
    split_add(leases, shard_of_handle(shards, &a->leases.items[i].handle), i);
  for (size_t i = 0; i < a->running.count; i++)
    split_add(running, shard_of_handle(shards, &a->running.items[i].handle), i);
  for (struct shard *member = shards->members; member <= shards->home; member++) {
    struct ff_renew_worker_args *args = route_copy_args(call);
    if (member == shards->home) {
      args->leases.count = args->running.count = args->claims.count = 0;
    } else {
      SPLIT_LIST(leases, member->index, args->leases);
      SPLIT_LIST(running, member->index, args->running);
    }
    if (should_ask(member)) send_abandonable(call, member, args);
  }
  return route_then(call, merge_lost_leases);
}
