/*
 * The snooze command: the run gives up its lease, and the same attempt starts over after a delay.
 *
 * A snoozed run is stored like a run that waits to retry a step, but has the status `sleeping`. Engines that don't know
 * snoozes therefore queue it in the same way, and its next claim counts as a start for rate limits.
 */
#include "op/child/child_cancel.h"
#include "op/command/command.h"
#include "op/message/message.h"
#include "op/step/phase.h"

static void postpone_run(struct tx *tx, struct execution *x, uint64_t delay_ms) {
  execution_delay(tx, x, command_time_after(tx, delay_ms));
  x->attempt_suspension_id = TEXT_LIT(SUSPENDED_FOR_STEP_RETRY);
  x->attempt_timeout_remaining_ms = x->policy_attempt_timeout_ms;
  x->wait_status = FF_run_status_sleeping;
  x->batch_size *= 2; /* a claim halves it if the run has used a retry */
  /* The task function can take another path next time, so its stream items are compared as after a retry. */
  x->emits_unconfirmed = (uint32_t)x->emitted;
  if (!delay_ms) execution_wake(tx, x);
}

/* Only a step or a wait can receive a cancellation request, so a task function that snoozes after its last step would
 * never stop. */
static enum ff_rc snooze_with_undelivered_request(struct command_call *c) {
  struct execution *x = c->x;
  bool is_new = x->step_count && x->cancel_asked_epoch == x->current_lease_epoch;
  if (is_new || c->args->running.count || c->args->snooze.unused.count) {
    postpone_run(c->tx, x, is_new ? 0 : c->args->snooze.delay_ms);
    return FF_OK;
  }
  TRY(execution_cancel(c->tx, x, x->cancel_asked, TEXT_LIT("worker"), FF_revoked_by_backend));
  children_begin_grace(c->tx, x);
  return FF_OK;
}

static enum ff_rc end_invocation(struct command_call *c) {
  const struct execution *read = NULL;
  struct run_phase phase;
  TRY(execution_load(c->tx, c->prep->handle.execution, &read, c->e));
  TRY(run_phase_of(c->tx, read, &phase));
  TRY(command_begin(c));
  TRY(exposed_values_reopen(c->tx, c->x));
  if (phase.cancel == CANCEL_PHASE_ASKED) return snooze_with_undelivered_request(c);
  /* A snooze outside steps has passed through the task's cleanup code, as an error would. */
  if (phase.cancel == CANCEL_PHASE_WORKING && !c->args->running.count)
    TRY(command_warn_of_cleanup(c, c->x, WARNING_retried_after_cleanup, 0));
  postpone_run(c->tx, c->x, c->args->snooze.delay_ms);
  return FF_OK;
}

static enum ff_rc snooze_check(struct command_check *k) {
  return command_check_reopened(k, k->args->snooze.open);
}

static enum ff_rc snooze_run(struct command_call *c) {
  TRY(end_invocation(c));
  return command_reopen_steps(c, c->args->snooze.open);
}

const struct command_code command_snooze = {snooze_check, snooze_run};
