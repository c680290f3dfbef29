/*
 * The thin wrapper of libssl: see tls.h.
 *
 * Sockets are read and written by functions of ours: OpenSSL's own would raise SIGPIPE.
 */
#include "base/net/tls.h"

#include "base/os/socket.h"
#include "base/net/system_roots.h"
#ifdef _WIN32
#include "base/os/windows/roots.h"
#endif

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

struct tls_context {
  SSL_CTX *ssl;
};
struct tls {
  SSL *ssl;
  int fd;
  bool ended, broken;
  bool deaf; /* the other side takes nothing more; what it has said can still be read */
  const char *word;
  char problem[160];
};

/* ---- the end of the program ---- */

/* OpenSSL would clean up behind main, before the destructors of global objects and beside threads still at
 * work. It is told not to, which counts when nobody has used it before; else what is left to do here after
 * it has is nothing. */
static _Atomic bool library_gone;
static pthread_once_t library_once = PTHREAD_ONCE_INIT;
static void library_ends(void) { library_gone = true; }
static void library_begin(void) {
  (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
  (void)OPENSSL_atexit(library_ends);
}

/* ---- contexts ---- */

static void complain(struct buffer *problems, const char *path, const char *what) {
  const char *why = ERR_reason_error_string(ERR_peek_error());
  buffer_printf(problems, "%s: %s%s%s\n", path, what, why ? ": " : "", why ? why : "");
  ERR_clear_error();
}

/* A terminal would be asked else, and the program would hang. */
static int no_passphrase(char *out, int size, int writing, void *user) {
  (void)out, (void)size, (void)writing, (void)user;
  return -1;
}

static struct tls_context *context_new(const SSL_METHOD *method) {
  struct tls_context *c = heap_zalloc(sizeof *c);
  (void)pthread_once(&library_once, library_begin);
  ERR_clear_error();
  c->ssl = SSL_CTX_new(method);
  INVARIANT(c->ssl && SSL_CTX_set_min_proto_version(c->ssl, TLS1_2_VERSION) == 1);
  /* HTTP and RESP say themselves where a message ends: an end without a farewell cuts nothing short. */
  SSL_CTX_set_options(c->ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_CTX_set_mode(c->ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                               SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_default_passwd_cb(c->ssl, no_passphrase);
  return c;
}

static void context_free(struct tls_context *c) {
  if (!c) return;
  if (!library_gone) SSL_CTX_free(c->ssl);
  free(c);
}

static bool is_readable(const char *path, struct buffer *problems) {
  FILE *f = fopen(path, "re");
  if (f) fclose(f);
  else buffer_printf(problems, "%s: cannot be read: %s\n", path, strerror(errno));
  return f != NULL;
}

static void judge_time(const char *path, const ASN1_TIME *limit, const char *what,
                       struct buffer *problems) {
  struct tm utc = {0};
  char text[32];
  (void)ASN1_TIME_to_tm(limit, &utc);
  strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &utc);
  buffer_printf(problems, "%s: the certificate %s %s UTC\n", path, what, text);
}

static void judge_validity(const char *path, const X509 *x, struct buffer *problems) {
  const ASN1_TIME *from = X509_get0_notBefore(x), *until = X509_get0_notAfter(x);
  if (X509_cmp_current_time(until) <= 0) judge_time(path, until, "expired on", problems);
  else if (X509_cmp_current_time(from) > 0) judge_time(path, from, "is not valid before", problems);
}

/* Both files are looked at, whatever the first one says. */
static void load_pair(SSL_CTX *ssl, const char *certificate, const char *key,
                      struct buffer *problems) {
  EVP_PKEY *private = NULL;
  bool certified = is_readable(certificate, problems);
  if (certified && SSL_CTX_use_certificate_chain_file(ssl, certificate) != 1) {
    complain(problems, certificate, "not a certificate in PEM format");
    certified = false;
  }
  const X509 *own = certified ? SSL_CTX_get0_certificate(ssl) : NULL;
  /* Others of the chain may have expired: clients find another way to what they trust. */
  if (certified) judge_validity(certificate, own, problems);
  if (is_readable(key, problems)) {
    BIO *file = BIO_new_file(key, "r");
    private = file ? PEM_read_bio_PrivateKey(file, NULL, no_passphrase, NULL) : NULL;
    BIO_free(file);
    if (!private)
      complain(problems, key, "not a private key in PEM format, or protected by a passphrase");
  }
  if (certified && private && X509_check_private_key(own, private) != 1)
    buffer_printf(problems, "%s: the key does not match the certificate in %s\n", key, certificate);
  else if (certified && private && SSL_CTX_use_PrivateKey(ssl, private) != 1)
    complain(problems, key, "cannot be used");
  EVP_PKEY_free(private);
  ERR_clear_error();
}

static struct tls_context *unless_problems(struct tls_context *c, const struct buffer *problems,
                                           size_t before) {
  if (problems->len == before) return c;
  context_free(c);
  return NULL;
}

static struct tls_context *server_context(const char *certificate, const char *key,
                                          struct buffer *problems) {
  size_t before = problems->len;
  struct tls_context *c = context_new(TLS_server_method());
  load_pair(c->ssl, certificate, key, problems);
  return unless_problems(c, problems, before);
}

#ifdef _WIN32
static void trust_root(void *ssl, const uint8_t *der, size_t size) {
  X509 *root = d2i_X509(NULL, &der, (long)size);
  if (root) (void)X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), root);
  X509_free(root);
}

