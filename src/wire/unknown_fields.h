/*
 * Rejects the fields of a request that its operation doesn't have (HT-7). The engine checks the fields of a policy.
 */
#ifndef WIRE_UNKNOWN_FIELDS_H
#define WIRE_UNKNOWN_FIELDS_H

#include "base/json/json.h"
#include "flowfabric/engine.h"

/* Fails with invalid_input for the first unknown field that isn't null. The error's field is its path. */
enum ff_rc wire_reject_unknown(const struct ff_struct *, const struct json *object, struct arena *,
                               struct ff_error *) MUST_USE;

#endif
