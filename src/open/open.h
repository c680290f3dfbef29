/*
 * The top layer of the library. It turns a URL into an engine or a client, and starts the servers that let other
 * processes reach an engine.
 */
#ifndef OPEN_OPEN_H
#define OPEN_OPEN_H

#include "api/api.h"

#include <limits.h>

/* Writes the URL of the default SQLite file, and creates its directory if necessary. */
enum ff_rc open_default_url(char *url, size_t size, struct ff_error *error) MUST_USE;

/* Sets engine_options.is_standalone_server for this process. Call it before ff_open. */
void open_as_standalone_server(void);

#endif
