/*
 * Members that do not exist: which one was probably meant, and which of them a request has.
 */
#ifndef WIRE_MEANT_H
#define WIRE_MEANT_H

#include "base/json/json.h"
#include "flowfabric/engine.h"

#define MEANT_NOT SIZE_MAX
/* How far a name is from another, without regard to case, `_` and `-`: 0 the same, MEANT_NOT: nobody would mean it. */
size_t meant_distance(struct ff_str name, struct ff_str other);

/* The first member of a policy that does not exist, by its path (`retry_policy.retries`), in the arena; absent when all
 * do. */
struct ff_str meant_policy_unknown(const struct json *policy, struct arena *);
/* The path of the one that was probably meant; absent: none is near. */
struct ff_str meant_policy(struct ff_str path);

/* The members of an object that its struct does not have, and those of a policy in it, by their paths with commas
 * between them, as a header may have them. In the arena; absent when there are none. */
struct ff_str meant_ignored(const struct ff_struct *, const struct json *object, struct arena *);

#endif
