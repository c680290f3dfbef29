/*
 * Reading flows and their members; tags of flows.
 *
 * A flow that is unknown, or was purged, is an answer here and no error.
 */
#ifndef FLOWFABRIC_FLOW_READ_H
#define FLOWFABRIC_FLOW_READ_H

#include "flowfabric/flow.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The inbound edges that a member waits for (FQ-1). */
struct ff_edge_group {
  struct ff_id downstream_execution_id FF_ALWAYS;
  uint8_t policy FF_ENUM(edge_policy);
  uint32_t k;           /* of a quorum */
  uint8_t on_satisfied; /* enum ff_on_satisfied; none for all_of */
  uint32_t total_deps, satisfied_count, failed_count, skipped_count, running_count;
  uint8_t group_state FF_ENUM(edge_group_state);
};
struct ff_edge_groups {
  const struct ff_edge_group *items;
  size_t count;
};

/* A flow with its groups, all of one moment (FQ-1 … FQ-4). outcome: ok, none. public_flow_state
 * is made from the counters and the states of the members that are alive; in a flow with more
 * than 10,000 of these, the first 10,000 decide between open, running and blocked. Errors:
 * invalid_input, corruption (a stored record breaks its own rules: never a partial answer). */
struct ff_flow {
  struct ff_id flow_id FF_ALWAYS;
  struct ff_str flow_kind, namespace_;
  uint8_t public_flow_state FF_ENUM(flow_public_state);
  uint64_t graph_revision;
  uint32_t node_count, edge_count;
  int64_t created_at, last_mutation_at;
  int64_t cancelled_at; /* 0 = never, as the next two are absent */
  struct ff_str cancel_reason;
  uint8_t cancellation_policy FF_ENUM(flow_cancel_policy);
  struct ff_pairs tags;        /* sorted */
  struct ff_edge_groups edge_groups; /* by downstream id; those with an edge */
  /* How members ended; members_cancelled_quorum is the part of members_cancelled that lost a race
   * somebody won. */
  uint32_t members_alive, members_completed, members_failed, members_cancelled, members_expired,
      members_skipped, members_cancelled_quorum;
};
struct ff_describe_flow_args {
  uint32_t size;
  struct ff_str flow_id;
};
struct ff_describe_flow_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_flow flow FF_ALWAYS;
};
FF_OPERATION(describe_flow, .summary = "Returns a flow with the outcomes and waits of its runs",
             .class = "read", .scopes = "read", .required = "flow_id", .outcomes = "ok",
             .empty_outcomes = "none", .route = "flow");

/* The flows of a partition in id order; of all partitions, one after the other, when it is absent
 * (FQ-5 … FQ-9). newest_first: of all partitions together, against the order of their creation; not
 * with a partition. cursor: next_cursor of the page before, of a walk in the same order; its flow need
 * not exist any more. limit 0 = empty page, at most 1,000. Errors: invalid_input. */
struct ff_flow_entry {
  struct ff_id flow_id FF_ALWAYS;
  int64_t created_at;
  uint8_t status FF_ENUM(flow_status);
};
struct ff_flow_entries {
  const struct ff_flow_entry *items;
  size_t count;
};
struct ff_list_flows_args {
  uint32_t size;
  struct ff_str partition, cursor;
  uint32_t limit;
  bool newest_first;
};
struct ff_list_flows_result {
  struct ff_memory *memory;
  struct ff_flow_entries flows;
  struct ff_str next_cursor;
};
FF_OPERATION(list_flows, .summary = "Lists the flows in one partition or in all partitions",
             .class = "read", .scopes = "read", .route = "all");

/* The members of a flow and the edges between them, for drawing it. level: how long the longest way to a member is
 * from one that waits for no other; each edge leads to a higher one. An edge names its ends by their places in
 * `members`. A member that has been purged has only its id, its end and its level. more: there are more than
 * the 10,000 members here. outcome: ok, none. Errors: invalid_input. */
struct ff_drawn_member {
  struct ff_id execution_id FF_ALWAYS;
  struct ff_str execution_kind, lane_id;
  uint8_t public_state;
  uint32_t level;
  int64_t created_at, started_at, completed_at;
  struct ff_str failure_reason;
  struct ff_pairs tags;
};
struct ff_drawn_members {
  const struct ff_drawn_member *items;
  size_t count;
};
struct ff_drawn_edge {
  uint32_t from, to;
  uint8_t edge_state; /* enum ff_edge_state */
};
struct ff_drawn_edges {
  const struct ff_drawn_edge *items;
  size_t count;
};
struct ff_read_flow_graph_args {
  uint32_t size;
  struct ff_str flow_id;
};
struct ff_read_flow_graph_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_drawn_members members;
  struct ff_drawn_edges edges;
  bool more;
  struct ff_strs statuses; /* a word of enum ff_run_status for each member; empty if the member was purged */
};
FF_OPERATION(read_flow_graph, .summary = "Returns the runs, levels and dependencies of a flow",
             .class = "read", .scopes = "read", .required = "flow_id", .outcomes = "ok",
             .empty_outcomes = "none", .route = "flow");

/* The members of a flow in the order of their ids (U-52). last_outcome: how the member ended last,
 * also when its execution has been purged; none = alive. cursor: an execution id, exclusive. limit 0
 * = empty page, at most 1,000. Errors: invalid_input. */
