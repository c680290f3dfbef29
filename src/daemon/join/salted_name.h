/*
 * A file name for a database URL. The name appears in the server's command line, so it is salted against guessing the
 * password from it.
 */
#ifndef DAEMON_JOIN_SALTED_NAME_H
#define DAEMON_JOIN_SALTED_NAME_H

#include "base/base.h"

/* A path in the directory, whose file `salt` is created if necessary. NULL, with errno, on failure. */
const char *join_salted_name(struct arena *, const char *directory, struct ff_str identity);

#endif
