/*
 * The queues that carry Celery's remote commands and events. Their runs are not the application's work, so statistics,
 * metrics and alarms omit them, and so do lists and counts that don't name their queue or task.
 */
#ifndef OP_EXECUTION_INTERNAL_QUEUE_H
#define OP_EXECUTION_INTERNAL_QUEUE_H

#include "base/base.h"

static inline bool queue_is_internal(struct ff_str queue) {
  return text_equal_c(queue, "celery.control") || text_equal_c(queue, "celery.events");
}

#endif
