/*
 * Finds the unknown fields of a request, and suggests the names that were probably meant.
 */
#ifndef WIRE_MEANT_H
#define WIRE_MEANT_H

#include "base/json/json.h"
#include "flowfabric/engine.h"

#define MEANT_NOT SIZE_MAX
/* The distance between two names, ignoring case, `_` and `-`. 0 = equal; MEANT_NOT = too different to suggest. */
size_t meant_distance(struct ff_str name, struct ff_str other);

/* The path of a policy's first unknown field, such as `retry_policy.retries`, in the arena. Absent if there is none. */
struct ff_str meant_policy_unknown(const struct json *policy, struct arena *);
/* The path of the field that was probably meant, or absent if none is similar. */
struct ff_str meant_policy(struct ff_str path);

/* The paths of the unknown fields of an object and its policy, separated by commas and safe to use in a header. The
 * result is in the arena, and absent if there are none. */
struct ff_str meant_ignored(const struct ff_struct *, const struct json *object, struct arena *);

#endif
