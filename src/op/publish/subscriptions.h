/*
 * The events that start and cancel the runs of a task.
 *
 * A task stores its subscriptions as lines of the form `on<tab>NAME` and `cancel_on<tab>NAME`. An
 * event_subscription record holds the reverse mapping, so that publishing reads a single record.
 */
#ifndef OP_PUBLISH_SUBSCRIPTIONS_H
#define OP_PUBLISH_SUBSCRIPTIONS_H

#include "op/op.h"

enum ff_rc subscriptions_parse(const struct ff_task_options *options, struct arena *arena,
                               struct ff_str *lines, struct ff_error *e) MUST_USE;
/* Replaces the task's subscriptions. */
enum ff_rc subscriptions_follow(struct tx *tx, struct registered_task *task,
                                struct ff_str wanted) MUST_USE;

#endif
