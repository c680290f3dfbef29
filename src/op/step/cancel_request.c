/*
 * cancel_execution: cancels a run at once, or interrupts its wait and asks it to clean up first.
 */
#include "op/execution/task_and_queue.h"
#include "op/hooks.h"
#include "op/step/dismissal.h"
#include "op/step/incomplete_undo.h"
#include "op/step/phase.h"
#include "op/step/warnings.h"

#define SOURCE_MAX_BYTES 256

static struct ff_str source_of(const struct ff_cancel_execution_args *a) {
  return a->source.len ? a->source : TEXT_LIT("operator_override");
}

/* ID-18: any other source carries no privilege. */
static bool is_privileged(struct ff_str source) {
  return text_equal_c(source, "operator_override") || text_equal_c(source, "flow_cascade") ||
         text_equal_c(source, "system_timeout");
}

static enum ff_rc cancel_execution_prepare(const struct op_config *config, const void *args,
                                           void *prep, struct arena *arena, struct ff_error *e) {
  const struct ff_cancel_execution_args *a = args;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e));
  TRY(text_check(a->reason, "reason", CANCEL_REASON_MAX_BYTES, e));
  TRY(text_check(a->source, "source", SOURCE_MAX_BYTES, e));
  TRY(text_check(a->expected_status, "expected_status", NAME_MAX_BYTES, e));
  return fence_check_syntax(&a->fence, e);
}

/* L-127: an unprivileged source must present the lease. */
static enum ff_rc check_holder(struct tx *tx, const struct ff_cancel_execution_args *a,
                               const struct execution *x, struct ff_error *e) {
  struct fence fence;
  if (x->lifecycle_phase != FF_lifecycle_phase_active)
    return fence_is_absent(&a->fence) ? FF_OK : execution_not_active(x, e);
  TRY(fence_from_arguments(&a->fence, &fence, e));
  return fence_check(tx, x, &fence, FENCE_FULL, e);
}

/* A run that has started may have something to undo.
 * A batch function can't receive a request, so it isn't invoked for one. */
static bool can_be_asked(const struct execution *x) {
  if (x->batch_size && !x->step_count) return x->lifecycle_phase == FF_lifecycle_phase_active;
  return x->total_attempt_count && (x->lifecycle_phase == FF_lifecycle_phase_active ||
                                    x->lifecycle_phase == FF_lifecycle_phase_runnable);
}

static void add_warning(struct tx *tx, const struct execution *x, enum warning_code code) {
  struct ff_run_warnings added = {0};
  warning_append(tx_arena(tx), x, code, NULL, &added);
  (void)warning_store(tx_arena(tx), tx_edit_execution(tx, x), added.items);
}

enum ff_rc cancel_request_warn_if_ignored(struct tx *tx, const struct execution *x) {
  const struct step *record = NULL;
  const struct registered_task *task = NULL;
  if (x->cancel_asked.len) TRY(cancel_record_find(tx, x, &record));
  if (!record) return FF_OK;
  TRY(task_find(tx, x->execution_kind, &task));
  if (!record->position && !(task && task->cancels_once)) return FF_OK;
  add_warning(tx, x, WARNING_cancellation_ignored);
  return FF_OK;
}

static enum ff_rc ask_to_end(struct tx *tx, const struct execution *read, struct ff_str reason) {
  const struct step *awaited = NULL;
  TRY(step_awaited(tx, read, &awaited));
  TRY(cancel_request_warn_if_ignored(tx, read));
  if (run_has_nothing_to_undo(read)) add_warning(tx, read, WARNING_invoked_for_request);
  struct execution *x = tx_edit_execution(tx, read);
  if (!text_nonempty(x->cancel_asked)) {
    x->cancel_asked_epoch = x->current_lease_epoch;
    x->cancel_mail_seq = 0;
  }
  x->cancel_asked = text_nonempty(reason) ? reason : TEXT_LIT("cancelled");
  if (awaited) step_forget_wait(tx, x, awaited);
  x->awaited_children = 0;
  execution_wake(tx, x);
  execution_touch(tx, x);
  return FF_OK;
}

enum ff_rc execution_ask_to_cancel(struct tx *tx, const struct execution *read,
                                   struct ff_str reason, struct ff_str cancelled_by,
                                   enum ff_revoked_by by) {
  if (can_be_asked(read)) return ask_to_end(tx, read, reason);
  return execution_cancel(tx, read, reason, cancelled_by, by);
}

static enum ff_rc reject_finished(const struct execution *x, struct ff_error *e) {
  enum ff_rc rc = execution_not_active(x, e);
  if (e && run_has_failed(x))
    snprintf(e->detail, sizeof e->detail,
             "the run has already finished; to exclude it from retries, dismiss it");
  return rc;
}

static enum ff_rc cancel_execution_run(struct tx *tx, const void *args, const void *prep,
                                       void *result_, struct ff_error *e) {
  const struct ff_cancel_execution_args *a = args;
  struct exec_id id = *(const struct exec_id *)prep;
  struct ff_cancel_execution_result *result = result_;
  const struct execution *x;
  struct ff_str source = source_of(a);
  bool privileged = is_privileged(source);
  TRY(execution_load(tx, id, &x, e));
  if (text_present(a->expected_status) && x->terminal_outcome != FF_terminal_outcome_cancelled)
    TRY(run_check_expected_status(tx, x, a->expected_status, e));
  /* The trait always names a source, and expects an error for a run that has failed (L-126). */
  bool dismisses = !x->terminal_outcome || !a->source.len;
  if (!privileged && !x->terminal_outcome) TRY(check_holder(tx, a, x, e));
  if (dismisses) TRY(dismissal_mark_cancelled(tx, x));
  result->public_state = FF_public_state_cancelled;
  if (x->lifecycle_phase != FF_lifecycle_phase_terminal) {
    if (a->ask && can_be_asked(x)) {
      TRY(ask_to_end(tx, x, a->reason));
      exec_id_format(id, &result->execution_id);
      result->outcome = FF_outcome_cancellation_scheduled;
      result->public_state = (uint8_t)execution_public_state(x);
      return FF_OK;
    }
    TRY(execution_cancel(tx, x, a->reason, source,
                         privileged ? FF_revoked_by_operator : FF_revoked_by_backend));
  } else if (dismisses && run_has_failed(x)) {
    if (run_has_stuck_signals(x)) TRY(incomplete_undo_dismiss(tx, x));
    result->public_state = (uint8_t)execution_public_state(x);
  } else if (x->terminal_outcome != FF_terminal_outcome_cancelled) {
    return reject_finished(x, e);
  }
  exec_id_format(id, &result->execution_id);
  result->outcome = FF_outcome_cancelled;
  return FF_OK;
}

const struct op_code op_code_cancel_execution = {sizeof(struct exec_id), cancel_execution_prepare,
                                                 declare_prepared_execution, cancel_execution_run};
