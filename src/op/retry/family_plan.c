/*
 * See family_plan.h.
 */
#include "op/retry/family_plan.h"

#include "op/access/access.h"
#include "op/execution/expiry.h"
#include "op/flow/cancel.h"
#include "op/publish/cancel_on.h"
#include "op/retry/child_resume.h"
#include "op/retry/retry_key.h"
#include "op/step/incomplete_undo.h"
#include "op/step/warnings.h"

enum { RUNS_MAX = 1000, DEPTH_MAX = 16, FAMILY_STEPS_MAX = 100000 };

struct planner {
  struct tx *tx;
  const struct execution *x;
  const struct ff_replay_execution_args *args;
  struct family_plan *out;
  bool is_bulk;
  struct run_dismissal dismissal;
  struct planned_run *last;
  uint32_t run_count, step_count;
  bool redoes_step;
  const struct execution *blocked_child;
  const struct planned_run *child_awaiting_handler; /* a replaced child, if there is one */
};

/* ---- outcomes ---- */

static void set_outcome(struct planner *p, enum retry_outcome outcome, const char *reason,
                        const struct ff_error *error) {
  if (p->out->outcome) return;
  p->out->outcome = outcome;
  p->out->reason = reason;
  p->out->error = *error;
  if (error->code != FF_CODE_invalid_input) error_context(&p->out->error, "reason", "%s", reason);
}

/* A bulk retry skips the run. Any other retry proceeds, unless it needs `force` and lacks it. */
static void report_hazard(struct planner *p, const char *reason, bool needs_force,
                          struct ff_str problem) {
  struct ff_error error = {0};
  if (!p->is_bulk && (!needs_force || p->args->force)) return;
  (void)error_set(&error, FF_CODE_replay_not_allowed, TEXT_FMT ", so %s", TEXT_ARG(problem),
                  p->is_bulk ? "a bulk retry skips the run" : "a retry needs force");
  set_outcome(p, p->is_bulk ? RETRY_SKIPPED : RETRY_REJECTED, reason, &error);
}

/* Turns an obstacle that only concerns this run into a skip, so that a bulk retry continues. */
static enum ff_rc skip_in_bulk(struct planner *p, enum ff_rc rc, const char *reason,
                               const struct ff_error *error) {
  if (rc == FF_OK || rc == FF_MISS || rc == FF_UNREADABLE || !p->is_bulk) return rc;
  if (error->code != FF_CODE_replay_not_allowed && error->code != FF_CODE_duplicate_run) return rc;
  set_outcome(p, RETRY_SKIPPED, reason, error);
  return FF_OK;
}

static void warn_about_run(struct planner *p, enum warning_code code, struct uuid other) {
  struct ff_id id;
  exec_id_format_plain((struct exec_id){p->x->partition, other}, &id);
  warning_append_detail(tx_arena(p->tx), p->x, code, id.text, &p->out->root.plan.warnings);
}

/* ---- the retried run ---- */

static enum ff_rc check_dismissal(struct planner *p) {
  static const char *const problems[FF_dismissal_COUNT] = {
      [FF_dismissal_manual] = "the run was dismissed",
      [FF_dismissal_cancelled] = "a cancellation has dismissed the run",
      [FF_dismissal_superseded] = "a later submission or an ancestor's retry has replaced this run",
      [FF_dismissal_parent] = "an ancestor of the run was cancelled or dismissed"};
  struct cancelling_events undelivered = {0};
  enum ff_dismissal *reason = &p->dismissal.reason;
  enum ff_rc worst = run_dismissal_of(p->tx, p->x, &p->dismissal);
  if (p->x->has_subject_run) tx_note(cancel_on_find_pending(p->tx, p->x, &undelivered), &worst);
  TRY(worst);
  p->out->is_replaced = p->dismissal.is_replaced;
  if (!*reason && undelivered.first) *reason = FF_dismissal_cancelled;
  if (!*reason && p->is_bulk && p->dismissal.is_replaced) *reason = FF_dismissal_superseded;
  if (*reason)
    report_hazard(p, ff_word(FF_WORD_dismissal, (int)*reason),
                  p->args->reject_unwanted || *reason == FF_dismissal_manual,
                  ff_text(problems[*reason]));
  return FF_OK;
}

