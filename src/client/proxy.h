/*
 * Which proxy the environment asks for: HTTPS_PROXY and NO_PROXY. Opens no connection.
 */
#ifndef CLIENT_PROXY_H
#define CLIENT_PROXY_H

#include "base/base.h"

struct proxy {
  char host[256], port[8];  /* host "": connect directly */
  char authorization[1100]; /* a whole header line with a secret, or "" */
};

/* The proxy for an https server. A value that is not http://[USER:PASSWORD@]HOST[:PORT] is meant for other
 * programs and selects no proxy. */
void proxy_from_environment(const char *host, const char *port, struct proxy *);

#endif