/* Adds the root that Windows finds for the server's chain. OpenSSL then verifies as usual. */
static int verify_with_windows_root(X509_STORE_CTX *verification, void *ssl) {
  STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(verification);
  struct os_certificate chain[16] = {0};
  size_t count = 0;
  while (count < ARRAY_LEN(chain) && (int)count < sk_X509_num(sent)) {
    int size = i2d_X509(sk_X509_value(sent, (int)count), &chain[count].der);
    if (size <= 0) break;
    chain[count++].size = (size_t)size;
  }
  os_find_trusted_root(chain, count, trust_root, ssl);
  for (size_t i = 0; i < count; i++) OPENSSL_free(chain[i].der);
  return X509_verify_cert(verification) > 0;
}

/* Any user can create /etc on a Windows drive, so the bundles of other systems must not count. */
static void trust_system_roots(SSL_CTX *ssl) {
  (void)SSL_CTX_set_default_verify_paths(ssl);
  if (getenv("SSL_CERT_FILE") || SSL_CTX_get_verify_mode(ssl) == SSL_VERIFY_NONE) return;
  os_each_trusted_root(trust_root, ssl);
  SSL_CTX_set_cert_verify_callback(ssl, verify_with_windows_root, ssl);
}

/* libpq calls this for sslrootcert=system (tool/cross-sources/libpq/pg_config.h). */
int tls_trust_windows_roots(SSL_CTX *ssl) {
  SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER, NULL);
  trust_system_roots(ssl);
  return 1;
}
#else
/* If OpenSSL's own directory is missing, the program was linked statically on another distribution. */
static void trust_system_roots(SSL_CTX *ssl) {
  FILE *own = fopen(X509_get_default_cert_dir(), "re");
  const char *bundle = own || getenv("SSL_CERT_DIR") ? NULL : system_roots_file();
  if (own) fclose(own);
  (void)SSL_CTX_set_default_verify_paths(ssl);
  if (bundle) (void)SSL_CTX_load_verify_file(ssl, bundle);
}
#endif

