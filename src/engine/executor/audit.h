/*
 * Chooses the request of an audited call that stores the audit entry (op/audit/audit.h). Background
 * work uses some of the same operations, and stores no entries.
 */
#ifndef ENGINE_EXECUTOR_AUDIT_H
#define ENGINE_EXECUTOR_AUDIT_H

#include "engine/executor/call.h"

/* For a public call whose requests have been built. */
void audit_mark_requests(const struct engine *, struct call *);

/* Runs a composite that makes several commits. The first commit that writes stores the entry. */
enum ff_rc audit_run_direct(struct engine *, enum op_id, const void *args, void *result,
                            struct ff_error *) MUST_USE;
/* Called around every internal call. Both do nothing outside such a composite. */
void audit_begin_internal(struct call *);
void audit_end_internal(const struct call *);

/* Adds the requests for a result of list_expired_audit. */
void audit_request_deletions(struct engine *, struct call *, const void *listed);

#endif
