/*
 * Grants, blocks, holds, lanes, and the engine's own administration. Names such as S-10 are rules:
 * doc/internals/rules.md says each in a sentence.
 */
#ifndef FLOWFABRIC_SCHEDULE_H
#define FLOWFABRIC_SCHEDULE_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

struct ff_execution_ref {
  struct ff_id execution_id FF_ALWAYS;
};
struct ff_execution_refs {
  const struct ff_execution_ref *items;
  size_t count;
};

/* Eligible, ungranted executions of a lane in a partition, in claim order (S-1, S-2, S-6). limit
 * 0 = empty, at most 1,000. */
struct ff_scan_eligible_executions_args {
  uint32_t size;
  struct ff_str lane_id;
  struct ff_str partition; /* `{fp:N}`; absent = all */
  uint32_t limit;
};
struct ff_scan_eligible_executions_result {
  struct ff_memory *memory;
  struct ff_execution_refs executions;
};
FF_OPERATION(scan_eligible_executions, .summary = "Lists the ready runs in a queue, in claim order",
             .class = "read", .scopes = "read", .required = "lane_id", .route = "all");

/* Grants an eligible execution to a worker (S-10 … S-19). outcome granted. Errors: execution_not_found,
 * execution_not_eligible, grant_already_exists, execution_not_in_eligible_set, invalid_capabilities,
 * capability_mismatch (detail: missing CSV; stamps the diagnostic). */
struct ff_issue_claim_grant_args {
  uint32_t size;
  struct ff_str execution_id, lane_id, worker_id, worker_instance_id, capability_hash,
      route_snapshot_json FF_JSON, admission_summary;
  struct ff_strs worker_capabilities;
  uint64_t grant_ttl_ms; /* 1..60,000 */
};
struct ff_issue_claim_grant_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  struct ff_str partition_key FF_ALWAYS, grant_key FF_ALWAYS;
  int64_t expires_at_ms;
};
FF_OPERATION(issue_claim_grant, .summary = "Allows a worker to claim a specific run",
             .class = "write", .scopes = "admin", .credentials = "admin", .audit = "always",
             .required = "execution_id lane_id worker_id worker_instance_id grant_ttl_ms",
             .outcomes = "granted", .route = "admission");

/* The claim cycle of a scheduler: grants the first eligible execution the worker covers.
 * outcome: granted, no_work. */
struct ff_claim_for_worker_args {
  uint32_t size;
  struct ff_str lane_id, worker_id, worker_instance_id;
  struct ff_strs worker_capabilities;
  uint64_t grant_ttl_ms;
};
struct ff_claim_for_worker_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id;
  struct ff_str partition_key, grant_key;
  int64_t expires_at_ms;
};
FF_OPERATION(claim_for_worker, .summary = "Grants a worker the next run that it can execute",
             .class = "composite", .scopes = "work", .credentials = "work",
             .required = "lane_id worker_id worker_instance_id grant_ttl_ms",
             .outcomes = "granted no_work", .route = "claim");

/* Keeps an execution from workers until what it needs is there (S-20 … S-22). outcome: blocked, rejected (message:
 * invalid_blocking_reason, execution_not_found, execution_not_active, execution_not_eligible). */
struct ff_block_execution_for_admission_args {
  uint32_t size;
  struct ff_str execution_id, lane_id, reason, reason_detail; /* detail at most 1,024 bytes */
};
struct ff_block_execution_for_admission_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  struct ff_str reason, message;
};
FF_OPERATION(block_execution_for_admission, .summary = "Blocks a run because of a budget or quota",
             .class = "write", .scopes = "admin", .audit = "always", .required = "execution_id",
             .outcomes = "blocked rejected", .route = "run");

/* The same for the reason of a scheduler (L-152, L-153). outcome: blocked, rejected (message). */
struct ff_block_route_args {
  uint32_t size;
  struct ff_str execution_id, lane_id, reason_code, reason_detail;
};
struct ff_block_route_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  struct ff_str message;
};
FF_OPERATION(block_route, .summary = "Blocks a run that no worker has the capabilities for",
             .class = "write", .scopes = "admin", .audit = "always", .required = "execution_id",
             .outcomes = "blocked rejected", .route = "run");

/* Lifts a budget, quota or route block (FU-1 … FU-5). outcome unblocked. Errors:
 * invalid_blocking_reason, execution_not_found, execution_not_eligible. */
