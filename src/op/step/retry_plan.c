/*
 * See retry_plan.h.
 */
#include "op/step/retry_plan.h"

#include "op/step/cancel_phase.h"
#include "op/step/running.h"

static bool started_after(const struct step *s, const struct step *other) {
  return other->saved && s->behind >= other->saved;
}

/* A step that was withdrawn because of a failure or cancellation has to run again (WP-12). These are the steps that
 * were withdrawn after the step with the seq `first_cleared`, or after the last step that finished otherwise. */
static void clear_withdrawn(struct retry_plan *p, uint64_t first_cleared) {
  const struct step **steps = p->steps.items;
  uint64_t last_other = 0;
  for (uint32_t i = 0; i < p->steps.count; i++)
    if (steps[i]->state != FF_step_state_withdrawn && steps[i]->saved > last_other)
      last_other = steps[i]->saved;
  uint64_t after = first_cleared && first_cleared < last_other ? first_cleared : last_other;
  for (uint32_t i = 0; i < p->steps.count; i++)
    if (steps[i]->state == FF_step_state_withdrawn && steps[i]->saved > after)
      p->fates[i] = STEP_RETRIED;
}

static void clear_with_followers(struct retry_plan *p, const struct step *from) {
  clear_withdrawn(p, from->saved);
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (p->fates[i] || (s != from && !started_after(s, from))) continue;
    p->fates[i] = s != from || s->state == FF_step_state_done ? STEP_REPEATED : STEP_RETRIED;
  }
}

/* Adds a step that the retry could start from to an error. A truncated name would be another step's. */
static enum ff_rc suggest(enum ff_rc rc, const struct step *s, struct ff_error *e) {
  size_t room = sizeof e->context[0].value;
  if (!s || s->name.len >= room || s->step_key.len >= room) return rc;
  error_context(e, "from_step", TEXT_FMT, TEXT_ARG(s->name));
  if (s->step_key.len) error_context(e, "from_key", TEXT_FMT, TEXT_ARG(s->step_key));
  return rc;
}

static enum ff_rc plan_from_step(struct retry_plan *p, const struct ff_replay_execution_args *a,
                                 struct ff_error *e) {
  const struct step *named = NULL;
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (!text_equal(s->name, a->from_step)) continue;
    if (text_equal(s->step_key, a->from_key)) {
      clear_with_followers(p, s);
      return FF_OK;
    }
    if (!named || s->state == FF_step_state_failed) named = s;
  }
  enum ff_rc rc = error_field(e, FF_CODE_invalid_input, "from_step",
                              "the run has no step \"" TEXT_FMT "\"%s", TEXT_ARG(a->from_step),
                              !named            ? ""
                              : a->from_key.len ? " with that key"
                                                : " without a key");
  return suggest(rc, named, e);
}

/* Resuming from the cancellation would complete the run with, for example, a charge that was refunded. */
static enum ff_rc reject_after_cleanup(struct retry_plan *p, const struct step *latest,
                                       struct ff_error *e) {
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    p->was_cleaned_up |= text_equal_c(s->name, CANCEL_RECORD_NAME) && started_after(latest, s);
  }
  if (!p->was_cleaned_up) return FF_OK;
  enum ff_rc rc = error_field(e, FF_CODE_invalid_input, "from_step",
                              "step \"" TEXT_FMT
                              "\" ran after a cancellation request and may have undone earlier "
                              "steps, so retry with fresh",
                              TEXT_ARG(latest->name));
  error_context(e, "fresh", "true");
  return rc;
}

/* A step that started after a failure may have compensated for it, as a refund does, so the operator has to decide. */
static enum ff_rc plan_without_failures(struct retry_plan *p, struct ff_error *e) {
  const struct step *first = NULL,
                    *latest = NULL; /* the first failure, and the last other step to start */
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (s->state != FF_step_state_failed) continue;
    p->fates[i] = STEP_RETRIED;
    if (!first || s->saved < first->saved) first = s;
  }
  clear_withdrawn(p, first ? first->saved : 0);
  for (uint32_t i = 0; i < p->steps.count; i++)
    if (!p->fates[i] && (!latest || p->steps.items[i]->behind > latest->behind))
      latest = p->steps.items[i];
  if (!first || !latest || !started_after(latest, first)) return FF_OK;
  TRY(reject_after_cleanup(p, latest, e));
  p->continued_after = first;
  enum ff_rc rc = error_field(e, FF_CODE_invalid_input, "from_step",
                              "step \"" TEXT_FMT "\" started after step \"" TEXT_FMT
                              "\" failed, so the retry needs from_step, fresh or keep",
                              TEXT_ARG(latest->name), TEXT_ARG(first->name));
  return suggest(rc, first, e);
}

/* An interrupted step starts afresh, even with at_most_once. So does whatever a cancellation was still waiting for. */
static void clear_unfinished(struct retry_plan *p) {
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    bool is_cancelling = !s->saved && (s->child_asked || s->asked_children);
    if (!p->fates[i] && (step_is_only_started(s) || is_cancelling)) p->fates[i] = STEP_RETRIED;
  }
}

/* deliver_cancel withdraws its receivers before it writes their records, so clear_withdrawn misses them. */
static void clear_cancelled_waits(struct retry_plan *p) {
  const struct step **steps = p->steps.items;
  uint64_t seen = UINT64_MAX; /* the last seq that the task received before the cancellation */
  for (uint32_t i = 0; i < p->steps.count; i++)
    if (p->fates[i] && text_equal_c(steps[i]->name, CANCEL_RECORD_NAME) && steps[i]->behind < seen)
      seen = steps[i]->behind;
  for (uint32_t i = 0; i < p->steps.count; i++)
    if (!p->fates[i] && steps[i]->state == FF_step_state_withdrawn && steps[i]->saved > seen)
      p->fates[i] = STEP_RETRIED;
}

enum ff_rc retry_check_options(const struct ff_replay_execution_args *a, struct ff_error *e) {
  bool from = text_nonempty(a->from_step);
  if (a->fresh + a->keep + from > 1)
    return error_field(e, FF_CODE_invalid_input, "from_step",
                       "pass only one of from_step, fresh and keep");
  if (!from && text_nonempty(a->from_key))
    return error_field(e, FF_CODE_invalid_input, "from_step", "from_key requires from_step");
  return FF_OK;
}

enum ff_rc retry_plan_make(struct tx *tx, const struct execution *x,
                           const struct ff_replay_execution_args *a, struct retry_plan *p,
                           struct ff_error *e) {
  *p = (struct retry_plan){.fates = NULL};
  TRY(retry_check_options(a, e));
  TRY(steps_load_all(tx, x, &p->steps));
  p->fates = arena_zalloc(tx_arena(tx), p->steps.count + 1);
  if (a->fresh) memset(p->fates, STEP_REPEATED, p->steps.count);
  if (a->fresh || a->keep) return FF_OK;
  TRY(text_nonempty(a->from_step) ? plan_from_step(p, a, e) : plan_without_failures(p, e));
  clear_unfinished(p);
  clear_cancelled_waits(p);
  return FF_OK;
}
