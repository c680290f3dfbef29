/*
 * Checks that the shards of a store are spread evenly over the primaries of its cluster.
 */
#ifndef ENGINE_DOCTOR_SHARD_CHECK_H
#define ENGINE_DOCTOR_SHARD_CHECK_H

#include "engine/common/base.h"

enum ff_rc shard_check(const struct engine *home, struct arena *arena, struct ff_check *check,
                       struct ff_error *error) MUST_USE;

#endif
