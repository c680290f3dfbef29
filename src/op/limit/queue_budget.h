/*
 * Budgets in the admission tree (queue.h). Runs that have limits or a share get a separate node for each combination of
 * budgets, so an exhausted budget closes one node, however many runs wait there.
 *
 * A budget blocks other runs individually (claim/candidates.c), because programs rely on seeing and clearing that
 * state.
 */
#ifndef OP_LIMIT_QUEUE_BUDGET_H
#define OP_LIMIT_QUEUE_BUDGET_H

#include "op/limit/admission.h"

/* Whether the verdict on this run applies to all runs in its node. */
bool queue_budget_blocks_all(const struct execution *, const struct verdict *);
/* The value of queue.closed_by for this budget. */
struct ff_str queue_budget_name(struct arena *, struct uuid budget_id);
/* Reopens the nodes that the budget has closed, if it has capacity. Sets *more if some are left for another commit. */
enum ff_rc queue_budget_open(struct tx *, const struct budget *, bool *more) MUST_USE;
/* Whether one of the run's budgets is exhausted. */
enum ff_rc queue_budget_stops(struct tx *, const struct execution *, bool *stops) MUST_USE;

#endif
