/*
 * The access file of a server, and the thread that reloads it.
 */
#ifndef SERVER_ACCESS_FILE_H
#define SERVER_ACCESS_FILE_H

#include "flowfabric/schedule.h"
#include "server/access/policy.h"
#include "server/server.h"

/* Returns NULL if the file is unreadable or invalid. `auth` has the unnamed tokens, and must outlive the file. */
struct access_file *access_file_open(const char *path, const struct auth *auth,
                                     struct ff_error *) MUST_USE;
/* Reloads the file whenever it changes. An invalid version is logged, and revokes the hashes that it lacks. */
enum ff_rc access_file_watch(struct access_file *, const struct log *, struct ff_error *) MUST_USE;
void access_file_close(struct access_file *);
/* Replaces the reference in *held with the current policy. Returns false, without locking, if it was current. */
bool access_file_update(struct access_file *, struct access_policy **held);
/* The check for `ff doctor`. It omits the reason for a failure, which can quote the file to any reader. */
struct ff_check access_file_check(const struct access_file *);

#endif
