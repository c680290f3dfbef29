/*
 * What the tables of the worker protocol's parser share. The macros describe the struct that `S` names.
 */
#ifndef WIRE_WORKER_TABLES_H
#define WIRE_WORKER_TABLES_H

#include "wire/worker.h"

#define NAMES_MAX 10000 /* tasks, queues, limits or tags; the engine's own limits may be lower */

#define AT(member) .offset = offsetof(S, member)
#define DESCRIBE(symbol, ...) \
  {#symbol, symbol##_fields, ARRAY_LEN(symbol##_fields), sizeof(S), __VA_ARGS__}
#define OBJECT(symbol, ...) \
  static const struct read_object symbol##_object = DESCRIBE(symbol, __VA_ARGS__)
#define RUNNING_FIELDS \
  {"name", READ_TEXT, AT(name), .required = true}, {"key", READ_TEXT, AT(key)}, \
  {"attempt", READ_U32, AT(attempt)}, {"took_ms", READ_U64, AT(took_ms)}, \
  {"started_after", READ_U64, AT(started_after)}

extern const struct read_object worker_command_object, worker_step_name_object;

/* The commands of a request, as worker_command_object reads them. */
struct command_bodies {
  const struct command_body *items;
  size_t count;
};
/* Returns the well-formed commands, and appends to `notes` as struct worker_request describes. */
struct command_list worker_commands_build(struct command_bodies, uint32_t protocol, struct arena *,
                                          struct buffer *notes);

#endif
