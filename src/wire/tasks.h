/*
 * Registered tasks as /v1/tasks and ff mcp return them. Each function appends a whole JSON object.
 */
#ifndef WIRE_TASKS_H
#define WIRE_TASKS_H

#include "base/base.h"
#include "flowfabric/task.h"

void task_write(struct buffer *, const struct ff_list_tasks_result *, size_t index);
void task_write_list(struct buffer *, const struct ff_list_tasks_result *);

#endif
