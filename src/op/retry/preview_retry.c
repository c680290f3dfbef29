/*
 * preview_retry: shows the plan that replay_execution would carry out.
 */
#include "op/execution/read.h"
#include "op/retry/family_plan.h"
#include "op/step/recorded_calls.h"

#include "flowfabric/operate.h"

enum { RUNS_LISTED = 100, STEPS_LISTED = 100, WARNINGS_LISTED = 100 };

READ_TAKES_ID(preview_retry);

struct preview {
  struct tx *tx;
  struct ff_planned_run *run;              /* the one being listed */
  struct ff_planned_step *kept, *repeated; /* its lists; NULL if it is not listed */
  struct ff_run_warning *warnings;
  size_t warning_count;
};

/* Steps are sorted by name. */
static void add_kept(struct preview *p, const struct step *s) {
  size_t *count = &p->run->kept_steps.count;
  p->run->kept++;
  if (!p->kept) return;
  if (*count && text_equal(p->kept[*count - 1].name, s->name)) p->kept[*count - 1].count++;
  else if (*count < STEPS_LISTED)
    p->kept[(*count)++] = (struct ff_planned_step){.name = s->name, .count = 1};
}

static void add_repeated(struct preview *p, const struct step *s, enum step_fate fate) {
  size_t *count = &p->run->repeated_steps.count;
  const char *status = fate == STEP_REDONE                ? "undone"
                       : s->started_epoch                 ? "interrupted"
                       : s->state == FF_step_state_done   ? "completed"
                       : s->state == FF_step_state_trying ? "retrying"
                                                          : ff_word(FF_WORD_step_state, s->state);
  p->run->repeated++;
  if (p->repeated && *count < STEPS_LISTED)
    p->repeated[(*count)++] = (struct ff_planned_step){s->name, s->step_key, ff_text(status), 0};
}

static void add_steps(struct preview *p, const struct planned_run *planned) {
  const struct retry_plan *plan = &planned->plan;
  for (size_t i = 0; i < plan->warnings.count && p->warning_count < WARNINGS_LISTED; i++)
    p->warnings[p->warning_count++] = plan->warnings.items[i];
  for (uint32_t i = 0; i < plan->steps.count; i++) {
    const struct step *s = plan->steps.items[i];
    enum step_fate fate = (enum step_fate)plan->fates[i];
    if (planned->child_fates[i] == CHILD_RESUMES || step_is_recorded_calls(s->name)) continue;
    if (planned->child_fates[i] == CHILD_IS_KEPT) add_kept(p, s);
    else if (fate || (s->state == FF_step_state_trying && (s->tries || s->started_epoch)))
      add_repeated(p, s, fate);
    else if (s->saved && s->state != FF_step_state_withdrawn && !step_is_cancel_record(s))
      add_kept(p, s);
  }
}

static void begin_run(struct preview *p, const struct planned_run *planned,
                      struct ff_planned_run *run, bool listed) {
  struct arena *arena = tx_arena(p->tx);
  const struct execution *x = planned->x;
  const char *action = planned->plan.request.args.fresh ? "restart" : "resume";
  struct uuid parent = uuid_is_nil(x->parent_id) ? x->detached_from : x->parent_id;
  p->run = run;
  p->kept = listed ? ARENA_ARRAY(arena, struct ff_planned_step, STEPS_LISTED) : NULL;
  p->repeated = listed ? ARENA_ARRAY(arena, struct ff_planned_step, STEPS_LISTED) : NULL;
  *run = (struct ff_planned_run){.task = x->execution_kind,
                                 .key = x->idempotency_key,
                                 .action = ff_text(planned->child_fates ? action : "blocked"),
                                 .reason = planned->reason,
                                 .kept_steps.items = p->kept,
                                 .repeated_steps.items = p->repeated};
  exec_id_format(execution_id_of(x), &run->execution_id);
  if (planned->depth) exec_id_format((struct exec_id){x->partition, parent}, &run->parent);
}

static void list_runs(struct tx *tx, const struct family_plan *plan,
                      struct ff_preview_retry_result *r) {
  struct preview p = {.tx = tx};
  struct ff_planned_run *runs = ARENA_ARRAY(tx_arena(tx), struct ff_planned_run, RUNS_LISTED + 1);
  p.warnings = arena_alloc(tx_arena(tx), WARNINGS_LISTED * sizeof *p.warnings);
  r->runs.items = runs;
  r->more = plan->is_truncated;
  for (const struct planned_run *planned = &plan->root; planned; planned = planned->next) {
    bool is_listed = r->runs.count < RUNS_LISTED;
    begin_run(&p, planned, &runs[r->runs.count], is_listed);
    if (planned->child_fates) add_steps(&p, planned);
    r->runs.count += is_listed;
    r->more |= !is_listed;
    r->kept += p.run->kept;
    r->repeated += p.run->repeated;
    r->uncertain |= planned->x->lease_was_lost;
  }
  r->warnings = (struct ff_run_warnings){p.warnings, p.warning_count};
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  static const char *const outcomes[] = {
      [RETRY_PROCEEDS] = "retry", [RETRY_SKIPPED] = "skip", [RETRY_REJECTED] = "reject"};
  const struct ff_preview_retry_args *a = args;
  struct ff_preview_retry_result *r = result;
  struct ff_replay_execution_args retry = {.from_step = a->from_step,
                                           .from_key = a->from_key,
                                           .fresh = a->fresh,
                                           .keep = a->keep,
                                           .force = a->force,
                                           .failed_steps = a->failed_steps,
                                           .skip_replaced = a->skip_replaced,
                                           .reject_completed = a->reject_completed,
                                           .reject_unwanted = a->reject_unwanted,
                                           .completed_at = a->completed_at};
  const struct execution *x = NULL;
  struct family_plan plan;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &x, e));
  TRY(family_plan_make(tx, x, &retry, &plan, e));
  r->retry_outcome = ff_text(outcomes[plan.outcome]);
  r->reason = ff_text(plan.reason);
  if (plan.reason) r->message = arena_text(tx_arena(tx), ff_text(plan.error.detail));
  r->replaced = plan.is_replaced;
  r->from_step = plan.suggestion.from.name;
  r->from_key = plan.suggestion.from.key;
  r->alternative_step = plan.suggestion.alternative.name;
  r->alternative_key = plan.suggestion.alternative.key;
  r->failed_steps = plan.suggestion.prefers_failed_steps;
  if (plan.outcome != RETRY_SKIPPED) list_runs(tx, &plan, r);
  return FF_OK;
}

const struct op_code op_code_preview_retry = {sizeof(struct exec_id), read_prepare_id,
                                              declare_prepared_execution, run};