static struct tls_context *client_context(const struct tls_trust *t, struct buffer *problems) {
  size_t before = problems->len;
  struct tls_context *c = context_new(TLS_client_method());
  SSL_CTX_set_verify(c->ssl, t->insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
  if (!t->ca[0]) trust_system_roots(c->ssl);
  else if (is_readable(t->ca, problems) && SSL_CTX_load_verify_file(c->ssl, t->ca) != 1)
    complain(problems, t->ca, "contains no CA certificates in PEM format");
  if (t->certificate[0]) load_pair(c->ssl, t->certificate, t->key, problems);
  ERR_clear_error();
  return unless_problems(c, problems, before);
}

/* ---- the socket ---- */

/* After an error OpenSSL would not read any more either, so it is told to wait: a server that refuses an
 * upload may have answered and hung up. */
static int bio_write(BIO *bio, const char *octets, int len) {
  struct tls *t = BIO_get_data(bio);
  BIO_clear_retry_flags(bio);
  ssize_t n = os_send(t->fd, octets, (size_t)len);
  if (n < 0) BIO_set_retry_write(bio);
  if (n < 0 && errno != EAGAIN && errno != EWOULDBLOCK) t->deaf = true;
  return (int)n;
}

static int bio_read(BIO *bio, char *octets, int len) {
  struct tls *t = BIO_get_data(bio);
  BIO_clear_retry_flags(bio);
  ssize_t n = os_recv(t->fd, octets, (size_t)len);
  if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) BIO_set_retry_read(bio);
  t->ended = n == 0;
  return (int)n;
}

static long bio_control(BIO *bio, int command, long number, void *ptr) {
  const struct tls *t = BIO_get_data(bio);
  (void)number, (void)ptr;
  return command == BIO_CTRL_FLUSH || (command == BIO_CTRL_EOF && t->ended);
}

static BIO_METHOD *bio_method;
static pthread_once_t bio_once = PTHREAD_ONCE_INIT;
static void bio_make(void) {
  bio_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "flowfabric");
  INVARIANT(bio_method && BIO_meth_set_write(bio_method, bio_write) &&
            BIO_meth_set_read(bio_method, bio_read) && BIO_meth_set_ctrl(bio_method, bio_control));
}

static struct tls *connection_new(struct tls_context *c, int fd) {
  struct tls *t = heap_zalloc(sizeof *t);
  (void)pthread_once(&bio_once, bio_make);
  t->fd = fd;
  t->ssl = SSL_new(c->ssl);
  BIO *bio = BIO_new(bio_method);
  INVARIANT(t->ssl && bio);
  BIO_set_data(bio, t);
  BIO_set_init(bio, 1);
  SSL_set_bio(t->ssl, bio, bio);
  return t;
}

static struct tls *accept_on(struct tls_context *c, int fd) {
  struct tls *t = connection_new(c, fd);
  SSL_set_accept_state(t->ssl);
  return t;
}

static bool is_address(const char *host) {
  struct in6_addr six;
  struct in_addr four;
  return inet_pton(AF_INET, host, &four) == 1 || inet_pton(AF_INET6, host, &six) == 1;
}

static struct tls *connect_on(struct tls_context *c, int fd, const char *host) {
  struct tls *t = connection_new(c, fd);
  bool named = is_address(host)
                   ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(t->ssl), host) == 1
                   : SSL_set1_host(t->ssl, host) == 1 &&
                         SSL_set_tlsext_host_name(t->ssl, host) == 1;
  SSL_set_connect_state(t->ssl);
  if (named) return t;
  t->broken = true; /* no certificate can be for it */
  t->word = "wrong_name";
  snprintf(t->problem, sizeof t->problem, "the host name is invalid");
  ERR_clear_error();
  return t;
}

static void connection_free(struct tls *t) {
  if (!t) return;
  if (!library_gone) SSL_free(t->ssl);
  free(t);
}

/* ---- what went wrong ---- */

static const char *word_of_certificate(long verified) {
  switch (verified) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_UNTRUSTED: return "unknown_authority";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH: return "wrong_name";
    case X509_V_ERR_CERT_HAS_EXPIRED: return "expired";
    case X509_V_ERR_CERT_NOT_YET_VALID: return "not_yet_valid";
    default: return "certificate";
  }
}

