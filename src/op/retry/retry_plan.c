/*
 * A retry_plan assigns a fate to each step of a run that is about to be retried (retry_plan.h). Every step starts as
 * STEP_STAYS, and the functions here mark the steps to clear.
 *
 * The options choose the first set. `fresh` clears all steps, `keep` clears none, and from_step clears one step and
 * those that started after it. A plain retry clears the failed steps. The last two also clear interrupted steps, and
 * the steps that were withdrawn as a consequence.
 *
 * Rules:
 * - Planning writes nothing, so a preview and the retry itself use the same code.
 * - A step that started after a failure may have compensated for it. A plain retry is then rejected with a suggestion.
 *   The exceptions are failed_steps, a cleanup that ended with its own failure, and a request that may retry just the
 *   step that ended the run (retries_cause).
 * - If a shell step has failed the run, the failures that the script had handled and continued from are kept.
 * - A step that the failure handler has undone is always cleared, even with `keep`. So are later rejections
 *   and timeouts.
 * - A wait whose timeout failed the run counts as a failed step.
 * - A finished run can't be retried while its failure handler is unfinished.
 *
 * Costs: a plan loads all steps of the run and needs one byte for each. Most passes over the steps are linear. With
 * failed_steps, each withdrawn step is compared with all others.
 */
#include "op/retry/retry_plan.h"

#include "op/child/reopen_child.h"
#include "op/execution/task_and_queue.h"
#include "op/step/cause.h"
#include "op/step/dismissal.h"
#include "op/step/incomplete_undo.h"
#include "op/step/running.h"
#include "op/step/recorded_calls.h"
#include "op/step/warnings.h"

#include <stdlib.h>

enum { REPLAYS_DEFAULT = 10 }; /* PO-1, also without a policy */

_Static_assert(STEP_STAYS == 0, "fates start zeroed, and are tested as booleans");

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

/* With failed_steps, a step that lost a later race stays withdrawn. Only steps open during a failure rerun. */
static void clear_withdrawn_by_failures(struct retry_plan *p) {
  const struct step **steps = p->steps.items;
  clear_withdrawn(p, 0);
  for (uint32_t i = 0; i < p->steps.count; i++) {
    if (steps[i]->state != FF_step_state_withdrawn) continue;
    for (uint32_t k = 0; k < p->steps.count && !p->fates[i]; k++)
      if (p->fates[k] && steps[k]->state == FF_step_state_failed &&
          steps[k]->saved < steps[i]->saved && !step_started_after(steps[i], steps[k]))
        p->fates[i] = STEP_RETRIED;
  }
}

static void clear_with_followers(struct retry_plan *p, const struct step *from) {
  clear_withdrawn(p, from->saved);
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (p->fates[i] || (s != from && !step_started_after(s, from))) continue;
    p->fates[i] = s != from || s->state == FF_step_state_done ? STEP_REPEATED : STEP_RETRIED;
  }
}

/* Retries every failed step with the name of `first`, and keeps the other steps of that name. */
static void clear_failed_of_name(struct retry_plan *p, const struct step *first) {
  clear_with_followers(p, first);
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (text_equal(s->name, first->name) && s->state != FF_step_state_withdrawn)
      p->fates[i] = s->state == FF_step_state_failed ? STEP_RETRIED : STEP_STAYS;
  }
}

static const struct step *find_step(struct step_list steps, struct ff_str name, struct ff_str key) {
  for (uint32_t i = 0; i < steps.count; i++)
    if (text_equal(steps.items[i]->name, name) && text_equal(steps.items[i]->step_key, key))
      return steps.items[i];
  return NULL;
}

/* The first failed step with this name, or else any step with it, or NULL. */
static const struct step *find_first_of_name(struct step_list steps, struct ff_str name) {
  const struct step *named = NULL, *failed = NULL;
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (!text_equal(s->name, name)) continue;
    if (!named) named = s;
    if (s->state == FF_step_state_failed && (!failed || s->saved < failed->saved)) failed = s;
  }
  return failed ? failed : named;
}

static struct ff_step_name name_of(const struct step *s) {
  return (struct ff_step_name){s->name, s->step_key};
}

