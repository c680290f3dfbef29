/*
 * The --env-file of ff-server, which has the syntax of Docker Compose without variable references.
 */
#ifndef DAEMON_ENV_FILE_H
#define DAEMON_ENV_FILE_H

#include "base/base.h"

/* Parses one line in place. `*name` is NULL for a blank line or a comment. Returns NULL, or what is wrong with the
 * line. The message never contains the value, which may be a secret. */
const char *env_file_parse_line(struct arena *, char *line, char **name, char **value) MUST_USE;
/* Sets the file's variables that are not set yet. Returns false, with a message in `problem`, if the file is
 * unreadable or malformed. */
bool env_file_load(const char *path, char *problem, size_t size) MUST_USE;

#endif
