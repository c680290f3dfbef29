/*
 * The field `open` of a failing finish, which takes back the withdrawals that the failure caused.
 *
 * A worker must save a withdrawal before the task function continues, although it can't know yet whether the function
 * will handle the error. If the withdrawal stayed, every retry would fail with it.
 */
#include "op/command/command.h"
#include "op/step/open_steps.h"

enum ff_rc command_check_reopened(struct command_check *k, struct ff_open_operations open) {
  if (open.count > FF_STEPS_MAX)
    return error_field(k->e, FF_CODE_invalid_input, "open", "must list at most %d steps, got %zu",
                       FF_STEPS_MAX, open.count);
  for (size_t i = 0; i < open.count; i++)
    TRY(step_check_name(open.items[i].name, open.items[i].key, k->e));
  return FF_OK;
}

static void reopen_step(struct tx *tx, struct execution *x, const struct step *withdrawn) {
  bool is_child = step_kind_of(withdrawn) == FF_step_kind_child;
  x->history_revision++;
  if (!is_child && !withdrawn->started_epoch && !withdrawn->tries) {
    x->step_count--;
    tx_delete_step(tx, withdrawn);
    return;
  }
  struct step *s = tx_edit_step(tx, withdrawn);
  if (is_child) {
    /* Resuming the child could repeat a step that runs at most once, so it takes a manual retry. */
    step_end(tx, x, s, FF_step_state_failed);
    s->category = TEXT_LIT("cancelled");
    s->reason = TEXT_LIT("the parent run stopped waiting for the child; retry the parent run");
    return;
  }
  /* The step keeps the mark of its start, so start_step doesn't repeat it. */
  s->state = FF_step_state_trying;
  s->saved = 0;
  s->ended_at = 0;
  step_track(x, s);
}

enum ff_rc command_reopen_steps(struct command_call *c, struct ff_open_operations open) {
  const struct execution *x = NULL;
  enum ff_rc worst = FF_OK;
  for (size_t i = 0; i < open.count; i++) {
    TRY(execution_load(c->tx, c->prep->handle.execution, &x, c->e));
    struct step key = step_key_of(x, open.items[i].name, open.items[i].key);
    const struct step *s = NULL;
    tx_note(tx_get_step(c->tx, &key, &s), &worst);
    if (s && s->state == FF_step_state_withdrawn && !s->result_size)
      reopen_step(c->tx, tx_edit_execution(c->tx, x), s);
  }
  return worst;
}
