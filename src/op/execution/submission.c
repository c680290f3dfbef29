/*
 * What SQL has handed in inside somebody else's transaction (doc/reference/stores.md), on its way to being
 * executions.
 *
 * A step of the engine's own, before and behind the create that the row asks for, in the same commit: a
 * row that another engine has taken, or somebody has removed, makes no execution.
 */
#include "op/execution/execution.h"

static enum ff_rc settle_prepare(const struct op_config *config, const void *args, void *prep,
                                 struct arena *arena, struct ff_error *e) {
  const struct settle_submission_args *a = args;
  (void)config, (void)arena, (void)e;
  *(struct submission *)prep = *EXECUTION_KEY(submission, a->execution);
  return FF_OK;
}

static void settle_declare(struct declare *d, const void *args, const void *prep) {
  (void)args;
  declare_get(d, RECORD_KIND_submission, prep);
}

static enum ff_rc settle_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct settle_submission_args *a = args;
  const struct submission *s = NULL;
  (void)result;
  TRY(tx_get_submission(tx, prep, &s));
  if (!s || s->head.version != a->version)
    return error_set(e, FF_CODE_execution_not_found, "the submission has gone");
  if (a->state == SUBMISSION_TAKEN) tx_delete_submission(tx, s);
  if (a->state != SUBMISSION_REFUSED) return FF_OK;
  struct submission *refused = tx_edit_submission(tx, s);
  refused->due_at = a->again_at ? tx_clock(tx, a->again_at) : 0;
  refused->refused_at = tx_now(tx);
  refused->problem = a->problem;
  return FF_OK;
}

const struct op_code op_code_settle_submission = {sizeof(struct submission), settle_prepare,
                                                  settle_declare, settle_run};
