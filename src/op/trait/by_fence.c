/*
 * renew_lease, complete_execution, fail_execution and suspend_by_triple.
 *
 * These operations name a lease by a run ID and a fence instead of a handle. Each converts its
 * arguments and calls the function behind renew, complete, fail or suspend.
 */
#include "flowfabric/lifecycle.h"
#include "op/signal/suspend.h"

enum { SOURCE_MAX_BYTES = 256, POLICY_JSON_MAX_BYTES = 64 * 1024 /* LM-1 */ };

struct fenced_call {
  struct exec_id id; /* first, for declare_prepared_execution */
  struct ff_fence fence;
  bool has_attempt_index;
  uint32_t attempt_index;
  struct ff_str source;
  struct retry_policy retry; /* fail_execution only */
};

/* The public argument structs are different types with the same field names. */
#define FENCE_FIELDS(a)                                             \
  .fence = (a)->fence, .has_attempt_index = (a)->has_attempt_index, \
  .attempt_index = (a)->attempt_index

static enum ff_rc check_call(const struct op_config *config, struct ff_str execution_id,
                             struct fenced_call *p, struct ff_error *e) {
  TRY(exec_id_parse(execution_id, "execution_id", config->flow_partitions, &p->id, e));
  TRY(fence_check_syntax(&p->fence, e));
  return text_check(p->source, "source", SOURCE_MAX_BYTES, e);
}

/* An operator may omit the fence, and then acts under the run's latest lease (L-34). */
static enum ff_rc load_holder(struct tx *tx, const struct fenced_call *p,
                              struct lease_holder *holder, struct ff_error *e) {
  bool is_operator = text_equal_c(p->source, "operator_override");
  *holder = (struct lease_holder){
      .is_override = is_operator && fence_is_absent(&p->fence),
      .released_by = is_operator ? FF_revoked_by_operator : FF_revoked_by_backend};
  TRY(execution_load(tx, p->id, &holder->execution, e));
  const struct execution *x = holder->execution;
  holder->fence = (struct fence){
      .lease_id = x->lease_id, .attempt_id = x->attempt_id, .lease_epoch = x->current_lease_epoch};
  if (!holder->is_override) TRY(fence_from_arguments(&p->fence, &holder->fence, e));
  holder->fence.has_attempt_index = p->has_attempt_index;
  holder->fence.attempt_index = p->attempt_index;
  return FF_OK;
}

/* ---- renew_lease ---- */

static enum ff_rc renew_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_renew_lease_args *a = args;
  (void)arena;
  *(struct fenced_call *)prep = (struct fenced_call){FENCE_FIELDS(a)};
  TRY(check_call(config, a->execution_id, prep, e));
  if (a->lease_ttl_ms) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "lease_ttl_ms", "must be greater than 0");
}

static enum ff_rc renew_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct ff_renew_lease_args *a = args;
  struct ff_renew_lease_result *r = result;
  struct lease_holder holder;
  TRY(load_holder(tx, prep, &holder, e));
  TRY(lease_renew(tx, &holder, a->lease_ttl_ms, e));
  r->outcome = FF_outcome_renewed;
  r->expires_at_ms = holder.execution->lease_expires_at;
  r->lease_epoch = holder.execution->current_lease_epoch;
  return FF_OK;
}

const struct op_code op_code_renew_lease = {sizeof(struct fenced_call), renew_prepare,
                                            declare_prepared_execution, renew_run};

/* ---- complete_execution ---- */

static enum ff_rc complete_prepare(const struct op_config *config, const void *args, void *prep,
                                   struct arena *arena, struct ff_error *e) {
  const struct ff_complete_execution_args *a = args;
  (void)arena;
  *(struct fenced_call *)prep = (struct fenced_call){FENCE_FIELDS(a), .source = a->source};
  TRY(check_call(config, a->execution_id, prep, e));
  return execution_check_result(config, a->result_payload, a->result_encoding, e);
}

