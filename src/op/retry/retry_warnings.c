/*
 * The warnings of a retry's plan. Some of them make the retry need `force` (family_plan.c).
 */
#include "op/retry/retry_plan.h"
#include "op/step/warnings.h"

/* Of each sort, the step that finished first, or NULL. */
struct findings {
  const struct step *kept, *redone, *cleared_failure, *cleared_timeout, *consumed_wait;
  bool has_undo; /* the run is a failure handler, whose undos --fresh would repeat with new keys */
};

static void keep_first(const struct step **first, const struct step *s) {
  if (!*first || s->saved - 1 < (*first)->saved - 1)
    *first = s; /* 0 wraps, so open steps come last */
}

static struct findings find_first_steps(const struct retry_plan *p) {
  struct findings f = {0};
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (!p->fates[i] && step_has_effect(s)) keep_first(&f.kept, s);
    f.has_undo |= s->undoes.len > 0;
    if (!p->fates[i]) continue;
    if (p->fates[i] == STEP_REDONE) keep_first(&f.redone, s);
    if (s->state == FF_step_state_failed) keep_first(&f.cleared_failure, s);
    if (s->state == FF_step_state_timed_out) keep_first(&f.cleared_timeout, s);
    bool asks_again = p->fates[i] != STEP_REPEATED && s->question.len; /* undone or rejected */
    if (s->state == FF_step_state_done && step_kind_of(s) == FF_step_kind_signal && !asks_again)
      keep_first(&f.consumed_wait, s);
  }
  return f;
}

/* Ordinary work often follows the timeout of a wait, so only a marked step counts there. */
static const struct step *find_compensation(const struct retry_plan *p, const struct findings *f) {
  const struct step *first = NULL;
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (p->fates[i] != STEP_REPEATED || !(step_has_effect(s) || s->started_epoch)) continue;
    if ((f->cleared_failure && step_started_after(s, f->cleared_failure)) ||
        (f->cleared_timeout && s->is_cleanup && step_started_after(s, f->cleared_timeout)))
      keep_first(&first, s);
  }
  return first;
}

/* An undo matches only its own key, so an undo without a key misses the steps of a loop. Finds a reused step whose name
 * was declared, although no step of that name was matched. Both lists are sorted by name. */
static const struct step *find_missed_by_key(const struct retry_plan *p) {
  for (uint32_t u = 0, i = 0; u < p->phase.undone.count; u++) {
    struct ff_str name = p->phase.undone.items[u]->name;
    const struct step *kept = NULL;
    bool has_match = false;
    while (i < p->steps.count && text_compare(p->steps.items[i]->name, name) < 0) i++;
    for (; i < p->steps.count && text_equal(p->steps.items[i]->name, name); i++) {
      has_match |= p->fates[i] == STEP_REDONE;
      if (!p->fates[i] && step_has_effect(p->steps.items[i])) keep_first(&kept, p->steps.items[i]);
    }
    if (kept && !has_match) return kept;
  }
  return NULL;
}

static bool has_step_named(const struct retry_plan *p, struct ff_str name) {
  for (uint32_t i = 0; i < p->steps.count; i++)
    if (text_equal(p->steps.items[i]->name, name)) return true;
  return false;
}

/* Two edits tell a typo from another word only in a longer name. */
static bool is_near_kept_step(const struct retry_plan *p, struct ff_str name) {
  for (uint32_t i = 0; i < p->steps.count && name.len <= EDIT_DISTANCE_MAX_LEN; i++) {
    const struct step *s = p->steps.items[i];
    if (p->fates[i] || !step_has_effect(s) || s->name.len > EDIT_DISTANCE_MAX_LEN) continue;
    if (text_edit_distance(name, s->name, true) <= (name.len < 6 ? 1u : 2u)) return true;
  }
  return false;
}

/* An undo may name a step that the run never reached. The name is suspect if it resembles a saved step's, or if no undo
 * names any step of the run. The records are sorted by name. */
static struct ff_str find_unknown_undo(const struct retry_plan *p) {
  struct ff_str unknown = {0}, previous = {0};
  bool has_match = false;
  for (uint32_t u = 0; u < p->phase.undone.count; u++) {
    struct ff_str name = p->phase.undone.items[u]->name;
    if (text_equal(name, previous)) continue;
    previous = name;
    if (has_step_named(p, name)) has_match = true;
    else if (is_near_kept_step(p, name)) return name;
    else if (!unknown.len) unknown = name;
  }
  return has_match ? (struct ff_str){0} : unknown;
}

static const struct step *find_kept_compensation(const struct retry_plan *p) {
  const struct step *compensation = steps_find_compensation(p->steps);
  for (uint32_t i = 0; compensation && i < p->steps.count; i++)
    if (p->steps.items[i] == compensation && p->fates[i]) return NULL;
  return compensation;
}

/* Shell and C workers don't mark their cleanup steps, so any step but the first may be an undo. */
static const struct step *find_unmarked_cleanup(const struct execution *x,
                                                const struct retry_plan *p,
                                                const struct step *first) {
  const struct step *last = first;
  if (x->definition.len || p->phase.cancel != CANCEL_PHASE_ASKED) return NULL;
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (step_has_effect(s) && s->saved > last->saved) last = s;
  }
  return last == first ? NULL : last;
}

void retry_plan_add_warnings(struct tx *tx, const struct execution *x, struct retry_plan *p) {
  struct findings f = find_first_steps(p);
  bool resumes_work = f.kept && !p->keeps_request && !f.has_undo;
  const struct step *about[WARNING_COUNT] = {[WARNING_consumed_wait_cleared] = f.consumed_wait};
  if (resumes_work && p->phase.handler == HANDLER_PHASE_UNDECLARED)
    about[WARNING_undeclared_undo] = f.kept;
  if (resumes_work) about[WARNING_compensation_cleared] = find_compensation(p, &f);
  if (resumes_work) about[WARNING_undo_key_mismatch] = find_missed_by_key(p);
  bool has_completed = x->terminal_outcome == FF_terminal_outcome_success;
  if (resumes_work && !has_completed && !p->phase.undone.count)
    about[WARNING_retried_after_cleanup] = find_kept_compensation(p);
  struct step unknown = {.name = resumes_work ? find_unknown_undo(p) : TEXT_LIT("")};
  if (unknown.name.len) about[WARNING_unknown_undo] = &unknown;
  if (resumes_work) about[WARNING_retried_after_request] = find_unmarked_cleanup(x, p, f.kept);
  if (p->keeps_request) about[WARNING_cleanup_may_be_skipped] = f.redone;
  for (enum warning_code code = 0; code < WARNING_COUNT; code++)
    if (about[code]) warning_append(tx_arena(tx), x, code, about[code], &p->warnings);
}
