/*
 * Reads the runs that may be stuck from the heads of their indexes. The number of rows is bounded,
 * and doesn't grow with sleeping or finished runs.
 */
#ifndef OP_STUCK_SAMPLE_H
#define OP_STUCK_SAMPLE_H

#include "op/args/backlog.h"
#include "op/task/roster.h"
#include "op/tx/vec.h"

struct stuck_sample {
  struct tx *tx;
  struct roster workers;                 /* all live workers, including those without tasks */
  VEC(const struct execution *) runs;    /* distinct, and sorted by stuck_compare_routes */
  VEC(const struct execution *) running; /* also in `runs` */
  bool omits_backlog;                    /* the shared count has those runs */
  bool omits_held; /* some of the omitted runs are outside the backlog */
  bool omits_waiting, omits_running;
  enum ff_rc worst;
};

enum ff_rc stuck_sample_load(struct tx *tx, const struct shared_backlog *backlog,
                             struct stuck_sample *sample) MUST_USE;
/* Returns 0 if the runs have the same task, queue and required capabilities. */
int stuck_compare_routes(const struct execution *a, const struct execution *b);

#endif
