/*
 * Moving a run to its task's current queue and limits: see follow.h.
 */
#include "op/task/follow.h"

#include "base/lines.h"
#include "op/execution/rewrite.h"
#include "op/execution/task_and_queue.h"
#include "op/task/inherit.h"
#include "op/task/limit_by.h"
#include "op/task/task.h"
#include "op/values/place.h"

static bool is_held_by_worker(const struct execution *x) {
  return x->lifecycle_phase == FF_lifecycle_phase_active || x->grant_expires_at;
}

/* Such a run holds no slot in any limit. */
static bool awaits_start(const struct execution *x) {
  return x->lifecycle_phase == FF_lifecycle_phase_runnable && !x->grant_expires_at &&
         (x->attempt_state == FF_attempt_state_pending_first_attempt ||
          x->attempt_state == FF_attempt_state_pending_replay_attempt);
}

/* ---- the queue ---- */

int64_t task_left_queue_at(const struct registered_task *task, struct ff_str queue) {
  uint64_t left_at = 0;
  for (struct ff_str rest = task->former_queues, line; lines_next(&rest, &line);) {
    struct ff_pair former = line_pair(line);
    if (text_equal(former.key, queue) && parse_u64(former.value, &left_at)) break;
  }
  return (int64_t)left_at;
}

/* Without the submitter's definition, only the time shows whether the queue was the task's. */
static enum ff_rc is_in_former_queue(struct tx *tx, const struct registered_task *task,
                                     const struct execution *x, bool *is_in) {
  const struct task_definition *submitted = NULL;
  int64_t left_at = x->kind_offer ? 0 : task_left_queue_at(task, x->lane_id);
  *is_in = false;
  if (!left_at) return FF_OK;
  TRY(task_find_submitted_definition(tx, x, &submitted));
  if (definition_is_of_other_app(submitted, task)) return FF_OK;
  if (x->inherited & INHERITS_QUEUE) *is_in = true;
  else if (submitted) *is_in = text_equal(x->lane_id, submitted->lane_id);
  else *is_in = x->created_at <= left_at + TASK_CHANGE_RACE_MS;
  return FF_OK;
}

static void set_queue(struct execution *x, const struct registered_task *task) {
  x->lane_id = task->lane_id;
  x->inherited |= INHERITS_QUEUE;
}

/* ---- the limits ---- */

bool task_limits_may_be_outdated(const struct registered_task *task, const struct execution *x) {
  return task->limits_changed_at && awaits_start(x) &&
         x->created_at <= task->limits_changed_at + TASK_CHANGE_RACE_MS;
}

/* Python sends a copy of its definition's limits, if that has any. If no worker has registered the definition, copies
 * and choices look alike, so the run keeps all of its limits and gets the task's too. */
static void mark_copied_limits(struct arena *arena, struct execution *x,
                               const struct task_definition *submitted) {
  static const struct task_definition unknown;
  bool may_have_copies = x->definition.len && place_limits(x->place, arena).count > 0;
  if (submitted && !place_limits(submitted->place, arena).count) may_have_copies = false;
  if (may_have_copies) (void)task_mark_copied_limits(arena, x, submitted ? submitted : &unknown);
}

/* Leaves the run only the limits that its submitter chose. */
static enum ff_rc remove_limits_of_task(struct tx *tx, struct execution *x,
                                        const struct task_definition *submitted,
                                        bool *names_limits) {
  struct arena *arena = tx_arena(tx);
  struct policy_facts policy = {0};
  TRY(limit_by_remove(arena, x, NULL));
  if (!(x->inherited & INHERITS_LIMITS)) TRY(execution_policy(tx, x, &policy, NULL));
  if (policy.names_limits) mark_copied_limits(arena, x, submitted);
  if (!(x->inherited & INHERITS_LIMITS)) {
    *names_limits = policy.names_limits || place_limits(x->place, arena).count > 0;
    return FF_OK;
  }
  *names_limits = false;
  return place_make(lines_split(arena, x->extra_limits), place_share(x->place), arena, &x->place,
                    NULL);
}

/* Changes only `next`, which is a copy of the run. */
static enum ff_rc find_current_limits(struct tx *tx, const struct registered_task *task,
                                      struct execution *next, bool *differ) {
  struct execution parent_key = {.partition = next->partition, .id = next->parent_id};
  const struct execution *parent = NULL;
  const struct task_definition *submitted = NULL;
  struct ff_str previous = next->place;
  bool names_limits = false;
  *differ = false;
  TRY(task_find_submitted_definition(tx, next, &submitted));
  if (definition_is_of_other_app(submitted, task)) return FF_OK;
  TRY(remove_limits_of_task(tx, next, submitted, &names_limits));
  TRY(task_apply_limits(tx, next, task, names_limits));
  if (place_has_same_limits(previous, next->place, tx_arena(tx))) return FF_OK;
  if (!uuid_is_nil(parent_key.id) && !task_is_failure_handler(next->execution_kind))
    TRY(tx_get_execution(tx, &parent_key, &parent));
  if (parent) TRY(child_share_open_slots(tx, next, parent));
  /* queue_follow returns the run to the admission tree if it still belongs there. */
  if (next->eligibility_state == FF_eligibility_state_eligible_in_turn)
    next->eligibility_state = FF_eligibility_state_eligible_now;
  *differ = true;
  return FF_OK;
}

void task_follow_prefetch(struct tx *tx, const struct registered_task *task,
                          const struct execution *x) {
  struct execution next = *x;
  (void)!find_current_limits(tx, task, &next, &(bool){false});
}

enum ff_rc task_follow_limits(struct tx *tx, const struct registered_task *task,
                              const struct execution *read, bool *has_changed) {
  bool differ = false;
  if (task_is_unapplied(read)) {
    TRY(task_apply_to_queued(tx, read, task, &differ));
    *has_changed |= differ;
    read = tx_edit_execution(tx, read);
  }
  struct execution next = *read;
  TRY(find_current_limits(tx, task, &next, &differ));
  if (differ) *tx_edit_execution(tx, read) = next;
  *has_changed |= differ;
  return FF_OK;
}

/* ---- both ---- */

enum ff_rc task_follow(struct tx *tx, const struct registered_task *task,
                       const struct execution *read) {
  bool moves = false;
  if (read->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  enum ff_rc worst = is_in_former_queue(tx, task, read, &moves);
  if (task_limits_may_be_outdated(task, read))
    tx_note(task_follow_limits(tx, task, read, &(bool){false}), &worst);
  if (worst != FF_OK || !moves) return worst;
  struct execution *x = tx_edit_execution(tx, read);
  if (is_held_by_worker(x)) x->follows_task = 1;
  else set_queue(execution_rewrite(tx, x), task);
  return FF_OK;
}

enum ff_rc task_follow_staged(struct tx *tx, const struct execution *before,
                              struct execution **run) {
  const struct registered_task *task = NULL;
  struct execution *x = *run;
  bool moves = false, differ = false;
  if (is_held_by_worker(x)) return FF_OK;
  x->follows_task = 0;
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  TRY(task_find(tx, x->execution_kind, &task));
  if (!task) return FF_OK;
  enum ff_rc worst = is_in_former_queue(tx, task, x, &moves);
  struct execution next = *x;
  if (task->limits_changed_at && awaits_start(x) && !task_is_unapplied(x))
    tx_note(find_current_limits(tx, task, &next, &differ), &worst);
  if (differ) *x = next;
  if (worst != FF_OK || !moves) return worst;
  if (before) *run = execution_rewrite(tx, x);
  set_queue(*run, task);
  return FF_OK;
}
