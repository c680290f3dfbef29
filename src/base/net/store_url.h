/*
 * The one parser for the string that names a store or a server. `ff`, `ff-server`, ff_open and, through
 * `ff-server --join`, the SDKs all use it. A store checks its own parameters when it is opened.
 */
#ifndef BASE_NET_STORE_URL_H
#define BASE_NET_STORE_URL_H

#include "base/base.h"
#include "flowfabric/error.h"

enum store_url_kind {
  STORE_URL_VALKEY,
  STORE_URL_POSTGRES,
  STORE_URL_SQLITE,
  STORE_URL_MEMORY,
  STORE_URL_SERVER
};

struct store_url {
  enum store_url_kind kind;
  const char *url;   /* in the form that the store accepts; parsing it again changes nothing */
  const char *name;  /* without credentials and parameters; NULL for a server */
  const char *path;  /* of a SQLite file, decoded; "" for the default file, and otherwise NULL */
  const char *query; /* a SQLite URL's parameters with their `?`, or "" */
};

/* The strings are allocated in the arena. Errors: config, with a message that has no password. */
enum ff_rc store_url_parse(const char *text, struct arena *, struct store_url *out,
                           struct ff_error *) MUST_USE;
/* The URL of the SQLite file at `path`. `query` is as in struct store_url. */
const char *store_url_of_file(struct arena *, const char *path, const char *query);

#endif
