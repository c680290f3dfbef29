/*
 * Clears the steps of a run that restarts. A replay keeps the steps that are still valid, and a new generation keeps
 * none.
 */
#include "op/retry/replay_steps.h"
#include "op/child/child.h"
#include "op/execution/inherited.h"
#include "op/step/descendants.h"
#include "op/message/requests.h"
#include "op/retry/child_resume.h"
#include "op/retry/retry_plan.h"
#include "op/step/step_log.h"
#include "op/stream/run_stream.h"

enum { OPEN_CHILDREN_MAX = 1000 }; /* the most that one commit cancels */

enum ff_rc step_delete(struct tx *tx, struct execution *x, const struct step *s) {
  struct step_result key = {.partition = s->partition,
                            .execution_id = s->execution_id,
                            .generation = s->generation,
                            .name = s->name,
                            .step_key = s->step_key};
  const struct step_result *large = NULL;
  if (s->result_size > STEP_INLINE_BYTES) TRY(tx_get_step_result(tx, &key, &large));
  if (large) tx_delete_step_result(tx, large);
  x->step_count--;
  x->charge_totals = (struct ff_str){NULL, 0};
  x->step_bytes -= s->result_size < x->step_bytes ? s->result_size : x->step_bytes;
  tx_delete_step(tx, s);
  return FF_OK;
}

/* ---- a new generation ---- */

/* A deadline that is a duration restarts. The duration is recorded here, so that runs that never restart needn't store
 * it. A deadline that is a date stays, except that a replay replaces a past date with the policy's duration. */
static enum ff_rc renew_deadline(struct tx *tx, struct execution *x, struct ff_error *e) {
  struct policy_facts policy;
  execution_move_dates(tx, x);
  int64_t at = x->execution_deadline_at;
  bool date = at && x->dates & DATE_DEADLINE;
  if (date && (at > tx_now(tx) || x->lifecycle_phase != FF_lifecycle_phase_terminal)) return FF_OK;
  if (!date && !x->deadline_ms && at > x->created_at) x->deadline_ms = at - x->created_at;
  if (!x->deadline_ms) {
    TRY(execution_policy(tx, x, &policy, e));
    if (policy.present) x->deadline_ms = policy.execution_deadline_ms;
  }
  x->dates &= (uint8_t)~DATE_DEADLINE;
  x->execution_deadline_at = x->deadline_ms ? add_saturating(tx_now(tx), x->deadline_ms) : 0;
  return FF_OK;
}

enum ff_rc steps_new_generation(struct tx *tx, struct execution *x, struct ff_error *e) {
  struct step_list steps;
  struct children open;
  if (x->open_children > OPEN_CHILDREN_MAX)
    return error_set(e, FF_CODE_children_not_ended,
                     "%u child runs are unfinished, but at most %d can be cancelled at once; wait "
                     "for them first",
                     x->open_children, OPEN_CHILDREN_MAX);
  TRY(children_find(tx, x, x->open_children, &open));
  TRY(steps_load_all(tx, x, &steps));
  TRY(descendants_remember(tx, x, steps));
  x->phase_flags &= (uint8_t)~RUN_HAD_BUSY_CHILD;
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < steps.count; i++) tx_note(step_delete(tx, x, steps.items[i]), &worst);
  TRY(worst);
  TRY(renew_deadline(tx, x, e));
  if (x->lifecycle_phase !=
      FF_lifecycle_phase_terminal) { /* continue as new must not accumulate anything */
    TRY(step_log_delete(tx, x));
    x->step_log_bytes = 0;
  }
  TRY(run_stream_task_returned(tx, x));
  TRY(requests_close_for_restart(tx, x));
  TRY(undone_steps_delete(tx, x));
  x->undone_count = 0;
  x->exposed_after = 0;
  x->replays_before = 0;
  x->generation++;
  x->history_epoch = x->current_lease_epoch;
  x->step_count = 0;
  x->step_bytes = x->steps_saved = x->emitted = 0;
  x->open_children = x->open_steps = x->signals_set_aside = 0;
  x->last_wait_seq = 0;
  x->step_timer_at = 0;
  return children_cancel(tx, open, TEXT_LIT("the parent run was restarted"));
}

/* ---- a replay ---- */

