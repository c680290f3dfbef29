/*
 * State shared by the steps of a job (step.c, wait.c).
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
  bool ended, is_child;
};

enum { RUN_BUCKETS = 512 };

struct page {
  struct page *next;
  struct ff_list_steps_result steps;
  bool *used; /* which steps this invocation has used */
};

struct job_steps {
  struct arena arena;
  struct page *pages; /* saved by earlier invocations; last page first */
  bool more;          /* more pages remain */
  struct run *runs;   /* the steps of this invocation */
  struct run *buckets[RUN_BUCKETS]; /* the same, by name and key */
  const struct run *failed; /* the last step that failed permanently */
  uint64_t saved;     /* the number of saved steps in the run */
  uint32_t generation;
  uint32_t count; /* steps in `pages`, plus those that this invocation added */
};

struct job_steps *job_steps_of(struct ff_job *);

/* ---- kept.c ---- */
/* Starts with the steps that came with the claim. */
void kept_begin(struct ff_job *);
void kept_end(struct job_steps *);
/* *out is NULL if no earlier invocation started the step. */
enum ff_rc kept_find(struct ff_job *, struct ff_str name, struct ff_str key,
                     const struct ff_step **out, struct ff_error *) MUST_USE;
/* Counts a step that kept_find has not found; step_limit_exceeded if there is no room for it. */
enum ff_rc kept_count_new(struct ff_job *, struct ff_error *) MUST_USE;
/* Marks and logs the saved steps that the handler didn't use. They may have been renamed, and so have run again. */
void kept_report_unused(struct ff_job *);

/* ---- step.c ---- */
/* Ends the job for this handler after a call was rejected. */
void job_give_up(struct ff_job *, const struct ff_error *);
/* Returns false if the job is over for this handler or the step has finished. Starts the step if *step is NULL. */
bool run_begin(struct ff_job *, struct ff_str name, struct ff_str key, struct ff_step_run **step);
/* Copies the step's state from the store, or from the call that just changed it. */
bool run_learn(struct run *, const struct ff_step *);
bool job_is_over(const struct ff_job *);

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
