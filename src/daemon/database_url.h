/*
 * Translates the database URLs that frameworks and hosting services hand out into those that the stores accept.
 * sdk/python/flowfabric/_embedded/database_urls.py does the same, and a test compares the two.
 */
#ifndef DAEMON_DATABASE_URL_H
#define DAEMON_DATABASE_URL_H

#include "base/base.h"

struct database_url {
  const char *scheme;   /* postgres, valkey or valkeys */
  struct ff_str secret; /* the whole URL, NUL-terminated */
  struct ff_str shown;  /* without credentials and parameters */
};

enum database_url_outcome { DATABASE_URL_OTHER, DATABASE_URL_INVALID, DATABASE_URL_OK };

/* An invalid URL sets only `scheme`. The strings are allocated in the arena. */
enum database_url_outcome database_url_parse(struct ff_str url, struct arena *,
                                             struct database_url *out) MUST_USE;
/* The same for a PostgreSQL connection string such as `host=db dbname=shop`. Returns false for anything else. */
bool connection_string_parse(const char *text, struct arena *, struct database_url *out) MUST_USE;

#endif