/* Adds a step that the retry could start from to an error. A truncated name would be another step's. */
static enum ff_rc suggest(enum ff_rc rc, struct ff_step_name step, struct ff_error *e) {
  size_t room = sizeof e->context[0].value;
  if (step.name.len >= room || step.key.len >= room) return rc;
  error_context(e, "from_step", TEXT_FMT, TEXT_ARG(step.name));
  if (step.key.len) error_context(e, "from_key", TEXT_FMT, TEXT_ARG(step.key));
  return rc;
}

static enum ff_rc plan_from_step(struct retry_plan *p, struct ff_step_name from,
                                 struct ff_error *e) {
  const struct step *exact = find_step(p->steps, from.name, from.key);
  const struct step *named = exact ? exact : find_first_of_name(p->steps, from.name);
  if (exact || (named && !from.key.len && named->state == FF_step_state_failed)) {
    p->keeps_request = step_follows_delivery(&p->phase, named);
    if (exact) clear_with_followers(p, exact);
    else clear_failed_of_name(p, named);
    return FF_OK;
  }
  enum ff_rc rc = error_field(e, FF_CODE_invalid_input, "from_step",
                              "the run has no step \"" TEXT_FMT "\"%s", TEXT_ARG(from.name),
                              !named         ? ""
                              : from.key.len ? " with that key"
                                             : " without a key");
  return named ? suggest(rc, name_of(named), e) : rc;
}

/* ---- suggestions ---- */

static bool has_followers(struct step_list steps, const struct step *failed, bool of_other_names) {
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (step_started_after(s, failed) && !(of_other_names && text_equal(s->name, failed->name)))
      return true;
  }
  return false;
}

/* Whether a retry with this step's key would leave a sibling failed, or repeat a sibling child. */
static bool needs_retry_by_name(struct step_list steps, const struct step *failed) {
  if (find_step(steps, failed->name, TEXT_LIT(""))) return false;
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (s == failed || !text_equal(s->name, failed->name)) continue;
    if (step_started_after(s, failed) ? !uuid_is_nil(s->child_id)
                                      : s->state == FF_step_state_failed)
      return true;
  }
  return false;
}

/* A retry from the step that ended the run repeats nothing if no step followed it, so it is the first choice. */
static void choose_suggestion(struct retry_plan *p, const struct step *first,
                              const struct step *cause) {
  struct ff_step_name of_first = name_of(first);
  if (find_first_of_name(p->steps, first->name) == first && needs_retry_by_name(p->steps, first))
    of_first.key = (struct ff_str){0};
  p->suggestion.from = of_first;
  if (!cause || cause->state != FF_step_state_failed) return;
  const struct step *sibling = find_first_of_name(p->steps, cause->name);
  if (needs_retry_by_name(p->steps, sibling) && !has_followers(p->steps, sibling, true))
    p->suggestion.from = (struct ff_step_name){.name = cause->name};
  else if (!has_followers(p->steps, cause, false)) p->suggestion.from = name_of(cause);
  if (!text_equal(p->suggestion.from.name, of_first.name) ||
      !text_equal(p->suggestion.from.key, of_first.key))
    p->suggestion.alternative = of_first;
}

static int compare_keys(const void *left, const void *right) {
  return text_compare(*(const struct ff_str *)left, *(const struct ff_str *)right);
}

/* Whether every step after the first failure has a key that no earlier or failed step has. Such a step belongs to
 * another item of a loop, so it is unlikely to compensate for a failure. */
static bool followers_have_other_keys(struct arena *arena, struct step_list steps,
                                      const struct step *first) {
  struct ff_str *keys = ARENA_ARRAY(arena, struct ff_str, steps.count);
  size_t count = 0;
  for (uint32_t i = 0; i < steps.count; i++)
    if (steps.items[i]->state == FF_step_state_failed || !step_started_after(steps.items[i], first))
      keys[count++] = steps.items[i]->step_key;
  qsort(keys, count, sizeof *keys, compare_keys);
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (s->state == FF_step_state_failed || !step_started_after(s, first)) continue;
    if (!s->step_key.len || bsearch(&s->step_key, keys, count, sizeof *keys, compare_keys))
      return false;
  }
  return true;
}

