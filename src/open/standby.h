/*
 * Takes over a shared SQLite file when its owner exits. The program's calls keep going to the file's socket, which this
 * process then serves itself.
 */
#ifndef OPEN_STANDBY_H
#define OPEN_STANDBY_H

#include "api/api.h"

struct standby;

/* Opens the file as its owner, and fails if another process has it. */
typedef enum ff_rc standby_open_fn(const char *url, const struct ff_open_options *,
                                   struct ff_engine **, struct ff_error *);

/* Takes `users`, the result of share_hold_server. Errors: resource_exhausted. */
enum ff_rc standby_start(const char *url, const char *path, int users,
                         const struct ff_open_options *, standby_open_fn *, struct standby **,
                         struct ff_error *) MUST_USE;
/* Closes the engine if it has taken over. Does nothing for NULL. */
void standby_stop(struct standby *);

#endif
