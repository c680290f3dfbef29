/*
 * discard_run: deletes a run that has never started, without ending it first.
 *
 * Ending the run would add an event and a failure handler, and a full store has no space for them.
 */
#include "op/erase/names.h"
#include "op/erase/purge.h"
#include "op/schedule/schedule.h"

/* A run with a grant is about to start. */
static bool has_never_started(const struct execution *x) {
  return !x->total_attempt_count && !x->replay_count && !x->grant_expires_at && !x->erasing;
}

/* A parent, a flow or a failed run depends on the outcome of any other run. */
static bool is_independent(const struct execution *x) {
  return uuid_is_nil(x->parent_id) && uuid_is_nil(x->detached_from) && uuid_is_nil(x->flow_id);
}

static enum ff_rc discard_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct execution *listed = ((const struct discard_run_args *)args)->run;
  const struct execution *x = NULL;
  const struct execution *handler = NULL;
  (void)prep, (void)result, (void)e;
  TRY(tx_get_execution(tx, listed, &x));
  if (!x || x->created_at != listed->created_at) return FF_OK;
  if (!has_never_started(x) || !is_independent(x)) return FF_OK;
  struct execution handler_key = {.partition = x->partition, .id = x->after_failure_id};
  if (!uuid_is_nil(handler_key.id)) TRY(tx_get_execution(tx, &handler_key, &handler));
  if (handler && !has_never_started(handler)) return FF_OK;

  struct execution ended = *x;
  enum ff_rc worst = schedule_run_ended(tx, &ended);
  tx_note(erased_run_free_key(tx, x), &worst);
  if (handler) tx_note(execution_delete(tx, handler, false), &worst);
  tx_note(execution_delete(tx, x, false), &worst);
  return worst;
}

const struct op_code op_code_discard_run = {.run = discard_run};
