/*
 * The stream of a run: JSON events that a worker emits and that readers follow.
 *
 * A run has one stream across all its attempts, invocations and generations. It is separate from
 * the streams of attempts in stream.h, and it is stored until the run is deleted.
 */
#ifndef FLOWFABRIC_RUN_STREAM_H
#define FLOWFABRIC_RUN_STREAM_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

#define FF_EVENT_MAX_BYTES 65536
#define FF_EMIT_MAX_EVENTS 10000 /* in one call */
#define FF_RUN_STREAM_MAX_EVENTS 1000000
#define FF_RUN_STREAM_MAX_BYTES (64u << 20)

/* Appends events under a live lease, either all of them or none. `position` is the number of events
 * that the task function (without `name`) or this call of the step's function emitted before the
 * first of `values`. Events at positions that are already stored are dropped, so the call is safe to
 * repeat. Events of a step that has finished, or of an attempt that has failed, are dropped too. If
 * an earlier call of the step's function emitted events, a reset event is appended first. Errors:
 * invalid_input (a value is not JSON, or `position` leaves a gap), payload_too_large (one value),
 * retention_limit_exceeded (the stream is full), and those of renew. */
struct ff_emit_events_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_strs values; /* each is one JSON value */
  uint64_t position;
  struct ff_str name, key; /* the step; no name means outside a step */
  uint32_t attempt;        /* of the step, from 0 */
};
struct ff_emit_events_result {
  struct ff_memory *memory;
  uint32_t appended;          /* how many of `values` were new */
  struct ff_str cancel_asked; /* as in save_step */
};
FF_OPERATION(emit_events, .summary = "Appends events to the stream of a run", .class = "write",
             .scopes = "work", .required = "handle", .route = "run");

struct ff_stream_event {
  uint64_t id; /* consecutive, from 1 */
  struct ff_str step, key;
  struct ff_str value; /* JSON as it was emitted; absent in a reset event */
  /* Nonzero in a reset event: discard the events of this step and key from this ID on. */
  uint64_t discard_from;
};
struct ff_stream_events {
  const struct ff_stream_event *items;
  size_t count;
};
/* Returns the events whose ID is above `after`, in order. A page ends after `limit` events (default
 * 1,000, at most 10,000) or about 1 MiB. If there are none and the run is unfinished, it waits up to
 * max_wait_ms (at most 30,000). `ended` means that the run has finished and no events follow the
 * page. If `run_token` is present, it must be a valid token for this run. A failover can lose events,
 * whose IDs are then reused. To detect that, set `verify` and pass the digest of the event `after`.
 * Errors: invalid_input, invalid_token, token_expired, execution_not_found, stream_diverged. */
struct ff_read_run_stream_args {
  uint32_t size;
  struct ff_str execution_id;
  uint64_t after;
  uint32_t limit;
  uint64_t max_wait_ms;
  struct ff_str run_token FF_SECRET;
  bool verify;          /* require that the event `after` exists, and return `digests` */
  struct ff_str digest; /* if present, the event `after` must have this digest */
};
struct ff_read_run_stream_result {
  struct ff_memory *memory;
  struct ff_stream_events events;
  bool ended;
  uint8_t status FF_ENUM(run_status);
  struct ff_strs digests; /* with `verify`, one for each event */
  bool truncated;         /* with `ended`: events are missing, for example because the stream was full */
  /* The run's progress, if `run_token` was created with `with_progress`. */
  bool has_progress_percent;
  uint32_t progress_percent;
  struct ff_str progress_message;
  uint32_t child_count, finished_child_count; /* as in ff_run_details */
};
FF_OPERATION(read_run_stream, .summary = "Reads the stream of a run, waiting for new events",
             .class = "wait", .scopes = "read", .required = "execution_id", .route = "run");

/* Creates a token that grants read access to the stream and the status of one run. It is signed with
 * the current secret for waitpoint tokens, and is not stored. It stops working after ttl_ms (default
 * one hour, at most 30 days), or when the grace period of a rotated secret ends. Errors:
 * invalid_input, execution_not_found, hmac_secret_not_initialized, invalid_secret. */
struct ff_create_run_token_args {
  uint32_t size;
  struct ff_str execution_id;
  uint64_t ttl_ms;
  bool with_progress; /* the token can also read the run's progress */
};
struct ff_create_run_token_result {
  struct ff_memory *memory;
  struct ff_str run_token FF_SECRET;
  int64_t expires_at;
};
FF_OPERATION(create_run_token, .summary = "Creates a token that can read the stream of one run",
             .class = "write", .scopes = "read", .credentials = "caller",
             .required = "execution_id", .route = "run");

#ifdef __cplusplus
}
#endif
#endif
