/*
 * The stages of a claim: look for an earlier response, try the shards that may have work, and wait.
 */
#include "engine/shards/claims.h"

#include "engine/common/clock.h"
#include "engine/executor/drains.h"
#include "engine/shards/permits.h"
#include "engine/shards/split.h"

/* The claim operations give their common arguments the same names. */
static void read_argument(const struct claim *claim, const char *name, void *out, size_t size) {
  const struct ff_field *field = values_field(op_infos[claim->op].args, ff_text(name));
  if (field) memcpy(out, (const char *)claim->args + field->offset, size);
}

static enum ff_rc adopt_runs(struct routed_call *call) {
  const struct claim *claim = call->state;
  if (claim->found) return route_adopt(call, claim->found);
  if (call->op == OP_claim_for_worker)
    ((struct ff_claim_for_worker_result *)call->result)->outcome = FF_outcome_no_work;
  return FF_OK;
}

struct claim *claim_new(struct routed_call *call, enum op_id op, void *args) {
  struct claim *claim = call->state = ARENA_NEW(&call->arena, struct claim);
  struct ff_str *queue = ARENA_NEW(&call->arena, struct ff_str);
  *claim = (struct claim){
      .call = call, .op = op, .args = args, .finish = adopt_runs, .queues = {queue, 1}, .max = 1};
  claim->grants_before = call->shards->permit_grants;
  read_argument(claim, "lane_id", queue, sizeof *queue);
  read_argument(claim, "lane_ids", &claim->queues, sizeof claim->queues);
  read_argument(claim, "kinds", &claim->tasks, sizeof claim->tasks);
  read_argument(claim, "capabilities", &claim->capabilities, sizeof claim->capabilities);
  read_argument(claim, "worker_instance_id", &claim->worker_instance_id, sizeof(struct ff_str));
  read_argument(claim, "request_id", &claim->request_id, sizeof claim->request_id);
  read_argument(claim, "max", &claim->max, sizeof claim->max);
  read_argument(claim, "apart", &claim->apart, sizeof claim->apart);
  int64_t wait_ms = op_wait_ms(op, args);
  claim->is_draining = drains_include(&call->shards->front, claim->worker_instance_id);
  if (claim->is_draining && wait_ms > DRAIN_CLAIM_WAIT_MS) wait_ms = DRAIN_CLAIM_WAIT_MS;
  if (!wait_ms) return claim;
  const struct ff_field *wait = values_field(op_infos[op].args, TEXT_LIT("max_wait_ms"));
  memset((char *)args + wait->offset, 0, sizeof(uint64_t));
  /* Nothing could end the wait of a blocking call on a manual engine. */
  struct engine *front = &call->shards->front;
  if (call->done || !front->options.manual) claim->deadline = engine_now(front) + wait_ms;
  return claim;
}

static size_t count_runs_in(enum op_id op, const void *result) {
  switch (op) {
    case OP_worker_commands: return ((const struct worker_commands_result *)result)->runs.count;
    case OP_claim_tasks: return ((const struct ff_claim_tasks_result *)result)->tasks.count;
    case OP_claim_task:
      return ((const struct ff_claim_task_result *)result)->outcome == FF_outcome_claimed;
    case OP_claim: return ((const struct ff_claim_result *)result)->outcome == FF_outcome_claimed;
    default:
      return ((const struct ff_claim_for_worker_result *)result)->outcome != FF_outcome_no_work;
  }
}

static size_t count_runs(const struct route_part *part) {
  return part->rc == FF_OK ? count_runs_in(part->op, part->result) : 0;
}

static struct ff_handle handle_of_run(enum op_id op, const void *result, size_t i) {
  switch (op) {
    case OP_worker_commands:
      return ((const struct worker_commands_result *)result)->runs.items[i].task.handle;
    case OP_claim_tasks:
      return ((const struct ff_claim_tasks_result *)result)->tasks.items[i].handle;
    case OP_claim_task: return ((const struct ff_claim_task_result *)result)->task.handle;
    default: return ((const struct ff_claim_result *)result)->handle;
  }
}

