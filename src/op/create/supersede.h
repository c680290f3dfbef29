/*
 * What a new run means for the previous run of its key.
 */
#ifndef OP_CREATE_SUPERSEDE_H
#define OP_CREATE_SUPERSEDE_H

#include "op/create/idempotency.h"

/* `previous` is the key's entry from before the creation of `next`. A key alone doesn't supersede a run, because it can
 * be a lock around different work. */
enum ff_rc supersede_previous(struct tx *, const struct key_entry *previous,
                              const struct execution *next) MUST_USE;

#endif
