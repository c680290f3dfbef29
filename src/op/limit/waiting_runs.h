/*
 * Finds out whether a run waits below a limit in the admission tree. No index has that, so the search is bounded.
 */
#ifndef OP_LIMIT_WAITING_RUNS_H
#define OP_LIMIT_WAITING_RUNS_H

#include "op/tx/tx.h"

/* If the tree is too large to search, only a limit without a key counts as awaited, because keys can be many. */
enum ff_rc limit_has_waiting_run(struct tx *, struct ff_str name, bool *has) MUST_USE;

#endif