static uint32_t count_repeated(const struct retry_plan *p) {
  uint32_t count = 0;
  for (uint32_t i = 0; i < p->steps.count; i++)
    count += p->fates[i] || step_is_only_started(p->steps.items[i]) ||
             undone_steps_contain(p->phase.undone, p->steps.items[i]);
  return count;
}

/* The plan has cleared the failed steps, but `latest` started after the first of them. */
static enum ff_rc plan_after_handled_failure(struct tx *tx, struct retry_plan *p,
                                             const struct step *first, const struct step *latest,
                                             const struct step *cause, struct ff_error *e) {
  uint32_t failed_count = count_repeated(p);
  choose_suggestion(p, first, cause);
  memset(p->fates, STEP_STAYS, p->steps.count);
  TRY(plan_from_step(p, p->suggestion.from, e));
  if (p->request.retries_cause && cause && cause->state == FF_step_state_failed &&
      !has_followers(p->steps, cause, false)) {
    p->suggestion = (struct retry_suggestion){0};
    return FF_OK;
  }
  struct ff_str later = step_label(tx_arena(tx), latest->name, latest->step_key);
  struct ff_str failed = step_label(tx_arena(tx), first->name, first->step_key);
  enum ff_rc rc = error_field(e, FF_CODE_invalid_input, "from_step",
                              "step " TEXT_FMT " started after step " TEXT_FMT
                              " failed, so the retry needs from_step, fresh or keep",
                              TEXT_ARG(later), TEXT_ARG(failed));
  rc = suggest(rc, p->suggestion.from, e);
  p->suggestion.prefers_failed_steps = followers_have_other_keys(tx_arena(tx), p->steps, first);
  error_context(e, "repeats", "from_step=%u failed_steps=%u", count_repeated(p), failed_count);
  if (p->suggestion.prefers_failed_steps) error_context(e, "failed_steps", "true");
  return rc;
}

/* ---- a plain retry ---- */

/* Resuming from the cancellation would complete the run with, for example, a charge that was refunded. */
static enum ff_rc reject_after_cleanup(struct retry_plan *p, const struct step *latest,
                                       struct ff_error *e) {
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    p->suggestion.needs_fresh |= step_is_cancel_record(s) && step_started_after(latest, s);
  }
  if (!p->suggestion.needs_fresh) return FF_OK;
  enum ff_rc rc = error_field(e, FF_CODE_invalid_input, "from_step",
                              "step \"" TEXT_FMT
                              "\" ran after a cancellation request and may have undone earlier "
                              "steps, so retry with fresh",
                              TEXT_ARG(latest->name));
  error_context(e, "fresh", "true");
  if (p->request.args.force) error_context(e, "force", "true");
  return rc;
}

/* `ff step` ends the details of a failure with this field unless the step has --may-fail. */
static bool fails_shell_run(const struct step *s) {
  const struct ff_str end = TEXT_LIT(",\"fails_run\":true}");
  return s->state == FF_step_state_failed && text_starts_with(s->category, "exit_") &&
         s->details.len > end.len &&
         text_equal(text_of(s->details.ptr + s->details.len - end.len, end.len), end);
}

/* If a shell step has failed the run, returns the seq of the last step that didn't fail, and otherwise 0. */
static uint64_t find_shell_progress(struct step_list steps) {
  uint64_t progress = 0;
  bool has_cause = false;
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    has_cause |= fails_shell_run(s);
    if (s->state != FF_step_state_failed && s->saved > progress) progress = s->saved;
  }
  return has_cause ? progress : 0;
}

/* Only cleanup starts after a step has failed a shell run. */
static enum ff_rc reject_after_shell_cleanup(struct retry_plan *p, const struct step *failed,
                                             const struct step *cleanup, struct ff_error *e) {
  p->suggestion.needs_fresh = true;
  enum ff_rc rc = error_field(e, FF_CODE_invalid_input, "from_step",
                              "step \"" TEXT_FMT "\" ran after step \"" TEXT_FMT
                              "\" failed, and may have undone earlier steps",
                              TEXT_ARG(cleanup->name), TEXT_ARG(failed->name));
  error_context(e, "fresh", "true");
  return suggest(rc, name_of(failed), e);
}

