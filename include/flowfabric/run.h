/*
 * Runs as the SDKs, /v1/runs and the command line show them, and submitting many runs at once.
 */
#ifndef FLOWFABRIC_RUN_H
#define FLOWFABRIC_RUN_H

#include "flowfabric/lifecycle.h"
#include "flowfabric/read.h"

#ifdef __cplusplus
extern "C" {
#endif

struct ff_run_ancestor {
  struct ff_id execution_id;
  struct ff_str task, key;
};
struct ff_run_ancestors {
  const struct ff_run_ancestor *items;
  size_t count;
};

/* Returns a run with its status and, on request, its input and result, all from one read.
 * If the task's option no_history discarded the result, result_encoding is `discarded` and there is no payload.
 * Outcomes: ok; none (there is no such run). */
struct ff_describe_run_args {
  uint32_t size;
  struct ff_str execution_id;
  bool with_input;  /* also return the input */
  bool with_result; /* also return the result, if the run has completed */
  bool with_ancestors;
};
struct ff_describe_run_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_execution execution FF_ALWAYS;
  struct ff_run_details details FF_ALWAYS;
  struct ff_bytes input_payload;
  struct ff_str payload_encoding;
  struct ff_bytes result_payload;
  struct ff_str result_encoding;
  struct ff_run_ancestors ancestors FF_OMIT_EMPTY; /* the nearest 16, ending with the parent */
  int64_t expires_at; /* the run times out unless it is first claimed before this time; 0 = never */
  struct ff_id event; /* the published event that last started or woke the run, or its parent */
  bool left_unread_signals FF_OMIT_EMPTY; /* of a finished run; why describes them */
  struct ff_run_warnings warnings FF_OMIT_EMPTY;
  bool paused FF_OMIT_EMPTY; /* by pause_run or place_hold, even if a worker still holds the run */
  struct ff_str dismiss_reason; /* as passed to dismiss_run */
  struct ff_strs derived_limits FF_OMIT_EMPTY; /* those of details.limits that limit_by took from the input */
  int64_t paused_at FF_OMIT_EMPTY; /* by pause_run */
};
FF_OPERATION(describe_run, .summary = "Returns a run with its status, input and result",
             .class = "read", .scopes = "read", .credentials = "work", .required = "execution_id",
             .outcomes = "ok", .empty_outcomes = "none", .route = "run");

/* Sends a signal as send_signal does, and returns the run as describe_run does, in one transaction. This saves round
 * trips to a distant database. It both writes and reads, so over /v1/ops it needs the scope admin.
 * Outcomes and errors: as for send_signal. */
struct ff_signal_run_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str name;
  struct ff_bytes payload;
  struct ff_str payload_encoding;
  struct ff_str sender;
  struct ff_str idempotency_key;
};
struct ff_signal_run_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_execution execution FF_ALWAYS;
  struct ff_run_details details FF_ALWAYS;
};
FF_OPERATION(signal_run, .summary = "Sends a named signal to a run, and returns the run",
             .class = "composite", .runs_in = "engine", .scopes = "admin", .credentials = "work",
             .required = "execution_id name", .outcomes = "duplicate accepted resumed",
             .route = "run", .audit = "always");

struct ff_submit_list {
  const struct ff_submit_args *items;
  size_t count;
};
/* The result of one submission. The other fields are set only if error.rc is FF_OK. */
struct ff_submit_slot {
  struct ff_error error;
  uint8_t outcome; /* created, duplicate */
  struct ff_id execution_id;
  uint8_t public_state;
  uint8_t status FF_ENUM(run_status);
};
struct ff_submit_slots {
  const struct ff_submit_slot *items;
  size_t count;
};
/* Submits up to 1,000 runs in one transaction, in order. Each item succeeds or fails on its own, as in submit.
 * Errors of the whole call: invalid_input (more than 1,000 items, or more than 8 MiB besides one larger input). */
struct ff_submit_many_args {
  uint32_t size;
  struct ff_submit_list items;
};
struct ff_submit_many_result {
  struct ff_memory *memory;
  struct ff_submit_slots slots;
};
FF_OPERATION(submit_many, .summary = "Submits up to 1,000 runs in one transaction",
             .class = "composite", .runs_in = "engine", .scopes = "submit", .route = "items",
             .audit = "submission");

#ifdef __cplusplus
}
#endif
#endif
