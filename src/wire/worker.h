/*
 * The JSON of the worker protocol (doc/reference/worker-protocol.md): requests as arguments of
 * engine operations, and their results as responses. server/worker.c makes the calls.
 */
#ifndef WIRE_WORKER_H
#define WIRE_WORKER_H

#include "op/args/worker.h"
#include "wire/json_reader.h"

#define WORKER_PROTOCOL_VERSION 2
#define LEASE_LOST_MESSAGE "the worker no longer holds the run"

enum worker_route {
  WORKER_REGISTER,
  WORKER_CLAIM,
  WORKER_STEPS,
  WORKER_COMMANDS,
  WORKER_EVENTS,
  WORKER_HEARTBEAT,
  WORKER_LEAVE,
  WORKER_ROUTES
};

struct worker_route_info {
  const char *name, *about;
  const struct read_object *body;
};
extern const struct worker_route_info worker_routes[WORKER_ROUTES];

struct worker_request {
  union {
    struct worker_register_args worker_register;
    struct worker_commands_args worker_commands; /* has only the well-formed commands */
    struct worker_steps_args worker_steps;
    struct worker_events_args worker_events;
    struct ff_renew_worker_args renew_worker;
    struct ff_retire_worker_args retire_worker;
  } args;
  /* What the response needs from the request, because the call outlives the request's memory:
   * - commands: a byte for each command, which is its type, or 0 followed by the JSON of its error
   *   and a NUL
   * - events and heartbeat: the leases, one after the other */
  struct buffer *notes;
  bool claims;
};

/* The arguments point into the arena and the body. `out->notes` must be an empty buffer. */
enum read_outcome worker_request_read(enum worker_route, struct ff_str body, struct arena *,
                                      struct worker_request *out, struct ff_error *) MUST_USE;

/* Appends the response for the result of the route's operation. */
void worker_response_write(enum worker_route, const void *result, struct ff_str notes, bool claims,
                           struct buffer *out);
/* Appends the result of a command that failed. */
void worker_command_error_write(const struct ff_error *, bool lease_lost, struct buffer *out);
/* Whether the worker should send the same command or request again. */
bool worker_error_is_retryable(const struct ff_error *);
/* Replaces the engine's name for the field at fault with the protocol's. */
void worker_error_rename(struct ff_error *);

#endif
