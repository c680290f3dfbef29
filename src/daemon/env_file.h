/*
 * The --env-file of ff-server: one NAME=VALUE per line, with values taken literally.
 */
#ifndef DAEMON_ENV_FILE_H
#define DAEMON_ENV_FILE_H

#include "base/base.h"

/* Sets the file's variables that are not set yet. Appends a line to `warnings` for each setting that
 * probably doesn't do what its author meant. Returns false, with a message in `problem`, if the file
 * is unreadable or malformed. Messages never contain values, which may be secrets. */
bool env_file_load(const char *path, struct buffer *warnings, char *problem, size_t size) MUST_USE;

#endif
