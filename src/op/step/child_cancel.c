/*
 * See child_cancel.h.
 */
#include "op/step/child_cancel.h"

#include "op/step/child.h"
#include "op/step/open_steps.h"

enum { GRACE_MS = 5 * 60 * 1000 };

enum ff_rc child_ask(struct tx *tx, const struct execution *parent, struct step *s) {
  const struct execution *child = NULL;
  struct children found = {&child, 0};
  s->child_asked = 1;
  TRY(children_add(tx, s, &found));
  if (!found.count || text_nonempty(child->cancel_asked)) return FF_OK;
  return execution_ask_to_cancel(tx, child, parent->cancel_asked, TEXT_LIT("parent"),
                                 FF_revoked_by_reconciler);
}

enum ff_rc cancel_record_exists(struct tx *tx, const struct execution *x, bool *exists) {
  struct step from = step_key_of(x, TEXT_LIT(CANCEL_RECORD_NAME), TEXT_LIT(""));
  struct tx_scan scan;
  const void *record = NULL;
  TRY(tx_scan_open(tx, INDEX_step_by_execution, &from, true, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  const struct step *next = record;
  *exists = next && next->generation == x->generation && text_equal(next->name, from.name);
  return FF_OK;
}

void cancel_record_end(struct tx *tx, struct execution *x, struct step *record) {
  record->tries = 1;
  record->category = TEXT_LIT("CancelAsked");
  record->reason = x->cancel_asked;
  step_end(tx, x, record, FF_step_state_failed);
}

enum ff_rc child_count_down(struct tx *tx, struct execution *parent, const struct step *s) {
  struct step key = step_key_of(parent, TEXT_LIT(CANCEL_RECORD_NAME), s->cancel_record);
  const struct step *read = NULL;
  if (s->cancel_record.len) TRY(tx_get_step(tx, &key, &read));
  if (!read || !read->asked_children) return FF_OK;
  struct step *record = tx_edit_step(tx, read);
  if (--record->asked_children) return FF_OK;
  cancel_record_end(tx, parent, record);
  execution_wake_for_step(tx, parent);
  return FF_OK;
}

void children_begin_grace(struct tx *tx, struct execution *x) {
  if (x->open_children && tx_format_raised(tx))
    x->children_grace_until = add_saturating(tx_now(tx), GRACE_MS);
}

enum ff_rc children_ask_next(struct tx *tx, const struct execution *read) {
  struct step_list all;
  enum ff_rc worst = FF_OK;
  uint32_t asked = 0;
  TRY(steps_load_all(tx, read, &all));
  for (uint32_t i = 0; i < all.count && asked < CHILDREN_AT_ONCE; i++) {
    if (!child_goes_on(all.items[i]) || all.items[i]->child_asked) continue;
    tx_note(child_ask(tx, read, tx_edit_step(tx, all.items[i])), &worst);
    asked++;
  }
  TRY(worst);
  if (asked < CHILDREN_AT_ONCE) tx_edit_execution(tx, read)->children_asked = 1;
  return FF_OK;
}
