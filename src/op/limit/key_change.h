/*
 * A run that continues as new with another key of a limit needs an open slot of that key. A limit that a deploy has
 * added doesn't stop a run that is already open.
 */
#ifndef OP_LIMIT_KEY_CHANGE_H
#define OP_LIMIT_KEY_CHANGE_H

#include "op/tx/tx.h"

/* If the new key is full, marks the run so that it is admitted like a new run. */
enum ff_rc key_change_readmit(struct tx *, const struct execution *before,
                              struct execution *after) MUST_USE;
bool key_change_needs_slot(const struct execution *);

#endif
