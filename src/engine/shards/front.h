/*
 * Opens the front of a sharded store, which callers use like any other engine (common/handle.h).
 *
 * The front has no executor, and borrows home's store for its traits. Closing it stops the threads of all members
 * before it frees any of them. shards.h gives the lock order.
 */
#ifndef ENGINE_SHARDS_FRONT_H
#define ENGINE_SHARDS_FRONT_H

#include "engine/common/base.h"

/* Opens the shards and starts all members. Owns `home` from now on, even after an error. */
enum ff_rc shards_open(struct engine *home, struct ff_str url, struct engine **front,
                       struct ff_error *error) MUST_USE;

#endif