struct ff_unblock_execution_args {
  uint32_t size;
  struct ff_str execution_id, expected_blocking_reason;
};
struct ff_unblock_execution_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(unblock_execution, .summary = "Removes a budget, quota or routing block from a run",
             .class = "write", .scopes = "admin", .audit = "always",
             .required = "execution_id expected_blocking_reason", .outcomes = "unblocked",
             .route = "run");

/* Keeps an eligible execution from workers until release_hold (S-26). reason absent = paused_by_operator.
 * outcome: held, already_held. Errors: invalid_blocking_reason, execution_not_found, execution_not_eligible. */
struct ff_place_hold_args {
  uint32_t size;
  struct ff_str execution_id, reason, reason_detail;
};
struct ff_place_hold_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  struct ff_str reason;
};
FF_OPERATION(place_hold, .summary = "Puts a run on hold so that workers cannot claim it",
             .class = "write", .scopes = "admin", .audit = "always", .required = "execution_id",
             .outcomes = "held already_held", .route = "run");

/* Gives it back to them (S-25). outcome released. Errors: invalid_blocking_reason, execution_not_found,
 * execution_not_eligible. */
struct ff_release_hold_args {
  uint32_t size;
  struct ff_str execution_id, expected_blocking_reason; /* absent = whichever of the two is set */
};
struct ff_release_hold_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
};
FF_OPERATION(release_hold, .summary = "Releases a run from a hold", .class = "write",
             .scopes = "admin", .audit = "always", .required = "execution_id",
             .outcomes = "released", .route = "run");

struct ff_lane {
  struct ff_str lane_id FF_ALWAYS;
  uint8_t state FF_ENUM(lane_state);
  int64_t registered_at_ms;
  struct ff_str registered_by;
};
struct ff_lanes {
  const struct ff_lane *items;
  size_t count;
};
/* A queue that is paused, draining or disabled. */
struct ff_lane_pause {
  struct ff_str lane_id;
  int64_t paused_at; /* when the queue entered that state */
};
struct ff_lane_pauses {
  const struct ff_lane_pause *items;
  size_t count;
};
/* Every lane ever seen, in byte order (LN-3). cursor exclusive; limit 0 = empty page, at most
 * 10,000; next_cursor "" = last page. */
struct ff_list_lanes_args {
  uint32_t size;
  struct ff_str cursor;
  uint32_t limit;
};
struct ff_list_lanes_result {
  struct ff_memory *memory;
  struct ff_lanes lanes;
  struct ff_str next_cursor;
  struct ff_lane_pauses pauses FF_OMIT_EMPTY; /* of the queues in `lanes` */
};
FF_OPERATION(list_lanes, .summary = "Lists all queues", .class = "read", .scopes = "read",
             .route = "custom");

/* outcome: ok, none. */
struct ff_describe_lane_args {
  uint32_t size;
  struct ff_str lane_id;
};
struct ff_describe_lane_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_lane lane FF_ALWAYS;
};
FF_OPERATION(describe_lane, .summary = "Returns the state of a queue", .class = "read",
             .scopes = "read", .required = "lane_id", .outcomes = "ok", .empty_outcomes = "none",
             .route = "custom");

/* Whether a lane takes work and gives it to workers (LN-10 … LN-13). outcome: set (previous_state), already_set.
 * Errors: lane_not_found, invalid_input (unknown state word), state_changed (the queue doesn't have `expected_state`,
 * or has been paused again since `paused_at`). */
struct ff_set_lane_state_args {
  uint32_t size;
  struct ff_str lane_id, state;
  struct ff_str expected_state; /* as the caller saw it; the call fails unless the queue has this state or `state` */
  int64_t paused_at FF_OMIT_EMPTY; /* as the caller saw it in list_lanes; 0 = any pause */
};
struct ff_set_lane_state_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str lane_id FF_ALWAYS;
  uint8_t state FF_ENUM(lane_state), previous_state FF_ENUM(lane_state);
};
FF_OPERATION(set_lane_state, .summary = "Pauses, drains, disables or resumes a queue",
             .class = "write", .scopes = "operate", .audit = "always", .required = "lane_id state",
             .outcomes = "set already_set", .route = "lane");

/* Adds a lane to the registry (LN-2); create_execution does it by itself. outcome: registered,
 * already_registered. */
struct ff_register_lane_args {
  uint32_t size;
  struct ff_str lane_id, registered_by;
  struct ff_str required_capabilities; /* a sorted CSV to remember as a requirement set of the lane;
                                          empty = none */
};
struct ff_register_lane_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(register_lane, .summary = "Registers a queue", .class = "write", .scopes = "admin",
             .audit = "always", .required = "lane_id", .outcomes = "registered already_registered",
             .route = "lane");