/* `force` doesn't override this check, because a second operator's retry could also have it. */
static void check_completed(struct planner *p) {
  enum { KEY_SHOWN_BYTES = 64 };
  struct ff_error error = {0};
  struct ff_str key = p->x->idempotency_key;
  if (!p->args->reject_completed || p->x->terminal_outcome != FF_terminal_outcome_success) return;
  if (undo_is_incomplete(p->x)) return; /* a handler that has caught the failure of an undo */
  struct ff_str name = key.len && key.len <= KEY_SHOWN_BYTES ? key : TEXT_LIT("the run");
  (void)error_set(&error, FF_CODE_replay_not_allowed,
                  TEXT_FMT " has completed; to run it again, use ff rerun or the option rerun",
                  TEXT_ARG(name));
  set_outcome(p, p->is_bulk ? RETRY_SKIPPED : RETRY_REJECTED, "completed", &error);
}

/* Another client has already retried the outcome that the caller saw. `force` doesn't override this check either. */
static void check_finished_again(struct planner *p) {
  struct ff_error error = {0};
  int64_t listed_at = p->args->completed_at;
  if (!listed_at || !p->x->replay_count || p->x->completed_at <= listed_at) return;
  (void)error_set(&error, FF_CODE_replay_not_allowed,
                  "the run has been retried and has finished again since it was selected");
  set_outcome(p, p->is_bulk ? RETRY_SKIPPED : RETRY_REJECTED, "retried", &error);
}

/* Only a retry of the parent can tell whether the parent still needs this child's work. */
static void check_parent(struct planner *p) {
  if (!run_is_unsuccessful(p->x) || uuid_is_nil(p->x->parent_id)) return;
  if (p->dismissal.has_done_ancestor)
    report_hazard(p, "parent_completed", false,
                  TEXT_LIT("an ancestor of the run has completed or was deleted"));
  else if (p->x->terminal_outcome == FF_terminal_outcome_cancelled)
    report_hazard(p, "ancestor", false, TEXT_LIT("the run's parent has cancelled it"));
}

/* `run` is the retried run, or a descendant that the retry would start. */
static void check_times(struct planner *p, const struct execution *run) {
  const char *subject = run == p->x ? "the run" : "a child run";
  struct arena *arena = tx_arena(p->tx);
  if (run->terminal_outcome == FF_terminal_outcome_expired &&
      text_equal_c(run->failure_reason, EXPIRY_REASON))
    report_hazard(p, "expired", false, arena_printf(arena, "%s " EXPIRY_REASON, subject));
  bool has_date = run->execution_deadline_at && run->dates & DATE_DEADLINE;
  /* The date was converted to the store's time when the clock was dates_ahead ahead of it. */
  if (has_date && add_saturating(run->execution_deadline_at, run->dates_ahead) <=
                      tx_clock(p->tx, tx_now(p->tx)))
    report_hazard(p, "deadline_passed", p->args->reject_unwanted,
                  arena_printf(arena, "the deadline of %s is a date that has passed", subject));
}

static enum ff_rc check_obstacles(struct planner *p, struct ff_error *e) {
  const struct flow *flow = NULL;
  TRY(retry_check_limit(p->x, p->args->force, e));
  TRY(skip_in_bulk(p, retry_check_key(p->tx, p->x, e), "key_taken", e));
  if (!p->args->fresh && !p->args->from_step.len)
    TRY(skip_in_bulk(p, child_reject_replaced(p->tx, p->x, e), "ancestor", e));
  if (!uuid_is_nil(p->x->flow_id)) TRY(flow_get(p->tx, flow_of_member(p->x), &flow));
  if (flow && flow_is_cancelling(flow))
    return error_set(e, FF_CODE_flow_already_terminal, "the flow is cancelled");
  return FF_OK;
}

static enum ff_rc plan_root(struct planner *p, struct ff_error *e) {
  struct planned_run *root = &p->out->root;
  struct retry_request request = {.args = *p->args, .retries_cause = p->is_bulk};
  enum ff_rc rc = retry_plan_make(p->tx, p->x, &request, &root->plan, e);
  struct retry_suggestion suggestion = p->out->suggestion = root->plan.suggestion;
  if (!suggestion.needs_fresh && !suggestion.from.name.len)
    return skip_in_bulk(p, rc, "handler", e);
  set_outcome(p, RETRY_REJECTED, "needs_option", e);
  if (suggestion.needs_fresh) root->reason = arena_text(tx_arena(p->tx), ff_text(e->detail));
  request.args.failed_steps = false;
  request.args.fresh = suggestion.needs_fresh;
  request.args.from_step = suggestion.from.name;
  request.args.from_key = suggestion.from.key;
  return retry_plan_make(p->tx, p->x, &request, &root->plan, e);
}

