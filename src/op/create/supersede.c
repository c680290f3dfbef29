/*
 * See supersede.h.
 */
#include "op/create/supersede.h"

#include "op/access/access.h"
#include "op/values/encrypted.h"
#include "op/step/dismissal.h"

static enum ff_rc supersede_if_same_input(struct tx *tx, const struct execution *x,
                                          const struct execution *next) {
  struct ff_bytes old_input = {0}, new_input = {0};
  enum ff_rc worst = view_payload(tx, x, &old_input);
  tx_note(view_payload(tx, next, &new_input), &worst);
  TRY(worst);
  if (values_are_equal(tx_arena(tx), text_of(old_input.ptr, old_input.len),
                       text_of(new_input.ptr, new_input.len)))
    dismissal_mark(tx, x, FF_dismissal_superseded);
  return FF_OK;
}

/* The next attempt of a job would write its stale input over the result of the newer run. */
static enum ff_rc supersede_debounced(struct tx *tx, const struct execution *x,
                                      const struct execution *next) {
  struct ff_id id;
  bool awaits_attempt = x->lifecycle_phase == FF_lifecycle_phase_runnable && x->total_attempt_count;
  dismissal_mark(tx, x, FF_dismissal_superseded);
  if (!awaits_attempt || x->step_count) return FF_OK;
  exec_id_format(execution_id_of(next), &id);
  return execution_cancel(tx, x, arena_printf(tx_arena(tx), "replaced by run %s", id.text),
                          TEXT_LIT("replace"), FF_revoked_by_operator);
}

enum ff_rc supersede_previous(struct tx *tx, const struct key_entry *previous,
                              const struct execution *next) {
  struct execution key = {.partition = previous->run_partition, .id = previous->execution_id};
  const struct execution *x = NULL;
  if (!previous->record) return FF_OK;
  if (tx_get_execution(tx, &key, &x) == FF_MISS) return FF_MISS;
  if (!access_sees_run(tx, x) || x == next || x->terminal_outcome == FF_terminal_outcome_success ||
      !text_equal(x->execution_kind, next->execution_kind))
    return FF_OK;
  if (next->debounce_count) return supersede_debounced(tx, x, next);
  if (run_is_unsuccessful(x) && supersede_if_same_input(tx, x, next) == FF_MISS) return FF_MISS;
  return FF_OK; /* a corrupt run must not prevent the submission */
}