/* The undone steps are about to be deleted, so the children that stay record that they followed one. */
static void mark_stale_inputs(struct tx *tx, const struct retry_plan *plan) {
  const struct step *first = NULL;
  for (uint32_t i = 0; i < plan->steps.count; i++) {
    const struct step *s = plan->steps.items[i];
    if (plan->fates[i] != STEP_REDONE || s->state != FF_step_state_done) continue;
    if (!first || s->saved < first->saved) first = s;
  }
  for (uint32_t i = 0; first && i < plan->steps.count; i++) {
    const struct step *s = plan->steps.items[i];
    if (plan->fates[i] != STEP_STAYS || uuid_is_nil(s->child_id)) continue;
    if (s->state != FF_step_state_done && step_started_after(s, first))
      tx_edit_step(tx, s)->has_stale_input = 1;
  }
}

static struct step_list list_cleared_steps(struct arena *arena, const struct retry_plan *plan) {
  struct step_list cleared = {.items =
                                  ARENA_ARRAY(arena, const struct step *, plan->steps.count + 1)};
  for (uint32_t i = 0; i < plan->steps.count; i++)
    if (plan->fates[i] != STEP_STAYS) cleared.items[cleared.count++] = plan->steps.items[i];
  return cleared;
}

/* Also cancels children that the parent's end hasn't cancelled yet. They would run concurrently
 * with their replacements. */
static enum ff_rc carry_out(struct tx *tx, struct execution *x, const struct retry_plan *plan) {
  struct children open = {
      ARENA_ARRAY(tx_arena(tx), const struct execution *, plan->steps.count + 1), 0};
  enum ff_rc worst = FF_OK;
  uint64_t last_kept = 0;
  TRY(descendants_remember(tx, x, list_cleared_steps(tx_arena(tx), plan)));
  mark_stale_inputs(tx, plan);
  for (uint32_t i = 0; i < plan->steps.count; i++) {
    const struct step *s = plan->steps.items[i];
    if (plan->fates[i] == STEP_STAYS && s->saved > last_kept) last_kept = s->saved;
    if (plan->fates[i] == STEP_STAYS) continue;
    if (child_is_open(s) && x->open_children) x->open_children--;
    tx_note(children_add(tx, s, &open), &worst);
    tx_note(request_close_for_retry(tx, x, s), &worst);
    tx_note(step_delete(tx, x, s), &worst);
  }
  TRY(worst);
  if (x->exposed_after > last_kept) x->exposed_after = last_kept;
  return children_cancel(tx, open, TEXT_LIT("the parent run was retried"));
}

/* A step that was between attempts when its run finished gets all of its retries, as a failed step does. */
static void reset_attempts(struct tx *tx, const struct step *read) {
  if (read->state != FF_step_state_trying || !read->tries) return;
  struct step *s = tx_edit_step(tx, read);
  s->tries = 0;
  s->next_try_at = 0;
  s->reason = s->category = s->details = (struct ff_str){0};
}

enum ff_rc replay_steps(struct tx *tx, struct execution *x, const struct retry_plan *plan,
                        struct ff_error *e) {
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < plan->steps.count; i++) {
    const struct step *s = plan->steps.items[i];
    bool is_undone = plan->fates[i] == STEP_REDONE || (plan->request.args.fresh && x->undone_count);
    if (plan->fates[i] != STEP_STAYS) step_log_superseded(tx, x, s);
    else if (!plan->request.args.keep) reset_attempts(tx, s);
    if (plan->fates[i] == STEP_REPEATED || plan->fates[i] == STEP_REDONE)
      tx_note(child_mark_cleared(tx, s, is_undone), &worst);
  }
  TRY(worst);
  if (!plan->request.args.fresh) {
    if (x->execution_deadline_at) TRY(renew_deadline(tx, x, e));
    return carry_out(tx, x, plan);
  }
  x->warnings = (struct ff_str){NULL, 0};
  execution_clear_progress(x);
  TRY(step_drop_mail(tx, x,
                     (struct ff_str){NULL, 0})); /* left-over answers were for other questions */
  TRY(run_stream_reset_generation(tx, x));
  TRY(exposed_values_delete(tx, x));
  x->value_count = 0;
  if (!x->generation && x->payload_replaced) x->inherited |= INHERITS_RESUBMITTED;
  return steps_new_generation(tx, x, e);
}