static void on_released(void *shard, enum ff_rc rc, void *result, const struct ff_error *error) {
  (void)rc, (void)result, (void)error;
  ((struct shard *)shard)->health.late_claims--;
}

/* The worker has had its response, so these runs return to their queues. If that fails, their
 * leases expire. */
static void release_late_runs(const struct route_part *part, const void *result) {
  for (size_t i = 0; i < count_runs_in(part->op, result); i++) {
    struct command release = {.type = FF_command_type_release,
                              .handle = handle_of_run(part->op, result, i)};
    struct worker_commands_args args = {.size = sizeof args, .commands = {&release, 1}};
    struct ff_error error;
    part->shard->health.late_claims++;
    if (engine_call_async(part->shard->engine, OP_worker_commands, &args, on_released, part->shard,
                          &error) != FF_OK)
      part->shard->health.late_claims--;
  }
}

static void send_claim(struct claim *claim, struct shard *shard, bool only_repeats) {
  const void *commands = claim->applied[shard->index] ? NULL : claim->with_commands[shard->index];
  struct route_part *part =
      route_send(claim->call, shard, claim->op, commands ? commands : claim->args);
  part->only_repeats = only_repeats;
  part->may_abandon = !commands || claim->call->done; /* see is_awaited in commands.c */
  /* A grant is not a lease, and expires automatically. */
  if (!only_repeats && claim->op != OP_claim_for_worker) part->on_late_result = release_late_runs;
  if (commands) claim->applied[shard->index] = part;
}

static bool fails_call(const struct claim *claim, const struct route_part *part) {
  if (part->rc == FF_OK || route_part_is_excused(part)) return false;
  if (part == claim->applied[part->shard->index]) return true;
  /* As on an ordinary store, a permanent error must not hide the results of the commands. */
  return !claim->commands || part->rc != FF_VALIDATION;
}

static enum ff_rc fail_with(struct claim *claim, const struct route_part *part) {
  claim_leave_group(claim);
  return route_adopt(claim->call, part);
}

static enum ff_rc finish(struct routed_call *call) {
  struct claim *claim = call->state;
  claim_leave_group(claim);
  return claim->finish(call);
}

/* The shards to try even if they were empty a moment ago. A claim that doesn't wait tries them all,
 * because its caller may conclude that the queue is empty. */
static uint32_t fallbacks_of(const struct claim *claim) {
  uint32_t shards = claim->deadline || claim->commands ? 0 : UINT32_MAX;
  for (uint32_t i = 0; i < SHARDS_MAX; i++)
    if (claim->with_commands[i] && !claim->applied[i]) shards |= 1U << i;
  return shards;
}

static route_fn after_attempt, try_next_or_wait;

static enum ff_rc await_permits(struct route_part *part) {
  struct claim *claim = part->call->state;
  permits_await_grant(part->call->shards, claim->grants_before);
  if (claim->grants_before == part->call->shards->permit_grants)
    claim->permit_repeats = PERMIT_REPEATS_MAX;
  else claim->tried = 0;
  claim->grants_before = part->call->shards->permit_grants;
  return FF_OK;
}

/* The caller may conclude that the queue is empty, so first fetch the permits that the claim has requested. */
static enum ff_rc finish_empty(struct routed_call *call) {
  struct claim *claim = call->state;
  if (claim->deadline || claim->commands || claim->permit_repeats++ >= PERMIT_REPEATS_MAX ||
      !permits_may_arrive(call->shards, claim->grants_before))
    return finish(call);
  route_job(call, call->shards->home, await_permits);
  return route_then(call, try_next_or_wait);
}

static enum ff_rc try_target(struct routed_call *call) {
  struct claim *claim = call->state;
  if (!claim->target) return finish_empty(call);
  send_claim(claim, claim->target, false);
  return route_then(call, after_attempt);
}

static enum ff_rc try_next_or_wait(struct routed_call *call) {
  struct claim *claim = call->state;
  if (claim->deadline && call->is_wait_over) return finish(call);
  if (!claim_choose_target(claim, fallbacks_of(claim)) && claim->deadline) claim_wait(claim);
  return route_then(call, try_target);
}

