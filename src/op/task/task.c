/*
 * Applying task definitions to runs: see task.h.
 */
#include "op/task/task.h"

#include "base/json/json.h"
#include "base/lines.h"
#include "op/execution/no_history.h"
#include "op/execution/task_and_queue.h"
#include "op/values/place.h"
#include "op/task/hold.h"
#include "op/task/inherit.h"
#include "op/task/limit_by.h"
#include "op/task/roster.h"
#include "op/task/run_settings.h"

void task_declare(struct declare *d, struct ff_str name) {
  struct registered_task key = {.name = name};
  if (name.len) declare_get(d, RECORD_KIND_registered_task, &key);
}

/* ---- limits and shares ---- */

bool task_has_same_limits(const struct registered_task *task, const struct registered_task *other,
                          struct arena *arena) {
  return text_equal(task->limit_by, other->limit_by) &&
         place_has_same_limits(task->place, other->place, arena);
}

/* The names in `first`, followed by those of `second` that are new. */
static struct ff_strs merge_limits(struct arena *arena, struct ff_strs first,
                                   struct ff_strs second) {
  struct ff_str *all = ARENA_ARRAY(arena, struct ff_str, first.count + second.count + 1);
  size_t count = 0;
  for (size_t i = 0; i < first.count + second.count; i++) {
    struct ff_str name = i < first.count ? first.items[i] : second.items[i - first.count];
    size_t seen = 0;
    while (seen < count && !text_equal(all[seen], name)) seen++;
    if (seen == count) all[count++] = name;
  }
  return (struct ff_strs){all, count};
}

static enum ff_rc check_limit_count(size_t count, struct ff_error *e) {
  if (count <= LIMITS_MAX) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "extra_limits",
                     "the run would have %zu limits, but can have at most %d", count, LIMITS_MAX);
}

enum ff_rc task_options_prepare(const struct task_options *o, struct create_prep *p,
                                struct arena *arena, struct ff_error *e) {
  struct ff_str *place = &p->policy.place;
  TRY(text_check(o->definition, "definition", DEFINITION_MAX_BYTES, e));
  TRY(text_check(o->trace, "trace", TRACE_MAX_BYTES, e));
  TRY(place_override(o->limits, o->share, arena, place, e));
  p->policy.names_limits |= o->limits.count > 0;
  if (o->definition.len) p->definition = o->definition;
  if (o->trace.len) p->trace = o->trace;
  if (!o->extra_limits.count) return FF_OK;
  TRY(check_limit_count(o->extra_limits.count, e));
  for (size_t i = 0; i < o->extra_limits.count; i++)
    TRY(limit_name_check(o->extra_limits.items[i], "extra_limits", false, e));
  struct ff_strs all = merge_limits(arena, place_limits(*place, arena), o->extra_limits);
  TRY(check_limit_count(all.count, e));
  return place_make(all, place_share(*place), arena, place, e);
}

/* With `strict`, too many limits are an error. Otherwise the last extra limits are dropped, because there is no
 * submitter to report an error to. */
static enum ff_rc apply_place(struct arena *arena, struct execution *x,
                              const struct registered_task *task, bool names_limits, bool strict,
                              struct ff_error *e) {
  if (!task->place.len && !x->place.len) return FF_OK;
  struct ff_strs limits = place_limits(x->place, arena);
  struct ff_str share = place_share(x->place);
  if (!share.len && place_share(task->place).len) x->inherited |= INHERITS_SHARE;
  if (!names_limits) {
    x->inherited |= INHERITS_LIMITS;
    x->extra_limits = lines_join(arena, limits);
  }
  if (!task->place.len) return FF_OK;
  if (!x->place.len && !names_limits) {
    x->place = task->place;
    return FF_OK;
  }
  if (!names_limits) limits = merge_limits(arena, place_limits(task->place, arena), limits);
  if (strict) TRY(check_limit_count(limits.count, e));
  if (limits.count > LIMITS_MAX) limits.count = LIMITS_MAX;
  return place_make(limits, share.len ? share : place_share(task->place), arena, &x->place, e);
}

