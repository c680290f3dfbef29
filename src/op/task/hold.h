/*
 * Runs that their task holds back.
 *
 * The runs of a paused task or queue stay where they are, and claims skip their lines and tree nodes.
 *
 * A claim parks a run that needs a definition which no live worker has, so that later claims don't meet it again. It
 * also parks a paused run that it can't skip, as engines up to 0.5.0 do with every paused run. When the reason may no
 * longer apply, the task's backlog becomes due, and settle_task_backlog releases the runs page by page.
 *
 * A new run of a batch task is delayed until its batch is due. The run that fills the batch releases the others.
 */
#ifndef OP_TASK_HOLD_H
#define OP_TASK_HOLD_H

#include "op/task/roster.h"

enum task_pause { TASK_NOT_PAUSED, TASK_PAUSED, TASK_QUEUE_PAUSED, TASK_QUEUE_DRAINING };
/* The queue's state counts only for a run that was submitted without a queue. */
enum ff_rc hold_find_pause(struct tx *, const struct registered_task *, const struct execution *,
                           enum task_pause *) MUST_USE;
/* The same for all ready runs of a task that have no queue, or all that named one. Fails only with FF_MISS. */
enum ff_rc task_runs_are_paused(struct tx *, struct ff_str task, bool without_queue,
                                bool *paused) MUST_USE;

static inline bool hold_needs_definition(const struct execution *x) {
  return x->rejected_by.len || x->needs_current || x->undone_count;
}
/* Whether a worker with this definition may claim such a run. */
bool hold_accepts(const struct registered_task *, const struct execution *,
                  struct ff_str definition, const struct worker *);
bool hold_has_taker(const struct roster *, const struct registered_task *,
                    const struct execution *);

/* The worker that holds the run lacks an encryption key. Key IDs are part of a definition's hash, so this marks the
 * run for other definitions. *marked is false if the worker has registered none. The caller releases the run. */
enum ff_rc hold_for_key(struct tx *, struct execution *leased, struct ff_str key_id,
                        bool *marked) MUST_USE;
/* Empty unless a missing key was the reason for the latest rejection. */
struct ff_str hold_missing_key(const struct execution *);

enum ff_rc hold_park(struct tx *, const struct execution *read) MUST_USE;
/* Schedules a check of the task's parked runs. */
enum ff_rc hold_recheck(struct tx *, struct ff_str task) MUST_USE;
/* The same for every task whose queue this is. */
enum ff_rc hold_recheck_lane(struct tx *, const struct lane *) MUST_USE;

/* Parks a run that is being created if its task's queue is draining or disabled. */
enum ff_rc hold_for_active_queue(struct tx *, struct execution *) MUST_USE;
/* For a run that is being created. */
enum ff_rc hold_for_batch(struct tx *, struct execution *, const struct registered_task *) MUST_USE;

/* Whether its task or queue keeps the run from being claimed. */
enum ff_rc run_is_paused(struct tx *, const struct execution *, bool *paused) MUST_USE;

/* Stages the task's backlog record, and creates it if necessary. */
enum ff_rc hold_edit_backlog(struct tx *, struct ff_str task, struct task_backlog **) MUST_USE;
/* Releases a page of the task's parked runs, if their check is due. */
enum ff_rc hold_check_backlog(struct tx *, struct ff_str task, bool *was_due) MUST_USE;
/* Makes settle_task_backlog look at the task by this time. */
enum ff_rc hold_check_task_by(struct tx *, struct ff_str task, int64_t at) MUST_USE;

#endif
