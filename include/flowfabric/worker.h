/*
 * The worker registry and the leases that ran out.
 *
 * Registration is not needed to claim (S-49): it says who is there, and frees work that was blocked
 * because nobody could do it.
 */
#ifndef FLOWFABRIC_WORKER_H
#define FLOWFABRIC_WORKER_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/* A worker process (RC-17), live while last_heartbeat_ms + liveness_ttl_ms is ahead. */
struct ff_worker {
  struct ff_str namespace_; /* absent = the one without a name */
  struct ff_str worker_instance_id FF_ALWAYS, worker_id FF_ALWAYS;
  struct ff_strs lanes, capabilities; /* in byte order, each once */
  int64_t last_heartbeat_ms;
  uint64_t liveness_ttl_ms;
  int64_t registered_at_ms; /* since when it has been live without a break */
};
struct ff_workers {
  const struct ff_worker *items;
  size_t count;
};

/* What a worker reported to register_tasks (task.h). All fields are absent for other workers. */
struct ff_worker_detail {
  struct ff_str host, sdk, app;
  uint32_t pid, slots;
  struct ff_strs tasks; /* sorted */
};
struct ff_worker_details {
  const struct ff_worker_detail *items;
  size_t count;
};

/* A worker that registered tasks and then left without a graceful shutdown. */
struct ff_lost_worker {
  struct ff_str worker_instance_id;
  struct ff_str reason; /* crashed, frozen, or expired if its heartbeats stopped */
  int64_t lost_at;
  struct ff_str host, sdk, app, version;
  uint32_t pid;
};
struct ff_lost_workers {
  const struct ff_lost_worker *items;
  size_t count;
};

/* Announces a worker process (WR-1 … WR-4). The same instance id in two namespaces is two workers;
 * namespace absent = the one without a name. outcome: registered (new, or it was no longer live),
 * refreshed (lanes, capabilities and ttl are replaced). Work blocked as waiting_for_capable_worker
 * that this worker can do becomes claimable within a second (WR-13). Errors: invalid_input (an id, a
 * lane, `instance_id reassigned`: live under another worker id), invalid_capabilities. */
struct ff_register_worker_args {
  uint32_t size;
  struct ff_str worker_id, worker_instance_id; /* 1..256 bytes, no white space */
  struct ff_strs lanes;                        /* at most 256 */
  struct ff_strs capabilities;
  uint64_t liveness_ttl_ms; /* 1..86,400,000 */
  struct ff_str namespace_;
};
struct ff_register_worker_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t next_expiry_ms; /* live until then unless it is heard of again */
};
FF_OPERATION(register_worker, .summary = "Registers a worker", .class = "write", .scopes = "work",
             .required = "worker_id worker_instance_id liveness_ttl_ms",
             .outcomes = "registered refreshed",
             .route = "registration");

/* Says that a registered worker is still there (WR-5). outcome: refreshed (next_expiry_ms),
 * not_registered (unknown, or no longer live: register again). Errors: invalid_input. */
struct ff_heartbeat_worker_args {
  uint32_t size;
  struct ff_str worker_instance_id, namespace_;
};
struct ff_heartbeat_worker_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t next_expiry_ms;
};
FF_OPERATION(heartbeat_worker, .summary = "Records that a registered worker is still alive",
             .class = "write", .scopes = "work", .required = "worker_instance_id",
             .outcomes = "refreshed not_registered", .route = "custom");

/* Removes a worker from the registry (WR-6, WR-7). Its leases and grants end by their own clocks.
 * outcome: marked, not_registered. Errors: invalid_input (reason longer than 256 bytes or with
 * control characters). */
struct ff_mark_worker_dead_args {
  uint32_t size;
  struct ff_str worker_instance_id, namespace_, reason;
};
struct ff_mark_worker_dead_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(mark_worker_dead, .summary = "Removes a worker from the registry", .class = "write",
             .scopes = "work", .required = "worker_instance_id",
             .outcomes = "not_registered marked", .route = "definition");

/* The live workers of a namespace in the order of their instance ids; of all namespaces in the order
 * (namespace, instance id) when it is absent (WR-9). after: the cursor of the page before. limit 0 =
 * empty page, at most 1,000. cursor is set when the page is full, and when it is not because so many
 * dead ones were passed over. Errors: invalid_input. */
struct ff_list_workers_args {
  uint32_t size;
  struct ff_str namespace_, after;
  uint32_t limit;
};
struct ff_list_workers_result {
  struct ff_memory *memory;
  struct ff_workers workers;
  struct ff_str cursor;
  struct ff_worker_details details; /* one for each worker, in the same order */
  struct ff_strs versions; /* for each worker, a hash of its task definitions; empty if it has none */
  /* Up to 20 from the last 24 hours, newest first. Only on the first page, and not for limited tokens. */
  struct ff_lost_workers lost;
};
FF_OPERATION(list_workers, .summary = "Lists the registered workers that are alive",
             .class = "read", .scopes = "read", .route = "home");

/* A lease whose time is over (WR-20); its worker may still be at work and does not know. */
struct ff_expired_lease {
  struct ff_id execution_id FF_ALWAYS, lease_id;
  uint64_t lease_epoch;
  struct ff_str worker_instance_id;
  int64_t expires_at_ms;
  uint32_t attempt_index;
};
struct ff_expired_leases {
  const struct ff_expired_lease *items;
  size_t count;
};
struct ff_lease_cursor {
  int64_t expires_at_ms;
  struct ff_id execution_id;
};
/* The leases, not revoked, that are over at as_of, marked as expired or not yet, ordered by expiry and
 * execution id (WR-20 … WR-24). Changes nothing. A time to come lists those that will be over unless
 * they are renewed. after_…: the cursor of the page before, both or none. cursor is set when the page
 * is full. Errors: invalid_input; resource_exhausted (as_of so far ahead that more than 100,000
 * executions would have to be looked at). */
struct ff_list_expired_leases_args {
  uint32_t size;
  int64_t as_of; /* 0 = now */
  int64_t after_expires_at_ms;
  struct ff_str after_execution_id;
  uint32_t limit;                   /* 0 = 1,000; at most 10,000 */
  uint32_t max_partitions_per_call; /* not looked at: no store needs it */
  struct ff_str namespace_;         /* absent = all */
};
struct ff_list_expired_leases_result {
  struct ff_memory *memory;
  struct ff_expired_leases entries;
  struct ff_lease_cursor cursor;
};
FF_OPERATION(list_expired_leases, .summary = "Lists expired leases", .class = "read",
             .scopes = "read", .credentials = "work", .route = "all");

#ifdef __cplusplus
}
#endif
#endif
