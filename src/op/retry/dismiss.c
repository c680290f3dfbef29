/*
 * dismiss_run: records that the work of an unsuccessful run is no longer wanted.
 */
#include "op/step/dismissal.h"
#include "op/step/incomplete_undo.h"

#include "flowfabric/operate.h"

enum { DISMISS_REASON_MAX_BYTES = 1024 };

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_dismiss_run_args *a = args;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e));
  return text_check(a->reason, "reason", DISMISS_REASON_MAX_BYTES, e);
}

static enum ff_rc dismiss_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct ff_dismiss_run_args *a = args;
  struct ff_dismiss_run_result *r = result;
  const struct execution *read = NULL;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &read, e));
  if (!run_is_unsuccessful(read) && !(read->terminal_outcome && read->undo_alarm))
    return error_set(e, FF_CODE_execution_not_eligible,
                     "only an unsuccessful run can be dismissed, and this run %s",
                     read->terminal_outcome ? "has completed" : "is unfinished; cancel it first");
  if (a->completed_at && read->replay_count && read->completed_at > a->completed_at)
    return error_set(e, FF_CODE_state_changed,
                     "the run has been retried and has finished again since it was selected");
  r->outcome = FF_outcome_marked;
  TRY(incomplete_undo_dismiss(tx, read));
  if (read->dismissal == FF_dismissal_manual) return FF_OK;
  struct execution *x = tx_edit_execution(tx, read);
  x->dismissal = FF_dismissal_manual;
  if (a->reason.len) x->dismiss_reason = a->reason;
  execution_touch(tx, x);
  return FF_OK;
}

const struct op_code op_code_dismiss_run = {sizeof(struct exec_id), prepare,
                                            declare_prepared_execution, dismiss_run};
