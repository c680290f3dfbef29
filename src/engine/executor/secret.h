/*
 * The secret that signs waitpoint tokens. It is seeded while the engine opens, before any thread starts.
 */
#ifndef ENGINE_EXECUTOR_SECRET_H
#define ENGINE_EXECUTOR_SECRET_H

#include "engine/common/base.h"

/* Does nothing if the store has a secret (K-10, K-11). */
enum ff_rc secret_seed(struct engine *, struct ff_error *) MUST_USE;

#endif
