/*
 * The records that outlast a run and often name its customer: its key, limit keys and share.
 */
#ifndef OP_ERASE_NAMES_H
#define OP_ERASE_NAMES_H

#include "op/tx/tx.h"

/* Leaves the key alone if another run has taken it. */
enum ff_rc erased_run_free_key(struct tx *, const struct execution *) MUST_USE;
/* Leaves the limit keys and shares that an unfinished run needs or an operator has configured. */
enum ff_rc erased_run_forget_limits(struct tx *, const struct execution *) MUST_USE;

#endif
