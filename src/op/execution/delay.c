/*
 * delay: the worker gives its lease back, and the same attempt goes on later.
 */
#include "op/execution/execution.h"

#include "flowfabric/lifecycle.h"

static enum ff_rc handle_prepare(const struct op_config *config, const struct ff_handle *handle,
                                 void *prep, struct ff_error *e) {
  return handle_decode(handle, config->backend, config->flow_partitions, prep, e);
}

/* ---- delay ---- */

static enum ff_rc delay_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_delay_args *a = args;
  (void)arena;
  TRY(handle_check_tag(config, &a->handle, e));
  if (a->delay_until <= 0)
    return error_field(e, FF_CODE_invalid_input, "delay_until",
                       "must be a Unix time in milliseconds, got %lld", (long long)a->delay_until);
  return handle_prepare(config, &a->handle, prep, e);
}

/* L-121 */
void execution_delay(struct tx *tx, struct execution *x, int64_t until) {
  static const struct execution_vector delayed = {FF_lifecycle_phase_runnable,
                                                  FF_ownership_state_unowned,
                                                  FF_eligibility_state_not_eligible_until_time,
                                                  FF_blocking_reason_waiting_for_delay,
                                                  FF_terminal_outcome_none,
                                                  FF_attempt_state_attempt_interrupted};
  attempt_pause(tx, x, TEXT_LIT("worker_delay"));
  lease_release(tx, x, TEXT_LIT("worker_delay"), FF_revoked_by_backend);
  x->delay_until = until;
  x->cause_step = (struct ff_str){NULL, 0}; /* a step's backoff sets it again */
  execution_move(tx, x, delayed,
                 arena_printf(tx_arena(tx), "delayed until %lld", (long long)tx_clock(tx, until)));
  receipt_store(x, FF_receipt_op_delay, until, -1);
}

static enum ff_rc delay_run(struct tx *tx, const void *args, const void *prep, void *result_,
                            struct ff_error *e) {
  const struct ff_delay_args *a = args;
  const struct handle_body *handle = prep;
  struct ff_delay_result *result = result_;
  const struct execution *x;
  struct receipt_answer repeated;
  struct fence fence = fence_of_handle(handle);
  TRY(execution_load(tx, handle->execution, &x, e));
  if (!receipt_match(x, &fence, FF_receipt_op_delay, &repeated)) {
    TRY(fence_check(tx, x, &fence, FENCE_FULL, e));
    struct execution *edit = tx_edit_execution(tx, x);
    execution_delay(tx, edit, a->delay_until);
    execution_add_date(tx, edit, DATE_DELAY);
  }
  result->outcome = FF_outcome_delayed;
  result->public_state = FF_public_state_delayed;
  return FF_OK;
}

const struct op_code op_code_delay = {sizeof(struct handle_body), delay_prepare,
                                      declare_prepared_execution, delay_run};

void steps_forget_suspension(struct execution *x) {
  x->awaits_open_steps = x->awaits_any = 0;
  x->awaited_children = 0;
  x->awaited_step = x->awaited_key = x->awaited_signal = (struct ff_str){NULL, 0};
}

void execution_wake(struct tx *tx, struct execution *x) {
  struct execution_vector eligible = {
      FF_lifecycle_phase_runnable,       FF_ownership_state_unowned,
      FF_eligibility_state_eligible_now, FF_blocking_reason_waiting_for_worker,
      FF_terminal_outcome_none,          (enum ff_attempt_state)x->attempt_state};
  /* Dependencies keep blocking the run, but their release must not restore the delay that ends here. */
  bool blocked = x->eligibility_state == FF_eligibility_state_blocked_by_dependencies;
  bool delayed = x->lifecycle_phase == FF_lifecycle_phase_runnable &&
                 x->eligibility_state == FF_eligibility_state_not_eligible_until_time;
  if (!blocked && !delayed) return;
  if (x->awaits_open_steps) steps_forget_suspension(x);
  x->delay_until = 0;
  if (!blocked) execution_move(tx, x, eligible, (struct ff_str){0});
}
