/*
 * Steps that overlap, for the shell steps of `ff`. Unlike ff_job_step, these calls leave it to the caller when the
 * invocation ends, because other steps may still be running.
 *
 * Any thread may call them, but only one at a time for each job.
 */
#ifndef WORKER_CONCURRENT_STEPS_H
#define WORKER_CONCURRENT_STEPS_H

#include "flowfabric/runtime.h"

struct concurrent_state {
  bool is_finished, has_timed_out;
  bool is_blocked; /* its next attempt has to wait */
  bool has_failure_details;
  struct ff_str failure_type;
};

struct concurrent_failure {
  struct ff_str type, message, details;
  struct ff_bytes output; /* saved if the step fails permanently */
  bool is_final;
  uint32_t retries;
  uint64_t backoff_ms;
};

/* A rejected call returns FF_VALIDATION. Any other error ends the invocation. To execute a wait, pass the opened
 * step to ff_job_wait. */
FF_MUST_USE enum ff_rc concurrent_step_open(struct ff_job *, struct ff_str name, struct ff_str key,
                                            enum ff_step_kind, struct ff_step_run **,
                                            struct ff_error *);
struct concurrent_state concurrent_step_state(const struct ff_step_run *);
void concurrent_step_begin_attempt(struct ff_step_run *);
FF_MUST_USE enum ff_rc concurrent_step_save(struct ff_step_run *, struct ff_bytes output,
                                            struct ff_error *);
FF_MUST_USE enum ff_rc concurrent_step_fail(struct ff_step_run *, const struct concurrent_failure *,
                                            struct ff_error *);
/* Call after the backoff. The step stays blocked if its retry has to wait for a rate limit. */
FF_MUST_USE enum ff_rc concurrent_step_refresh(struct ff_step_run *, struct ff_error *);

/* Whether the invocation should end instead of starting the step, because the step is blocked, the run is paused or the
 * worker is stopping. */
bool concurrent_step_must_yield(const struct ff_step_run *);
/* Suspends or releases the run, once the handler has returned. */
void concurrent_step_yield(struct ff_step_run *);

/* Derives the idempotency keys of steps from another run, unless this run has restarted without its saved steps. Call
 * before the first step. */
void concurrent_steps_inherit_keys(struct ff_job *, const char *run_id, uint32_t generation);

/* Steps have only this long after ff_runtime_stop, although the leases are renewed for the whole drain. */
void runtime_set_step_grace(struct ff_runtime *, uint32_t grace_ms);

#endif
