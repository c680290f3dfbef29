/*
 * Creating a run from its origin: see run_create.h.
 */
#include "op/create/run_create.h"

#include "op/execution/task_and_queue.h"
#include "op/flow/flow.h"
#include "op/values/place.h"
#include "op/publish/event.h"
#include "op/task/hold.h"
#include "op/task/inherit.h"
#include "op/task/run_settings.h"
#include "op/task/task.h"

/* Fair scheduling lets other runs take turns with this share, however long its backlog is. */
#define LOOP_SHARE "event-loop"

/* When a run belongs to its task's queue. */
enum task_queue_rule {
  IF_REGISTERED, /* it names no queue, and the task is already registered */
  IF_OMITTED,    /* it names no queue */
  IF_DEFAULT     /* it names `default`, which this origin stores in place of no queue */
};

/* What happens if the queue is draining or disabled. */
enum closed_queue_rule {
  REJECT, /* an SQL row then waits, and a schedule records a skipped time */
  CREATE, /* the run finishes accepted work, so it executes during a drain */
  PARK    /* the run is new work that was acknowledged, so it waits until the queue is active */
};

/* What happens if the task's definition gives the run too many limits, or an invalid one. */
enum limits_rule { FAIL, ADJUST };

/* What a run takes from the run or the event that created it. */
enum {
  OWNER = 1, /* the namespace and the creator's identity */
  PRIORITY = 2,
  TRACE = 4,
  SHARE = 8,
  CAUSING_EVENT = 16,
  EVENT_POSITION = 32,
  OPEN_SLOTS = 64, /* unless it is detached */
  TAGS = 128       /* those that the creator's task lists */
};

static const struct origin_rules {
  enum task_queue_rule task_queue;
  enum closed_queue_rule if_closed;
  enum limits_rule bad_limits;
  unsigned inherits;
} origins[] = {
    [ORIGIN_LOW_LEVEL] = {IF_REGISTERED, REJECT, FAIL, 0},
    [ORIGIN_SUBMIT] = {IF_OMITTED, REJECT, FAIL, 0},
    [ORIGIN_SQL] = {IF_DEFAULT, REJECT, FAIL, 0},
    [ORIGIN_SCHEDULE] = {IF_DEFAULT, REJECT, ADJUST, 0},
    [ORIGIN_LOW_LEVEL_CHILD] = {IF_REGISTERED, REJECT, FAIL,
                                OWNER | CAUSING_EVENT | OPEN_SLOTS | TAGS},
    [ORIGIN_CHILD] = {IF_OMITTED, CREATE, FAIL,
                      OWNER | TRACE | SHARE | CAUSING_EVENT | OPEN_SLOTS | TAGS},
    [ORIGIN_EVENT] = {IF_OMITTED, PARK, ADJUST, TRACE | SHARE | CAUSING_EVENT | EVENT_POSITION},
    [ORIGIN_FAILURE_HANDLER] = {IF_OMITTED, CREATE, ADJUST,
                                OWNER | PRIORITY | TRACE | CAUSING_EVENT},
    /* The latest submission has chosen the queue. */
    [ORIGIN_SUCCESSOR] = {.if_closed = CREATE, .bad_limits = ADJUST},
};

/* ---- the queue ---- */

void run_choose_queue(enum run_origin origin, const struct ff_create_execution_args *args,
                      struct create_prep *prep) {
  enum task_queue_rule rule = origins[origin].task_queue;
  bool is_omitted = !text_present(args->lane_id);
  prep->origin = origin;
  prep->kind = args->execution_kind;
  prep->lane = is_omitted ? TEXT_LIT("default") : args->lane_id;
  prep->queue = is_omitted ? QUEUE_OF_REGISTERED_TASK : QUEUE_NAMED;
  bool follows_task = (rule == IF_OMITTED && is_omitted) ||
                      (rule == IF_DEFAULT && text_equal_c(args->lane_id, "default"));
  if (follows_task && prep->kind.len) prep->queue = QUEUE_OF_TASK;
}

enum ff_rc run_prepare(enum run_origin origin, const struct ff_create_execution_args *args,
                       struct create_prep *prep, struct arena *arena) {
  *prep = (struct create_prep){0};
  run_choose_queue(origin, args, prep);
  return policy_parse(args->policy, arena, &prep->policy, NULL);
}

