/*
 * Submitting a run, including unique runs, debounce and signal with start. lifecycle.h includes this header.
 */
#ifndef FLOWFABRIC_SUBMIT_H
#define FLOWFABRIC_SUBMIT_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * In a submission with a signal, a request_id that starts with this prefix carries the signal's key of 1 to 256 bytes.
 * For 7 days, a submission with the same task, idempotency_key and signal key changes nothing and returns the run that
 * received the first signal, even if that run has finished.
 */
#define FF_SIGNAL_KEY_PREFIX "signal_key:"

/*
 * With this prefix instead, the signal fields describe a request (message.h), and the request_id carries the request's
 * key. The same rules apply. Pass the returned run, the name and the key to read_reply.
 */
#define FF_REQUEST_KEY_PREFIX "flowfabric.request_key:"

/*
 * Works like create_execution, but generates and returns a run ID in the partition of the queue or flow (U-10).
 *
 * Outcomes and errors: the same as create_execution. With `join`, the call can also fail with flow_not_found or
 * flow_already_terminal. If on_conflict is `reject`, it can fail with duplicate_run, whose context includes run_id.
 * It also fails with duplicate_run if a cancelled run with a different input holds the key.
 */
struct ff_submit_args {
  uint32_t size;
  struct ff_str namespace_, lane_id, execution_kind;
  struct ff_bytes input_payload;
  struct ff_str payload_encoding;
  int32_t priority;
  struct ff_str creator_identity, idempotency_key; /* the key belongs to the task, or to the flow of a member */
  struct ff_pairs tags;
  struct ff_str policy FF_POLICY;
  int64_t delay_until, deadline_at;
  struct ff_str flow_id; /* generate an ID that can join this flow; absent = use the queue's partition */
  bool join; /* add the run to that flow before any worker can claim the run */
  /* Durations from now. They are alternatives to delay_until and deadline_at, which are points in time and are
   * affected by clock changes. */
  uint64_t delay_ms, deadline_ms;
  bool key_by_kind;   /* has no effect */
  bool offer_by_kind; /* without a lane_id, queue the run in "default" and also let workers claim it by task */
  struct ff_strs limits; /* at most 4 names, which replace the policy's limits (limit.h) */
  struct ff_str share;   /* the run's share for fair scheduling; absent = the policy's share */
  struct ff_strs extra_limits; /* added to the run's or task's limits; at most 4 in total */
  struct ff_str definition;    /* the hash of the task definition that the submitter has (task.h) */
  struct ff_str trace;         /* the submitter's W3C traceparent, at most 256 bytes */
  /* Makes the call idempotent, with or without a key. Repeating a request ID returns the same run as a duplicate. Up
   * to 128 bytes. A version 7 UUID is the most efficient, because it becomes the ID of the new run. */
  struct ff_str request_id;
  bool with_status; /* also return `status`, and the public_state of a duplicate */
  /* The remaining options need an idempotency_key. */
  uint8_t on_conflict;  /* enum ff_on_conflict: what to do if another run holds the key */
  uint8_t unique_until; /* enum ff_unique_until: when a run releases the key; none = use the run's policy */
  uint64_t unique_ms;   /* how long after its submission a run releases the key; implies `elapsed` */
  /* Delays the run. Until it starts, each submission replaces its input and restarts the delay, up to
   * debounce_max_ms (0 = no limit) after the first. It also replaces the options that it sets. A priority of 0
   * counts as not set, so pass -1 to reset the priority. */
  uint64_t debounce_ms, debounce_max_ms;
  /* Sends this signal to the unfinished or failed run that has the key, or else to a new run, in the same commit. */
  struct ff_str signal_name;
  struct ff_bytes signal_payload;
  struct ff_str signal_encoding, signal_sender;
};
struct ff_submit_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  uint8_t public_state;
  uint8_t status FF_ENUM(run_status); /* `none` if with_status is not set or the run was deleted */
};
FF_OPERATION(submit, .summary = "Creates a run and generates its ID", .class = "composite",
             .scopes = "submit", .outcomes = "created duplicate", .route = "custom",
             .audit = "submission");

#ifdef __cplusplus
}
#endif
#endif
