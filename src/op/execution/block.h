/*
 * The arguments and the precondition of the operations that block a run.
 */
#ifndef OP_EXECUTION_BLOCK_H
#define OP_EXECUTION_BLOCK_H

#include "op/execution/execution.h"

enum { BLOCK_DETAIL_MAX_BYTES = 1024 };

struct block_prep {
  struct exec_id id; /* first, for declare_prepared_execution */
  bool known;        /* whether a caller may block a run for this reason */
  enum ff_blocking_reason reason;
};

void block_parse_reason(struct ff_str text, struct block_prep *);
/* A block never overrides a delay, a dependency or another block (S-22). */
bool block_is_allowed(const struct execution *);
/* Returns a blocked run to its queue, unless its flow is cancelled. */
enum ff_rc block_release(struct tx *, const struct execution *, struct ff_error *) MUST_USE;

#endif
