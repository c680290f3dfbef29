/*
 * Where the policy of a run is stored: in a record of its own, or in one that it shares with other runs.
 *
 * An SDK sends the same policy with nearly every run of a task definition. The first such run stores it as a
 * shared_policy, which is never changed or deleted. Its ID comes from the definition and the policy's length. A hash
 * of the content would leave a record behind for each computed timeout. If the ID is taken by a different policy, the
 * run gets its own record.
 */
#ifndef OP_EXECUTION_POLICY_RECORD_H
#define OP_EXECUTION_POLICY_RECORD_H

#include "op/execution/origin.h"

void policy_record_declare(struct declare *, const struct create_prep *);
/* Stores the policy of a new run. */
enum ff_rc policy_record_create(struct tx *, struct execution *, const struct create_prep *,
                                struct ff_str json) MUST_USE;
/* *json is absent if the run has no policy, or if its record is missing. */
enum ff_rc policy_record_read(struct tx *, const struct execution *, struct ff_str *json) MUST_USE;

/* execution.policy_retries summarizes a policy that is not shared, and therefore not cached. A policy with N retries
 * has the value POLICY_RETRIES_ZERO + N. */
enum { POLICY_RETRIES_UNKNOWN, POLICY_RETRIES_ABSENT, POLICY_RETRIES_ZERO };

#endif
