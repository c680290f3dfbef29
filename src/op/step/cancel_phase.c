/*
 * See cancel_phase.h.
 */
#include "op/step/cancel_phase.h"

#include "op/step/open_steps.h"

static bool is_record(const struct step *s) { return text_equal_c(s->name, CANCEL_RECORD_NAME); }

/* The lowest seq of an ordinary step after this record, or 0. A worker that predates deliver_cancel saves its records
 * with fail_step, which sets max_attempts. Such a worker doesn't identify cleanup, so all its later steps count. */
static uint64_t first_ordinary_seq(const struct step *record) {
  return record->max_attempts ? record->saved + 1 : record->position;
}

static bool has_ordinary_step(struct step_list steps, const struct step *record) {
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (is_record(s) || s->state == FF_step_state_withdrawn) continue;
    if (s->behind >= record->saved && s->saved >= first_ordinary_seq(record)) return true;
  }
  return false;
}

enum ff_rc cancel_phase_of(struct tx *tx, const struct execution *x, enum cancel_phase *out) {
  struct step_list steps = {0};
  const struct step *declined = NULL;
  *out = text_nonempty(x->cancel_asked) ? CANCEL_PHASE_ASKED : CANCEL_PHASE_WORKING;
  if (*out == CANCEL_PHASE_ASKED) TRY(steps_load_all(tx, x, &steps));
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (!is_record(s)) continue;
    *out = CANCEL_PHASE_DELIVERED;
    if (first_ordinary_seq(s) && (!declined || s->saved < declined->saved)) declined = s;
  }
  if (declined && has_ordinary_step(steps, declined)) *out = CANCEL_PHASE_DECLINED;
  return FF_OK;
}

enum ff_rc cancel_record_find(struct tx *tx, const struct execution *x, const struct step **out) {
  struct step from = step_key_of(x, TEXT_LIT(CANCEL_RECORD_NAME), TEXT_LIT(""));
  struct tx_scan scan;
  const void *record = NULL;
  TRY(tx_scan_open(tx, INDEX_step_by_execution, &from, true, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  const struct step *next = record;
  *out = next && next->generation == x->generation && is_record(next) ? next : NULL;
  return FF_OK;
}

void cancel_record_end(struct tx *tx, struct execution *x, struct step *record) {
  record->tries = 1;
  record->category = TEXT_LIT("CancelAsked");
  record->reason = x->cancel_asked;
  step_end(tx, x, record, FF_step_state_failed);
}

void cancel_record_note_declined(struct tx *tx, const struct execution *x,
                                 const struct step *record) {
  if (!record->position) tx_edit_step(tx, record)->position = (uint32_t)x->steps_saved + 1;
}
