/*
 * The URL parameter `pool`, which the engine applies to its reader sessions.
 */
#ifndef STORE_SQLITE_POOL_H
#define STORE_SQLITE_POOL_H

#include "store/store.h"

/* Returns UINT32_MAX if the URL has no `pool`, or if this is not a SQLite store. */
uint32_t store_sqlite_pool_size(const struct store *store);

#endif
