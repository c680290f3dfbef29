/*
 * Submitting a run, including unique runs, debounce and signal with start. lifecycle.h includes this header.
 */
#ifndef FLOWFABRIC_SUBMIT_H
#define FLOWFABRIC_SUBMIT_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/* create_execution with an id minted for the lane, or for a flow (U-10). The execution id is in the
 * result. Same outcomes and errors; with join also flow_not_found, flow_already_terminal; with on_conflict
 * reject also duplicate_run, whose context has run_id. */
struct ff_submit_args {
  uint32_t size;
  struct ff_str namespace_, lane_id, execution_kind;
  struct ff_bytes input_payload;
  struct ff_str payload_encoding;
  int32_t priority;
  struct ff_str creator_identity, idempotency_key;
  struct ff_pairs tags;
  struct ff_str policy FF_POLICY;
  int64_t delay_until, deadline_at;
  struct ff_str flow_id; /* the id is made for this flow, so that it can be added to it; absent = for the lane */
  bool join; /* it is a member of that flow from the beginning: no worker has it before */
  /* Lengths from now, instead of delay_until and deadline_at; those are dates, and follow a clock that is set. */
  uint64_t delay_ms, deadline_ms;
  bool key_by_kind;   /* idempotency_key names one of its kind, whatever its lane; not for members of flows */
  bool offer_by_kind; /* without a lane_id it waits in "default", and for those who claim its kind as well */
  struct ff_strs limits; /* at most 4 names, instead of those of the policy (limit.h) */
  struct ff_str share;   /* whose turn it takes in its lane; absent = that of the policy */
  struct ff_strs extra_limits; /* in addition to its own limits or its task's, at most 4 in all */
  struct ff_str definition;    /* the hash of the task definition that the submitter has (task.h) */
  struct ff_str trace;         /* the submitter's W3C traceparent, at most 256 bytes */
  /* Makes the call safe to repeat, with or without a key: the same id returns the same run as a duplicate. Up to 128
   * bytes. A version 7 UUID is the cheapest, because it becomes the id of the new run. */
  struct ff_str request_id;
  bool with_status; /* also return `status`, and the public_state of a duplicate */
  /* The remaining options need an idempotency_key, and imply key_by_kind. */
  uint8_t on_conflict;  /* enum ff_on_conflict: what to do if another run holds the key */
  uint8_t unique_until; /* enum ff_unique_until: when a run releases the key; none = by its policy */
  uint64_t unique_ms;   /* how long after its submission a run releases the key; implies `elapsed` */
  /* Delays the run. Until it starts, each submission replaces its input and options and restarts the delay, up to
   * debounce_max_ms (0 = no limit) after the first. */
  uint64_t debounce_ms, debounce_max_ms;
  /* Sends this signal to the unfinished run that has the key, or else to a new run, in the same commit. */
  struct ff_str signal_name;
  struct ff_bytes signal_payload;
  struct ff_str signal_encoding, signal_sender;
};
struct ff_submit_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  uint8_t public_state;
  uint8_t status FF_ENUM(run_status); /* none without with_status, or if the run was deleted */
};
FF_OPERATION(submit, .summary = "Creates a run and generates its ID", .class = "composite",
             .scopes = "submit", .outcomes = "created duplicate");

#ifdef __cplusplus
}
#endif
#endif
