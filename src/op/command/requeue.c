/*
 * See requeue.h.
 */
#include "op/command/requeue.h"

enum { INVOCATIONS_PER_TURN = 8, STEP_FAILURES_BEFORE_REQUEUE = 2 };
/* Healthy workflows wait often, and a requeue costs nearly as much as a wait. This keeps that cost below 3%. */
enum { WAITS_PER_TURN = 64 };

/* Custom schedulers don't see the admission tree. Their claims have no request ID. */
bool command_may_requeue(const struct execution *x) {
  return x->lifecycle_phase == FF_lifecycle_phase_active &&
         (x->place.len || x->claim_request_id.len);
}

/* A step's retry hides the resumed runs behind it in its line, so it leaves the line sooner. */
static bool is_failing_repeatedly(const struct execution *x) {
  return x->cause_step.len && x->cause_attempts >= STEP_FAILURES_BEFORE_REQUEUE;
}

void command_requeue_if_due(const struct command_call *c, const struct execution *x) {
  if (x->lifecycle_phase != FF_lifecycle_phase_runnable) return;
  bool is_retry = c->args->type == FF_command_type_finish;
  if (is_retry && execution_is_ready(x)) return; /* a retry without a backoff keeps its place */
  uint32_t turn = c->args->type == FF_command_type_suspend ? WAITS_PER_TURN : INVOCATIONS_PER_TURN;
  if (x->current_lease_epoch % turn && (is_retry || !is_failing_repeatedly(x))) return;
  tx_edit_execution(c->tx, x)->requeued_at = tx_now(c->tx);
}
