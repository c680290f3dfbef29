/*
 * pause_run and unpause_run: see pause.h.
 */
#include "op/execution/pause.h"

#include "flowfabric/control.h"
#include "op/edit_conflict.h"
#include "op/execution/block.h"
#include "op/execution/status.h"

static void clear_pause(struct execution *x) {
  x->paused_at = 0;
  x->pause_reason = (struct ff_str){0};
  x->unpaused_status = FF_run_status_none;
}

enum ff_rc pause_follow(struct tx *tx, struct execution *x) {
  /* execution_seal is about to replace wait_status, so that lists find the run under `paused`. */
  if (x->wait_status != FF_run_status_paused) x->unpaused_status = x->wait_status;
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal) clear_pause(x);
  /* A quota wakes one run for each free slot, and must not spend that on a paused run. */
  if (!execution_is_ready(x) && x->eligibility_state != FF_eligibility_state_blocked_by_quota)
    return FF_OK;
  return execution_block(tx, x, FF_blocking_reason_paused_by_operator, (struct uuid){{0}},
                         x->pause_reason);
}

static bool has_interrupted_hold(const struct execution *x) {
  struct ff_str reason = TEXT_LIT("paused_by_operator");
  return x->held_reason.len >= reason.len &&
         text_equal(text_of(x->held_reason.ptr, reason.len), reason);
}

bool pause_or_hold_applies(const struct execution *x) {
  return x->paused_at || x->eligibility_state == FF_eligibility_state_blocked_by_operator ||
         has_interrupted_hold(x);
}

enum ff_rc pause_end(struct tx *tx, const struct execution *read, struct ff_error *e) {
  if (read->eligibility_state == FF_eligibility_state_blocked_by_operator)
    TRY(block_release(tx, read, e));
  struct execution *x = tx_edit_execution(tx, read);
  if (has_interrupted_hold(x)) x->held_reason = (struct ff_str){0};
  if (x->wait_status == FF_run_status_paused) x->wait_status = x->unpaused_status;
  clear_pause(x);
  execution_touch(tx, x);
  return FF_OK;
}

static enum ff_rc pause_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_pause_run_args *a = args;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e));
  return text_check(a->reason, "reason", BLOCK_DETAIL_MAX_BYTES, e);
}

static enum ff_rc pause_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct ff_pause_run_args *a = args;
  struct ff_pause_run_result *out = result;
  const struct execution *read = NULL;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &read, e));
  if (read->lifecycle_phase == FF_lifecycle_phase_terminal)
    return error_set(e, FF_CODE_execution_not_eligible,
                     "the run's status is %s; only an unfinished run can be paused",
                     ff_word(FF_WORD_run_status, run_stored_status(read)));
  out->outcome = read->paused_at ? FF_outcome_already_held : FF_outcome_held;
  if (read->paused_at) return FF_OK;
  struct execution *x = tx_edit_execution(tx, read);
  x->paused_at = tx_now(tx);
  if (a->reason.len) x->pause_reason = a->reason;
  execution_touch(tx, x);
  return FF_OK;
}

const struct op_code op_code_pause_run = {sizeof(struct exec_id), pause_prepare,
                                          declare_prepared_execution, pause_run};

READ_TAKES_ID(unpause_run);

/* A finished run is not an error, because the run can finish before a lost request is repeated. */
static enum ff_rc unpause_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct ff_unpause_run_args *a = args;
  struct ff_unpause_run_result *out = result;
  const struct execution *x = NULL;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &x, e));
  TRY(edit_check_pause("run", a->paused_at, x->paused_at, x->pause_reason, e));
  out->outcome = pause_or_hold_applies(x) ? FF_outcome_released : FF_outcome_noop;
  return out->outcome == FF_outcome_noop ? FF_OK : pause_end(tx, x, e);
}

const struct op_code op_code_unpause_run = {sizeof(struct exec_id), read_prepare_id,
                                            declare_prepared_execution, unpause_run};
