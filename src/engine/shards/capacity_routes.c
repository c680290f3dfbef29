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
