/*
 * The top layer of the library. It turns a URL into an engine or a client, and starts the servers that let other
 * processes reach an engine.
 */
#ifndef OPEN_OPEN_H
#define OPEN_OPEN_H

#include "api/api.h"

#include <limits.h>

/* Writes a warning to the log of these options. */
void open_warn(const struct ff_open_options *, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Makes `share` fail with store_busy in this process, instead of joining the file's owner. Call it before ff_open. */
void open_require_ownership(void);

/* Sets engine_options.is_standalone_server for this process. Call it before ff_open. */
void open_as_standalone_server(void);

#endif
