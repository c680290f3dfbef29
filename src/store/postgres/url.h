/*
 * The parsed URL of a PostgreSQL store.
 */
#ifndef STORE_POSTGRES_URL_H
#define STORE_POSTGRES_URL_H

#include "store/store.h"

#define POSTGRES_NAME_MAX 63 /* bytes of an identifier */

struct postgres_target {
  char **keywords, **values; /* heap, for PQconnectdbParams; NULL-terminated */
  char schema[POSTGRES_NAME_MAX + 1];
  char shown[256]; /* host:port/database, for messages; no secret in it */
  uint32_t writers;
  int64_t statement_timeout_ms, idle_timeout_ms;
  bool read_only;
  bool ordinary_rows; /* compact=0 */
  bool atomic_pages;  /* atomic_page_writes=1 */
  bool pooled;   /* pool_mode=transaction */
  char **listen; /* heap: the keywords and values of listen_url in turn, then NULL; NULL without one */
  enum { POSTGRES_ACCEPT_UNSET, POSTGRES_ACCEPT_STRICT, POSTGRES_ACCEPT_INVALID } sslaccept;
};
/* Extracts our own parameters from the URL and passes the rest to libpq. Doesn't connect. */
enum ff_rc postgres_target_parse(struct ff_str url, struct postgres_target *out,
                                 struct ff_error *e) MUST_USE;
void postgres_target_fini(struct postgres_target *t);

#endif
