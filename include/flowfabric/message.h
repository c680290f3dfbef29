/*
 * Reading the values that a run exposes, and sending it requests that it replies to.
 *
 * A task does its part with the commands expose, take_request and reply (invocation.h). Values and
 * replies are stored until the run is deleted, and reading them needs no worker.
 */
#ifndef FLOWFABRIC_MESSAGE_H
#define FLOWFABRIC_MESSAGE_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

#define FF_MESSAGE_MAX_BYTES 65536 /* an exposed value, a request or a reply */
#define FF_EXPOSED_VALUES_MAX 100  /* names per run */
#define FF_RECEIVE_NAMES_MAX 32    /* signals and requests that one wait accepts */
#define FF_OPEN_REQUESTS_MAX 10000 /* requests per run that have no reply yet */

struct ff_exposed_value {
  struct ff_str name;
  struct ff_str value; /* JSON, as it was exposed */
  struct ff_str value_encoding;
  int64_t updated_at;
};
struct ff_exposed_values {
  const struct ff_exposed_value *items;
  size_t count;
};
/* Returns the value called `name`, or without `name` all values in the order of their names. If
 * there is none and the run is unfinished, it waits up to max_wait_ms (at most one hour).
 * Errors: invalid_input, execution_not_found. */
struct ff_read_values_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str name; /* 1 to 128 bytes */
  uint64_t max_wait_ms;
};
struct ff_read_values_result {
  struct ff_memory *memory;
  struct ff_exposed_values values;
  bool finished; /* the run has finished */
};
FF_OPERATION(read_values, .summary = "Reads the values that a run exposes", .class = "wait",
             .scopes = "read", .required = "execution_id", .route = "run");

/*
 * Sends a request, which is stored until the run takes it. Its name and key identify it within the
 * run. Pass them to read_reply.
 *
 * Outcomes: resumed (a step was waiting for it); accepted; duplicate (the run already has this
 * request); already_terminal (the run has finished, and nothing was stored).
 *
 * Errors: invalid_input, execution_not_found, signal_limit_exceeded.
 */
struct ff_send_request_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str name;            /* 1 to 128 bytes */
  struct ff_str idempotency_key; /* up to 256 bytes; generated if it is absent */
  struct ff_bytes payload;       /* up to 64 KiB */
  struct ff_str payload_encoding;
  struct ff_str sender; /* shown with the step that takes the request */
};
struct ff_send_request_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str idempotency_key;
};
FF_OPERATION(send_request, .summary = "Sends a request to a run, which can reply to it",
             .class = "write", .scopes = "submit", .required = "execution_id name",
             .outcomes = "duplicate accepted resumed already_terminal", .route = "run",
             .audit = "always");

/*
 * Returns the reply to a request, and waits up to max_wait_ms (at most one hour) for it.
 *
 * Outcomes: ok; rejected; closed (the run has finished or restarted without replying); timed_out
 * (the request is still open); not_found (the unfinished run has no such request).
 *
 * Errors: invalid_input, execution_not_found.
 */
struct ff_read_reply_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str name;
  struct ff_str idempotency_key;
  uint64_t max_wait_ms;
};
struct ff_read_reply_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str value; /* JSON; absent if the reply has no value */
  struct ff_str value_encoding;
  struct ff_str reason; /* with rejected and closed */
  /* With closed: the run that took over an unread request with start. Repeat the call for that run. */
  struct ff_str moved_to;
};
FF_OPERATION(read_reply, .summary = "Waits for the reply to a request", .class = "wait",
             .scopes = "read", .required = "execution_id name idempotency_key",
             .outcomes = "ok rejected closed timed_out not_found", .route = "run");

#ifdef __cplusplus
}
#endif
#endif
