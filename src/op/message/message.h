/*
 * What exposed values and requests share (flowfabric/message.h).
 *
 * Every commit that can end a caller's wait also writes the run, because other engines poll only
 * the run's version. Reads load the run before its other records: not every store has snapshots,
 * and a run that has finished must not appear without its last value or reply.
 */
#ifndef OP_MESSAGE_MESSAGE_H
#define OP_MESSAGE_MESSAGE_H

#include "op/step/open_steps.h"

enum ff_rc message_check_name(struct ff_str name, const char *field, struct ff_error *) MUST_USE;
enum ff_rc message_check_size(struct ff_bytes, const char *field, struct ff_error *) MUST_USE;
/* Checks the size and the syntax of a command's `value`. */
enum ff_rc message_check_json(struct ff_bytes, struct ff_error *) MUST_USE;

/* Makes the next invocation compare its writes with the stored ones, as a new attempt does. */
enum ff_rc exposed_values_reopen(struct tx *, const struct execution *) MUST_USE;
/* For a purge or a fresh retry. The caller resets value_count. */
enum ff_rc exposed_values_delete(struct tx *, const struct execution *) MUST_USE;

#endif
