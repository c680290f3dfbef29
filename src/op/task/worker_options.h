/*
 * The options of a task that the engine doesn't interpret (RECORD_TASK_WORKER_OPTIONS). They are stored with the
 * task's definition and count towards its hash. Every claimed run has those of its task's current definition.
 *
 * A list of options has the name and the JSON value of each option that is not empty, false or 0.
 */
#ifndef OP_TASK_WORKER_OPTIONS_H
#define OP_TASK_WORKER_OPTIONS_H

#include "op/op.h"

enum ff_rc worker_options_check(const struct task_definition *, struct ff_error *) MUST_USE;
struct ff_pairs worker_options_of(const struct task_definition *, struct arena *);
/* Leaves *out unchanged if no worker has registered the task. */
enum ff_rc worker_options_view(struct tx *, struct ff_str task, struct ff_pairs *out) MUST_USE;

#endif
