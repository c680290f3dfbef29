/*
 * A SQLite file shared by its owner: processes that open it become clients of the one that has it.
 */
#ifndef OPEN_SHARE_H
#define OPEN_SHARE_H

#include "api/api.h"

struct share;

/* Serves the engine at <file>.sock. NULL when its store is no file, or there can be no socket: a
 * warning of the log says why, and the engine works alone. */
struct share *share_start(struct ff_engine *, const char *key, const struct ff_open_options *);
/* Ends what others are waiting for, answers them, removes the socket. The engine takes no call
 * afterwards and must be closed. */
void share_stop(struct share *);

/* After store_busy: asks the owner. An error stands for an owner that does not share. */
enum ff_rc share_join(const char *key, const struct ff_open_options *, struct client **,
                      struct ff_error *) MUST_USE;
/* An SDK's embedded server stops once no process holds a shared lock on FILE.users. Returns a descriptor that holds
 * that lock until it is closed, or -1 if no SDK has opened the file. */
int share_hold_server(const char *path);

#endif
