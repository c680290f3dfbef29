/*
 * start_child: starts a child run as a step, or resumes the child from before a retry of the parent.
 */
#include "op/child/child.h"
#include "op/create/run_create.h"
#include "op/execution/policy_fields.h"
#include "op/execution/task_and_queue.h"
#include "op/retry/child_resume.h"
#include "op/step/open_steps.h"
#include "op/task/task.h"

struct start_prep {
  struct handle_body handle; /* first: declare_prepared_execution */
  struct create_prep create;
  struct ff_create_execution_args args;
};

static enum ff_rc start_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_start_child_args *a = args;
  struct start_prep *p = prep;
  TRY(step_call_prepare(config, &a->handle, a->name, a->key, &p->handle, e));
  p->args = (struct ff_create_execution_args){.size = sizeof p->args,
                                              .lane_id = a->lane_id,
                                              .execution_kind = a->execution_kind,
                                              .input_payload = a->input_payload,
                                              .payload_encoding = a->payload_encoding,
                                              .priority = a->priority,
                                              .tags = a->tags,
                                              .policy = a->policy};
  enum run_origin origin = a->inherit ? ORIGIN_CHILD : ORIGIN_LOW_LEVEL_CHILD;
  TRY(create_check(config, origin, &p->args, &p->create, arena, e));
  TRY(policy_reject_unknown(a->policy, arena, e));
  struct task_options options = {a->limits, a->extra_limits, a->share, a->definition, a->trace};
  return task_options_prepare(&options, &p->create, arena, e);
}

static enum ff_rc add_child(struct tx *tx, struct step_call *c, const struct start_prep *p,
                            bool detached, struct ff_error *e) {
  struct new_run child = {.id = {c->step->partition, c->step->child_id},
                          .args = &p->args,
                          .prep = &p->create,
                          .creator = c->x,
                          .is_detached = detached};
  struct execution *x;
  TRY(run_create(tx, &child, &x, e));
  c->x->child_count += c->x->child_count < UINT32_MAX;
  if (detached) return FF_OK;
  x->parent_step = c->step->name;
  x->parent_key = c->step->step_key;
  c->x->open_children++;
  return child_set_branch(tx, x, c->x);
}

static enum ff_rc start_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct ff_start_child_args *a = args;
  const struct start_prep *p = prep;
  struct ff_start_child_result *r = result;
  struct step_call c = {.tx = tx, .handle = &p->handle};
  const struct execution *there = NULL, *earlier = NULL;
  TRY(step_call_read(&c, a->name, a->key, e));
  r->outcome = FF_outcome_duplicate;
  struct uuid id = {{0}};
  if (!c.stored) {
    struct step at = step_key_of(c.read, a->name, a->key);
    id = child_id(tx_arena(tx), &at, c.read->replay_count);
    struct execution child = {.partition = at.partition, .id = id};
    tx_expect_absent(tx, RECORD_KIND_execution, &child);
    enum ff_rc worst = tx_get_execution(tx, &child, &there);
    const struct registered_task *task;
    tx_note(task_find(tx, a->execution_kind, &task), &worst);
    tx_note(child_find_resumable(tx, c.read, a, &earlier), &worst);
    TRY(worst);
    if (there) { /* the child of a deleted run that had the same id */
      id = child.id =
          child_id_by_creation(tx_arena(tx), &at, c.read->replay_count, c.read->created_at);
      TRY(tx_get_execution(tx, &child, &there));
    }
    if (earlier) id = earlier->id;
    else TRY(child_replace_earlier(tx, c.read, a));
  }
  step_call_write(&c, a->name, a->key, a->behind, 0);
  if (!c.stored) {
    r->outcome = FF_outcome_created;
    c.step->child_id = id;
    if (!there && !earlier) TRY(add_child(tx, &c, p, a->detached, e));
    if (a->detached) step_end(tx, c.x, c.step, FF_step_state_done);
    else c.step->state = FF_step_state_waiting;
    step_track(c.x, c.step);
  }
  const struct step *s = c.step ? c.step : c.stored;
  if (uuid_is_nil(s->child_id))
    return error_field(
        e, FF_CODE_invalid_input, "name",
        "\"" TEXT_FMT
        "\" is already used by a step that is not a child run; choose another name or key",
        TEXT_ARG(a->name));
  r->lease_expires_at = c.x->lease_expires_at;
  /* The caller sees `waiting` even if resuming ends the step at once. Otherwise the siblings that it
   * starts next would count as having begun after this step, and from_step would repeat them. */
  step_view(s, &r->step);
  return earlier ? child_resume(tx, c.x, c.step, earlier, a) : FF_OK;
}

const struct op_code op_code_start_child = {sizeof(struct start_prep), start_prepare,
                                            declare_prepared_execution, start_run};
