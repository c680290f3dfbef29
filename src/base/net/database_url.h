/*
 * Translates the database URLs that frameworks and hosting services hand out into those that the stores accept.
 */
#ifndef BASE_NET_DATABASE_URL_H
#define BASE_NET_DATABASE_URL_H

#include "base/net/store_url.h"

/* Both leave `out->url` NULL if the text has another form. */

/* Errors: config. */
enum ff_rc database_url_parse(struct ff_str url, struct arena *, struct store_url *out,
                              struct ff_error *) MUST_USE;
/* A PostgreSQL connection string such as `host=db dbname=shop`. */
void database_keywords_parse(const char *text, struct arena *, struct store_url *out);

#endif
