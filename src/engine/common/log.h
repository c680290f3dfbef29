/*
 * Logs the engine's messages.
 *
 * Any thread may call these functions. They run the program's log callback, so don't hold the engine's lock.
 */
#ifndef ENGINE_COMMON_LOG_H
#define ENGINE_COMMON_LOG_H

#include "engine/common/interval.h"

void engine_log(const struct engine *, enum ff_log_level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* A background thread logs an outage only once in each round. */
void scan_log_failure(const struct engine *, enum scanner_id, const struct ff_error *);

#endif
