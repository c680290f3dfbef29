/*
 * Deleting a finished run with all of its records, for retention and for erasure.
 */
#ifndef OP_EXECUTION_PURGE_H
#define OP_EXECUTION_PURGE_H

#include "op/tx.h"

/* Deletes a page of the run's stream and requests, if they are too many for execution_delete. */
enum ff_rc execution_shorten(struct tx *, const struct execution *, bool *shortened) MUST_USE;
enum ff_rc execution_delete(struct tx *, const struct execution *) MUST_USE;

#endif