/* A script whose failed steps all have --may-fail may still exit with the status of its last step. */
static const struct step *find_exit_cause(const struct execution *x, struct step_list steps) {
  if (!text_equal_c(text_cut(x->failure_category, sizeof "exit_" - 1), "exit_")) return NULL;
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (s->saved == x->steps_saved && text_equal(s->category, x->failure_category)) return s;
  }
  return NULL;
}

/* A step that started after a failure may have compensated for it, as a refund does, so the operator has to decide. */
static enum ff_rc plan_without_failures(struct tx *tx, const struct execution *x,
                                        struct retry_plan *p, struct ff_error *e) {
  const struct step *first = NULL,
                    *latest = NULL; /* the first failure, and the last other step to start */
  p->keeps_request =
      p->phase.cancel == CANCEL_PHASE_CLEANING && run_has_failed(x) && !p->request.revokes;
  uint64_t handled_before = p->request.args.failed_steps ? 0 : find_shell_progress(p->steps);
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (s->state != FF_step_state_failed && !cause_is_timeout_of(x, s)) continue;
    if (p->keeps_request && !step_follows_delivery(&p->phase, s)) continue;
    if (s->saved < handled_before && !fails_shell_run(s)) continue;
    p->fates[i] = STEP_RETRIED;
    if (!first || s->saved < first->saved) first = s;
  }
  if (p->request.args.failed_steps) clear_withdrawn_by_failures(p);
  else clear_withdrawn(p, first ? first->saved : 0);
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (s->undoes.len) continue; /* it compensates for a step of another run */
    if (!p->fates[i] && (!latest || s->behind > latest->behind)) latest = s;
  }
  if (!first || !latest || !step_started_after(latest, first)) return FF_OK;
  const struct step *cause = cause_applies(x) ? find_step(p->steps, x->cause_step, x->cause_key)
                                              : find_exit_cause(x, p->steps);
  /* The task did the rest of its cleanup and then raised this failure, so no step has replaced the failed one. */
  if (p->keeps_request && !p->phase.has_declined && cause == first) return FF_OK;
  if (!p->keeps_request) TRY(reject_after_cleanup(p, latest, e));
  if (p->request.args.failed_steps) return FF_OK;
  if (fails_shell_run(first)) return reject_after_shell_cleanup(p, first, latest, e);
  return plan_after_handled_failure(tx, p, first, latest, cause, e);
}

/* ---- every retry ---- */

/* An interrupted step starts afresh, even with at_most_once. So does whatever a cancellation was still waiting for. */
static void clear_unfinished(struct retry_plan *p) {
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    bool is_cancelling = !p->keeps_request && !s->saved && (s->child_asked || s->asked_children);
    if (!p->fates[i] && (step_is_only_started(s) || is_cancelling)) p->fates[i] = STEP_RETRIED;
  }
}

/* deliver_cancel withdraws its receivers before it writes their records, so clear_withdrawn misses them. */
static void clear_cancelled_waits(struct retry_plan *p) {
  const struct step **steps = p->steps.items;
  uint64_t seen = UINT64_MAX; /* the last seq that the task received before the cancellation */
  for (uint32_t i = 0; i < p->steps.count; i++)
    if (p->fates[i] && step_is_cancel_record(steps[i]) && steps[i]->behind < seen)
      seen = steps[i]->behind;
  for (uint32_t i = 0; i < p->steps.count; i++)
    if (!p->fates[i] && steps[i]->state == FF_step_state_withdrawn &&
        (steps[i]->saved > seen || text_equal_c(steps[i]->category, WAIT_INTERRUPTED)))
      p->fates[i] = STEP_RETRIED;
}

static bool is_rejected_or_timed_out(const struct step *s) {
  if (s->state == FF_step_state_timed_out) return true;
  return s->question.len && s->state == FF_step_state_done &&
         !text_is_yes(text_of(s->result.ptr, s->result.len));
}

/* The run would otherwise redo the step only to fail on the same rejection or timeout. */
static void clear_later_rejections(struct retry_plan *p, const struct step *redone) {
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (!p->fates[i] && is_rejected_or_timed_out(s) && step_started_after(s, redone))
      p->fates[i] = STEP_RETRIED;
  }
}

