/*
 * retry_now: ends the backoff of a run and of its steps, and optionally its delay or snooze.
 */
#include "op/execution/expiry.h"
#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/run_status.h"
#include "op/step/open_steps.h"

READ_TAKES_ID(retry_now);

static uint8_t status_without_pause(const struct execution *x) {
  struct execution unpaused = *x;
  unpaused.paused_at = 0;
  if (x->wait_status == FF_run_status_paused) unpaused.wait_status = x->unpaused_status;
  return (uint8_t)run_stored_status(&unpaused);
}

static enum ff_rc end_delay(struct tx *tx, const struct execution *read, uint8_t status,
                            struct ff_error *e) {
  if (expiry_has_passed(tx, read)) status = FF_run_status_timed_out;
  if (status == FF_run_status_queued || status == FF_run_status_throttled ||
      status == FF_run_status_paused)
    return FF_OK;
  if (status != FF_run_status_scheduled)
    return error_set(e, FF_CODE_execution_not_eligible,
                     "the run's status is %s, so it has no delay or backoff to end",
                     ff_word(FF_WORD_run_status, status));
  /* These delays can protect steps that are still running. */
  if (read->total_attempt_count || task_is_failure_handler(read->execution_kind))
    return error_set(e, FF_CODE_execution_not_eligible,
                     "the delay of a failure handler or of a run that has started cannot be ended");
  struct execution *x = tx_edit_execution(tx, read);
  execution_move_dates(tx, x);
  execution_wake(tx, x);
  execution_touch(tx, x);
  return FF_OK;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_retry_now_args *a = args;
  struct ff_retry_now_result *r = result;
  const struct execution *read = NULL;
  struct step_list steps;
  uint8_t status;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &read, e));
  r->outcome = FF_outcome_promoted;
  if (a->end_delay && run_is_snoozed(read)) {
    execution_wake(tx, tx_edit_execution(tx, read));
    return FF_OK;
  }
  if (a->end_delay) status = status_without_pause(read);
  else TRY(run_status(tx, read, &status));
  if (a->end_delay && status != FF_run_status_retrying) return end_delay(tx, read, status, e);
  if (status != FF_run_status_retrying)
    return error_set(e, FF_CODE_execution_not_eligible,
                     "the run's status is %s; only a run that is retrying has a backoff to skip",
                     ff_word(FF_WORD_run_status, status));
  if (a->retrying_since && read->last_transition_at > a->retrying_since)
    return error_set(e, FF_CODE_state_changed,
                     "the run has been retried in the meantime; review it before you use "
                     "another attempt");
  TRY(read->steps_tracked ? steps_load_open(tx, read, false, &steps)
                          : steps_load_all(tx, read, &steps));
  struct execution *x = tx_edit_execution(tx, read);
  for (uint32_t i = 0; i < steps.count; i++)
    if (steps.items[i]->state == FF_step_state_trying && steps.items[i]->next_try_at)
      step_make_ready(x, tx_edit_step(tx, steps.items[i]));
  execution_wake(tx, x);
  return FF_OK;
}

const struct op_code op_code_retry_now = {sizeof(struct exec_id), read_prepare_id,
                                          declare_prepared_execution, run};
