/*
 * The web console, served by a process that has the store open itself.
 */
#ifndef OPEN_CONSOLE_H
#define OPEN_CONSOLE_H

#include "api/api.h"

struct console;

/* Serves the console and the HTTP API on a free local port. On failure, logs a warning and returns NULL. */
struct console *console_start(struct ff_engine *, const struct ff_open_options *);
/* Asks the process that shares the file to serve its console. The URL is empty if that process cannot. */
struct console *console_of_owner(struct client *owner);
/* Ends pending browser requests. The engine accepts no calls afterwards and must be closed. */
void console_stop(struct console *);
const char *console_url(const struct console *);

#endif
