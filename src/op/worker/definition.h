/*
 * Turns a declared task into its record, and the record into what list_tasks shows.
 */
#ifndef OP_WORKER_DEFINITION_H
#define OP_WORKER_DEFINITION_H

#include "op/op.h"

enum { TASK_SCHEDULES_MAX = 16 };

enum ff_rc definition_check_name(struct ff_str name, const char *field, struct ff_error *) MUST_USE;
/* Checks everything but the cron expressions, which the engine has checked. Errors name a field of the definition. */
enum ff_rc definition_parse(const struct declared_task *, struct arena *,
                            struct task_definition *out, struct ff_error *) MUST_USE;
enum ff_rc definition_check_cancellation(struct ff_str rule, struct ff_error *) MUST_USE;
struct ff_task_definition definition_view(const struct task_definition *, struct arena *);
/* Turns the field `backoff` of an error into `tasks[2].backoff`. A policy error becomes invalid_input. */
enum ff_rc definition_error_at(struct ff_error *, const char *list, size_t index);

#endif