/* ---- applying ---- */

static void apply_settings(struct execution *x, const struct registered_task *task) {
  x->task_retry = task->retry_policy;
  x->adds_limits = 0;
  if (!x->total_attempt_count) x->no_history = task_has_no_history(task);
  bool has_other_queue = x->kind_offer && !text_equal(task->lane_id, x->lane_id);
  if (!(x->inherited & INHERITS_FAILED_QUEUE))
    x->task_lane = has_other_queue ? task->lane_id : (struct ff_str){0};
  if (!x->policy_attempt_timeout_ms) x->policy_attempt_timeout_ms = task->timeout_ms;
  if (!x->execution_deadline_at && task->deadline_ms) {
    x->execution_deadline_at = add_saturating(x->created_at, task->deadline_ms);
    x->inherited |= INHERITS_DEADLINE;
  }
  x->failure_retention_ms = x->policy_retention_ms < 0 ? task->failure_retention_ms : 0;
  if (x->policy_retention_ms < 0 && task->retention_ms) x->policy_retention_ms = task->retention_ms;
  /* The lease has already run out, or its worker is known to be dead, so there is nothing more to wait for. */
  if (x->policy_auto_reclaim_delay_ms < 0) x->policy_auto_reclaim_delay_ms = 0;
}

/* A submitter with an older definition can send the queue and the limits that the task used to have. */
static bool may_have_former_settings(const struct execution *x, const struct registered_task *task,
                                     bool names_limits) {
  bool has_other_queue =
      task->former_queues.len && !x->kind_offer && !text_equal(x->lane_id, task->lane_id);
  return (has_other_queue || (task->limits_changed_at && names_limits)) && x->definition.len &&
         !text_equal(x->definition, task->definition);
}

static enum ff_rc apply_to_submitted(struct tx *tx, struct execution *x,
                                     const struct registered_task *task,
                                     const struct create_prep *p, bool strict, struct ff_error *e) {
  struct arena *arena = tx_arena(tx);
  x->definition = p->definition;
  x->trace = p->trace;
  if (!task) {
    x->adds_limits =
        x->place.len && !p->policy.names_limits && place_limits(x->place, arena).count > 0;
    return FF_OK;
  }
  if (p->queue != QUEUE_NAMED) x->kind_offer = FF_kind_offer_kept;
  x->follows_task = may_have_former_settings(x, task, p->policy.names_limits);
  apply_settings(x, task);
  TRY(apply_place(arena, x, task, p->policy.names_limits, strict, e));
  return limit_by_apply(tx, x, task->limit_by, strict, e);
}

enum ff_rc task_apply_to_new(struct tx *tx, struct execution *x, const struct create_prep *p,
                             bool strict, struct ff_error *e) {
  const struct registered_task *task;
  TRY(task_find(tx, p->kind, &task));
  TRY(apply_to_submitted(tx, x, task, p, strict, e));
  task_apply_expiry(tx, x, task);
  return task && task->batch_size > 1 ? hold_for_batch(tx, x, task) : FF_OK;
}

enum ff_rc task_apply_again(struct tx *tx, struct execution *x, const struct create_prep *p,
                            bool strict, struct ff_error *e) {
  const struct registered_task *task;
  TRY(task_find(tx, p->kind, &task));
  bool was_offered = x->task_lane.len > 0;
  x->inherited = x->generation ? INHERITS_RESUBMITTED : 0;
  x->extra_limits = (struct ff_str){0};
  TRY(apply_to_submitted(tx, x, task, p, strict, e));
  bool leaves_paused_queue = x->task_hold == FF_task_hold_parked && was_offered && !x->kind_offer;
  return leaves_paused_queue ? hold_recheck(tx, p->kind) : FF_OK;
}

