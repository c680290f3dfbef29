/*
 * The routes of calls that need permits for one run, or that change a budget.
 */
#include "engine/shards/permits.h"

/* ---- calls that admit one run ---- */

struct admission_route {
  struct route_part *part;
  uint32_t grants_before, repeats;
};

static bool lacked_capacity(const struct route_part *part) {
  if (part->rc != FF_OK) return part->error.code == FF_CODE_execution_not_eligible;
  if (part->op != OP_check_admission) return false;
  uint8_t outcome = ((const struct ff_check_admission_result *)part->result)->outcome;
  return outcome == FF_outcome_rate_exceeded || outcome == FF_outcome_concurrency_exceeded;
}

static enum ff_rc await_grant(struct route_part *part) {
  const struct admission_route *state = part->call->state;
  permits_await_grant(part->call->shards, state->grants_before);
  return FF_OK;
}

static enum ff_rc check_admitted(struct routed_call *call) {
  struct admission_route *state = call->state;
  if (!lacked_capacity(state->part) || state->repeats++ == PERMIT_REPEATS_MAX ||
      !permits_may_arrive(call->shards, state->grants_before))
    return route_adopt(call, state->part);
  route_job(call, call->shards->home, await_grant);
  return route_then(call, route_admission);
}

enum ff_rc route_admission(struct routed_call *call) {
  if (!call->state) call->state = ARENA_NEW(&call->arena, struct admission_route);
  struct admission_route *state = call->state;
  struct shard *shard = shard_of_fields(call->shards, op_infos[call->op].args, call->args);
  state->grants_before = call->shards->permit_grants;
  state->part = route_send(call, shard, call->op, call->args);
  return route_then(call, check_admitted);
}

/* ---- steps with limits ---- */

struct acquire_route {
  struct command_slot *slots;
  struct route_part **parts; /* for each command, its latest repeat or NULL */
  uint32_t grants_before, repeats;
};

/* A later command of the same run, such as `suspend`, must not be overtaken. */
static bool should_repeat(const struct routed_call *call, const struct command_slot *slots,
                          size_t at) {
  struct command_list commands = ((const struct worker_commands_args *)call->args)->commands;
  const struct command *command = &commands.items[at];
  if (command->type != FF_command_type_acquire ||
      slots[at].result.step.state != FF_history_state_throttled)
    return false;
  for (const struct command *later = command + 1; later < commands.items + commands.count; later++)
    if (later->type != FF_command_type_acquire && later->handle.len == command->handle.len &&
        !memcmp(later->handle.opaque, command->handle.opaque, command->handle.len))
      return false;
  return true;
}

static route_fn adopt_acquires;

static enum ff_rc repeat_acquires(struct routed_call *call) {
  const struct worker_commands_args *all = call->args;
  struct acquire_route *state = call->state;
  if (state->grants_before == call->shards->permit_grants) return FF_OK;
  state->grants_before = call->shards->permit_grants;
  for (size_t i = 0; i < all->commands.count; i++) {
    if (!should_repeat(call, state->slots, i)) continue;
    struct worker_commands_args *one = route_copy_args(call);
    struct command *again = arena_copy(&call->arena, &all->commands.items[i], sizeof *again);
    again->cleanup = false; /* the first call has marked the step, and verified `received` */
    again->received.count = 0;
    one->commands = (struct command_list){again, 1};
    one->max = 0;
    one->max_wait_ms = 0;
    state->parts[i] = route_send(call, shard_of_handle(call->shards, &one->commands.items->handle),
                                 call->op, one);
  }
  return route_then(call, adopt_acquires);
}

static enum ff_rc await_step_grant(struct route_part *part) {
  const struct acquire_route *state = part->call->state;
  permits_await_grant(part->call->shards, state->grants_before);
  return FF_OK;
}

/* If a repeat fails, the step stays throttled, and the worker learns of its turn as usual. */
static enum ff_rc adopt_acquires(struct routed_call *call) {
  enum { REPEATS_MAX = 3 }; /* the results of the other commands wait meanwhile */
  const struct worker_commands_args *all = call->args;
  struct acquire_route *state = call->state;
  bool is_throttled = false;
  for (size_t i = 0; i < all->commands.count; i++) {
    const struct route_part *part = state->parts[i];
    const struct worker_commands_result *repeat = part && part->rc == FF_OK ? part->result : NULL;
    if (repeat && repeat->results.items->error.rc == FF_OK)
      state->slots[i] = *repeat->results.items;
    is_throttled = is_throttled || should_repeat(call, state->slots, i);
  }
  if (!is_throttled || state->repeats++ == REPEATS_MAX ||
      !permits_may_arrive(call->shards, state->grants_before))
    return FF_OK;
  route_job(call, call->shards->home, await_step_grant);
  return route_then(call, repeat_acquires);
}

enum ff_rc route_fetch_step_permits(struct routed_call *call, struct command_slot *slots,
                                    uint32_t grants_before) {
  size_t count = ((const struct worker_commands_args *)call->args)->commands.count;
  struct acquire_route *state = call->state = ARENA_NEW(&call->arena, struct acquire_route);
  state->slots = slots;
  state->parts = ARENA_ARRAY(&call->arena, struct route_part *, count);
  state->grants_before = grants_before;
  return adopt_acquires(call);
}

/* ---- budgets ---- */

/* The change is saved, so the call succeeds even if a shard is unreachable. */
static enum ff_rc deliver_notices(struct route_part *part) {
  permits_deliver_notices(part->call->shards);
  return FF_OK;
}

static enum ff_rc check_notices(struct routed_call *call) {
  const uint32_t *notices_before = call->state;
  TRY(route_adopt(call, call->parts[call->shards->count]));
  if (*notices_before == call->shards->budget_notices) return FF_OK;
  route_job(call, call->shards->home, deliver_notices);
  return route_then(call, route_check);
}

enum ff_rc route_budget(struct routed_call *call) {
  uint32_t notices = call->shards->budget_notices;
  call->state = arena_copy(&call->arena, &notices, sizeof notices);
  route_send(call, call->shards->home, call->op, call->args);
  return route_then(call, check_notices);
}

/* ---- reconcile_quota_counters ---- */

/* Each shard has every defined quota. The earliest cursor skips none of the others. */
static enum ff_rc merge_reconciled(struct routed_call *call) {
  struct ff_reconcile_quota_counters_result *all = call->result;
  TRY(route_check(call));
  for (uint32_t i = 0; i < call->shards->count; i++) {
    const struct ff_reconcile_quota_counters_result *one = call->parts[i]->result;
    const char *cursor = one->next_cursor.text, *earliest = all->next_cursor.text;
    all->errors += one->errors;
    if (one->processed > all->processed) all->processed = one->processed;
    if (*cursor && (!*earliest || strcmp(cursor, earliest) < 0))
      all->next_cursor = one->next_cursor;
  }
  return FF_OK;
}

enum ff_rc route_reconcile_quota_counters(struct routed_call *call) {
  route_scatter(call, call->op, call->args);
  return route_then(call, merge_reconciled);
}
