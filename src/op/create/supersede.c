/*
 * See supersede.h.
 */
#include "op/create/supersede.h"

#include "op/access/access.h"
#include "op/values/encrypted.h"
#include "op/step/dismissal.h"
#include "op/task/strict.h"

/* Outside strict mode, an equal input only causes a warning, because a periodic job can repeat its input. */
static enum ff_rc supersede_if_same_input(struct tx *tx, const struct execution *x,
                                          const struct execution *next) {
  struct ff_bytes old_input = {0}, new_input = {0};
  uint8_t strict_level = 0;
  enum ff_rc worst = view_payload(tx, x, &old_input);
  tx_note(view_payload(tx, next, &new_input), &worst);
  tx_note(task_strict_level(tx, x, &strict_level), &worst);
  TRY(worst);
  if (!values_are_equal(tx_arena(tx), text_of(old_input.ptr, old_input.len),
                        text_of(new_input.ptr, new_input.len)))
    return FF_OK;
  if (strict_level) dismissal_mark(tx, x, FF_dismissal_superseded);
  else if (x->partition == next->partition) tx_edit_execution(tx, x)->resubmitted_as = next->id;
  return FF_OK;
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
  if (next->debounce_count) dismissal_mark(tx, x, FF_dismissal_superseded);
  else if (run_is_unsuccessful(x) && supersede_if_same_input(tx, x, next) == FF_MISS)
    return FF_MISS;
  return FF_OK; /* a corrupt run must not prevent the submission */
}