struct ff_flow_member {
  struct ff_id execution_id FF_ALWAYS;
  uint32_t seq;         /* in the order of joining, from 1 */
  uint8_t last_outcome FF_ENUM(terminal_outcome);
};
struct ff_flow_members {
  const struct ff_flow_member *items;
  size_t count;
};
struct ff_list_flow_members_args {
  uint32_t size;
  struct ff_str flow_id, cursor;
  uint32_t limit;
};
struct ff_list_flow_members_result {
  struct ff_memory *memory;
  struct ff_flow_members members;
  struct ff_str next_cursor;
};
FF_OPERATION(list_flow_members, .summary = "Lists the runs in a flow", .class = "read",
             .scopes = "read", .required = "flow_id", .route = "flow");

/* A dependency: the downstream needs the upstream. */
struct ff_edge {
  struct ff_id edge_id FF_ALWAYS, flow_id FF_ALWAYS;
  struct ff_id upstream_execution_id FF_ALWAYS, downstream_execution_id FF_ALWAYS;
  uint8_t dependency_kind;        /* enum ff_dependency_kind */
  uint8_t satisfaction_condition; /* enum ff_satisfaction_condition */
  struct ff_str data_passing_ref; /* absent = no data */
  uint8_t edge_state;             /* enum ff_edge_state */
  int64_t created_at;
  struct ff_str created_by;
};
struct ff_edges {
  const struct ff_edge *items;
  size_t count;
};

/* The edges that leave a member or lead to it, or all of a flow when direction and execution_id are
 * absent, in the order of their ids (FQ-10). Nothing is no error: an unknown flow, somebody who is no
 * member. At most 10,000 a call: next_cursor, given as cursor, continues. Errors: invalid_input. */
struct ff_list_edges_args {
  uint32_t size;
  struct ff_str flow_id;
  uint8_t direction FF_ENUM(edge_direction);
  struct ff_str execution_id, cursor;
};
struct ff_list_edges_result {
  struct ff_memory *memory;
  struct ff_edges edges;
  struct ff_str next_cursor;
};
FF_OPERATION(list_edges, .summary = "Lists the dependencies of a flow or of one run",
             .class = "read", .scopes = "read", .required = "flow_id", .route = "flow");

/* outcome: ok, none (unknown, or of another flow). Errors: invalid_input. */
struct ff_describe_edge_args {
  uint32_t size;
  struct ff_str flow_id, edge_id;
};
struct ff_describe_edge_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_edge edge FF_ALWAYS;
};
FF_OPERATION(describe_edge, .summary = "Returns one dependency of a flow", .class = "read",
             .scopes = "read", .required = "flow_id edge_id", .outcomes = "ok",
             .empty_outcomes = "none", .route = "flow");

/* The flow an execution is a member of. outcome: ok, none (unknown execution, or of no flow).
 * Errors: invalid_input. */
struct ff_resolve_execution_flow_id_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_resolve_execution_flow_id_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id flow_id FF_ALWAYS;
};
FF_OPERATION(resolve_execution_flow_id,
             .summary = "Returns the ID of the flow that a run belongs to", .class = "read",
             .scopes = "read", .required = "execution_id", .outcomes = "ok",
             .empty_outcomes = "none", .route = "run");

/* ---------------------------------------------------------------- tags
 * Keys and limits are those of execution tags. The last write wins, also on a cancelled flow. */

/* outcome ok. Errors: invalid_input (key, value, more than 16 KiB together), flow_not_found. */
struct ff_set_flow_tag_args {
  uint32_t size;
  struct ff_str flow_id, key, value;
};
struct ff_set_flow_tag_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(set_flow_tag, .summary = "Sets a tag on a flow", .class = "write", .scopes = "submit",
             .required = "flow_id key", .outcomes = "ok", .route = "flow", .audit = "always");

/* All or nothing (FT-5). count = how many tags were given. Errors: as above, and no tags. */
struct ff_set_flow_tags_args {
  uint32_t size;
  struct ff_str flow_id;
  struct ff_pairs tags;
};
struct ff_set_flow_tags_result {
  struct ff_memory *memory;
  uint32_t count;
};
FF_OPERATION(set_flow_tags, .summary = "Sets several tags on a flow atomically", .class = "write",
             .scopes = "submit", .required = "flow_id tags", .route = "flow", .audit = "always");

/* outcome: ok, none (no such tag or flow). Errors: invalid_input. */
struct ff_get_flow_tag_args {
  uint32_t size;
  struct ff_str flow_id, key;
};
struct ff_get_flow_tag_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str value;
};
FF_OPERATION(get_flow_tag, .summary = "Returns one tag of a flow", .class = "read",
             .scopes = "read", .required = "flow_id key", .outcomes = "ok",
             .empty_outcomes = "none", .route = "flow");

/* outcome: ok, none (no such flow). Errors: invalid_input. */
struct ff_get_flow_tags_args {
  uint32_t size;
  struct ff_str flow_id;
};
struct ff_get_flow_tags_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_pairs tags; /* sorted */
};
FF_OPERATION(get_flow_tags, .summary = "Returns all tags of a flow", .class = "read",
             .scopes = "read", .required = "flow_id", .outcomes = "none ok", .route = "flow");

#ifdef __cplusplus
}
#endif
#endif