enum ff_rc run_check_queue(struct tx *tx, const struct create_prep *prep, struct ff_error *e) {
  const struct registered_task *task;
  if (origins[prep->origin].if_closed != REJECT) return FF_OK;
  enum ff_rc worst = create_check_lane(tx, prep->lane, e);
  tx_note(task_find(tx, prep->kind, &task), &worst);
  TRY(worst);
  return task && prep->queue != QUEUE_NAMED ? create_check_lane(tx, task->lane_id, e) : FF_OK;
}

/* ---- inheriting ---- */

static struct ff_str share_of_source(const struct new_run *run) {
  if (!run->event) return place_share(run->creator->place);
  return run->event->in_loop ? TEXT_LIT(LOOP_SHARE) : (struct ff_str){0};
}

static enum ff_rc inherit_options(struct tx *tx, const struct new_run *run,
                                  struct ff_create_execution_args *args, struct create_prep *prep,
                                  struct ff_error *e) {
  unsigned inherits = origins[prep->origin].inherits;
  if (inherits & OWNER) {
    args->namespace_ = run->creator->namespace_;
    args->creator_identity = run->creator->creator_identity;
  }
  if (inherits & TAGS) TRY(task_inherit_tags(tx, run->creator, &args->tags, e));
  if (inherits & PRIORITY) args->priority = run->creator->priority;
  if (inherits & TRACE && !prep->trace.len)
    prep->trace = run->event ? run->event->trace : run->creator->trace;
  if (!(inherits & SHARE) || place_share(prep->policy.place).len) return FF_OK;
  return place_override((struct ff_strs){0}, share_of_source(run), tx_arena(tx),
                        &prep->policy.place, e);
}

/* The run counts as created just after the event. */
static void position_after(struct tx *tx, struct execution *x,
                           const struct published_event *event) {
  bool has_total_order = tx_config(tx)->newest_event != NULL;
  x->event_position = has_total_order ? event->position : event_position_at(event->published_at);
  x->topic = event->topic;
  x->topic_position = event->position;
}

static enum ff_rc link_to_source(struct tx *tx, const struct new_run *run, struct execution *x) {
  unsigned inherits = origins[run->prep->origin].inherits;
  const struct execution *creator = run->creator;
  if (inherits & EVENT_POSITION) position_after(tx, x, run->event);
  if (run->submitted_at) x->event_position = event_position_at(run->submitted_at);
  if (inherits & CAUSING_EVENT) {
    x->last_event_partition = run->event ? run->event->partition : creator->last_event_partition;
    x->last_event = run->event ? run->event->id : creator->last_event;
  }
  if (!creator) return FF_OK;
  if (run->is_detached) {
    x->detached_from = creator->id;
    return FF_OK;
  }
  x->parent_id = creator->id;
  x->parent_generation = creator->generation;
  return inherits & OPEN_SLOTS ? child_share_open_slots(tx, x, creator) : FF_OK;
}

/* ---- creating ---- */

/* A Celery worker obeys such a run, for example by shutting down. */
static enum ff_rc check_worker_command(struct tx *tx, struct ff_str task, struct ff_error *e) {
  const struct caller *caller = tx_caller(tx);
  if (!caller || caller->may_operate || !text_starts_with(task, "celery.control.")) return FF_OK;
  return error_set(e, FF_CODE_forbidden,
                   "a command that changes a Celery worker needs a token with the scope operate");
}

enum ff_rc run_create(struct tx *tx, const struct new_run *run, struct execution **out,
                      struct ff_error *e) {
  const struct origin_rules *rules = &origins[run->prep->origin];
  struct ff_create_execution_args args = *run->args;
  struct create_prep prep = *run->prep;
  TRY(check_worker_command(tx, prep.kind, e));
  TRY(inherit_options(tx, run, &args, &prep, e));
  TRY(run_check_queue(tx, &prep, e));
  struct execution key = {.partition = run->id.partition, .id = run->id.uuid};
  struct execution *x = *out = tx_insert_new_execution(tx, &key);
  if (run->flow) flow_add_new(tx, run->flow, x);
  enum ff_rc worst = create_fill(tx, x, &args, &prep);
  if (rules->if_closed == PARK) tx_note(hold_for_active_queue(tx, x), &worst);
  tx_note(task_apply_to_new(tx, x, &prep, rules->bad_limits == FAIL, e), &worst);
  TRY(worst);
  return link_to_source(tx, run, x);
}
