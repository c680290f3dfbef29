/*
 * Queues prepared calls, and decides which thread leads their batch (slots.h).
 *
 * Any thread may call these functions, with no lock held. A caller gets its result only after the commit.
 */
#ifndef ENGINE_EXECUTOR_EXECUTOR_H
#define ENGINE_EXECUTOR_EXECUTOR_H

#include "engine/executor/call.h"

/* Queues a prepared call and returns at once. */
enum ff_rc executor_submit(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Queues it, and then leads or sleeps until it has finished. */
enum ff_rc executor_run(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* For internal_run, which divides a call among as many commits as op/tx/commit_budget.h requires. */
enum ff_rc executor_run_internal(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Gives `job` exclusive use of a writer session, when it is its turn in the queue. */
void executor_run_job(struct engine *, session_job_fn *job, void *user);
/* Leads one batch if a slot is free and a call is queued. For the service thread. */
void executor_drain(struct engine *);
/* Leads batches while callers wait for them. Returns false if no slot is free. For leader threads. */
bool executor_lead(struct engine *);
/* Wakes the callers of the batch's finished calls, and then publishes its effects. */
void batch_announce(struct batch *b);

#endif
