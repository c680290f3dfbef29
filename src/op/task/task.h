/*
 * How the current definition of a task applies to its runs (flowfabric/task.h).
 *
 * The settings are copied to a run when it is created, or at its first claim if the task was not registered by then.
 * They are copied again by a debounced submission, and when the run continues as new (inherit.h).
 * Only the budget, the batch size and the pause are read from the task each time. The queue and the limits follow a
 * deploy (follow.h).
 */
#ifndef OP_TASK_TASK_H
#define OP_TASK_TASK_H

#include "op/execution/origin.h"

enum { TASKS_OF_WORKER_MAX = 10000, TASK_BATCH_MAX = 1000 };

/* Exists once any task is registered. Until then, claims don't look for the tasks of their runs. */
#define TASKS_SETTING "task_definitions"

/* Whether the task gives its runs limits or a share. */
static inline bool task_has_place(const struct registered_task *task) {
  return task->place.len || task->limit_by.len;
}

bool task_has_same_limits(const struct registered_task *, const struct registered_task *other,
                          struct arena *);

void task_declare(struct declare *, struct ff_str name);

/* The arguments of submit and start_child that concern the definition. */
struct task_options {
  struct ff_strs limits, extra_limits;
  struct ff_str share, definition, trace;
};
/* Checks them, and adds them to a prep that create_check has filled. */
enum ff_rc task_options_prepare(const struct task_options *, struct create_prep *, struct arena *,
                                struct ff_error *) MUST_USE;
/* For run_create. With `strict`, a limit that the run cannot get is an error. */
enum ff_rc task_apply_to_new(struct tx *, struct execution *, const struct create_prep *,
                             bool strict, struct ff_error *) MUST_USE;
/* The same after a debounced submission has replaced the run's options. */
enum ff_rc task_apply_again(struct tx *, struct execution *, const struct create_prep *,
                            bool strict, struct ff_error *) MUST_USE;
/* Fills in the settings that a run lacks. Unless it names its limits, those that it has are extra limits. */
enum ff_rc task_apply_to_stored(struct tx *, struct execution *, const struct registered_task *,
                                bool names_limits) MUST_USE;
/* The same for the limits alone. */
enum ff_rc task_apply_limits(struct tx *, struct execution *, const struct registered_task *,
                             bool names_limits) MUST_USE;

/* Applies the definition if task_is_unapplied. *moved: the run has got limits or a share,
 * and has to wait for its turn. */
enum ff_rc task_apply_to_queued(struct tx *, const struct execution *read,
                                const struct registered_task *, bool *moved) MUST_USE;

/* The budget of the run's task for a unit; -1 if it has none. */
enum ff_rc task_budget(struct tx *, const struct execution *, struct ff_str unit,
                       int64_t *amount) MUST_USE;
/* The worker that holds the run cannot decode its input, or a signal. If another definition might, marks the run so
 * that only such a definition can claim it, and sets *deferred. The caller then releases the run. */
enum ff_rc task_defer(struct tx *, struct execution *leased, bool is_signal,
                      bool *deferred) MUST_USE;
/* The run has new input, which this definition encoded. */
void task_resubmit(struct execution *, struct ff_str definition);

/* Whether an event has started the run, and the input is still that event's value. */
bool run_has_event_input(struct arena *arena, const struct execution *x);

#endif