static enum ff_rc complete_run(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  const struct ff_complete_execution_args *a = args;
  struct ff_complete_execution_result *r = result;
  struct lease_holder holder;
  TRY(load_holder(tx, prep, &holder, e));
  exec_id_format(execution_id_of(holder.execution), &r->execution_id);
  r->outcome = FF_outcome_completed;
  r->public_state = FF_public_state_completed;
  return execution_complete(tx, &holder, a->result_payload, a->result_encoding, e);
}

const struct op_code op_code_complete_execution = {sizeof(struct fenced_call), complete_prepare,
                                                   declare_prepared_execution, complete_run};

/* ---- fail_execution, which uses the retry policy in its arguments ---- */

static enum ff_rc fail_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_fail_execution_args *a = args;
  struct fenced_call *p = prep;
  *p = (struct fenced_call){FENCE_FIELDS(a), .source = a->source};
  TRY(check_call(config, a->execution_id, p, e));
  TRY(text_check(a->failure_reason, "failure_reason", FAILURE_REASON_MAX_BYTES, e));
  TRY(text_check(a->failure_category, "failure_category", FAILURE_CATEGORY_MAX_BYTES, e));
  TRY(text_check(a->next_attempt_policy_json, "next_attempt_policy_json", POLICY_JSON_MAX_BYTES,
                 e));
  return retry_policy_parse(a->retry_policy_json, arena, &p->retry, e);
}

static enum ff_rc fail_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_fail_execution_args *a = args;
  const struct fenced_call *p = prep;
  struct ff_fail_execution_result *r = result;
  struct attempt_failure failure = {.reason = a->failure_reason,
                                    .category = a->failure_category,
                                    .class_ = failure_class_of(a->failure_category),
                                    .retry = &p->retry,
                                    .next_attempt_policy_json = a->next_attempt_policy_json};
  struct ff_fail_result failed;
  struct lease_holder holder;
  TRY(load_holder(tx, p, &holder, e));
  TRY(attempt_fail(tx, &holder, &failure, &failed, e));
  r->outcome = failed.outcome;
  r->delay_until = failed.delay_until;
  r->next_attempt_index = failed.next_attempt_index;
  return FF_OK;
}

const struct op_code op_code_fail_execution = {sizeof(struct fenced_call), fail_prepare,
                                               declare_prepared_execution, fail_run};

/* ---- suspend_by_triple ---- */

static enum ff_rc suspend_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct ff_suspend_by_triple_args *a = args;
  struct suspend_prep *p = prep;
  struct ff_suspend_args same = {.size = sizeof same,
                                 .suspension_id = a->suspension_id,
                                 .waitpoints = a->waitpoints,
                                 .resume_condition = a->resume_condition,
                                 .resume_policy = a->resume_policy,
                                 .reason_code = a->reason_code,
                                 .requested_by = a->requested_by,
                                 .timeout_at = a->timeout_at,
                                 .timeout_behavior = a->timeout_behavior,
                                 .continuation_metadata_pointer = a->continuation_metadata_pointer,
                                 .idempotency_key = a->idempotency_key};
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->handle.execution,
                    e));
  TRY(fence_check_syntax(&a->fence, e));
  TRY(suspend_check(&same, arena, &p->request, e));
  return fence_from_arguments(&a->fence, &p->fence, e);
}

static enum ff_rc suspend_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  struct ff_suspend_by_triple_result *r = result;
  struct ff_suspend_result suspended = {0};
  (void)args;
  TRY(suspend_execute(tx, prep, true, &suspended, e));
  r->outcome = suspended.outcome;
  r->details = suspended.details;
  r->handle = suspended.handle;
  return FF_OK;
}

const struct op_code op_code_suspend_by_triple = {sizeof(struct suspend_prep), suspend_prepare,
                                                  suspend_declare, suspend_run};
