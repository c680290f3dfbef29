/*
 * State shared by the steps of a job (step.c, wait.c, concurrent_steps.c and task/).
 */
#ifndef WORKER_STEP_H
#define WORKER_STEP_H

#include "worker/worker.h"

enum { PAUSE_MAX_MS = 1000 };

struct run {
  struct ff_step_run shown; /* first */
  struct ff_job *job;
  struct run *next, *beside;
  struct ff_str name, key;
  char effect_key[EFFECT_KEY_LEN + 1];
  uint64_t behind;
  int64_t began_us;
  enum ff_step_kind kind;
  bool ended, is_child;
  bool is_in_loop;        /* the last call began an attempt, so the next one is the same loop's condition */
  const char *given_name, *given_key; /* the caller's pointers, which are only compared */
  bool is_stored;
  bool is_blocked; /* the step is open, and has to wait */
  int64_t due_at;  /* of its retry, by the store's clock */
  bool has_timed_out;
  bool has_failure_details;
  struct ff_str failure_type;
  struct ff_str inputs_digest; /* of a child that an earlier invocation started */
};

enum { RUN_BUCKETS = 512 };

struct job_steps {
  struct arena arena;
  struct run *runs;   /* the steps of this invocation */
  struct run *buckets[RUN_BUCKETS]; /* the same, by name and key */
  const struct run *failed; /* the last step that failed permanently */
  uint64_t saved;     /* the number of saved steps in the run */
  uint32_t count; /* steps in the history, plus those that this invocation added */
  struct ff_str inherited_prefix; /* replaces the invocation's idempotency_prefix; absent = none */
  struct task_steps task;
};

struct job_steps *job_steps_of(struct ff_job *);

/* ---- step.c ---- */
/* Ends the job for this handler after a call was rejected. */
void job_give_up(struct ff_job *, const struct ff_error *);
/* Fails the run permanently because of an invalid step, whatever the handler does next. */
void job_reject_step(struct ff_job *, const struct ff_error *);
/* False if the invocation is over. The handler then skips a call, so it can no longer complete the run. */
bool job_may_continue(struct ff_job *);
/* Adds a step to the invocation, with its state from the history. *out is set even after an error. */
enum ff_rc run_open(struct ff_job *, struct ff_str name, struct ff_str key, enum ff_step_kind,
                    struct run **out, struct ff_error *) MUST_USE;
/* The step that a call refers to: the one in *step, or a new one, which is stored there. */
struct run *run_select(struct ff_job *, struct ff_str name, struct ff_str key, enum ff_step_kind,
                       struct ff_step_run **step);
/* False if the step has finished or the invocation is over. */
bool run_may_start(struct run *);
uint64_t run_took_ms(const struct run *);
/* The copy ends with NUL, and is valid until the invocation ends. */
const char *run_copy_string(const struct run *, struct ff_str);

/* Defines try_<operation>, which retries until the store responds, the lease is lost or the call is rejected. */
#define TRY_CALL(op)                                                                           \
  static enum ff_rc try_##op(struct ff_job *job, const struct ff_##op##_args *args,            \
                             struct ff_##op##_result *result, struct ff_error *error) {        \
    for (int64_t pause = 50;; pause = pause < PAUSE_MAX_MS / 2 ? 2 * pause : PAUSE_MAX_MS) {   \
      enum ff_rc rc = ff_##op(job->runtime->engine, args, result, error);                      \
      if (rc == FF_OK || !job_error_passes(error) || ff_job_cancelled(job)) return rc;         \
      runtime_pause_after(error, pause);                                                       \
    }                                                                                          \
  }

#endif
