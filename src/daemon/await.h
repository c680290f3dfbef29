/*
 * Opening the store of a server that may have been started before it.
 */
#ifndef DAEMON_AWAIT_H
#define DAEMON_AWAIT_H

#include "daemon/config.h"

/* ff_open for ff-server. A PostgreSQL or Valkey that does not answer yet, whose name is not known yet or
 * that is too old (it may be about to be upgraded) is tried again for a minute (B-4), which the log and
 * the service manager are told; all else fails at once.
 *
 * The caller has blocked SIGINT and SIGTERM. Until this returns either ends the process, with code 0. */
enum ff_rc await_store(const struct config *, const struct ff_open_options *, struct ff_engine **,
                       struct ff_error *) MUST_USE;

#endif
