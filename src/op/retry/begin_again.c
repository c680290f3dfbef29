/*
 * begin_again (continue as new): ends the invocation and restarts the run with the same ID and a new input.
 *
 * Steps, children and effect keys belong to a generation, which this operation increments. An endless loop therefore
 * stores the history of only one iteration.
 */
#include "op/execution/rewrite.h"
#include "op/retry/child_resume.h"
#include "op/retry/replay_steps.h"
#include "op/task/inherit.h"

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_begin_again_args *a = args;
  (void)arena;
  TRY(handle_check_tag(config, &a->handle, e));
  if (a->input_payload.len > config->max_input_payload_bytes)
    return error_field(e, FF_CODE_payload_too_large, "input_payload",
                       "%zu bytes exceeds the limit of %llu; store the input elsewhere and pass "
                       "a reference to it",
                       a->input_payload.len, (unsigned long long)config->max_input_payload_bytes);
  return handle_decode(&a->handle, config->backend, config->flow_partitions, prep, e);
}

/* A requeued run waits in the admission tree. That costs extra writes, so most generations keep the
 * run's position. Custom schedulers don't see the tree. */
static bool should_requeue(const struct execution *x) {
  enum { GENERATIONS_PER_TURN = 8 };
  if (x->generation % GENERATIONS_PER_TURN) return false;
  bool has_ordinary_worker = x->claim_request_id.len || x->inherited & INHERITS_CLAIM_ORDER;
  return x->place.len || has_ordinary_worker;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  static const struct execution_vector again = {
      FF_lifecycle_phase_runnable,       FF_ownership_state_unowned,
      FF_eligibility_state_eligible_now, FF_blocking_reason_waiting_for_worker,
      FF_terminal_outcome_none,          FF_attempt_state_attempt_interrupted};
  const struct ff_begin_again_args *a = args;
  const struct handle_body *handle = prep;
  struct ff_begin_again_result *r = result;
  struct fence fence = fence_of_handle(handle);
  const struct execution *read = NULL;
  TRY(execution_load(tx, handle->execution, &read, e));
  TRY(fence_check(tx, read, &fence, FENCE_FULL, e));
  struct execution *x = tx_edit_execution(tx, read);
  TRY(steps_new_generation(tx, x, e));
  if (!a->keep_input) TRY(child_remember_input(tx, x));
  if (!a->keep_input) TRY(execution_replace_input(tx, x, a->input_payload));
  TRY(task_inherit_current(tx, read, &x, e));
  x->requeued_at = should_requeue(x) ? tx_now(tx) : 0;
  x->inherited &= (uint8_t)~INHERITS_CLAIM_ORDER;
  attempt_pause(tx, x, TEXT_LIT("begin_again"));
  lease_release(tx, x, TEXT_LIT("begin_again"), FF_revoked_by_backend);
  x->retry_count = x->lease_reclaim_count = 0;
  x->attempt_timeout_remaining_ms = x->policy_attempt_timeout_ms;
  execution_move(tx, x, again, (struct ff_str){NULL, 0});
  r->outcome = FF_outcome_created;
  r->generation = x->generation;
  return FF_OK;
}

const struct op_code op_code_begin_again = {sizeof(struct handle_body), prepare,
                                            declare_prepared_execution, run};
