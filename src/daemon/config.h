/*
 * The configuration of ff-server: environment variables, nothing else. Those of
 * OpenTelemetry keep their names.
 */
#ifndef DAEMON_CONFIG_H
#define DAEMON_CONFIG_H

#include "daemon/export.h"
#include "open/selection.h"
#include "server/server.h"

struct config {
  struct selection selection; /* of the store */
  const char *backend;
  char listen[300]; /* as given */
  bool local_only;  /* `none`: through the socket beside the file alone */
  const char *socket; /* the path in `unix:PATH`, or NULL */
  bool is_embedded;   /* started with --users */
  bool fails_fast;    /* does not wait for the store, because the SDK that started it retries */
  struct server_options server; /* its tls belongs to the configuration */
  struct auth auth;
  struct log log;
  struct ff_strs origins;
  struct export_options traces; /* who gets them from here owns the collector */
  struct buffer no_origins; /* what was listed among them and is none */
  int64_t grace_ms;
  struct buffer problems; /* one line each */
  struct buffer warnings; /* likewise, of values that are ignored */
  struct arena arena;
};
/* Reads everything, does no I/O but looking up the name to listen on and reading the certificate. False:
 * `problems` lists all that is wrong. */
bool config_read(struct config *, bool is_embedded) MUST_USE;
/* The certificate of FF_TLS_CERT and FF_TLS_KEY as it is now; NULL: lines in `problems`. */
struct tls_context *config_certificate(struct buffer *problems) MUST_USE;
void config_fini(struct config *);
/* Logs `warnings`. */
void config_warn_of_values(const struct config *);
/* Warns of what is ignored: FF_ variables nobody knows, origins that are none. */
void config_warn(const struct config *, char **environment);

#endif
