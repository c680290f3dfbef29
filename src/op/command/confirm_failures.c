/*
 * The confirm_failures command: makes the failures of a group's children final (op/child/reopen_child.h).
 *
 * It confirms all or none. A worker's history cannot take an outcome back, so the worker releases the run if a step
 * has been reopened during its lease.
 */
#include "op/command/command.h"

static enum ff_rc check_steps(struct command_check *check) {
  struct ff_step_names names = check->args->confirm_failures.steps;
  if (names.count > FF_STEPS_MAX)
    return error_field(check->e, FF_CODE_invalid_input, "steps",
                       "must list at most %d steps, got %zu", FF_STEPS_MAX, names.count);
  for (size_t i = 0; i < names.count; i++)
    TRY(step_check_name(names.items[i].name, names.items[i].key, check->e));
  return FF_OK;
}

static bool is_unchanged_failure(const struct execution *parent, const struct step *step) {
  return step && step->state == FF_step_state_failed &&
         step->reopened_epoch != parent->current_lease_epoch;
}

static enum ff_rc confirm_steps(struct command_call *call) {
  struct ff_step_names names = call->args->confirm_failures.steps;
  const struct step **steps = ARENA_ARRAY(tx_arena(call->tx), const struct step *, names.count + 1);
  enum ff_rc worst = FF_OK;
  TRY(command_begin(call));
  for (size_t i = 0; i < names.count; i++) {
    struct step key = step_key_of(call->x, names.items[i].name, names.items[i].key);
    tx_note(tx_get_step(call->tx, &key, &steps[i]), &worst);
  }
  TRY(worst);
  for (size_t i = 0; i < names.count; i++) {
    if (is_unchanged_failure(call->x, steps[i])) continue;
    call->x->history_revision++; /* a failover that lost the failure has not changed it */
    return FF_OK;
  }
  for (size_t i = 0; i < names.count; i++)
    if (steps[i]->unconfirmed_epoch) tx_edit_step(call->tx, steps[i])->unconfirmed_epoch = 0;
  call->result->confirmed = true;
  return FF_OK;
}

const struct command_code command_confirm_failures = {check_steps, confirm_steps};
