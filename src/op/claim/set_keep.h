/*
 * How long a requirement set stays in the registry: while work waits for it, and a while longer.
 *
 * Nothing counts the work that needs a set. Work that begins to wait makes sure that its set will be there for some
 * time; once that time is over, a sweep removes the set unless it finds work waiting.
 */
#ifndef OP_CLAIM_SET_KEEP_H
#define OP_CLAIM_SET_KEEP_H

#include "op/execution/execution.h"

#define SET_KEPT_MS 7200000

/* Writes the set when it is missing or half of its time has passed. */
enum ff_rc set_keep(struct tx *, struct ff_str lane_id, struct ff_str required) MUST_USE;
/* After each operation, for every execution that requires something and was changed. before NULL: it is new. */
enum ff_rc set_follow(struct tx *, const struct execution *before,
                      const struct execution *after) MUST_USE;

#endif
