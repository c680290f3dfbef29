/*
 * The modules of an engine (common/module.h). The pointers are constant while the engine has threads.
 *
 * For each NAME, one source file defines `struct NAME` and `const struct module NAME_module`, and reaches its state
 * as modules_of(e)->NAME. No other file can see that state.
 */
#ifndef ENGINE_EXECUTOR_MODULES_H
#define ENGINE_EXECUTOR_MODULES_H

#include "engine/common/module.h"

#define ENGINE_MODULES(X) \
  X(lanes) \
  X(prefetch) \
  X(warm_up) \
  X(settings) \
  X(pending_stats) \
  X(local_workers) \
  X(own_cancels) \
  X(erasure_calls) \
  X(due_scan) \
  X(unblock_scan) \
  X(budget_scan) \
  X(flow_audit) \
  X(event_scan) \
  X(retention_scan) \
  X(claim_poll) \
  X(date_walk) \
  X(timekeeping) \
  X(tidying) \
  X(format_raise) \
  X(sample) \
  X(queue_sample) \
  X(run_gauges) \
  X(shared_count) \
  X(totals_sample) \
  X(stuck_gauge)

struct modules {
#define X(name) struct name *name;
  ENGINE_MODULES(X)
#undef X
  struct search *search; /* created by search_configure, because it needs the open store */
};

#endif
