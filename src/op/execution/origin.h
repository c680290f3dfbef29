/*
 * Where a new run comes from, and its parsed options. The table in create/run_create.c
 * has the rules for each origin.
 */
#ifndef OP_EXECUTION_ORIGIN_H
#define OP_EXECUTION_ORIGIN_H

#include "op/execution/execution.h"

enum run_origin {
  ORIGIN_LOW_LEVEL, /* create_execution, a member of a flow graph, or submit without offer_by_kind */
  ORIGIN_SUBMIT,
  ORIGIN_SQL,
  ORIGIN_SCHEDULE,
  ORIGIN_LOW_LEVEL_CHILD, /* start_child without `inherit` */
  ORIGIN_CHILD,
  ORIGIN_EVENT,
  ORIGIN_FAILURE_HANDLER,
  ORIGIN_SUCCESSOR /* for the unread signals of a completed run */
};

/* A run that names no queue is stored in `default`, even if it belongs to its task's queue. */
enum queue_choice { QUEUE_NAMED, QUEUE_OF_REGISTERED_TASK, QUEUE_OF_TASK };

struct create_prep {
  struct exec_id id; /* submit: the partition only, the uuid is minted in run */
  struct ff_str lane;
  struct policy_facts policy;
  size_t policy_bytes;
  bool delay_lasts, deadline_lasts; /* submit: the value is a duration from now, not a date */
  bool key_by_kind;                 /* its idempotency key is scoped to its kind */
  bool allows_undefined;            /* its budgets and its quota needn't exist, as in the trait */
  enum run_origin origin;
  enum queue_choice queue;
  struct ff_str kind, definition, trace;
};

#endif
