/*
 * Combines the options of a debounced submission with those of its run (RN-15).
 *
 * The options are the queue, priority, tags, limits, share, deadline and the rest of the policy. The
 * run keeps each one that the submission omits. An expiry is not kept, because it would discard an
 * input that was submitted without one.
 */
#ifndef OP_CREATE_DEBOUNCE_OPTIONS_H
#define OP_CREATE_DEBOUNCE_OPTIONS_H

#include "op/create/create.h"
#include "op/execution/policy_fields.h"
#include "op/task/inherit.h"

/* Adds the options that the run keeps to `args` and `prep`. */
enum ff_rc debounce_keep_options(struct tx *tx, const struct execution *run,
                                 struct ff_create_execution_args *args, struct create_prep *prep,
                                 bool *keeps_limits, struct ff_error *e) MUST_USE;

#endif
