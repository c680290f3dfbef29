/*
 * A task function that compensates and then fails. A retry would reuse the result of the step that was undone.
 */
#include "op/command/command.h"
#include "op/execution/task_and_queue.h"
#include "op/step/phase.h"

enum ff_rc command_check_compensations(struct command_check *check) {
  struct ff_step_names names = check->args->finish.compensations;
  for (size_t i = 0; i < names.count; i++)
    TRY(step_check_name(names.items[i].name, names.items[i].key, check->e));
  return FF_OK;
}

static bool is_listed(struct ff_step_names names, const struct step *s) {
  for (size_t i = 0; i < names.count; i++)
    if (text_equal(names.items[i].name, s->name) && text_equal(names.items[i].key, s->step_key))
      return true;
  return false;
}

enum ff_rc command_find_compensation(struct command_call *call, const struct execution *x,
                                     bool *found) {
  struct ff_step_names listed = call->args->finish.compensations;
  struct step_list steps;
  if (!listed.count && !(x->phase_flags & RUN_HAS_CLEANUP)) return FF_OK;
  if (task_is_failure_handler(x->execution_kind)) return FF_OK;
  TRY(steps_load_all(call->tx, x, &steps));
  for (uint32_t i = 0; i < steps.count; i++) {
    if (!is_listed(listed, steps.items[i])) continue;
    struct step *marked = tx_edit_step(call->tx, steps.items[i]);
    marked->is_cleanup = 1;
    steps.items[i] = marked;
    tx_edit_execution(call->tx, x)->phase_flags |= RUN_HAS_CLEANUP;
  }
  *found = steps_find_compensation(steps) != NULL;
  return FF_OK;
}