/* ---------------------------------------------------------------- administration */

/* A real round trip to the store (CP-6). Errors: unavailable, with `commits`, while every commit waits for a
 * synchronous standby that is missing (PostgreSQL; context `waits_for` is `standby`); transport, with
 * `commits`, while writes have stopped because the database can lose them (`waits_for` is `persistence`). */
struct ff_ping_args {
  uint32_t size;
  bool commits; /* looks, too, whether a commit would end */
};
struct ff_ping_result {
  struct ff_memory *memory;
  uint8_t outcome; /* ok */
};
FF_OPERATION(ping, .summary = "Checks that the store is reachable", .class = "read",
             .scopes = "read", .outcomes = "ok", .route = "custom");

/* The store's clock (L-168). */
struct ff_server_time_ms_args {
  uint32_t size;
};
struct ff_server_time_ms_result {
  struct ff_memory *memory;
  int64_t now_ms;
};
FF_OPERATION(server_time_ms, .summary = "Returns the current time of the store's clock",
             .class = "read", .scopes = "any", .route = "any");

/* Describes this instance and the flagged operations that it offers, as name and "true" or "false"
 * (CP-2 … CP-5). No I/O. */
struct ff_capabilities_args {
  uint32_t size;
};
struct ff_capabilities_result {
  struct ff_memory *memory;
  struct ff_str family FF_ALWAYS, version FF_ALWAYS, stage FF_ALWAYS;
  struct ff_pairs supports;
  /* On PostgreSQL, the schema of the SQL function `submit`, and the database's OID followed by `@` and the cluster's
   * system identifier if the engine's role may read it. */
  struct ff_str sql_schema, database_id;
  uint32_t store_format; /* the format that every engine on the store supports */
};
FF_OPERATION(capabilities, .summary = "Returns the engine's identity and supported features",
             .class = "admin", .runs_in = "engine", .scopes = "any", .route = "home");

/* Migrates the store (CP-7), which ff_open has done already. Also raises the store's format, if no older engine has
 * connected for seven days. outcome: applied, none. */
struct ff_prepare_args {
  uint32_t size;
};
struct ff_prepare_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str description FF_ALWAYS;
};
FF_OPERATION(prepare, .summary = "Upgrades the schema of the store", .class = "admin",
             .runs_in = "engine", .scopes = "admin", .audit = "always", .outcomes = "applied",
             .empty_outcomes = "none", .route = "custom");

/* The deployment's fixed facts and this instance's settings as name and value (U-72). */
struct ff_read_config_args {
  uint32_t size;
};
struct ff_read_config_result {
  struct ff_memory *memory;
  struct ff_pairs config;
};
FF_OPERATION(read_config, .summary = "Returns the settings of the deployment and of this engine",
             .class = "read", .runs_in = "engine", .scopes = "read", .route = "home");

/* Saves a setting for every process on the store. A process's own variable can only raise a saved value, so use this
 * to lower one. A shorter retention also deletes the runs that have already finished.
 * Errors: invalid_input (name, value). */
struct ff_set_config_args {
  uint32_t size;
  struct ff_str name;  /* FF_RETENTION_MS, FF_OUTBOX_RETENTION_MS, FF_AUDIT_RETENTION_MS, FF_AUDIT,
                          FF_LEASE_RENEWED_EVENTS or FF_AUTO_RECLAIM_DELAY_MS */
  struct ff_str value; /* a value of that variable, or "default" to delete the saved value */
  bool only_raise;     /* keep a saved value that is larger, as a starting process does */
};
struct ff_set_config_result {
  struct ff_memory *memory;
  struct ff_str value; /* the saved value after the call, or "default" */
};
FF_OPERATION(set_config, .summary = "Changes a setting of the whole store, such as a retention",
             .class = "composite", .runs_in = "engine", .scopes = "admin", .audit = "always",
             .required = "name value", .route = "home");

struct ff_scanner {
  struct ff_str name FF_ALWAYS;
  uint64_t interval_ms; /* of the fallback sweep; due work does not wait for it. 0 = does not run here (CF-40) */
  uint64_t cycles, processed, errors;
  int64_t last_started_at;
};
struct ff_scanners {
  const struct ff_scanner *items;
  size_t count;
};
/* The background scanners of this process and what they did (U-75, BG-11). */
struct ff_list_scanners_args {
  uint32_t size;
};
struct ff_list_scanners_result {
  struct ff_memory *memory;
  struct ff_scanners scanners;
};
FF_OPERATION(list_scanners, .summary = "Lists the background scanners and their statistics",
             .class = "admin", .runs_in = "engine", .scopes = "read", .route = "custom");

