/*
 * Deleting a run with all of its records, for retention, erasure and discard_run.
 */
#ifndef OP_ERASE_PURGE_H
#define OP_ERASE_PURGE_H

#include "op/tx/tx.h"

/* With `is_paged`, a run whose rows don't fit in one commit is hidden, and needs further calls. */
enum ff_rc execution_delete(struct tx *, const struct execution *, bool is_paged) MUST_USE;

#endif
