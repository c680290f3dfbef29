/*
 * The engine's own work on flows, as calls: for drivers of their own, and for looking
 * after it.
 *
 * All of it happens without anybody calling: the usual answer is that there was nothing to do.
 */
#ifndef FLOWFABRIC_FLOW_REPAIR_H
#define FLOWFABRIC_FLOW_REPAIR_H

#include "flowfabric/flow.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Goes on with what the end of a member has left for later transactions, following the members that
 * are skipped by it, until nothing is left or 16 transactions were made (FR-17, FR-18). Takes a
 * completion event as it is; only its ids count. resolved, cascaded_children: edges and
 * members this very call has ended. synchronous: nothing is left. Errors: invalid_input. */
struct ff_cascade_completion_args {
  uint32_t size;
  struct ff_str execution_id;
  uint8_t outcome FF_ENUM(terminal_outcome); /* not looked at, as the next two */
  struct ff_bytes payload;
  int64_t produced_at_ms;
  struct ff_str flow_id; /* absent = of no flow: nothing follows */
};
struct ff_cascade_completion_result {
  struct ff_memory *memory;
  uint32_t resolved, cascaded_children;
  bool synchronous;
};
FF_OPERATION(cascade_completion,
             .summary = "Applies the outcome of a run to the runs that depend on it",
             .class = "composite", .runs_in = "engine", .scopes = "admin", .audit = "always",
             .required = "execution_id", .route = "run");

/* Cancels the siblings that a group which was decided still owes, however many transactions
 * that takes, and settles its record. outcome ok, also when there is no such flow, group or debt.
 * Errors: invalid_input (also: partition and flow do not fit). */
struct ff_drain_sibling_cancel_group_args {
  uint32_t size;
  struct ff_str flow_partition; /* `{fp:N}` */
  struct ff_str flow_id, downstream_execution_id;
};
struct ff_drain_sibling_cancel_group_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(drain_sibling_cancel_group,
             .summary = "Cancels sibling runs that a quorum does not need", .class = "composite",
             .runs_in = "engine", .scopes = "admin", .audit = "always",
             .required = "flow_partition flow_id downstream_execution_id", .outcomes = "ok",
             .route = "flow");

/* Looks whether the record of such a group is still needed; never cancels anybody (FS-11).
 * outcome: no_op (no record, or siblings are still to be cancelled), completed_drain (all of them had
 * ended: record and list are cleared), sremmed_stale (the group owes nothing: the record is removed).
 * Errors: as above. */
struct ff_reconcile_sibling_cancel_group_args {
  uint32_t size;
  struct ff_str flow_partition, flow_id, downstream_execution_id;
};
struct ff_reconcile_sibling_cancel_group_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(reconcile_sibling_cancel_group,
             .summary = "Repairs the record of pending sibling cancellations", .class = "write",
             .scopes = "admin", .audit = "always",
             .required = "flow_partition flow_id downstream_execution_id",
             .outcomes = "no_op completed_drain sremmed_stale", .route = "flow");

/* The members of a flow by what they show (FD-8). Those that were purged count as they ended. */
struct ff_flow_summary {
  uint32_t total_members;
  uint32_t sampled_members; /* looked at: all, but of the living the first 10,000 */
  uint32_t members_completed, members_failed, members_cancelled, members_expired, members_skipped;
  uint32_t members_active, members_suspended, members_waiting, members_delayed,
      members_rate_limited, members_waiting_children;
  uint8_t public_flow_state FF_ENUM(flow_public_state);
  int64_t last_summary_update_at;
};
/* Counts the members of a flow anew and stores the summary with it, for readers of the tables; corrects
 * the counters of the flow should they differ (FD-8 … FD-11). describe_flow never needs it.
 * written: false when the flow is unknown or has no members. Errors: invalid_input (also: partition
 * and flow do not fit). */
struct ff_project_flow_summary_args {
  uint32_t size;
  struct ff_str partition; /* `{fp:N}` */
  struct ff_str flow_id;
};
struct ff_project_flow_summary_result {
  struct ff_memory *memory;
  bool written;
  uint32_t corrected; /* counters that were wrong */
  struct ff_flow_summary summary;
};
FF_OPERATION(project_flow_summary, .summary = "Recounts the runs in a flow", .class = "write",
             .scopes = "admin", .audit = "always", .required = "flow_id partition",
             .route = "flow");

/* Checks that the indexes hold the executions of a partition where their states put them, up
 * to 250 a call. Indexes are kept in the transaction that changes the state, so that errors stays 0.
 * lane_ids, namespace: only theirs. cursor: next_cursor of the call before; absent = from the first.
 * Errors: invalid_input, corruption (a row that cannot be read, named). */
struct ff_reconcile_execution_index_args {
  uint32_t size;
  struct ff_str partition; /* `{fp:N}` */
  struct ff_strs lane_ids; /* none = all */
  struct ff_str namespace_, cursor;
  struct ff_str tag_key, tag_value; /* only what has this tag; no value: any */
};
struct ff_reconcile_execution_index_result {
  struct ff_memory *memory;
  uint32_t processed, errors;
  struct ff_id next_cursor; /* empty: that was all */
};
FF_OPERATION(reconcile_execution_index, .summary = "Checks the indexes of a partition",
             .class = "read", .runs_in = "engine", .scopes = "read", .required = "partition",
             .route = "partition");

#ifdef __cplusplus
}
#endif
#endif
