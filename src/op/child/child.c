/*
 * Child runs, which a handler starts as steps (command/start_child.c) and waits for (command/suspend.c).
 *
 * A child is stored in its parent's partition, so one commit finishes the child and updates the parent. The child's ID
 * is derived from the parent and from the step's name and key, so starting a child is idempotent. The result is stored
 * only with the child, and the parent reads it from there.
 */
#include "op/child/child.h"
#include "op/child/child_cancel.h"
#include "op/execution/status.h"
#include "op/step/descendants.h"
#include "op/tx/commit_budget.h"
#include "op/execution/read.h"
#include "op/step/open_steps.h"

/* ---- the end of a child ---- */

void child_end_step(struct tx *tx, struct execution *parent, struct step *s,
                    const struct execution *x, enum ff_terminal_outcome outcome) {
  bool fine = outcome == FF_terminal_outcome_success;
  bool failed = outcome == FF_terminal_outcome_failed;
  step_end(tx, parent, s, fine ? FF_step_state_done : FF_step_state_failed);
  descendants_note_end(tx, parent, x, outcome);
  if (fine) return;
  s->category = failed ? x->failure_category : ff_text(ff_word(FF_WORD_terminal_outcome, outcome));
  s->reason = failed && text_nonempty(x->failure_reason) ? x->failure_reason : s->category;
  if (failed) s->details = x->failure_details;
}

struct ff_str children_explain(struct arena *arena, const struct execution *parent) {
  return arena_printf(arena, "waiting for child runs (%u of %u finished)",
                      execution_finished_child_count(parent), execution_child_count(parent));
}

static enum ff_rc notify_parent(struct tx *tx, const struct execution *x,
                                enum ff_terminal_outcome outcome) {
  struct execution key = {.partition = x->partition, .id = x->parent_id};
  struct step at = {.partition = x->partition,
                    .execution_id = x->parent_id,
                    .generation = x->parent_generation,
                    .name = x->parent_step,
                    .step_key = x->parent_key};
  const struct execution *read = NULL;
  const struct step *stored = NULL;
  enum ff_rc parent = tx_get_execution(tx, &key, &read);
  TRY(tx_get_step(tx, &at, &stored));
  TRY(parent);
  /* A child counts once, however often it is replayed, and only for the step that started it. */
  if (!read || !stored || !child_is_open(stored) || !uuid_equal(stored->child_id, x->id))
    return FF_OK;
  struct execution *p = tx_edit_execution(tx, read);
  child_end_step(tx, p, tx_edit_step(tx, stored), x, outcome);
  TRY(child_count_down(tx, p, stored));
  bool awaited =
      p->awaited_children &&
      (p->awaits_any || !text_nonempty(p->awaited_step) ||
       (text_equal(p->awaited_step, at.name) && text_equal(p->awaited_key, at.step_key)));
  if (run_stored_status(p) == FF_run_status_awaiting_children)
    p->blocking_detail = children_explain(tx_arena(tx), p);
  if (!awaited || --p->awaited_children) return FF_OK;
  step_wake_any(tx, p);
  p->awaited_step = p->awaited_key = (struct ff_str){NULL, 0};
  execution_wake(tx, p);
  return FF_OK;
}

enum ff_rc family_end(struct tx *tx, struct execution *x, enum ff_terminal_outcome outcome) {
  const struct step *awaited = NULL;
  TRY(step_awaited(tx, x, &awaited));
  if (awaited) step_forget_wait(tx, x, awaited);
  TRY(steps_stop_tracking(tx, x, outcome == FF_terminal_outcome_success));
  x->awaited_children = 0;
  x->awaits_any = 0;
  if (uuid_is_nil(x->parent_id) && (x->total_attempt_count || !x->delay_until)) return FF_OK;
  execution_move_dates(tx, x);
  /* A pause, a batch and an expiry also delay a run, but they don't set its start time. */
  bool has_start_time = !x->total_attempt_count && !x->task_hold && x->delay_until != STEP_FOREVER;
  if (has_start_time && x->delay_until > tx_now(tx))
    x->unreached_start_at = tx_clock(tx, x->delay_until);
  return uuid_is_nil(x->parent_id) ? FF_OK : notify_parent(tx, x, outcome);
}