/* A run that keeps its request must not redo a step. It therefore receives the request again, at that step. */
static void clear_undone(struct retry_plan *p) {
  const struct step *first = NULL;
  bool has_undone = false;
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (!undone_steps_contain(p->phase.undone, s)) continue;
    p->fates[i] = STEP_REDONE;
    has_undone = true;
    if (s->saved && (!first || s->saved < first->saved)) first = s;
  }
  if (first && !p->keeps_request) clear_later_rejections(p, first);
  for (uint32_t i = 0; i < p->steps.count && has_undone && p->keeps_request; i++)
    if (step_is_cancel_record(p->steps.items[i])) p->fates[i] = STEP_RETRIED;
}

/* The task makes a call again only if the retry repeats a completed step that preceded the call. The records come last,
 * so that no other rule mistakes them for steps. */
static void add_recorded_calls(struct retry_plan *p, struct step_list records) {
  const struct step *first = NULL;
  for (uint32_t i = 0; i < p->steps.count; i++) {
    const struct step *s = p->steps.items[i];
    if (p->fates[i] && s->state == FF_step_state_done && (!first || s->saved < first->saved))
      first = s;
  }
  for (uint32_t i = 0; i < records.count; i++) {
    bool repeats = p->request.args.fresh || (first && step_started_after(records.items[i], first));
    p->fates[p->steps.count] = repeats ? STEP_REPEATED : STEP_STAYS;
    p->steps.items[p->steps.count++] = records.items[i];
  }
}

enum ff_rc retry_check_limit(const struct execution *x, bool force, struct ff_error *e) {
  if (x->lifecycle_phase != FF_lifecycle_phase_terminal)
    return error_set(e, FF_CODE_execution_not_terminal, NULL);
  if (force) return FF_OK;
  int64_t most = x->policy_max_replay_count >= 0 ? x->policy_max_replay_count : REPLAYS_DEFAULT;
  if (x->replay_count < most) return FF_OK;
  return error_set(e, FF_CODE_max_replays_exhausted,
                   "the run has used %u of %lld manual retries (max_replay_count); pass force to "
                   "retry it anyway",
                   x->replay_count, (long long)most);
}

static enum ff_rc check_handler(struct tx *tx, const struct execution *x,
                                const struct retry_plan *p, struct ff_error *e) {
  const struct execution *handler = NULL;
  enum ff_rc rc = FF_OK;
  struct ff_id id;
  TRY(after_failure_find(tx, x, &handler));
  exec_id_format_plain((struct exec_id){x->partition, x->after_failure_id}, &id);
  if (p->phase.handler == HANDLER_PHASE_UNFINISHED)
    rc = error_set(e, FF_CODE_replay_not_allowed,
                   "the run's after_failure handler has not finished; wait for run %s or cancel it",
                   id.text);
  if (undo_is_incomplete(handler) && !p->phase.incomplete && !p->request.args.force)
    rc = error_set(e, FF_CODE_replay_not_allowed,
                   "first retry the after_failure handler, run %s (or use force), because it has "
                   "failed",
                   id.text);
  bool skips_undo = p->request.args.fresh && p->request.args.force;
  if (p->phase.handler == HANDLER_PHASE_UNDO_INCOMPLETE && !skips_undo) {
    const struct undone_step *open = p->phase.incomplete;
    struct ff_str step = step_label(tx_arena(tx), open->name, open->step_key);
    rc = error_set(e, FF_CODE_replay_not_allowed,
                   "first retry the after_failure handler, run %s (or undo the step yourself and "
                   "use fresh with force), because the undo of step " TEXT_FMT " did not complete",
                   id.text, TEXT_ARG(step));
  }
  if (rc != FF_OK) error_context(e, "handler", "%s", id.text);
  return rc;
}

