/*
 * Finds the fields of a policy that base/policy_fields.def doesn't list (PO-1).
 *
 * Only a caller's new policy is checked. A stored policy may have fields that an earlier release ignored.
 */
#ifndef OP_EXECUTION_POLICY_FIELDS_H
#define OP_EXECUTION_POLICY_FIELDS_H

#include "base/error.h"
#include "base/json/json.h"

/* An internal field of the policy. It has the INHERITS bits of the options that the submitter only
 * copied from its task. Such a copy doesn't replace a value that an earlier submission chose. */
#define POLICY_TASK_DEFAULTS "task_defaults"

/* The path of the first unknown field, such as `retry_policy.retries`, in the arena. Absent if there is none. */
struct ff_str policy_find_unknown(const struct json *policy, struct arena *);
/* Fails with invalid_policy_json if the policy has an unknown field. policy_parse reports all other problems. */
enum ff_rc policy_reject_unknown(struct ff_str policy, struct arena *, struct ff_error *) MUST_USE;
/* Returns the policy without its unknown fields. A policy that has none is returned unchanged. */
struct ff_str policy_remove_unknown(struct ff_str policy, struct arena *);

#endif