/* ---- cancel_children: cancels a page of the children that outlive their parent ---- */

static void cancel_declare(struct declare *d, const void *args, const void *prep) {
  const struct cancel_children_args *a = args;
  (void)prep;
  declare_execution(d, a->execution);
}

enum ff_rc children_add(struct tx *tx, const struct step *s, struct children *to) {
  struct execution at = {.partition = s->partition, .id = s->child_id};
  const struct execution *child = NULL;
  if (!child_is_open(s)) return FF_OK;
  TRY(tx_get_execution(tx, &at, &child));
  if (child && child->lifecycle_phase != FF_lifecycle_phase_terminal)
    to->items[to->count++] = child;
  return FF_OK;
}

enum ff_rc children_find(struct tx *tx, const struct execution *x, uint32_t most,
                         struct children *out) {
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  *out = (struct children){0};
  if (!x->open_children) return FF_OK;
  out->items = ARENA_ARRAY(tx_arena(tx), const struct execution *, most);
  TRY(tx_scan_open(tx, INDEX_step_by_execution, &from, false, x->step_count + 1, &scan));
  uint32_t loading = 0;
  for (const void *record; out->count + loading < most;) {
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->generation != x->generation) break;
    enum ff_rc rc = children_add(tx, s, out);
    loading += rc == FF_MISS;
    tx_note(rc, &worst);
  }
  return worst;
}

enum ff_rc children_cancel(struct tx *tx, struct children children, struct ff_str reason) {
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < children.count; i++)
    tx_note(execution_cancel(tx, children.items[i], reason, TEXT_LIT("parent"),
                             FF_revoked_by_reconciler),
            &worst);
  return worst;
}

enum ff_rc children_cancel_page(struct tx *tx, struct children children, struct ff_str reason) {
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < children.count && !tx_is_full(tx); i++)
    tx_note(children_cancel(tx, (struct children){&children.items[i], 1}, reason), &worst);
  return worst;
}

static enum ff_rc cancel_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct cancel_children_args *a = args;
  struct cancel_children_result *r = result;
  struct execution key = {.partition = a->execution.partition, .id = a->execution.uuid};
  const struct execution *read = NULL;
  struct children open;
  (void)prep, (void)e;
  TRY(tx_get_execution(tx, &key, &read));
  r->outcome = FF_outcome_noop;
  if (!read || read->lifecycle_phase != FF_lifecycle_phase_terminal || !read->open_children)
    return FF_OK;
  bool in_grace = tx_now(tx) < read->children_grace_until;
  if (in_grace && read->children_asked) return FF_OK;
  r->outcome = FF_outcome_cancelled;
  struct ff_str reason = TEXT_LIT("the parent run finished");
  bool spares = read->children_grace_until;
  if (in_grace || (spares && !read->children_asked)) return children_ask_next(tx, read);
  if (spares) return children_cancel_overdue(tx, read, reason);
  TRY(children_find(tx, read, CHILDREN_AT_ONCE, &open));
  if (!open.count)
    tx_edit_execution(tx, read)->open_children = 0; /* deleted children need no cancellation */
  return children_cancel_page(tx, open, reason);
}

const struct op_code op_code_cancel_children = {0, NULL, cancel_declare, cancel_run};

/* ---- retention of children ---- */

enum ff_rc child_reader(struct tx *tx, const struct execution *x, const struct execution **out) {
  struct execution key = {.partition = x->partition, .id = x->parent_id};
  *out = NULL;
  if (uuid_is_nil(x->parent_id)) return FF_OK;
  TRY(tx_get_execution(tx, &key, out));
  if (*out && !child_is_of_generation(x, *out)) *out = NULL;
  return FF_OK;
}

bool child_is_of_generation(const struct execution *child, const struct execution *parent) {
  return (child->parent_generation & ~CHILD_CLEARED) == parent->generation;
}
