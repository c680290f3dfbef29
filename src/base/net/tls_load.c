/*
 * The way to base/net/tls.c: linked with the program, else a module.
 */
#include "base/module.h"
#include "base/net/tls.h"

#include <stdatomic.h>

static _Atomic(const struct tls_api *) api;

void tls_linked(const struct tls_api *table) { api = table; }

enum ff_rc tls_load(struct ff_error *e) {
  static const struct module_name name = {"tls", "TLS", "OpenSSL (Debian: libssl3)",
                                          "ff_tls_module"};
  const void *table;
  if (api) return FF_OK;
  TRY(module_load(&name, tls_fingerprint(), &table, e));
  api = table;
  return FF_OK;
}

struct tls_context *tls_server_context(const char *certificate, const char *key,
                                       struct buffer *problems) {
  return api->server_context(certificate, key, problems);
}
struct tls_context *tls_client_context(const struct tls_trust *t, struct buffer *problems) {
  return api->client_context(t, problems);
}
void tls_context_free(struct tls_context *c) {
  if (c) api->context_free(c);
}
struct tls *tls_accept(struct tls_context *c, int fd) { return api->accept(c, fd); }
struct tls *tls_connect(struct tls_context *c, int fd, const char *host) {
  return api->connect(c, fd, host);
}
void tls_connection_free(struct tls *t) {
  if (t) api->free(t);
}
long tls_handshake(struct tls *t) { return api->handshake(t); }
long tls_read(struct tls *t, void *ptr, size_t size) { return api->read(t, ptr, size); }
long tls_write(struct tls *t, const void *ptr, size_t len) { return api->write(t, ptr, len); }
long tls_end(struct tls *t) { return api->end(t); }
const char *tls_problem(const struct tls *t, const char **word) { return api->problem(t, word); }
