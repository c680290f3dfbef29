/*
 * Older ways to claim, hold and finish a run: grants for external schedulers, and calls that take a
 * fence instead of a handle. They keep working, but new programs should use lifecycle.h.
 */
#ifndef FLOWFABRIC_LIFECYCLE_COMPAT_H
#define FLOWFABRIC_LIFECYCLE_COMPAT_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The result of claiming a specific run. */
struct ff_claimed {
  struct ff_id execution_id FF_ALWAYS, lease_id FF_ALWAYS;
  uint64_t lease_epoch;
  uint32_t attempt_index;
  struct ff_id attempt_id FF_ALWAYS;
  uint8_t attempt_type;
  int64_t lease_expires_at;
  struct ff_handle handle FF_ALWAYS;
};

/*
 * Consumes a claim grant (L-73 … L-79). Repeating a successful claim with the same IDs returns the same result while
 * the lease is valid.
 *
 * Errors: execution_not_found, execution_not_leaseable, lease_conflict, active_attempt_exists,
 * use_claim_resumed_execution, invalid_input (`lane_mismatch`, or a nil lease_id or attempt_id), invalid_claim_grant,
 * claim_grant_expired.
 */
struct ff_claim_execution_args {
  uint32_t size;
  struct ff_str execution_id, worker_id, worker_instance_id, lane_id;
  struct ff_str lease_id; /* a UUID that the caller generates */
  uint64_t lease_ttl_ms;
  struct ff_str attempt_id;        /* a UUID that the caller generates */
  uint32_t expected_attempt_index; /* advisory, ignored */
  struct ff_str attempt_policy_json FF_JSON;
  uint64_t attempt_timeout_ms;   /* 0 = use the policy's timeout */
  int64_t execution_deadline_at; /* a positive value replaces the deadline */
};
struct ff_claim_execution_result {
  struct ff_memory *memory;
  uint8_t outcome; /* claimed */
  struct ff_claimed claimed FF_ALWAYS;
  struct ff_str execution_kind, payload_encoding;
  struct ff_bytes input_payload;
  struct ff_pairs tags;
};
FF_OPERATION(claim_execution, .summary = "Claims a specific run using a claim grant",
             .class = "write", .scopes = "work", .credentials = "work",
             .required =
                 "execution_id worker_id worker_instance_id lane_id "
                 "lease_id lease_ttl_ms attempt_id",
             .outcomes = "claimed", .route = "run");

/*
 * Continues an interrupted attempt under a claim grant (G-1 … G-12).
 *
 * Errors: the same as claim_execution; not_a_resumed_execution.
 */
struct ff_claim_resumed_execution_args {
  uint32_t size;
  struct ff_str execution_id, worker_id, worker_instance_id, lane_id, lease_id;
  uint64_t lease_ttl_ms;
  uint32_t current_attempt_index;        /* advisory, ignored */
  uint64_t remaining_attempt_timeout_ms; /* 0 = the time that remained when the attempt paused */
};
struct ff_claim_resumed_execution_result {
  struct ff_memory *memory;
  uint8_t outcome; /* claimed */
  struct ff_claimed claimed FF_ALWAYS;
  struct ff_str execution_kind, payload_encoding;
  struct ff_bytes input_payload;
  struct ff_pairs tags;
};
FF_OPERATION(claim_resumed_execution,
             .summary = "Resumes an interrupted attempt using a claim grant", .class = "write",
             .scopes = "work", .credentials = "work",
             .required = "execution_id worker_id worker_instance_id lane_id lease_id lease_ttl_ms",
             .outcomes = "claimed", .route = "run");

/*
 * Works like claim_resumed_execution, but generates the lease ID (L-88).
 *
 * Outcomes: claimed; none (the run can no longer be resumed).
 *
 * Errors: invalid_claim_grant, claim_grant_expired, invalid_input.
 */
struct ff_claim_from_resume_grant_args {
  uint32_t size;
  struct ff_str execution_id, lane_id, grant_key, worker_id, worker_instance_id;
  uint64_t lease_ttl_ms;
};
struct ff_claim_from_resume_grant_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_handle handle FF_ALWAYS;
  struct ff_claimed claimed FF_ALWAYS; /* the lease and attempt that the handle identifies */
};
FF_OPERATION(claim_from_resume_grant,
             .summary = "Resumes an interrupted attempt and generates the lease ID",
             .class = "write", .scopes = "work", .credentials = "work",
             .required = "execution_id worker_id worker_instance_id lane_id lease_ttl_ms",
             .outcomes = "claimed", .empty_outcomes = "none", .route = "run");

/*
 * An older call that accepts either type of grant (L-89, L-90). If the stored grant is a reclaim grant, the call
 * reclaims the run. Otherwise, it works like claim_from_resume_grant.
 */
struct ff_claim_from_reclaim_args {
  uint32_t size;
  struct ff_str execution_id, lane_id, grant_key, worker_id, worker_instance_id;
  uint64_t lease_ttl_ms;
};
struct ff_claim_from_reclaim_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_handle handle FF_ALWAYS;
};
FF_OPERATION(claim_from_reclaim,
             .summary = "Reclaims or resumes a run, depending on the stored grant",
             .class = "write", .scopes = "work", .credentials = "work",
             .required = "execution_id worker_id worker_instance_id lane_id lease_ttl_ms",
             .outcomes = "claimed", .empty_outcomes = "none", .route = "run");

/*
 * Lets an operator claim an eligible run without admission checks (L-92, L-93).
 *
 * Outcome: claimed.
 *
 * Errors: execution_not_found, execution_not_eligible, lease_conflict, active_attempt_exists, grant_already_exists,
 * execution_not_in_eligible_set.
 */
