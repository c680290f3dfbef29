/*
 * Tasks for the worker runtime (runtime.h). A task is a handler together with its queue, retries, timeouts and failure
 * handler. The worker registers this definition, so a submitter needs only the task's name.
 *
 * The runtime ends an invocation when the run suspends, is paused or loses its lease, and when the worker hands the run
 * over at shutdown. Every later step and wait then returns false, and the handler's return value is ignored.
 *
 * If the handler calls ff_submit, ff_submit_many, ff_publish_event or ff_send_signal outside a step, the call is saved
 * with the run's next step, wait or child. A later invocation gets the same ID and the outcome `duplicate` instead.
 *
 * A cancellation request cancels the run at its next step or wait. Put cleanup in `after_failure`.
 */
#ifndef FLOWFABRIC_RUNTIME_TASK_H
#define FLOWFABRIC_RUNTIME_TASK_H

#include "flowfabric/runtime.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The definition of a task. Build it with FF_TASK, or initialize it with FF_TASK_SPEC_INIT. */
struct ff_task_spec {
  uint32_t size;     /* sizeof(struct ff_task_spec) */
  const char *name;  /* required; up to 256 bytes, or 242 with after_failure */
  ff_handler_fn run; /* required */
  /* Called after a run has failed, timed out or been cancelled, in a run of the task NAME.after_failure. That task has
   * the same queue, retries and backoff. Its input is JSON with the failed run's ID, input and error. NULL = none. */
  ff_handler_fn after_failure;
  void *user;           /* passed to both handlers */
  const char *queue;    /* NULL = the task's name */
  uint32_t retries;     /* of the run and of each step */
  const char *backoff;  /* JSON, such as {"type":"fixed","delay_ms":500}; NULL = exponential */
  uint64_t timeout_ms;  /* for one attempt; 0 = none */
  uint64_t deadline_ms; /* for the whole run; 0 = none */
  const char *const *limits; /* up to 4 names of limits (set_limit), followed by NULL; NULL = none */
  const char *cron;          /* starts a run with the input {} on this schedule; NULL = none */
};
#ifdef __cplusplus
#define FF_TASK_SPEC_INIT (ff_sized<struct ff_task_spec>(sizeof(struct ff_task_spec)))
#else
#define FF_TASK_SPEC_INIT \
  { .size = sizeof(struct ff_task_spec) }
/* A pointer to a definition with the given fields, as in FF_TASK(.name = "order", .run = order). */
#define FF_TASK(...) \
  (&(const struct ff_task_spec){.size = sizeof(struct ff_task_spec), __VA_ARGS__})
#endif

/*
 * Adds a task to the runtime and copies its definition. Call it before ff_runtime_run, which registers the tasks and
 * fails if the engine rejects a definition. A server requires the scope `work`, and also `submit` for `cron`.
 *
 * A runtime has either tasks or handlers from ff_runtime_on. A run that such a handler started can resume as a task.
 *
 * Errors: invalid_input (`name` or `run` is missing, the name is too long or already used, or the runtime has a handler
 * from ff_runtime_on, `capabilities` or a `namespace_`).
 */
FF_API FF_MUST_USE enum ff_rc ff_runtime_task(struct ff_runtime *runtime,
                                              const struct ff_task_spec *task,
                                              struct ff_error *error);

/*
 * Asks a question and waits for the answer, which can come from `ff approve`, the console or any SDK. A timeout counts
 * as a rejection, and a timeout_ms of 0 means no timeout. This call also works in a handler from ff_runtime_on.
 *
 * Returns true once *approved has the answer. Returns false if the invocation is over, so return from the handler.
 */
FF_API bool ff_job_approval(struct ff_job *job, const char *name, const char *question,
                            uint64_t timeout_ms, bool *approved);

/*
 * In an after_failure handler, returns true if the failed run was cancelled or timed out before any worker claimed it.
 * Such a run has had no effects, so ff_job_undo skips its undos, which are then `done` with an empty result.
 */
FF_API bool ff_job_never_started(const struct ff_job *job);

/*
 * In an after_failure handler, reads the saved result of a step or child of the failed run. The result is valid until
 * the handler returns. result->ptr is NULL if no result was saved. The step may still have had its effect in that case,
 * because a worker can crash before it saves the result.
 *
 * Returns false if the invocation is over, so return from the handler.
 */
FF_API bool ff_job_failed_step(struct ff_job *job, const char *name, const char *key,
                               struct ff_bytes *result);

/*
 * In an after_failure handler, works like ff_job_step for a step that reverses steps of the failed run. A retry of that
 * run executes the undone steps again, with new idempotency keys.
 *
 * `undoes` has up to 32 names of steps, waits or children, followed by NULL. Each name refers to the step with this
 * call's `key`. To cover every key, append FF_ALL_KEYS (invocation.h), as in "upload" FF_ALL_KEYS. An empty list or
 * NULL declares that the handler undoes nothing. An undo has at least 30 retries.
 */
FF_API bool ff_job_undo(struct ff_job *job, const char *name, const char *key,
                        const char *const *undoes, struct ff_step_run **step);

#ifdef __cplusplus
}
#endif

#endif
