/*
 * The duty that retires the workers whose processes have exited (composite/local_workers.h). It runs on the duties'
 * thread with no lock held, and has no state of its own.
 */
#ifndef ENGINE_BACKGROUND_WORKER_EXITS_H
#define ENGINE_BACKGROUND_WORKER_EXITS_H

#include "engine/common/base.h"

int64_t local_workers_left_ms(const struct engine *, int64_t now);
bool local_workers_check(struct engine *, int64_t now);

#endif
