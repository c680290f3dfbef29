/*
 * Counts the runs that are ahead of a ready run in its queue (WY-3).
 */
#ifndef OP_QUERY_RUNS_AHEAD_H
#define OP_QUERY_RUNS_AHEAD_H

#include "op/tx/tx.h"

/* Examines up to 1,000 runs of each lane, and counts those that the caller may see. Only for reads. */
enum ff_rc count_runs_ahead(struct tx *, const struct execution *, uint32_t *count,
                            bool *has_more) MUST_USE;

#endif
