/*
 * What a transaction reports to the statistics of a task (op/stats/stats.h).
 */
#ifndef OP_TX_SAMPLE_H
#define OP_TX_SAMPLE_H

#include "op/tx/tx.h"

enum stats_event {
  STATS_STARTED,
  STATS_COMPLETED,
  STATS_FAILED,
  STATS_TIMED_OUT,
  STATS_CANCELLED,
  STATS_RETRIED
};
struct stats_sample {
  struct ff_str task;
  enum stats_event event;
  int64_t clock;
  int64_t ms; /* the queue delay of a start or the duration of an end; -1 = none */
};

#endif
