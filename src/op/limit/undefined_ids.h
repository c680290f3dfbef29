/*
 * A run also waits for a budget or quota that has never been defined (BU-86), with the grace period of undefined.h.
 *
 * Deleting or adopting one sets its unbounded_at. A shard can't tell an undefined budget from one that has capacity, so
 * the runs of a sharded store don't wait.
 */
#ifndef OP_LIMIT_UNDEFINED_IDS_H
#define OP_LIMIT_UNDEFINED_IDS_H

#include "op/execution/execution.h"

enum ff_rc budget_awaits_definition(struct tx *, const struct execution *, struct uuid budget_id,
                                    bool *awaits) MUST_USE;
enum ff_rc quota_awaits_definition(struct tx *, const struct execution *, bool *awaits) MUST_USE;
/* Adopts those that are undefined, if the grace period is active. The arguments are as in a run's record. */
enum ff_rc budgets_and_quota_adopt(struct tx *, struct ff_str budget_ids,
                                   struct uuid quota_id) MUST_USE;

#endif
