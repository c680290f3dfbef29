/*
 * The embedded engine behind the public API: one store, its executor, waits and scanners.
 *
 * Knows operations only through the table (op/op.h) and stores only through the vtable
 * (store/store.h).
 */
#ifndef ENGINE_ENGINE_H
#define ENGINE_ENGINE_H

#include "engine/common/handle.h"
#include "engine/executor/caller_threads.h"

/* Opens the store of the URL, migrates it, checks the deployment record, starts scanners. */
enum ff_rc engine_open(struct ff_str url, const struct engine_options *, struct engine **,
                       struct ff_error *) MUST_USE;

#endif
