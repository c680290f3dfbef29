/*
 * Quotas: how many executions may start in a window of time, and how many may run at once.
 * Names such as QP-1 are rules: doc/internals/rules.md.
 *
 * An execution is bound to one by the quota_policy_id of its policy. Each claim of it is admitted in
 * the transaction that claims; refused work is blocked (`waiting_for_quota`) and becomes claimable
 * again when there is room. The slot is given back in the transaction in which the execution stops
 * being active, however that happens. Schedulers outside may ask for admission themselves. Policy ids
 * are uuids the client chooses, not nil; a limit of 0 is none; numbers are at most 2^53-1.
 */
#ifndef FLOWFABRIC_QUOTA_H
#define FLOWFABRIC_QUOTA_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Defines a quota. outcome: created, already_satisfied (the first definition stays).
 * max_requests_per_window starts in window_seconds (0 = 60), max_concurrent running at once. jitter_ms:
 * up to so much is added at random to the retry_after_ms of refusals. Errors: invalid_input. */
struct ff_create_quota_policy_args {
  uint32_t size;
  struct ff_str quota_policy_id;
  uint64_t window_seconds, max_requests_per_window, max_concurrent, jitter_ms;
};
struct ff_create_quota_policy_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id quota_policy_id FF_ALWAYS;
};
FF_OPERATION(create_quota_policy, .summary = "Creates a quota", .class = "write", .scopes = "admin",
             .audit = "always", .required = "quota_policy_id",
             .outcomes = "created already_satisfied", .route = "definition");

/* Replaces all four numbers (doc/guides/operations.md, QP-1 … QP-4). Raised limits act at once, lowered ones on
 * the next claim, never on running work. outcome updated. Errors: invalid_input,
 * quota_policy_not_found. */
struct ff_update_quota_policy_args {
  uint32_t size;
  struct ff_str quota_policy_id;
  uint64_t window_seconds, max_requests_per_window, max_concurrent, jitter_ms;
};
struct ff_update_quota_policy_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id quota_policy_id FF_ALWAYS;
};
FF_OPERATION(update_quota_policy, .summary = "Replaces the limits of a quota", .class = "write",
             .scopes = "admin", .audit = "always", .required = "quota_policy_id",
             .outcomes = "updated", .route = "definition");

/* Removes a quota (doc/guides/operations.md, QP-11, QP-12): it holds nothing back any more, waiting work is
 * claimable again. Defined anew under the same id it counts what still runs. outcome: deleted,
 * already_satisfied (there was none). Errors: invalid_input. */
struct ff_delete_quota_policy_args {
  uint32_t size;
  struct ff_str quota_policy_id;
};
struct ff_delete_quota_policy_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id quota_policy_id FF_ALWAYS;
};
FF_OPERATION(delete_quota_policy, .summary = "Deletes a quota and unblocks the runs waiting for it",
             .class = "write", .scopes = "admin", .audit = "always", .required = "quota_policy_id",
             .outcomes = "already_satisfied deleted", .route = "definition");

/*
 * Asks for an execution to be let in (QU-1 … QU-14): what claims do by themselves, for schedulers that
 * issue grants. Neither policy nor execution need exist. A number of 0 is that of the stored policy.
 * dimension: each has a window of its own; empty = `default`, which claims use; 256 bytes at most.
 *
 * outcome: admitted; already_admitted (counted before and still let in); rate_exceeded with
 * retry_after_ms; concurrency_exceeded. A slot that was taken here returns with the end of the attempt
 * it was taken for, or when the execution is found neither running nor granted once its window is over
 * (a minute without one). Errors: invalid_input.
 */
struct ff_check_admission_args {
  uint32_t size;
  struct ff_str quota_policy_id, dimension, execution_id;
  uint64_t window_seconds, rate_limit, concurrency_cap, jitter_ms;
};
struct ff_check_admission_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint64_t retry_after_ms;
};
FF_OPERATION(check_admission, .summary = "Admits a run if its quota has capacity", .class = "write",
             .scopes = "admin", .audit = "always", .required = "quota_policy_id execution_id",
             .outcomes = "admitted already_admitted rate_exceeded concurrency_exceeded",
             .route = "admission");

/* Gives an admission back (QU-30 … QU-32): the slot is free, the start still counts for the rate.
 * outcome released, also when there was nothing. */
struct ff_release_admission_args {
  uint32_t size;
  struct ff_str quota_policy_id, execution_id;
};
struct ff_release_admission_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(release_admission, .summary = "Releases the quota slot that a run holds",
             .class = "write", .scopes = "admin", .audit = "always",
             .required = "quota_policy_id execution_id", .outcomes = "released", .route = "run");

/* The limits of a quota and how many slots are taken. outcome: ok, none (unknown). */
struct ff_read_quota_policy_limits_args {
  uint32_t size;
  struct ff_str quota_policy_id;
};
struct ff_read_quota_policy_limits_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint64_t max_requests_per_window, requests_per_window_seconds, active_concurrency_cap, jitter_ms;
  uint64_t active_concurrency;
  int64_t created_at;
};
FF_OPERATION(read_quota_policy_limits,
             .summary = "Returns the limits of a quota and the slots in use", .class = "read",
             .scopes = "read", .required = "quota_policy_id", .outcomes = "none ok",
             .route = "all");

/* The quotas that are defined, as list_budgets lists budgets (doc/guides/operations.md, QP-5). Errors:
 * invalid_input. */
struct ff_quota_entry {
  struct ff_id quota_policy_id FF_ALWAYS;
  uint64_t max_requests_per_window, requests_per_window_seconds, active_concurrency_cap, jitter_ms;
  uint64_t active_concurrency;
  int64_t created_at;
};
struct ff_quota_entries {
  const struct ff_quota_entry *items;
  size_t count;
};
/* A quota whose window has as many starts as its rate allows; the next may come at room_at (QP-13). */
struct ff_full_window {
  struct ff_id quota_policy_id;
  int64_t room_at;
};
struct ff_full_windows {
  const struct ff_full_window *items;
  size_t count;
};
struct ff_list_quota_policies_args {
  uint32_t size;
  struct ff_str cursor;
  uint32_t limit;
};
struct ff_list_quota_policies_result {
  struct ff_memory *memory;
  struct ff_quota_entries quota_policies;
  struct ff_str next_cursor;
  struct ff_full_windows full_windows; /* of the quotas of this page */
};
FF_OPERATION(list_quota_policies, .summary = "Lists quotas", .class = "read", .scopes = "read",
             .route = "all");

/* Does for the quotas of a partition what time has made due, and counts their slots again.
 * partition: `{q:N}`. At most 100 quotas a call, behind cursor, a policy id; next_cursor absent = all
 * seen. errors: quotas whose count was wrong, which no operation of ours can bring about. */
struct ff_reconcile_quota_counters_args {
  uint32_t size;
  struct ff_str partition, cursor;
};
struct ff_reconcile_quota_counters_result {
  struct ff_memory *memory;
  uint32_t processed, errors;
  struct ff_id next_cursor;
};
FF_OPERATION(reconcile_quota_counters,
             .summary = "Verifies the slot counts of the quotas in a partition",
             .class = "composite", .scopes = "admin", .audit = "always", .required = "partition",
             .route = "custom");

#ifdef __cplusplus
}
#endif
#endif
