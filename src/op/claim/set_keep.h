/*
 * A requirement set stays in the registry while runs wait for it, and for some time afterwards.
 *
 * Sets have no reference count. Instead, a run that starts waiting extends the lifetime of its set. When that lifetime
 * expires, a sweep removes the set unless it finds a waiting run.
 */
#ifndef OP_CLAIM_SET_KEEP_H
#define OP_CLAIM_SET_KEEP_H

#include "op/execution/execution.h"

#define SET_KEPT_MS 7200000

/* Writes the set if it is missing or half of its lifetime has passed. */
enum ff_rc set_keep(struct tx *, struct ff_str lane_id, struct ff_str required) MUST_USE;
/* Called after each operation for every changed run that has requirements. `before` is NULL for a new run. */
enum ff_rc set_follow(struct tx *, const struct execution *before,
                      const struct execution *after) MUST_USE;

#endif
