/*
 * What a retry means for the key of a run (RN-18, RN-19).
 */
#ifndef OP_RETRY_RETRY_KEY_H
#define OP_RETRY_RETRY_KEY_H

#include "op/execution/execution.h"

/* Fails with duplicate_run if another unfinished run has the key. */
enum ff_rc retry_check_key(struct tx *, const struct execution *, struct ff_error *) MUST_USE;
/* Returns the key to the run, so that the next submission finds the run instead of starting another. */
enum ff_rc retry_take_key(struct tx *, const struct execution *, struct ff_error *) MUST_USE;

#endif
