/*
 * Until a store is raised to format 9, claims find the runs without a queue in the index execution_offered.
 */
#ifndef OP_TRAIT_OFFERED_INDEX_H
#define OP_TRAIT_OFFERED_INDEX_H

#include "op/claim/candidate_head.h"

/* That index has one range for a task, whatever the states of its runs. */
static const struct task_ranges offered_index_ranges = {INDEX_execution_offered, 1, {0}};

#endif
