/*
 * See phase.h.
 */
#include "op/step/phase.h"
#include "op/execution/generation.h"
#include "op/step/recorded_calls.h"

/* The lowest seq of an ordinary step after this record, or 0. A worker that predates deliver_cancel saves its records
 * with fail_step, which sets max_attempts. Such a worker doesn't identify cleanup, so all its later steps count. */
static uint64_t first_ordinary_seq(const struct step *record) {
  return record->max_attempts ? record->saved + 1 : record->position;
}

static bool is_bookkeeping(const struct step *s) {
  return step_is_cancel_record(s) || step_is_recorded_calls(s->name);
}

static bool has_ordinary_step(struct step_list steps, const struct step *record) {
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (is_bookkeeping(s) || s->state == FF_step_state_withdrawn) continue;
    if (s->behind >= record->saved && s->saved >= first_ordinary_seq(record)) return true;
  }
  return false;
}

bool step_follows_delivery(const struct run_phase *phase, const struct step *s) {
  if (!phase->delivery_seq || is_bookkeeping(s) || s->state == FF_step_state_withdrawn)
    return false;
  return s->behind >= phase->delivery_seq ||
         (s->is_cleanup && (!s->saved || s->saved > phase->delivery_seq));
}

/* Returns the first record after which the task function continued with ordinary work, or NULL. */
static const struct step *find_delivery(struct step_list steps, struct run_phase *out) {
  const struct step *declined = NULL;
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (!step_is_cancel_record(s)) continue;
    out->cancel = CANCEL_PHASE_DELIVERED;
    if (!out->progress_at) out->progress_at = s->began_at;
    if (s->saved && (!out->delivery_seq || s->saved < out->delivery_seq)) {
      out->delivery_seq = s->saved;
      out->progress_at = s->ended_at;
    }
    if (first_ordinary_seq(s) && (!declined || s->saved < declined->saved)) declined = s;
  }
  return declined;
}

static enum ff_rc find_cancel_phase(struct tx *tx, const struct execution *x,
                                    struct run_phase *out) {
  struct step_list steps;
  TRY(steps_load_all(tx, x, &steps));
  out->cancel = CANCEL_PHASE_ASKED;
  const struct step *declined = find_delivery(steps, out);
  out->has_declined = declined && has_ordinary_step(steps, declined);
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    out->has_open_cleanup |= s->is_cleanup && !s->saved;
    if (!step_follows_delivery(out, s)) continue;
    out->has_followers = true;
    out->has_open_follower |= !s->saved;
    out->has_open_cleanup |= s->started_epoch && !declined; /* the mark arrives with its outcome */
    if (!s->saved || s->state == FF_step_state_failed) out->cancel = CANCEL_PHASE_CLEANING;
    if (s->is_cleanup && s->ended_at > out->progress_at) out->progress_at = s->ended_at;
  }
  return FF_OK;
}

static enum ff_rc find_handler_phase(struct tx *tx, const struct execution *x,
                                     struct run_phase *out) {
  const struct execution *handler = NULL;
  enum ff_rc worst = after_failure_find(tx, x, &handler);
  tx_note(undone_steps_load_pending(tx, x, &out->undone), &worst);
  TRY(worst);
  out->incomplete = undone_steps_find_open(out->undone);
  if (handler && handler->lifecycle_phase != FF_lifecycle_phase_terminal)
    out->handler = HANDLER_PHASE_UNFINISHED;
  else if (out->incomplete) out->handler = HANDLER_PHASE_UNDO_INCOMPLETE;
  else if (out->undone.count) out->handler = HANDLER_PHASE_UNDONE;
  else if (x->nothing_undone_in > x->replay_count) out->handler = HANDLER_PHASE_NONE;
  else if (!handler || handler->total_attempt_count) out->handler = HANDLER_PHASE_UNDECLARED;
  return FF_OK;
}

enum ff_rc run_phase_of(struct tx *tx, const struct execution *x, struct run_phase *out) {
  enum ff_rc worst = FF_OK;
  *out = (struct run_phase){.cancel = CANCEL_PHASE_WORKING};
  if (text_nonempty(x->cancel_asked)) worst = find_cancel_phase(tx, x, out);
  if (!uuid_is_nil(x->after_failure_id)) tx_note(find_handler_phase(tx, x, out), &worst);
  return worst;
}

/* A reply is marked as cleanup only so that a cancellation doesn't stop it. */
static bool may_compensate(const struct step *s) {
  bool is_reply = text_starts_with(s->name, "reply ");
  return s->is_cleanup && step_has_effect(s) && !s->undoes.len && !is_reply &&
         !step_is_charge(s->name);
}

const struct step *steps_find_compensation(struct step_list steps) {
  const struct step *last = NULL;
  bool follows_work = false;
  for (uint32_t i = 0; i < steps.count; i++)
    if (may_compensate(steps.items[i]) && (!last || steps.items[i]->saved > last->saved))
      last = steps.items[i];
  for (uint32_t i = 0; last && i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (s->is_cleanup || is_bookkeeping(s)) continue;
    if (step_started_after(s, last)) return NULL;
    follows_work |= step_has_effect(s);
  }
  return follows_work ? last : NULL;
}

bool run_has_nothing_to_undo(const struct execution *x) {
  bool has_lost_lease =
      x->lease_was_lost || x->lease_reclaim_count || x->phase_flags & RUN_HAD_LOST_LEASE;
  return x->attempt_state == FF_attempt_state_pending_retry_attempt && !x->step_count &&
         generation_is_first(x) && !has_lost_lease;
}

enum ff_rc cancel_record_find(struct tx *tx, const struct execution *x, const struct step **out) {
  struct step from = step_key_of(x, TEXT_LIT(CANCEL_RECORD_NAME), TEXT_LIT(""));
  struct tx_scan scan;
  const void *record = NULL;
  TRY(tx_scan_open(tx, INDEX_step_by_execution, &from, true, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  const struct step *next = record;
  *out = next && next->generation == x->generation && step_is_cancel_record(next) ? next : NULL;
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

enum ff_rc after_failure_find(struct tx *tx, const struct execution *x,
                              const struct execution **handler) {
  struct execution key = {.partition = x->partition, .id = x->after_failure_id};
  *handler = NULL;
  if (uuid_is_nil(key.id)) return FF_OK;
  enum ff_rc rc = tx_get_execution(tx, &key, handler);
  return rc == FF_UNREADABLE ? FF_OK : rc;
}