static long broken(struct tls *t) {
  unsigned long problem = ERR_peek_error();
  int reason = ERR_GET_LIB(problem) == ERR_LIB_SSL ? ERR_GET_REASON(problem) : 0;
  long verified = SSL_get_verify_result(t->ssl);
  const char *why = ERR_reason_error_string(problem);
  t->broken = true;
  if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED && verified != X509_V_OK) {
    t->word = word_of_certificate(verified);
    snprintf(t->problem, sizeof t->problem, "cannot verify the server's certificate: %s%s",
             X509_verify_cert_error_string(verified),
             strcmp(t->word, "unknown_authority") ? ""
                 : " (to trust its CA, add tls_ca=FILE to the URL)");
  } else if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST) {
    t->word = "not_tls";
    snprintf(t->problem, sizeof t->problem, "the peer does not use TLS");
  } else {
    t->word = problem && !SSL_is_init_finished(t->ssl) ? "handshake" : NULL;
    snprintf(t->problem, sizeof t->problem, "%s", why ? why : "the connection was lost");
  }
  ERR_clear_error();
  return reason == SSL_R_HTTP_REQUEST ? IO_PLAIN : IO_BROKEN;
}

static long wants_write(struct tls *t) {
  if (!t->deaf) return IO_WANTS_WRITE;
  snprintf(t->problem, sizeof t->problem, "the connection was lost");
  return IO_BROKEN;
}

static long judge(struct tls *t, int rc) {
  switch (SSL_get_error(t->ssl, rc)) {
    case SSL_ERROR_WANT_READ: return IO_WANTS_READ;
    case SSL_ERROR_WANT_WRITE: return wants_write(t);
    case SSL_ERROR_ZERO_RETURN: return IO_END;
    default: return broken(t);
  }
}

static const char *problem_of(const struct tls *t, const char **word) {
  if (word) *word = t->word;
  return t->problem;
}

/* ---- octets ---- */

/* OpenSSL tells why a call failed by a queue of the thread, which must be empty before. */
static long handshake(struct tls *t) {
  if (t->broken || library_gone) return IO_BROKEN;
  ERR_clear_error();
  int rc = SSL_do_handshake(t->ssl);
  return rc == 1 ? 1 : judge(t, rc);
}

static long read_some(struct tls *t, void *ptr, size_t size) {
  size_t n;
  if (t->broken || library_gone) return IO_BROKEN;
  ERR_clear_error();
  int rc = SSL_read_ex(t->ssl, ptr, size, &n);
  return rc == 1 ? (long)n : judge(t, rc);
}

static long write_some(struct tls *t, const void *ptr, size_t len) {
  size_t n;
  if (t->broken || library_gone) return IO_BROKEN;
  ERR_clear_error();
  int rc = SSL_write_ex(t->ssl, ptr, len, &n);
  return rc == 1 ? (long)n : judge(t, rc);
}

static long end(struct tls *t) {
  if (t->broken || library_gone || !SSL_is_init_finished(t->ssl)) return IO_END;
  ERR_clear_error();
  int rc = SSL_shutdown(t->ssl);
  bool waits = rc < 0 && SSL_get_error(t->ssl, rc) == SSL_ERROR_WANT_WRITE && !t->deaf;
  return waits ? IO_WANTS_WRITE : IO_END;
}

/* For tls_load.c, by dlsym or, where this file is part of the program, from its start. */
__attribute__((visibility("default"))) extern const struct tls_api ff_tls_module;
const struct tls_api ff_tls_module = {
    tls_fingerprint, server_context,  client_context, context_free, accept_on, connect_on,
    connection_free, handshake,       read_some,      write_some,   end,       problem_of};

/* No weak reference to the table instead: gold gives an absent one an address. */
__attribute__((constructor)) static void linked(void) { tls_linked(&ff_tls_module); }