static void add_root_warnings(struct planner *p) {
  struct ff_run_warnings *warnings = &p->out->root.plan.warnings;
  if (p->dismissal.may_be_discarded)
    warning_append(tx_arena(p->tx), p->x, WARNING_child_discarded, NULL, warnings);
  if (p->dismissal.reason)
    warning_append_detail(tx_arena(p->tx), p->x, WARNING_dismissed_run,
                          ff_word(FF_WORD_dismissal, (int)p->dismissal.reason), warnings);
}

/* ---- its descendants ---- */

static enum ff_rc add_child(struct planner *p, struct planned_run *parent, uint32_t step) {
  const struct retry_plan *plan = &parent->plan;
  struct execution key = {.partition = p->x->partition, .id = plan->steps.items[step]->child_id};
  const struct execution *child = NULL;
  TRY(tx_get_execution(p->tx, &key, &child));
  if (!child) return FF_OK;
  bool is_undone = plan->fates[step] == STEP_REDONE;
  bool restarts = plan->request.args.fresh || is_undone ||
                  child_restarts(child, plan->fates[step] == STEP_REPEATED);
  if (!restarts && child->terminal_outcome == FF_terminal_outcome_success) {
    parent->child_fates[step] = CHILD_IS_KEPT;
    return FF_OK;
  }
  /* The replacement of this child would do work that is no longer wanted. */
  if (is_undone && child->dismissal && run_is_unsuccessful(child)) p->blocked_child = child;
  if (p->run_count == RUNS_MAX || parent->depth == DEPTH_MAX || p->step_count > FAMILY_STEPS_MAX ||
      !access_sees_run(p->tx, child)) {
    p->out->is_truncated = true;
    return FF_OK;
  }
  if (!restarts) parent->child_fates[step] = CHILD_RESUMES;
  struct planned_run *run = ARENA_NEW(tx_arena(p->tx), struct planned_run);
  *run = (struct planned_run){.x = child, .depth = parent->depth + 1};
  run->plan.request = retry_request_of_parent(plan->phase_flags, restarts ? 0 : plan->retry_mode);
  run->plan.request.args.fresh = restarts;
  p->last->next = run;
  p->last = run;
  p->run_count++;
  p->step_count += child->step_count;
  return FF_OK;
}

static enum ff_rc add_children(struct planner *p, struct planned_run *run) {
  enum ff_rc worst = FF_OK;
  run->child_fates = arena_zalloc(tx_arena(p->tx), run->plan.steps.count + 1);
  for (uint32_t i = 0; i < run->plan.steps.count; i++) {
    p->redoes_step |= run->plan.fates[i] == STEP_REDONE;
    if (!run->plan.fates[i] || uuid_is_nil(run->plan.steps.items[i]->child_id)) continue;
    if (add_child(p, run, i) == FF_MISS) worst = FF_MISS; /* ignores a corrupt child */
  }
  return worst;
}

static enum ff_rc plan_child(struct planner *p, struct planned_run *run) {
  struct retry_request request = run->plan.request;
  struct ff_error why = {0};
  enum ff_rc rc = retry_plan_make(p->tx, run->x, &request, &run->plan, &why);
  if (rc == FF_OK) return add_children(p, run);
  if (rc == FF_MISS) return rc;
  run->reason = rc == FF_UNREADABLE ? TEXT_LIT("a record of the run is corrupt")
                                    : arena_text(tx_arena(p->tx), ff_text(why.detail));
  if (ff_error_context_get(&why, "handler")) {
    if (request.args.fresh || !p->child_awaiting_handler) p->child_awaiting_handler = run;
    if (request.args.fresh) return FF_OK;
  }
  /* The parent only waits for a child that has already been retried. */
  if (run_is_unsuccessful(run->x)) p->blocked_child = run->x;
  return FF_OK;
}

static enum ff_rc plan_descendants(struct planner *p) {
  enum ff_rc worst = add_children(p, &p->out->root);
  for (struct planned_run *run = p->out->root.next; run; run = run->next)
    tx_note(plan_child(p, run), &worst);
  /* A run with many levels of both ancestors and descendants would exceed the loads of a write. */
  return tx_hurried(p->tx) ? FF_OK : worst;
}

