/*
 * preview_retry: applies retry_plan_make to a run, and to each child that the run would start again.
 */
#include "op/access/access.h"
#include "op/child/child.h"
#include "op/execution/read.h"
#include "op/flow/cancel.h"
#include "op/retry/child_resume.h"
#include "op/retry/replay_steps.h"
#include "op/retry/retry_plan.h"

enum {
  RUNS_LISTED = 100,
  STEPS_LISTED = 100,
  WARNINGS_LISTED = 100,
  RUNS_MAX = 1000,
  DEPTH_MAX = 16
};

READ_TAKES_ID(preview_retry);

struct visit {
  const struct execution *x;
  uint32_t depth;
  struct retry_request request;
};

struct preview {
  struct tx *tx;
  struct visit *visits; /* breadth first */
  uint32_t count;
  bool truncated;
  struct ff_planned_run *run;              /* the one being planned */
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

/* What start_child will do when the task function reaches this cleared step again (child_resume.c). */
static enum ff_rc add_child(struct preview *p, const struct visit *parent,
                            const struct retry_plan *plan, const struct step *s,
                            enum step_fate fate) {
  const struct execution *child = NULL;
  TRY(tx_get_execution(p->tx, &(struct execution){.partition = s->partition, .id = s->child_id},
                       &child));
  bool restarts = !child || parent->request.args.fresh || fate == STEP_REDONE ||
                  child_restarts(child, fate == STEP_REPEATED);
  if (!restarts && child->terminal_outcome == FF_terminal_outcome_success) {
    add_kept(p, s);
    return FF_OK;
  }
  bool fits = p->count < RUNS_MAX && parent->depth < DEPTH_MAX && access_sees_run(p->tx, child);
  if (restarts || !fits) add_repeated(p, s, fate);
  struct retry_request request = retry_request_of_parent(plan->phase_flags);
  request.args.fresh = restarts;
  if (child && fits) p->visits[p->count++] = (struct visit){child, parent->depth + 1, request};
  p->truncated |= child && !fits;
  return FF_OK;
}

static enum ff_rc add_steps(struct preview *p, const struct visit *v,
                            const struct retry_plan *plan) {
  enum ff_rc worst = FF_OK;
  for (size_t i = 0; i < plan->warnings.count && p->warning_count < WARNINGS_LISTED; i++)
    p->warnings[p->warning_count++] = plan->warnings.items[i];
  for (uint32_t i = 0; i < plan->steps.count; i++) {
    const struct step *s = plan->steps.items[i];
    enum step_fate fate = (enum step_fate)plan->fates[i];
    if (fate && !uuid_is_nil(s->child_id)) tx_note(add_child(p, v, plan, s, fate), &worst);
    else if (fate || (s->state == FF_step_state_trying && (s->tries || s->started_epoch)))
      add_repeated(p, s, fate);
    else if (s->saved && s->state != FF_step_state_withdrawn && !step_is_cancel_record(s))
      add_kept(p, s);
  }
  return worst;
}

static void begin_run(struct preview *p, const struct visit *v, struct ff_planned_run *run,
                      bool listed) {
  struct arena *arena = tx_arena(p->tx);
  const struct execution *x = v->x;
  struct uuid parent = uuid_is_nil(x->parent_id) ? x->detached_from : x->parent_id;
  p->run = run;
  p->kept = listed ? ARENA_ARRAY(arena, struct ff_planned_step, STEPS_LISTED) : NULL;
  p->repeated = listed ? ARENA_ARRAY(arena, struct ff_planned_step, STEPS_LISTED) : NULL;
  *run = (struct ff_planned_run){.task = x->execution_kind,
                                 .key = x->idempotency_key,
                                 .action = ff_text(v->request.args.fresh ? "restart" : "resume"),
                                 .kept_steps.items = p->kept,
                                 .repeated_steps.items = p->repeated};
  exec_id_format(execution_id_of(x), &run->execution_id);
  if (v->depth) exec_id_format((struct exec_id){x->partition, parent}, &run->parent);
}

static enum ff_rc plan_child(struct preview *p, const struct visit *v) {
  struct retry_plan plan;
  struct ff_error why = {0};
  enum ff_rc rc = retry_plan_make(p->tx, v->x, &v->request, &plan, &why);
  if (rc == FF_OK) return add_steps(p, v, &plan);
  if (rc == FF_MISS || rc == FF_UNREADABLE) return rc;
  p->run->action = TEXT_LIT("blocked");
  p->run->reason = arena_text(tx_arena(p->tx), ff_text(why.detail));
  return FF_OK;
}

static enum ff_rc plan_root(struct preview *p, struct visit *v, struct ff_preview_retry_result *r,
                            struct ff_error *e) {
  struct retry_plan plan;
  struct ff_error why = {0};
  const struct flow *flow = NULL;
  TRY(execution_check_retry(p->tx, v->x, &v->request.args, e));
  if (!uuid_is_nil(v->x->flow_id)) TRY(flow_get(p->tx, flow_of_member(v->x), &flow));
  if (flow && flow_is_cancelling(flow))
    return error_set(e, FF_CODE_flow_already_terminal, "the flow is cancelled");
  if (retry_plan_make(p->tx, v->x, &v->request, &plan, &why) == FF_MISS) return FF_MISS;
  if (plan.was_cleaned_up) {
    v->request.args.fresh = true;
    p->run->action = TEXT_LIT("restart");
    p->run->reason = arena_text(tx_arena(p->tx), ff_text(why.detail));
  } else if (plan.suggested.name.len) {
    r->alternative_step = plan.alternative.name;
    r->alternative_key = plan.alternative.key;
    r->from_step = v->request.args.from_step = plan.suggested.name;
    r->from_key = v->request.args.from_key = plan.suggested.key;
  }
  TRY(retry_plan_make(p->tx, v->x, &v->request, &plan, e));
  return add_steps(p, v, &plan);
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_preview_retry_args *a = args;
  struct ff_preview_retry_result *r = result;
  struct preview p = {.tx = tx, .count = 1};
  struct ff_planned_run *runs = ARENA_ARRAY(tx_arena(tx), struct ff_planned_run, RUNS_LISTED + 1);
  enum ff_rc worst = FF_OK;
  p.visits = arena_alloc(tx_arena(tx), RUNS_MAX * sizeof *p.visits);
  p.warnings = arena_alloc(tx_arena(tx), WARNINGS_LISTED * sizeof *p.warnings);
  p.visits[0] = (struct visit){.request.args = {.from_step = a->from_step,
                                                .from_key = a->from_key,
                                                .fresh = a->fresh,
                                                .keep = a->keep,
                                                .force = a->force}};
  TRY(execution_load(tx, *(const struct exec_id *)prep, &p.visits[0].x, e));
  for (uint32_t i = 0; i < p.count; i++) {
    struct visit *v = &p.visits[i];
    begin_run(&p, v, &runs[i < RUNS_LISTED ? i : RUNS_LISTED], i < RUNS_LISTED);
    tx_note(i ? plan_child(&p, v) : plan_root(&p, v, r, e), &worst);
    r->kept += p.run->kept;
    r->uncertain |= v->x->lease_was_lost;
    r->repeated += p.run->repeated;
  }
  r->warnings = (struct ff_run_warnings){p.warnings, p.warning_count};
  tx_note(run_is_replaced(tx, p.visits[0].x, &r->replaced), &worst);
  r->more = p.truncated || p.count > RUNS_LISTED;
  r->runs = (struct ff_planned_runs){runs, p.count < RUNS_LISTED ? p.count : RUNS_LISTED};
  return worst;
}

const struct op_code op_code_preview_retry = {sizeof(struct exec_id), read_prepare_id,
                                              declare_prepared_execution, run};