enum ff_rc task_apply_to_stored(struct tx *tx, struct execution *x,
                                const struct registered_task *task, bool names_limits) {
  const struct execution *parent = NULL;
  struct execution parent_key = {.partition = x->partition, .id = x->parent_id};
  bool place_changes = task_has_place(task) || (x->place.len && x->total_attempt_count);
  if (place_changes && !uuid_is_nil(x->parent_id)) TRY(tx_get_execution(tx, &parent_key, &parent));
  apply_settings(x, task);
  TRY(apply_place(tx_arena(tx), x, task, names_limits, false, NULL));
  TRY(limit_by_apply(tx, x, task->limit_by, false, NULL));
  return parent ? child_share_open_slots(tx, x, parent) : FF_OK;
}

enum ff_rc task_apply_limits(struct tx *tx, struct execution *x, const struct registered_task *task,
                             bool names_limits) {
  struct arena *arena = tx_arena(tx);
  struct registered_task without_share = *task;
  TRY(place_make(place_limits(task->place, arena), TEXT_LIT(""), arena, &without_share.place,
                 NULL));
  TRY(apply_place(arena, x, &without_share, names_limits, false, NULL));
  return limit_by_apply(tx, x, task->limit_by, false, NULL);
}

enum ff_rc task_apply_to_queued(struct tx *tx, const struct execution *read,
                                const struct registered_task *task, bool *moved) {
  struct policy_facts own = {0};
  if (task->place.len) TRY(execution_policy(tx, read, &own, NULL));
  bool has_limits = read->place.len && place_limits(read->place, tx_arena(tx)).count > 0;
  bool names_limits = own.names_limits || (has_limits && !read->adds_limits);
  struct execution *x = tx_edit_execution(tx, read);
  TRY(task_apply_to_stored(tx, x, task, names_limits));
  *moved = !text_equal(x->place, read->place);
  return FF_OK;
}

/* ---- for the commands of workers ---- */

enum ff_rc task_budget(struct tx *tx, const struct execution *x, struct ff_str unit,
                       int64_t *amount) {
  const struct registered_task *task;
  const struct json *budget;
  struct json_error problem;
  *amount = -1;
  TRY(task_find(tx, x->execution_kind, &task));
  if (!task || !task->budget.len || !json_parse(task->budget, tx_arena(tx), &budget, &problem))
    return FF_OK;
  for (const struct json *entry = budget->first; entry; entry = entry->next)
    if (text_equal(entry->key, unit) && json_i64(entry, amount)) break;
  return FF_OK;
}

enum ff_rc task_defer(struct tx *tx, struct execution *x, bool is_signal, bool *deferred) {
  const struct registered_task *task;
  struct ff_str own;
  *deferred = false;
  enum ff_rc worst = task_find(tx, x->execution_kind, &task);
  tx_note(roster_definition_of(tx, x->worker_instance_id, x->execution_kind, &own), &worst);
  TRY(worst);
  if (!task || !own.len) return FF_OK;
  /* The current definition is the newest with a live worker, so any other live definition is older. */
  bool needs_current = is_signal || run_has_event_input(tx_arena(tx), x);
  if (needs_current) *deferred = !text_equal(task->definition, own);
  else *deferred = x->definition.len && !text_equal(x->definition, own);
  if (*deferred && needs_current) x->needs_current = 1;
  else if (*deferred) x->rejected_by = lines_prepend(tx_arena(tx), x->rejected_by, own);
  return FF_OK;
}

void task_resubmit(struct execution *x, struct ff_str definition) {
  x->definition = definition.len ? definition : (struct ff_str){0};
  x->rejected_by = (struct ff_str){0};
}

bool run_has_event_input(struct arena *arena, const struct execution *x) {
  if (!x->topic_position || uuid_is_nil(x->last_event) || x->definition.len) return false;
  struct ff_pairs tags = tags_decode(arena, x->tags);
  for (size_t i = 0; i < tags.count; i++)
    if (text_equal_c(tags.items[i].key, "event")) return true;
  return false;
}
