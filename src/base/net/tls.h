/*
 * TLS 1.2 and later over a connected socket. Nothing here waits unless the socket itself does.
 *
 * base/net/tls.c alone knows libssl and is no part of the library: programs of ours and the store of Valkey
 * are linked with it, everybody else gets it as a module, flowfabric-tls.so, when something asks for
 * TLS. So a program that embeds SQLite carries no libssl.
 */
#ifndef BASE_NET_TLS_H
#define BASE_NET_TLS_H

#include "base/base.h"
#include "base/error.h"

/* What a call answers instead of a count of octets. */
enum io {
  IO_END = 0,          /* nothing more will come */
  IO_WANTS_READ = -1,  /* again when the socket is readable */
  IO_WANTS_WRITE = -2, /* again when it is writable */
  IO_BROKEN = -3,
  IO_PLAIN = -4 /* of a server: the peer speaks HTTP without TLS */
};

/* Makes the functions below usable; before any of them. Any thread. Errors: unavailable (no module). */
enum ff_rc tls_load(struct ff_error *) MUST_USE;

/* ---- whom to be, whom to trust: shared by connections, which outlive it ---- */

struct tls_context;
/* Each mistake is a line `PATH: why` in `problems`; NULL when there is one. Never asks for a passphrase. */
struct tls_context *tls_server_context(const char *certificate, const char *key,
                                       struct buffer *problems) MUST_USE;
struct tls_trust {
  const char *ca;                /* a file of authorities; "" = the system's */
  const char *certificate, *key; /* to show when asked for; "" = none */
  bool insecure;                 /* whoever answers is believed */
};
struct tls_context *tls_client_context(const struct tls_trust *, struct buffer *problems) MUST_USE;
void tls_context_free(struct tls_context *); /* NULL is fine */

/* ---- one connection; the socket stays the caller's ---- */

struct tls;
struct tls *tls_accept(struct tls_context *, int fd) MUST_USE;
/* `host`: the name or address that the server's certificate must be for. */
struct tls *tls_connect(struct tls_context *, int fd, const char *host) MUST_USE;
void tls_connection_free(struct tls *);
/* 1 when both sides have agreed. Reading and writing do it as well. */
long tls_handshake(struct tls *) MUST_USE;
long tls_read(struct tls *, void *ptr, size_t size) MUST_USE;
/* After IO_WANTS_… the same octets must come again; more may follow them. */
long tls_write(struct tls *, const void *ptr, size_t len) MUST_USE;
/* Tells the peer that nothing more comes: IO_WANTS_WRITE, or IO_END when it is done or of no use. */
long tls_end(struct tls *) MUST_USE;
/* Why it is broken, for people. *word, for programs: unknown_authority, wrong_name, expired,
 * not_yet_valid, certificate, not_tls, handshake; NULL when it is not about who the peer is. */
const char *tls_problem(const struct tls *, const char **word);

/* ---- what base/net/tls.c offers to the functions above ---- */

struct tls_api {
  uint64_t (*fingerprint)(void); /* first (base/module.h) */
  struct tls_context *(*server_context)(const char *, const char *, struct buffer *);
  struct tls_context *(*client_context)(const struct tls_trust *, struct buffer *);
  void (*context_free)(struct tls_context *);
  struct tls *(*accept)(struct tls_context *, int);
  struct tls *(*connect)(struct tls_context *, int, const char *);
  void (*free)(struct tls *);
  long (*handshake)(struct tls *);
  long (*read)(struct tls *, void *, size_t);
  long (*write)(struct tls *, const void *, size_t);
  long (*end)(struct tls *);
  const char *(*problem)(const struct tls *, const char **);
};
#define TLS_API_VERSION 1 /* another one when a function changes its meaning */
static inline uint64_t tls_fingerprint(void) {
  return hash_mix64(TLS_API_VERSION ^ sizeof(struct tls_api) << 8 ^ sizeof(struct tls_trust) << 24 ^
                    sizeof(struct buffer) << 40);
}

/* base/net/tls.c is part of this program: no module is needed. Before main(). */
void tls_linked(const struct tls_api *);

#endif
