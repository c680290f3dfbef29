/*
 * Suggests the name that was probably meant by an unknown field.
 */
#ifndef OP_EXECUTION_MEANT_H
#define OP_EXECUTION_MEANT_H

#include "base/json/json.h"
#include "flowfabric/engine.h"

#define MEANT_NOT SIZE_MAX
/* The distance between two names, ignoring case, `_` and `-`. 0 = equal; MEANT_NOT = too different to suggest. */
size_t meant_distance(struct ff_str name, struct ff_str other);

/* The path of the policy field that was probably meant, or absent if none is similar. */
struct ff_str meant_policy(struct ff_str path);

#endif
