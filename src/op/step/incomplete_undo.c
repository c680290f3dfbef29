/*
 * See incomplete_undo.h.
 */
#include "op/step/incomplete_undo.h"

#include "op/execution/task_and_queue.h"
#include "op/step/dismissal.h"
#include "op/step/phase.h"

static enum ff_rc set_record(struct tx *tx, const struct execution *handler, bool is_wanted) {
  struct incomplete_undo key = {.partition = handler->partition, .execution_id = handler->id};
  const struct incomplete_undo *stored = NULL;
  TRY(tx_get_incomplete_undo(tx, &key, &stored));
  if (stored && !is_wanted) tx_delete_incomplete_undo(tx, stored);
  if (!stored && is_wanted) tx_insert_incomplete_undo(tx, &key)->opened_at = tx_now(tx);
  return FF_OK;
}

static enum ff_rc set_alarm(struct tx *tx, const struct execution *read, enum undo_alarm alarm) {
  if (read->undo_alarm == alarm) return FF_OK;
  TRY(set_record(tx, read, alarm == UNDO_ALARM_OPEN));
  bool was_retained = execution_retention_ms(read, tx_config(tx)) == INT64_MAX;
  struct execution *handler = tx_edit_execution(tx, read);
  handler->undo_alarm = (uint8_t)alarm;
  if (!handler->purge_at) return FF_OK;
  /* The alarm may have outlasted the retention, which therefore starts when the alarm ends. */
  int64_t retention_ms = execution_retention_ms(handler, tx_config(tx));
  if (was_retained && retention_ms != INT64_MAX)
    handler->purge_held_until = add_saturating(tx_now(tx), retention_ms);
  handler->purge_at = execution_purge_at(handler, tx_config(tx));
  return FF_OK;
}

static enum ff_rc update_alarm(struct tx *tx, const struct execution *handler, bool has_failed) {
  struct execution key = {.partition = handler->partition, .id = handler->detached_from};
  const struct execution *failed = NULL;
  struct undone_steps undone = {0};
  TRY(tx_get_execution(tx, &key, &failed));
  if (!failed || !uuid_equal(failed->after_failure_id, handler->id))
    return set_alarm(tx, handler, UNDO_ALARM_NONE);
  TRY(undone_steps_load_pending(tx, failed, &undone));
  bool undoes_nothing = !undone.count && failed->nothing_undone_in > failed->replay_count;
  bool is_incomplete = (has_failed && !undoes_nothing) || undone_steps_find_open(undone);
  return set_alarm(tx, handler, is_incomplete ? UNDO_ALARM_OPEN : UNDO_ALARM_NONE);
}

enum ff_rc incomplete_undo_decide(struct tx *tx, const struct execution *x,
                                  enum ff_terminal_outcome outcome) {
  if (!task_is_failure_handler(x->execution_kind)) return FF_OK;
  enum ff_rc rc = update_alarm(tx, x, outcome == FF_terminal_outcome_failed);
  return rc == FF_UNREADABLE ? FF_OK : rc; /* a corrupt record must not keep the run from ending */
}

bool run_has_stuck_signals(const struct execution *x) {
  return x->undo_alarm == UNDO_ALARM_OPEN && !task_is_failure_handler(x->execution_kind);
}

enum ff_rc stuck_signals_decide(struct tx *tx, const struct execution *x) {
  bool is_stuck = x->mail_count && run_has_failed(x) && !x->dismissal && !x->replaced;
  if (!is_stuck && !x->undo_alarm) return FF_OK;
  if (task_is_failure_handler(x->execution_kind)) return FF_OK;
  enum ff_rc rc = set_alarm(tx, x, is_stuck ? UNDO_ALARM_OPEN : UNDO_ALARM_NONE);
  return rc == FF_UNREADABLE ? FF_OK : rc;
}

enum ff_rc incomplete_undo_dismiss(struct tx *tx, const struct execution *x) {
  return undo_is_incomplete(x) ? set_alarm(tx, x, UNDO_ALARM_DISMISSED) : FF_OK;
}

enum ff_rc incomplete_undo_waive(struct tx *tx, const struct execution *failed) {
  const struct execution *handler = NULL;
  TRY(after_failure_find(tx, failed, &handler));
  return handler ? set_alarm(tx, handler, UNDO_ALARM_NONE) : FF_OK;
}

enum ff_rc incomplete_undo_delete(struct tx *tx, const struct execution *x) {
  return x->undo_alarm == UNDO_ALARM_OPEN ? set_record(tx, x, false) : FF_OK;
}

enum ff_rc incomplete_undo_retains(struct tx *tx, const struct execution *failed, bool *retains) {
  const struct execution *handler = NULL;
  TRY(after_failure_find(tx, failed, &handler));
  *retains = handler && handler->undo_alarm == UNDO_ALARM_OPEN &&
             execution_retention_ms(handler, tx_config(tx)) == INT64_MAX;
  return FF_OK;
}