static enum ff_rc after_attempt(struct routed_call *call) {
  struct claim *claim = call->state;
  const struct route_part *part = call->parts[claim->target->index];
  size_t runs = count_runs(part);
  if (fails_call(claim, part)) return fail_with(claim, part);
  if (!runs && !claim->is_draining &&
      drains_include(&call->shards->front, claim->worker_instance_id)) {
    claim_report(claim, CLAIM_FULL); /* the shard may have runs for the rest of the group */
    return finish(call);
  }
  claim_report(claim, !runs ? CLAIM_EMPTY : runs < claim->max ? CLAIM_PARTIAL : CLAIM_FULL);
  if (!runs) return try_next_or_wait(call);
  claim->found = part;
  return finish(call);
}

static enum ff_rc after_lookups(struct routed_call *call) {
  struct claim *claim = call->state;
  const struct route_part *failed = NULL;
  for (uint32_t i = 0; i < call->shards->count; i++) {
    const struct route_part *part = call->parts[i];
    if (!part || part->op != claim->op) continue;
    if (fails_call(claim, part)) failed = part;
    if (!claim->found && count_runs(part)) claim->found = part;
  }
  if (!failed && !claim->found) return claim->target ? try_target(call) : try_next_or_wait(call);
  if (claim->target && claim->with_commands[claim->target->index]) {
    send_claim(claim, claim->target, true);
    claim->target = NULL;
    return route_then(call, after_lookups);
  }
  return failed ? fail_with(claim, failed) : finish(call);
}

/* Another engine may have answered the same request from any shard. The lookup reads one index
 * range, together with the shard's commands if there are any. The target does its own lookup. */
enum ff_rc claim_start(struct routed_call *call) {
  struct claim *claim = call->state;
  struct shards *shards = call->shards;
  claim_join_group(claim);
  (void)claim_choose_target(claim, fallbacks_of(claim));
  bool is_outage = shards_are_all_down(shards); /* the lookups then return the store's error */
  for (struct shard *shard = shards->members; shard < shards->home; shard++) {
    bool needs_lookup = is_outage || (claim->request_id.len && !shard_is_down(shard));
    if (shard != claim->target && (needs_lookup || claim->with_commands[shard->index]))
      send_claim(claim, shard, true);
  }
  return route_then(call, after_lookups);
}

enum ff_rc route_claim(struct routed_call *call) {
  if (call->op == OP_claim_for_worker && shards_are_all_down(call->shards))
    return route_forward(call, shard_next(call->shards));
  TRY(route_validate(call));
  claim_new(call, call->op, route_copy_args(call));
  return claim_start(call);
}

/* ---- complete_and_claim ---- */

_Static_assert(sizeof(struct ff_complete_and_claim_result) == sizeof(struct ff_claim_task_result),
               "complete_and_claim returns the result of claim_task");

static enum ff_rc claim_after_completion(struct routed_call *call) {
  const struct ff_complete_and_claim_args *a = call->args;
  struct ff_claim_task_args args = {.size = sizeof args,
                                    .lane_ids = a->lane_ids,
                                    .capabilities = a->capabilities,
                                    .worker_id = a->worker_id,
                                    .worker_instance_id = a->worker_instance_id,
                                    .lease_ttl_ms = a->lease_ttl_ms,
                                    .request_id = a->request_id,
                                    .apart = a->apart,
                                    .kinds = a->kinds};
  TRY(route_check(call));
  claim_new(call, OP_claim_task, arena_copy(&call->arena, &args, sizeof args));
  return claim_start(call);
}

enum ff_rc route_complete_and_claim(struct routed_call *call) {
  const struct ff_complete_and_claim_args *a = call->args;
  struct ff_complete_args args = {.size = sizeof args,
                                  .handle = a->handle,
                                  .result_payload = a->result_payload,
                                  .result_encoding = a->result_encoding};
  TRY(route_validate(call));
  route_send(call, shard_of_handle(call->shards, &a->handle), OP_complete,
             arena_copy(&call->arena, &args, sizeof args));
  return route_then(call, claim_after_completion);
}