struct ff_issue_grant_and_claim_args {
  uint32_t size;
  struct ff_str execution_id, lane_id;
  uint64_t lease_duration_ms;
};
struct ff_issue_grant_and_claim_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id lease_id FF_ALWAYS;
  uint64_t lease_epoch;
  uint32_t attempt_index;
  struct ff_handle handle FF_ALWAYS;
};
FF_OPERATION(issue_grant_and_claim, .summary = "Claims a specific run as an operator",
             .class = "write", .scopes = "admin", .credentials = "admin", .audit = "always",
             .required = "execution_id lane_id lease_duration_ms", .outcomes = "claimed",
             .route = "admission");

/*
 * Works like renew, but takes a fence instead of a handle (L-35).
 *
 * Errors: the same as renew; invalid_input (`fence_required` or `partial_fence_triple`).
 */
struct ff_renew_lease_args {
  uint32_t size;
  struct ff_str execution_id;
  bool has_attempt_index;
  uint32_t attempt_index;
  struct ff_fence fence;
  uint64_t lease_ttl_ms;
};
struct ff_renew_lease_result {
  struct ff_memory *memory;
  uint8_t outcome; /* renewed */
  int64_t expires_at_ms;
  uint64_t lease_epoch;
};
FF_OPERATION(renew_lease, .summary = "Extends a lease, identified by its fence", .class = "write",
             .scopes = "work", .required = "execution_id lease_ttl_ms fence", .outcomes = "renewed",
             .route = "run");

/*
 * Works like complete, but takes a fence instead of a handle. To complete a run without a fence, set `source` to
 * `operator_override` (L-34). The default source is `lease_holder`.
 */
struct ff_complete_execution_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_fence fence;
  bool has_attempt_index;
  uint32_t attempt_index;
  struct ff_bytes result_payload;
  struct ff_str result_encoding, source;
};
struct ff_complete_execution_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  uint8_t public_state;
};
FF_OPERATION(complete_execution, .summary = "Completes a run using its fence, or as an operator",
             .class = "write", .scopes = "work admin", .audit = "override",
             .required = "execution_id", .outcomes = "completed", .route = "run");

/*
 * Works like fail, but takes a fence and an explicit retry policy (L-110, L-111). retry_policy_json has the format of
 * retry_policy in doc/reference/policies.md. If it is empty, the run is not retried.
 */
struct ff_fail_execution_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_fence fence;
  bool has_attempt_index;
  uint32_t attempt_index;
  struct ff_str failure_reason, failure_category, retry_policy_json FF_JSON,
      next_attempt_policy_json FF_JSON, source;
};
struct ff_fail_execution_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t delay_until;
  uint32_t next_attempt_index;
};
FF_OPERATION(fail_execution, .summary = "Fails an attempt using its fence and a given retry policy",
             .class = "write", .scopes = "work admin", .audit = "override",
             .required = "execution_id", .outcomes = "retry_scheduled terminal_failed",
             .route = "run");

/*
 * Grants a worker the right to reclaim a run that has lost its lease.
 *
 * Outcomes: granted; not_reclaimable (see `detail`); reclaim_cap_exceeded (the run has failed; see reclaim_count).
 *
 * Errors: execution_not_found, grant_already_exists, invalid_capabilities.
 */
struct ff_issue_reclaim_grant_args {
  uint32_t size;
  struct ff_str execution_id, worker_id, worker_instance_id, lane_id, capability_hash;
  uint64_t grant_ttl_ms; /* 1 to 60,000 */
  struct ff_str route_snapshot_json FF_JSON, admission_summary;
  struct ff_strs worker_capabilities;
  bool has_max_reclaim_count;
  uint32_t max_reclaim_count; /* applies to runs without a policy; the default is 5 */
};
struct ff_issue_reclaim_grant_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  struct ff_str partition_key, grant_key, lane_id, detail;
  int64_t expires_at_ms;
  uint32_t reclaim_count;
};
FF_OPERATION(issue_reclaim_grant,
             .summary = "Allows a worker to reclaim a run whose lease was lost", .class = "write",
             .scopes = "admin", .credentials = "admin", .audit = "always",
             .required = "execution_id lane_id worker_id worker_instance_id grant_ttl_ms",
             .outcomes = "granted not_reclaimable reclaim_cap_exceeded", .route = "run");

/*
 * Uses a reclaim grant to take over a run that has lost its lease, and starts a new attempt.
 *
 * Outcomes: claimed; not_reclaimable (see `detail`); reclaim_cap_exceeded (see reclaim_count); grant_not_found.
 *
 * Errors: execution_not_found, invalid_input.
 */
struct ff_reclaim_execution_args {
  uint32_t size;
  struct ff_str execution_id, worker_id, worker_instance_id, lane_id, capability_hash, lease_id;
  uint64_t lease_ttl_ms;
  struct ff_str attempt_id, attempt_policy_json FF_JSON;
  bool has_max_reclaim_count;
  uint32_t max_reclaim_count;           /* applies to runs without a policy; the default is 5 */
  struct ff_str old_worker_instance_id; /* advisory */
  uint32_t current_attempt_index;       /* advisory */
};
struct ff_reclaim_execution_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  struct ff_claimed claimed;
  struct ff_str detail;
  uint32_t reclaim_count;
};
FF_OPERATION(reclaim_execution, .summary = "Starts a new attempt of a run whose lease was lost",
             .class = "write", .scopes = "work", .credentials = "work",
             .required =
                 "execution_id worker_id worker_instance_id lane_id "
                 "lease_id attempt_id lease_ttl_ms",
             .outcomes = "claimed not_reclaimable reclaim_cap_exceeded grant_not_found",
             .route = "run");

#ifdef __cplusplus
}
#endif
#endif
