/*
 * See child_cancel.h.
 */
#include "op/child/child_cancel.h"

#include "op/child/child.h"
#include "op/tx/commit_budget.h"
#include "op/execution/task_and_queue.h"
#include "op/step/open_steps.h"
#include "op/task/task.h"

enum { GRACE_MS = 5 * 60 * 1000 };
enum {
  CHECK_MS_PER_STEP = 10
}; /* each check reads all steps of the parent, so large ones are checked less often */
enum { ASKED = 1, ASKED_AND_RESTARTED }; /* values of a step's child_asked */

enum ff_rc child_ask(struct tx *tx, const struct execution *parent, struct step *s) {
  const struct execution *child = NULL;
  struct children found = {&child, 0};
  if (!s->child_asked) s->child_asked = ASKED;
  TRY(children_add(tx, s, &found));
  if (!found.count) return FF_OK;
  struct run_phase phase;
  TRY(run_phase_of(tx, child, &phase));
  if (phase.has_declined) return child_enforce_request(tx, child);
  if (phase.cancel != CANCEL_PHASE_WORKING) return FF_OK;
  return execution_ask_to_cancel(tx, child, parent->cancel_asked, TEXT_LIT("parent"),
                                 FF_revoked_by_reconciler);
}

/* Finds the parent's step for this run, or NULL if the parent hasn't asked the run to cancel. */
static enum ff_rc find_asking_step(struct tx *tx, const struct execution *x,
                                   const struct step **out) {
  struct step key = {.partition = x->partition,
                     .execution_id = x->parent_id,
                     .generation = x->parent_generation,
                     .name = x->parent_step,
                     .step_key = x->parent_key};
  const struct step *s = NULL;
  if (!uuid_is_nil(x->parent_id)) TRY(tx_get_step(tx, &key, &s));
  *out = s && s->child_asked && child_is_open(s) && uuid_equal(s->child_id, x->id) ? s : NULL;
  return FF_OK;
}

enum ff_rc child_was_asked(struct tx *tx, const struct execution *x, bool *was_asked) {
  const struct step *s = NULL;
  TRY(find_asking_step(tx, x, &s));
  *was_asked = s != NULL;
  return FF_OK;
}

enum ff_rc child_may_decline(struct tx *tx, const struct execution *x, bool *may_decline) {
  const struct registered_task *task = NULL;
  bool is_inherited = false;
  TRY(child_was_asked(tx, x, &is_inherited));
  if (is_inherited) TRY(task_find(tx, x->execution_kind, &task));
  *may_decline = !is_inherited || (task && task->cancels_once);
  return FF_OK;
}

enum ff_rc child_enforce_request(struct tx *tx, const struct execution *x) {
  bool may_decline = false;
  TRY(child_may_decline(tx, x, &may_decline));
  if (may_decline) return FF_OK;
  TRY(execution_cancel(tx, x, x->cancel_asked, TEXT_LIT("parent"), FF_revoked_by_reconciler));
  children_begin_grace(tx, tx_edit_execution(tx, x));
  return FF_OK;
}

enum ff_rc child_count_restart(struct tx *tx, const struct execution *x, bool *may_restart) {
  const struct step *s = NULL, *record = NULL;
  *may_restart = true;
  if (text_nonempty(x->cancel_asked)) TRY(find_asking_step(tx, x, &s));
  if (s) TRY(cancel_record_find(tx, x, &record));
  if (!record) return FF_OK;
  if (s->child_asked == ASKED_AND_RESTARTED) return child_may_decline(tx, x, may_restart);
  tx_edit_step(tx, s)->child_asked = ASKED_AND_RESTARTED;
  return FF_OK;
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
  if (x->open_children) x->children_grace_until = add_saturating(tx_now(tx), GRACE_MS);
}

enum ff_rc children_ask_next(struct tx *tx, const struct execution *read) {
  struct step_list all;
  enum ff_rc worst = FF_OK;
  uint32_t asked = 0;
  TRY(steps_load_all(tx, read, &all));
  for (uint32_t i = 0; i < all.count && asked < CHILDREN_AT_ONCE; i++) {
    if (!child_is_open(all.items[i]) || all.items[i]->child_asked) continue;
    tx_note(child_ask(tx, read, tx_edit_step(tx, all.items[i])), &worst);
    asked++;
    if (tx_is_full(tx)) return worst;
  }
  TRY(worst);
  if (asked < CHILDREN_AT_ONCE) tx_edit_execution(tx, read)->children_asked = 1;
  return FF_OK;
}

/* While the child can't be blamed for a delay, this is the time of the next check. */
static enum ff_rc find_end_of_grace(struct tx *tx, const struct execution *child, int64_t *at) {
  struct run_phase phase;
  TRY(run_phase_of(tx, child, &phase));
  bool is_asked = phase.cancel == CANCEL_PHASE_ASKED;
  bool is_queued = child->ownership_state != FF_ownership_state_leased &&
                   !execution_awaits_steps(child) &&
                   child->lifecycle_phase != FF_lifecycle_phase_suspended;
  if (phase.has_open_cleanup || (is_asked && is_queued)) *at = tx_now(tx);
  else *at = is_asked ? child->lease_acquired_at : phase.progress_at;
  *at += GRACE_MS;
  return FF_OK;
}

static enum ff_rc spare_or_list(struct tx *tx, const struct step *s, struct children *overdue,
                                int64_t *next_at) {
  const struct execution *child = NULL;
  int64_t until = 0;
  TRY(children_add(tx, s, &(struct children){&child, 0}));
  if (child) TRY(find_end_of_grace(tx, child, &until));
  if (child && until <= tx_now(tx)) {
    overdue->items[overdue->count++] = child;
    return FF_OK;
  }
  if (!child) until = STEP_FOREVER; /* it has been deleted */
  tx_edit_step(tx, s)->spared_until = until;
  if (until < *next_at) *next_at = until;
  return FF_OK;
}

enum ff_rc children_cancel_overdue(struct tx *tx, const struct execution *read,
                                   struct ff_str reason) {
  struct children overdue = {ARENA_ARRAY(tx_arena(tx), const struct execution *, CHILDREN_AT_ONCE),
                             0};
  struct step_list all;
  enum ff_rc worst = FF_OK;
  int64_t next_at = STEP_FOREVER;
  uint32_t checked = 0;
  TRY(steps_load_all(tx, read, &all));
  for (uint32_t i = 0; i < all.count && checked < CHILDREN_AT_ONCE; i++) {
    const struct step *s = all.items[i];
    if (!child_is_open(s)) continue;
    checked += s->spared_until <= tx_now(tx);
    if (s->spared_until <= tx_now(tx)) tx_note(spare_or_list(tx, s, &overdue, &next_at), &worst);
    else if (s->spared_until < next_at) next_at = s->spared_until;
  }
  TRY(worst);
  TRY(children_cancel_page(tx, overdue, reason));
  if (checked == CHILDREN_AT_ONCE || tx_is_full(tx)) return FF_OK;
  struct execution *x = tx_edit_execution(tx, read);
  int64_t earliest = tx_now(tx) + (int64_t)all.count * CHECK_MS_PER_STEP;
  if (next_at == STEP_FOREVER) x->open_children = 0;
  else x->children_grace_until = next_at > earliest ? next_at : earliest;
  return FF_OK;
}
