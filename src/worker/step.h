/*
 * What the steps of a job have in common (step.c, wait.c).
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
  bool *used; /* which of them this pass has asked for */
};

struct job_steps {
  struct arena arena;
  struct page *pages; /* of earlier passes, the last one first */
  bool more;          /* there are others behind that */
  struct run *runs;   /* of this one */
  struct run *buckets[RUN_BUCKETS]; /* the same, by name and key */
  const struct run *failed; /* for good, the last that did */
  uint64_t saved;     /* how many of the execution are kept */
  uint32_t generation;
  uint32_t count; /* of the steps in `pages` and those that this pass has added */
};

struct job_steps *job_steps_of(struct ff_job *);

/* ---- kept.c ---- */
/* Begins with what the claim has brought. */
void kept_begin(struct ff_job *);
void kept_end(struct job_steps *);
/* *out NULL: no earlier pass has begun it. */
enum ff_rc kept_find(struct ff_job *, struct ff_str name, struct ff_str key,
                     const struct ff_step **out, struct ff_error *) MUST_USE;
/* Counts a step that kept_find has not found; step_limit_exceeded if there is no room for it. */
enum ff_rc kept_count_new(struct ff_job *, struct ff_error *) MUST_USE;
/* Marks those that no code has asked for, and logs them: they may have been renamed, and run under another name. */
void kept_tell_unused(struct ff_job *);

/* ---- step.c ---- */
/* What was refused ends the job for this handler. */
void job_give_up(struct ff_job *, const struct ff_error *);
/* False: the job is over for this handler, or the step has ended. *step NULL begins it in this pass. */
bool run_begin(struct ff_job *, struct ff_str name, struct ff_str key, struct ff_step_run **step);
/* Its state in the store, or as of a call that has just changed it. */
bool run_learn(struct run *, const struct ff_step *);
bool job_is_over(const struct ff_job *);

/* try_<operation>: until the store answers, the lease is lost or the call is refused. */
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
