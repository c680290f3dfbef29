/*
 * The pages for people, served by a process that has the store open itself.
 */
#ifndef OPEN_CONSOLE_H
#define OPEN_CONSOLE_H

#include "api/api.h"

struct console;

/* Serves pages and HTTP API to this machine, at a free port. NULL: a warning of the log says why not. */
struct console *console_start(struct ff_engine *, const struct ff_open_options *);
/* Asks the process that shares the file to serve its console. The URL is empty if that process cannot. */
struct console *console_of_owner(struct client *owner);
/* Ends what browsers wait for. The engine takes no call afterwards and must be closed. */
void console_stop(struct console *);
const char *console_url(const struct console *);

#endif
