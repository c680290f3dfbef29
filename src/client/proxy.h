/*
 * Which proxy the environment asks for: HTTPS_PROXY and NO_PROXY. Opens no connection.
 */
#ifndef CLIENT_PROXY_H
#define CLIENT_PROXY_H

#include "base/error.h"

struct proxy {
  char host[256], port[8];  /* host "": connect directly */
  char authorization[1100]; /* a whole header line with a secret, or "" */
};

/* The proxy for an https server. Errors: config, unless it has the form [http://][USER:PASSWORD@]HOST[:PORT]. */
enum ff_rc proxy_from_environment(const char *host, const char *port, struct proxy *,
                                  struct ff_error *) MUST_USE;

#endif
