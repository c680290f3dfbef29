/*
 * The composites that create runs, claim runs, or apply one operation to many items. executor/operations.h says on
 * which threads they run.
 *
 * A queue is registered in the same commit as its first run, unless lanes.h already knows the queue.
 */
#ifndef ENGINE_COMPOSITE_COMPOSITE_H
#define ENGINE_COMPOSITE_COMPOSITE_H

#include "engine/executor/operations.h"

composite_build_fn build_create, build_start_child, build_put_schedule, build_graph,
    build_create_many, build_submit_many, build_create_budget, build_claim, build_claim_task,
    build_claim_tasks, build_complete_and_claim, build_renew_many, build_complete_many,
    build_fail_many, build_deliver_signals;
composite_finish_fn finish_create, finish_create_many, finish_submit_many, finish_claim,
    finish_claim_task, finish_claim_tasks, finish_renew_many, finish_complete_many,
    finish_fail_many, finish_deliver_signals;

/* The runs that one call creates. Each follows the registration of its queue, if that is needed. */
struct creates {
  struct call *call;  /* with capacity for two requests for each run */
  struct ff_str lane; /* of the last run */
  const struct request *registration;
};
/* Returns the request that creates or rejects the run. */
struct request *call_add_create(struct engine *, struct creates *,
                                const struct ff_create_execution_args *);
/* Registers a queue for runs with that policy, unless it is known to be registered. Blocks. */
enum ff_rc lane_assure(struct engine *, struct ff_str lane, struct ff_str policy,
                       struct ff_error *) MUST_USE;

#endif
