/*
 * renew: the holder of a live lease moves its expiry.
 *
 * The hottest path: reads one record, stages it, appends at most one event, allocates nothing else.
 */
#include "op/execution/execution.h"

#include "flowfabric/lifecycle.h"

void lease_extend(struct tx *tx, struct execution *x, uint64_t ttl_ms) {
  int64_t now = tx_now(tx);
  x->lease_expires_at = add_saturating(now, ttl_ms > INT64_MAX ? INT64_MAX : (int64_t)ttl_ms);
  x->lease_last_renewed_at = now;
  execution_touch(tx, x);
  if (tx_config(tx)->lease_renewed_events)
    execution_lease_event(tx, x, FF_lease_event_renewed, (struct ff_str){NULL, 0},
                          FF_revoked_by_none);
}

enum ff_rc lease_renew(struct tx *tx, struct lease_holder *holder, uint64_t ttl_ms,
                       struct ff_error *e) {
  TRY(fence_check(tx, holder->execution, &holder->fence, FENCE_FULL, e));
  struct execution *x = tx_edit_execution(tx, holder->execution);
  lease_extend(tx, x, ttl_ms);
  holder->execution = x;
  return FF_OK;
}

static enum ff_rc renew_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_renew_args *a = args;
  (void)arena;
  return handle_decode(&a->handle, config->backend, config->flow_partitions, prep, e);
}

static enum ff_rc renew_run(struct tx *tx, const void *args, const void *prep, void *result_,
                            struct ff_error *e) {
  const struct ff_renew_args *a = args;
  const struct handle_body *handle = prep;
  struct ff_renew_result *result = result_;
  struct lease_holder holder;
  TRY(lease_holder_load(tx, handle, &holder, e));
  if (a->check_only) TRY(fence_check(tx, holder.execution, &holder.fence, FENCE_LIGHT, e));
  else TRY(lease_renew(tx, &holder, handle->lease_ttl_ms, e));
  result->expires_at_ms = holder.execution->lease_expires_at;
  result->lease_epoch = holder.execution->current_lease_epoch;
  result->outcome = a->check_only ? FF_outcome_ok : FF_outcome_renewed;
  result->cancel_asked = holder.execution->cancel_asked;
  return FF_OK;
}

const struct op_code op_code_renew = {sizeof(struct handle_body), renew_prepare,
                                      declare_prepared_execution, renew_run};

/* ---- renew_unless_recent ---- */

/* Workers repeat an unanswered heartbeat. If each copy wrote, a slow database would get more work. */
static bool was_just_renewed(const struct execution *x, int64_t now) {
  int64_t duration_ms = x->lease_expires_at - x->lease_last_renewed_at;
  return x->lease_last_renewed_at > x->lease_acquired_at &&
         now - x->lease_last_renewed_at < duration_ms / 10;
}

static enum ff_rc renew_unless_recent(struct tx *tx, const void *args, const void *prep,
                                      void *result, struct ff_error *e) {
  struct lease_holder holder;
  TRY(lease_holder_load(tx, prep, &holder, e));
  if (!was_just_renewed(holder.execution, tx_now(tx))) return renew_run(tx, args, prep, result, e);
  return fence_check(tx, holder.execution, &holder.fence, FENCE_FULL, e);
}

const struct op_code op_code_renew_unless_recent = {
    sizeof(struct handle_body), renew_prepare, declare_prepared_execution, renew_unless_recent};