/* Runs one cycle of a scanner now, also in an engine without scanners. name empty = all but those that
 * an interval of 0 has turned off. Errors:
 * invalid_input (unknown name). */
struct ff_run_scanner_args {
  uint32_t size;
  struct ff_str name;
};
struct ff_run_scanner_result {
  struct ff_memory *memory;
  uint32_t processed, errors;
};
FF_OPERATION(run_scanner, .summary = "Runs one cycle of a background scanner immediately",
             .class = "admin", .runs_in = "engine", .scopes = "admin", .audit = "always",
             .route = "custom");

/*
 * Moves the test clock: everything that time does happens at once and in its order. Only an engine on `memory:` that
 * was opened with FF_TEST_CLOCK=1 in the environment has one; its time stands still otherwise.
 *
 * The clock goes from one instant at which something is due to the next. At each it waits, in real time, until workers
 * have done what there is for them:
 * - A waiting claim gets due work at once. If more is due, the clock waits for a worker that is between two claims:
 *   up to wait_ms if it has called register_tasks, and otherwise 1 second. It also waits 1 second for the first worker.
 * - A task that a worker holds stops the clock until it has ended or was given back, for wait_ms since it was claimed.
 *   Then it is left alone, and its lease lasts however far the clock goes, when its worker has been heard of meanwhile:
 *   the runtime of runtime.h asks for its leases every 1 to 2 s. One that has been silent for wait_ms has died, and the
 *   lease runs out.
 *
 * by_ms: how far, or to: until when; one of the two. wait_ms: at most 3,600,000; has_wait_ms false = 3,000; 0: for
 * nobody: holders of tasks have died. Returns when all is done, or after an hour. stops: instants with something due.
 * Errors: unavailable (no test clock), invalid_input, resource_exhausted (another call is moving it).
 */
struct ff_advance_clock_args {
  uint32_t size;
  uint64_t by_ms;
  int64_t to;
  bool has_wait_ms;
  uint64_t wait_ms;
};
struct ff_advance_clock_result {
  struct ff_memory *memory;
  int64_t now_ms;
  uint64_t stops;
};
FF_OPERATION(advance_clock, .summary = "Advances the test clock and processes work that is due",
             .class = "admin", .runs_in = "engine", .scopes = "admin", .audit = "always",
             .route = "home");

/* Executor counters since ff_open, as name and value, for doctor, bench and tests: batches,
 * operations, rounds, re-runs, conflicts, unreadable_rows (stored rows that do not parse and were
 * passed over or refused: each is logged once), unreadable_events (those of them that subscriptions
 * passed over) … */
struct ff_engine_stats_args {
  uint32_t size;
  bool skip_gauges;     /* don't refresh the store-wide gauges of the metrics */
  bool overview_gauges; /* refresh only the gauges that the overview needs, and wait less for them */
};
struct ff_engine_stats_result {
  struct ff_memory *memory;
  struct ff_pairs stats;
};
FF_OPERATION(engine_stats, .summary = "Returns the internal counters of this engine",
             .class = "admin", .runs_in = "engine", .scopes = "read", .route = "all");

struct ff_check {
  struct ff_str name FF_ALWAYS;
  uint8_t status FF_ENUM(check_status);
  struct ff_str detail; /* a sentence for people */
};
struct ff_checks {
  const struct ff_check *items;
  size_t count;
};
/* Runs of this task and queue receive the values of this published event. */
struct ff_event_reader {
  struct ff_str event, task, queue;
};
struct ff_event_readers {
  const struct ff_event_reader *items;
  size_t count;
};
/* Is the store healthy, and is its work done (U-76)? Reads a few hundred entries of indexes, however
 * large the store is, and changes nothing. Unreadable data makes a check fail and is not an error; when
 * the store does not answer, that is the only check. */
struct ff_doctor_args {
  uint32_t size;
};
struct ff_doctor_result {
  struct ff_memory *memory;
  struct ff_checks checks;
  struct ff_event_readers event_readers FF_OMIT_EMPTY; /* a server checks them against its access file */
};
FF_OPERATION(doctor, .summary = "Runs health checks on the store and its workload",
             .class = "admin", .runs_in = "engine", .scopes = "read admin", .route = "all");

#ifdef __cplusplus
}
#endif
#endif
