/*
 * See reopen_child.h.
 */
#include "op/child/reopen_child.h"

#include "op/child/child.h"
#include "op/step/open_steps.h"
#include "op/task/roster.h"

enum ff_rc child_allow_reopening(struct tx *tx, struct execution *parent, struct ff_str name,
                                 struct ff_str key) {
  struct step at = step_key_of(parent, name, key);
  const struct step *step = NULL;
  TRY(tx_get_step(tx, &at, &step));
  tx_edit_step(tx, step)->unconfirmed_epoch = parent->current_lease_epoch;
  if (!parent->confirms_since) parent->confirms_since = parent->current_lease_epoch;
  return FF_OK;
}

enum ff_rc children_note_claim(struct tx *tx, struct execution *parent) {
  struct worker key = roster_key(parent->worker_instance_id);
  const struct worker *worker = NULL;
  TRY(tx_get_worker(tx, &key, &worker));
  /* A test clock can jump past the registration of a live worker. */
  bool confirms = worker ? worker->confirms_failures : tx_config(tx)->has_test_clock;
  if (!confirms) parent->confirms_since = 0;
  return FF_OK;
}

/* Leaves *step NULL unless an unfinished parent has recorded this child's failure. */
static enum ff_rc find_failed_step(struct tx *tx, const struct execution *child,
                                   const struct execution **parent, const struct step **step) {
  const struct step *stored = NULL;
  enum ff_rc rc = child_reader(tx, child, parent);
  if (rc != FF_OK) return rc == FF_UNREADABLE ? FF_OK : rc;
  if (!*parent || (*parent)->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  struct step at = step_key_of(*parent, child->parent_step, child->parent_key);
  TRY(tx_get_step(tx, &at, &stored));
  if (stored && stored->state == FF_step_state_failed && uuid_equal(stored->child_id, child->id))
    *step = stored;
  return FF_OK;
}

/* A parent that was asked to cancel may have stopped waiting for the group. */
static bool can_reopen(const struct execution *parent, const struct step *step) {
  return child_failure_is_unconfirmed(parent, step) && !parent->cancel_asked.len;
}

enum ff_rc child_reopen_step(struct tx *tx, const struct execution *child) {
  const struct execution *read = NULL;
  const struct step *failed = NULL;
  TRY(find_failed_step(tx, child, &read, &failed));
  if (!failed || !can_reopen(read, failed)) return FF_OK;
  struct execution *parent = tx_edit_execution(tx, read);
  struct step *step = tx_edit_step(tx, failed);
  step->state = FF_step_state_waiting;
  step->saved = 0;
  step->ended_at = 0;
  step->reason = step->category = step->details = (struct ff_str){0};
  step->reopened_epoch = parent->current_lease_epoch;
  step_track(parent, step);
  parent->open_children++;
  parent->history_revision++;
  return FF_OK;
}

enum ff_rc child_retry_is_ignored(struct tx *tx, const struct execution *child, bool *is_ignored) {
  const struct execution *parent = NULL;
  const struct step *failed = NULL;
  TRY(find_failed_step(tx, child, &parent, &failed));
  *is_ignored = failed && !can_reopen(parent, failed);
  return FF_OK;
}
