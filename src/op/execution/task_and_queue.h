/*
 * The task and the queue of a run, and what the state of a queue allows.
 */
#ifndef OP_EXECUTION_TASK_AND_QUEUE_H
#define OP_EXECUTION_TASK_AND_QUEUE_H

#include "op/tx/tx.h"

#define AFTER_FAILURE_SUFFIX ".after_failure"

static inline bool task_is_failure_handler(struct ff_str task) {
  struct ff_str suffix = TEXT_LIT(AFTER_FAILURE_SUFFIX);
  return task.len > suffix.len &&
         text_equal(text_of(task.ptr + task.len - suffix.len, suffix.len), suffix);
}

/* *out is NULL if no worker has registered the task. */
static inline MUST_USE enum ff_rc task_find(struct tx *tx, struct ff_str name,
                                            const struct registered_task **out) {
  *out = NULL;
  if (!name.len) return FF_OK;
  return tx_get_registered_task(tx, &(struct registered_task){.name = name}, out);
}

/* NULL is a queue that is not registered yet. */
static inline bool lane_accepts_runs(const struct lane *lane) {
  return !lane ||
         (lane->lane_state != FF_lane_state_draining && lane->lane_state != FF_lane_state_disabled);
}

/* Whether claims find anything in a lane of that state. */
static inline bool lane_state_gives_work(enum ff_lane_state state) {
  return state == FF_lane_state_active || state == FF_lane_state_draining;
}

/* The queue to show for a run. */
static inline struct ff_str execution_queue(const struct execution *x) {
  return text_present(x->task_lane) ? x->task_lane : x->lane_id;
}

/* Whether the run was queued before its task was registered, and has not started. */
static inline bool task_is_unapplied(const struct execution *x) {
  return !text_present(x->task_retry) && !x->total_attempt_count && !x->grant_expires_at;
}

#endif
