/*
 * Decides whether a run is stuck, and why. test/e2e/monitoring/alarms.py has a case for every reason to wait.
 */
#ifndef OP_STUCK_CAUSE_H
#define OP_STUCK_CAUSE_H

#include "op/claim/candidates.h"
#include "op/stuck/sample.h"

struct stuck_cause {
  const char *name;
  int64_t after_ms; /* a shorter wait is normal */
  const char *problem, *remedy;
};

struct stuck_finding {
  const struct stuck_cause *cause; /* NULL if the wait is expected */
  struct ff_str needs;             /* completes the cause's `problem` */
  struct ff_str queue;
  int64_t since;
  uint8_t status;   /* enum ff_run_status; 0 if the cause didn't depend on it */
  bool is_of_route; /* the cause applies to all runs with this task, queue and capabilities */
};

struct stuck_classifier {
  const struct stuck_sample *sample;
  struct admission admission;
  /* Consecutive runs with the same route share one check of the workers. */
  const struct execution *route;
  const struct stuck_cause *route_cause;
};

enum ff_rc stuck_classify(struct stuck_classifier *c, const struct execution *x,
                          struct stuck_finding *out) MUST_USE;

#endif