static void check_blocked_child(struct planner *p) {
  struct ff_id id;
  if (!p->redoes_step || !p->blocked_child) return;
  exec_id_format_plain(execution_id_of(p->blocked_child), &id);
  warn_about_run(p, WARNING_blocked_child, p->blocked_child->id);
  report_hazard(p, "blocked_child", true,
                arena_printf(tx_arena(p->tx),
                             "an undone step would repeat while child run %s is blocked", id.text));
}

/* A resumed child checks its own handler, so the parent would only fail again after a bulk retry has reported it as
 * retried. Nothing stops the replacement of a child, so any retry that replaces it is rejected here. */
static enum ff_rc check_child_handlers(struct planner *p, struct ff_error *e) {
  const struct planned_run *child = p->child_awaiting_handler;
  struct ff_id id, handler;
  if (!child) return FF_OK;
  exec_id_format_plain(execution_id_of(child->x), &id);
  struct ff_str problem = arena_printf(
      tx_arena(p->tx), "the after_failure handler of child run %s must complete first", id.text);
  report_hazard(p, "handler", false, problem);
  if (p->is_bulk || !child->plan.request.args.fresh) return FF_OK;
  exec_id_format_plain((struct exec_id){child->x->partition, child->x->after_failure_id}, &handler);
  bool is_unfinished = child->plan.phase.handler == HANDLER_PHASE_UNFINISHED;
  enum ff_rc rc = error_set(e, FF_CODE_replay_not_allowed, TEXT_FMT "; %s run %s%s",
                            TEXT_ARG(problem), is_unfinished ? "wait for" : "retry", handler.text,
                            is_unfinished ? "" : ", or undo its steps yourself and use force");
  error_context(e, "handler", "%s", handler.text);
  return rc;
}

/* The retry would keep the result of a step that may have been undone. */
static void check_kept_steps(struct planner *p, const struct planned_run *run) {
  static const struct {
    const char *code, *before, *after;
  } hazards[] = {{"undeclared_undo",
                  "an after_failure handler has no step with `undoes`, which an alert sets to [], "
                  "and may have undone step",
                  ""},
                 {"undo_key_mismatch", "an undo with another key may have undone step", ""},
                 {"unknown_undo", "`undoes` names step", ", which the run doesn't have"},
                 {"retried_after_cleanup", "the cleanup step", " may have undone earlier steps"}};
  enum { NAME_SHOWN_BYTES = 64 };
  for (size_t i = 0; i < run->plan.warnings.count; i++)
    for (size_t k = 0; k < ARRAY_LEN(hazards); k++) {
      const struct ff_run_warning *warning = &run->plan.warnings.items[i];
      if (!text_equal_c(warning->code, hazards[k].code)) continue;
      report_hazard(
          p, hazards[k].code, true,
          arena_printf(tx_arena(p->tx), "%s \"" TEXT_FMT "\"%s", hazards[k].before,
                       TEXT_ARG(text_cut(warning->step, NAME_SHOWN_BYTES)), hazards[k].after));
    }
}

static enum ff_rc plan_family(struct planner *p, struct ff_error *e) {
  check_completed(p);
  check_finished_again(p);
  if (p->x->lifecycle_phase == FF_lifecycle_phase_terminal) TRY(check_dismissal(p));
  check_parent(p);
  check_times(p, p->x);
  if (p->out->outcome != RETRY_SKIPPED) TRY(check_obstacles(p, e));
  if (p->out->outcome != RETRY_SKIPPED) TRY(plan_root(p, e));
  if (p->out->outcome == RETRY_SKIPPED) return FF_OK;
  TRY(plan_descendants(p));
  for (const struct planned_run *run = p->out->root.next; run; run = run->next)
    if (run_is_unsuccessful(run->x)) check_times(p, run->x);
  add_root_warnings(p);
  check_blocked_child(p);
  TRY(check_child_handlers(p, e));
  for (const struct planned_run *run = &p->out->root; run; run = run->next)
    check_kept_steps(p, run);
  return FF_OK;
}

enum ff_rc family_plan_make(struct tx *tx, const struct execution *x,
                            const struct ff_replay_execution_args *args, struct family_plan *out,
                            struct ff_error *e) {
  struct planner p = {tx, x, args, out, args->skip_replaced, .last = &out->root, .run_count = 1};
  struct ff_error error = {0};
  *out = (struct family_plan){.root.x = x};
  enum ff_rc rc = plan_family(&p, &error);
  if (e && rc != FF_OK && rc == error.rc) *e = error;
  return rc;
}
