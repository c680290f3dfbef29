/*
 * The query and the JSON of GET /v1/audit.
 */
#ifndef WIRE_AUDIT_H
#define WIRE_AUDIT_H

#include "base/base.h"
#include "flowfabric/audit.h"

enum ff_rc audit_read_query(struct ff_str query, struct arena *,
                            struct ff_list_audit_entries_args *, struct ff_error *) MUST_USE;
void audit_write_list(struct buffer *out, const struct ff_list_audit_entries_result *);

#endif
