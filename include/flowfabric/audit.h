/*
 * The audit log: which caller changed what (doc/guides/security.md).
 *
 * An operation with the property .audit stores an entry in the same commit as its change. A call that fails or changes
 * nothing stores no entry.
 */
#ifndef FLOWFABRIC_AUDIT_H
#define FLOWFABRIC_AUDIT_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

struct ff_audit_entry {
  struct ff_id id; /* a version 7 UUID, so IDs sort by time */
  int64_t at;
  struct ff_str actor;       /* user:EMAIL, token:NAME, anonymous or local */
  struct ff_str action;      /* the name of the operation */
  struct ff_str subject;     /* the ID or name of the run, task, schedule or other object */
  struct ff_id execution_id; /* the run that the action changed or created, if any */
  struct ff_pairs details;   /* such as the new state or the answer; never values or secrets */
};
struct ff_audit_entries {
  const struct ff_audit_entry *items;
  size_t count;
};

/*
 * Lists audit entries, newest first. With both filters, a page can be short or empty and still have a `next_cursor`.
 *
 * Errors: invalid_input.
 */
struct ff_list_audit_entries_args {
  uint32_t size;
  struct ff_str execution_id; /* only entries of this run, which may have been deleted */
  struct ff_str actor;        /* only entries of this actor */
  struct ff_str cursor;       /* the ID of an entry; only older entries are listed */
  uint32_t limit;             /* 0 = 100; at most 1,000 */
};
struct ff_list_audit_entries_result {
  struct ff_memory *memory;
  struct ff_audit_entries entries;
  struct ff_str next_cursor; /* absent on the last page */
};
FF_OPERATION(list_audit_entries, .summary = "Lists audit entries, newest first", .class = "read",
             .route = "all", .scopes = "admin");

#ifdef __cplusplus
}
#endif

#endif
