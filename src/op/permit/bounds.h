/*
 * The parts of limits and quotas that are copied from home to each shard (op/shard/definitions.h).
 */
#ifndef OP_PERMIT_BOUNDS_H
#define OP_PERMIT_BOUNDS_H

#include "op/tx/tx.h"

bool limit_has_bounds(const struct op_config *, const void *row);
bool limit_bounds_equal(const void *a, const void *b);
enum ff_rc limit_copy_bounds(struct tx *, const void *copy, const void *original,
                             struct ff_error *) MUST_USE;

bool quota_has_bounds(const struct op_config *, const void *row);
bool quota_bounds_equal(const void *a, const void *b);
enum ff_rc quota_copy_bounds(struct tx *, const void *copy, const void *original,
                             struct ff_error *) MUST_USE;

#endif
