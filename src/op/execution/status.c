/*
 * Derives the status of a run (RN-1 … RN-3).
 */
#include "op/execution/status.h"

static enum ff_run_status finished_status(const struct execution *x) {
  switch (x->terminal_outcome) {
    case FF_terminal_outcome_success: return FF_run_status_completed;
    case FF_terminal_outcome_cancelled: return FF_run_status_cancelled;
    case FF_terminal_outcome_expired: return FF_run_status_timed_out;
    case FF_terminal_outcome_skipped: return FF_run_status_skipped;
    default: return FF_run_status_failed;
  }
}

/* Earlier releases recorded a question only in the step and in this text. */
static bool awaits_answer(const struct execution *x) {
  struct ff_str prefix = TEXT_LIT("waiting for an answer");
  return x->blocking_detail.len >= prefix.len &&
         text_equal(text_of(x->blocking_detail.ptr, prefix.len), prefix);
}

static enum ff_run_status delayed_status(const struct execution *x) {
  if (x->task_hold == FF_task_hold_batch) return FF_run_status_queued;
  if (x->wait_status) return (enum ff_run_status)x->wait_status;
  if (x->attempt_state == FF_attempt_state_pending_retry_attempt) return FF_run_status_retrying;
  if (x->attempt_state != FF_attempt_state_attempt_interrupted) return FF_run_status_scheduled;
  if (text_nonempty(x->awaited_signal))
    return awaits_answer(x) ? FF_run_status_awaiting_approval : FF_run_status_awaiting_signal;
  if (x->awaited_children) return FF_run_status_awaiting_children;
  return execution_retries_a_step(x) ? FF_run_status_retrying : FF_run_status_sleeping;
}

enum ff_run_status run_stored_status(const struct execution *x) {
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal) return finished_status(x);
  if (x->lifecycle_phase == FF_lifecycle_phase_active) return FF_run_status_running;
  if (x->paused_at) return FF_run_status_paused;
  if (x->task_hold == FF_task_hold_parked) return FF_run_status_queued; /* or paused: run_status */
  switch (x->blocking_reason) {
    case FF_blocking_reason_waiting_for_retry_backoff:
    case FF_blocking_reason_waiting_for_resume_delay:
    case FF_blocking_reason_waiting_for_delay: return delayed_status(x);
    case FF_blocking_reason_waiting_for_signal:
    case FF_blocking_reason_waiting_for_callback:
    case FF_blocking_reason_waiting_for_tool_result: return FF_run_status_awaiting_signal;
    case FF_blocking_reason_waiting_for_approval: return FF_run_status_awaiting_approval;
    case FF_blocking_reason_waiting_for_children: return FF_run_status_awaiting_children;
    case FF_blocking_reason_waiting_for_budget:
    case FF_blocking_reason_waiting_for_quota: return FF_run_status_throttled;
    case FF_blocking_reason_paused_by_operator:
    case FF_blocking_reason_paused_by_policy:
    case FF_blocking_reason_paused_by_flow_cancel: return FF_run_status_paused;
    default: return FF_run_status_queued;
  }
}

#define STATE(word) (UINT32_C(1) << FF_public_state_##word)

uint32_t run_public_states(uint32_t statuses) {
  static const uint32_t states_of[FF_run_status_COUNT] = {
      [FF_run_status_scheduled] = STATE(delayed),
      [FF_run_status_queued] = STATE(waiting) | STATE(delayed),
      [FF_run_status_throttled] = STATE(rate_limited) | STATE(delayed) | STATE(suspended),
      [FF_run_status_paused] = STATE(waiting) | STATE(rate_limited) | STATE(suspended) |
                               STATE(delayed) | STATE(waiting_children),
      [FF_run_status_running] = STATE(active),
      [FF_run_status_sleeping] = STATE(delayed),
      [FF_run_status_retrying] = STATE(delayed),
      [FF_run_status_awaiting_signal] = STATE(delayed) | STATE(suspended),
      [FF_run_status_awaiting_approval] = STATE(delayed) | STATE(suspended),
      [FF_run_status_awaiting_children] = STATE(delayed) | STATE(waiting_children),
      [FF_run_status_completed] = STATE(completed),
      [FF_run_status_failed] = STATE(failed),
      [FF_run_status_cancelled] = STATE(cancelled),
      [FF_run_status_timed_out] = STATE(expired),
      [FF_run_status_skipped] = STATE(skipped),
  };
  uint32_t states = 0;
  for (int status = 0; status < FF_run_status_COUNT; status++)
    if (statuses >> status & 1) states |= states_of[status];
  return states;
}
