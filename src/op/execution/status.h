/*
 * The status of a run according to its own record. limit/run_status.h adds pauses and limits.
 *
 * A run that is delayed stores its status in wait_status, so that an index can find it. An operation that knows why the
 * run waits sets the field after execution_delay. Otherwise execution_seal derives it. Runs that an earlier release
 * delayed have none, and their status is derived when they are read.
 */
#ifndef OP_EXECUTION_STATUS_H
#define OP_EXECUTION_STATUS_H

#include "op/execution/read.h"

#define STATUS_BIT(word) (UINT32_C(1) << FF_run_status_##word)
/* The statuses of a ready run, which depend on its queue, task and limits. */
#define STATUSES_READY (STATUS_BIT(queued) | STATUS_BIT(throttled) | STATUS_BIT(paused))

/* The status according to the run's own record. Every ready run is `queued`. */
enum ff_run_status run_stored_status(const struct execution *);
/* A bit for each public state that a run with one of these statuses can have. */
uint32_t run_public_states(uint32_t statuses);

/* See op/command/snooze.c. A pause doesn't end a snooze. */
static inline bool run_is_snoozed(const struct execution *x) {
  uint8_t status = x->wait_status == FF_run_status_paused ? x->unpaused_status : x->wait_status;
  return status == FF_run_status_sleeping && execution_retries_a_step(x);
}

/* The run that started this one, attached or detached; nil if there is none. */
static inline struct uuid run_parent(const struct execution *x) {
  return uuid_is_nil(x->parent_id) ? x->detached_from : x->parent_id;
}

#endif