static uint8_t flags_after_retry(const struct execution *x, const struct retry_plan *p) {
  unsigned flags = x->phase_flags & ~(unsigned)RUN_WAS_FORCED;
  if (p->request.args.force) flags |= RUN_WAS_FORCED;
  if (p->keeps_request) flags &= ~(unsigned)RUN_WAS_REVOKED;
  else if (text_nonempty(x->cancel_asked)) flags |= RUN_WAS_REVOKED;
  if (x->lease_was_lost || x->lease_reclaim_count) flags |= RUN_HAD_LOST_LEASE;
  return (uint8_t)flags;
}

static uint8_t mode_after_retry(const struct retry_request *request) {
  return (request->args.failed_steps ? RETRY_MODE_FAILED_STEPS : 0) |
         (request->retries_cause ? RETRY_MODE_CAUSE : 0);
}

/* A request that the parent passed on is dropped together with the parent's own. */
static enum ff_rc check_child_dismissal(struct tx *tx, const struct execution *x,
                                        const struct retry_plan *p, struct ff_error *e) {
  enum ff_dismissal reason;
  TRY(run_own_dismissal(tx, x, &reason));
  bool is_revoked = reason == FF_dismissal_cancelled && !x->dismissal && p->request.revokes;
  if (!reason || is_revoked) return FF_OK;
  return error_set(e, FF_CODE_replay_not_allowed, "the child run was dismissed (%s)",
                   ff_word(FF_WORD_dismissal, (int)reason));
}

static enum ff_rc check_options(const struct ff_replay_execution_args *a, struct ff_error *e) {
  bool from = text_nonempty(a->from_step);
  if (a->fresh + a->keep + from > 1)
    return error_field(e, FF_CODE_invalid_input, "from_step",
                       "pass only one of from_step, fresh and keep");
  if (!from && text_nonempty(a->from_key))
    return error_field(e, FF_CODE_invalid_input, "from_step", "from_key requires from_step");
  if (!a->failed_steps) return FF_OK;
  if (a->fresh || a->keep || from)
    return error_field(e, FF_CODE_invalid_input, "failed_steps",
                       "cannot be combined with from_step, fresh or keep");
  return FF_OK;
}

enum ff_rc retry_plan_make(struct tx *tx, const struct execution *x,
                           const struct retry_request *request, struct retry_plan *p,
                           struct ff_error *e) {
  const struct ff_replay_execution_args *a = &request->args;
  /* A preview also plans for children that are unfinished, or that a new run will replace. */
  bool is_retried =
      x->lifecycle_phase == FF_lifecycle_phase_terminal && !(request->by_parent && a->fresh);
  *p = (struct retry_plan){.request = *request};
  if (is_retried) TRY(retry_check_limit(x, a->force, e));
  TRY(check_options(a, e));
  enum ff_rc worst = steps_load_all(tx, x, &p->steps);
  bool is_ignored = false;
  if (is_retried && !request->by_parent)
    tx_note(child_retry_is_ignored(tx, x, &is_ignored), &worst);
  tx_note(run_phase_of(tx, x, &p->phase), &worst);
  const struct registered_task *task = NULL;
  tx_note(task_find(tx, x->execution_kind, &task), &worst);
  TRY(worst);
  p->request.retries_cause |= task != NULL;
  struct step_list records = recorded_calls_remove(tx_arena(tx), &p->steps);
  p->retry_mode = mode_after_retry(&p->request);
  if (is_retried && request->by_parent) TRY(check_child_dismissal(tx, x, p, e));
  /* The handler of a replaced child could undo the work of the new child. */
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal) TRY(check_handler(tx, x, p, e));
  p->fates = arena_zalloc(tx_arena(tx), p->steps.count + records.count + 1);
  if (a->fresh) memset(p->fates, STEP_REPEATED, p->steps.count);
  if (!a->fresh && !a->keep) {
    struct ff_step_name from = {a->from_step, a->from_key};
    TRY(from.name.len ? plan_from_step(p, from, e) : plan_without_failures(tx, x, p, e));
    clear_unfinished(p);
  }
  clear_undone(p);
  clear_cancelled_waits(p);
  if (is_ignored) warning_append(tx_arena(tx), x, WARNING_parent_keeps_failure, NULL, &p->warnings);
  p->phase_flags = flags_after_retry(x, p);
  if (is_retried) retry_plan_add_warnings(tx, x, p);
  add_recorded_calls(p, records);
  return FF_OK;
}
