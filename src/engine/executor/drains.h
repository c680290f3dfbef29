/*
 * The workers that this engine has seen draining for an isolated run (op/claim/isolation.h).
 *
 * A claim learns of a drain when it meets that run. This list extends the drain to the worker's other queues and
 * shards, without a read in every claim. If an entry is lost, the drain only takes longer. Any thread.
 */
#ifndef ENGINE_EXECUTOR_DRAINS_H
#define ENGINE_EXECUTOR_DRAINS_H

#include "op/op.h"

/* A claim shows only whether its worker was idle when it began, so it waits no longer than this during a drain. */
enum { DRAIN_CLAIM_WAIT_MS = 500 };

struct engine;

bool drains_include(struct engine *, struct ff_str worker_instance_id);
enum claim_drain drains_apply_to(struct engine *, const struct acquire_args *);
void drains_update(struct engine *, const struct acquire_args *, bool is_draining);

#endif
