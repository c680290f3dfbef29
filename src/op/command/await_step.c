/*
 * await_step and await_children: the low-level operations that combine the commands `wait` and `suspend`.
 */
#include "op/command/command.h"
#include "op/step/open_steps.h"

/* Like command_begin, but accepts a lease from any claim. */
static enum ff_rc begin_call(struct command_call *c, const struct handle_body *handle) {
  struct fence fence = fence_of_handle(handle);
  const struct execution *read = NULL;
  struct step_list steps;
  TRY(execution_load(c->tx, handle->execution, &read, c->e));
  TRY(fence_check(c->tx, read, &fence, FENCE_FULL, c->e));
  read = c->x = tx_edit_execution(c->tx, read);
  if (read->steps_tracked) return steps_fire_due_timers(c->tx, &read);
  TRY(steps_load_all(c->tx, read, &steps));
  return steps_start_tracking(c->tx, c->x, steps);
}

/* The caller has compared the run's state with what the worker has seen. */
static enum ff_rc suspend_run(struct command_call *c, uint32_t children) {
  struct suspend_command suspend = {
      .after = c->x->steps_saved, .children = children, .cancel_seen = true};
  return command_suspend_run(c, &suspend, true);
}

/* ---- await_step ---- */

static enum ff_rc wait_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  (void)arena;
  return step_check_wait(config, args, prep, e);
}

/* A counter that increases whenever something happens that may end a wait. */
static uint64_t news_of(const struct execution *x) { return 1 + x->mail_seq + x->steps_saved; }

/* The wait must not take a signal or time out during the cleanup, because a replay would then skip that cleanup. */
static enum ff_rc interrupt_wait(struct command_call *c, struct step *wait) {
  if (!wait || child_is_open(wait)) return FF_OK;
  wait->category = TEXT_LIT(WAIT_INTERRUPTED);
  return command_withdraw_step(c, wait);
}

static enum ff_rc decide_wait(struct command_call *c, const struct ff_await_step_args *a,
                              uint8_t *outcome) {
  const struct step *stored = c->step.stored;
  bool is_unfinished = !stored || !stored->saved || stored->state == FF_step_state_withdrawn;
  if (is_unfinished && c->x->cancel_asked.len && !a->cleanup) {
    *outcome = FF_outcome_cancelled;
    step_call_write(&c->step, a->name, a->key, a->behind, 0);
    return interrupt_wait(c, c->step.step);
  }
  TRY(step_open_wait(&c->step, a));
  const struct step *wait = c->step.step;
  if (!wait || wait->saved) return FF_OK;
  bool stays = a->stay || (a->news && a->news != news_of(c->x));
  *outcome = stays ? FF_outcome_accepted : FF_outcome_delayed;
  if (stays) return FF_OK;
  if (child_is_open(wait)) return suspend_run(c, 1); /* a child was started under that name */
  return suspend_run(c, a->news && a->children ? a->children : UINT32_MAX);
}

static enum ff_rc wait_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_await_step_args *a = args;
  struct ff_await_step_result *r = result;
  struct command_call c = {.tx = tx, .e = e, .step = {.tx = tx, .handle = prep}};
  TRY(step_call_read(&c.step, a->name, a->key, e));
  r->outcome = c.step.stored && c.step.stored->saved ? FF_outcome_duplicate : FF_outcome_created;
  TRY(begin_call(&c, prep));
  TRY(step_call_read(&c.step, a->name, a->key, e)); /* its timer may have fired */
  TRY(decide_wait(&c, a, &r->outcome));
  r->lease_expires_at = r->outcome == FF_outcome_delayed ? 0 : c.x->lease_expires_at;
  r->cancel_asked = c.x->cancel_asked;
  r->news = news_of(c.x);
  step_view(c.step.step ? c.step.step : c.step.stored, &r->step);
  return FF_OK;
}

const struct op_code op_code_await_step = {sizeof(struct handle_body), wait_prepare,
                                           declare_prepared_execution, wait_run};

/* ---- await_children ---- */

static enum ff_rc join_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_await_children_args *a = args;
  (void)arena;
  TRY(handle_check_tag(config, &a->handle, e));
  if (text_nonempty(a->name) || text_nonempty(a->key)) TRY(step_check_name(a->name, a->key, e));
  return handle_decode(&a->handle, config->backend, config->flow_partitions, prep, e);
}

static enum ff_rc find_child(struct command_call *c, const struct ff_await_children_args *a,
                             const struct step **child) {
  struct step at = step_key_of(c->x, a->name, a->key);
  TRY(tx_get_step(c->tx, &at, child));
  if (*child && !uuid_is_nil((*child)->child_id)) return FF_OK;
  return error_field(c->e, FF_CODE_invalid_input, "name",
                     "no child run was started as \"" TEXT_FMT
                     "\" with this key; call start_child first",
                     TEXT_ARG(a->name));
}

static enum ff_rc join_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_await_children_args *a = args;
  const struct handle_body *handle = prep;
  struct ff_await_children_result *r = result;
  struct command_call c = {.tx = tx, .e = e};
  const struct step *child = NULL;
  TRY(begin_call(&c, handle));
  if (text_nonempty(a->name)) TRY(find_child(&c, a, &child));
  r->open = c.x->open_children;
  uint32_t missing = child ? child_is_open(child) : r->open > a->open ? r->open - a->open : 0;
  r->outcome = missing ? FF_outcome_delayed : FF_outcome_satisfied;
  if (!missing) {
    lease_extend(tx, c.x, handle->lease_ttl_ms);
    r->lease_expires_at = c.x->lease_expires_at;
    return FF_OK;
  }
  TRY(suspend_run(&c, missing));
  if (!child || !c.x->awaits_open_steps) return FF_OK;
  c.x->awaits_any = 0; /* the other children don't count */
  c.x->awaited_step = child->name;
  c.x->awaited_key = child->step_key;
  return FF_OK;
}

const struct op_code op_code_await_children = {sizeof(struct handle_body), join_prepare,
                                               declare_prepared_execution, join_run};
