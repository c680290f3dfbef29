/*
 * The HTTP server: what its parts hand to each other. It sits above the public API, and calls operations by their
 * descriptions. src/daemon and src/open start it. doc/internals/request.md follows one request.
 *
 *   backend.c         how calls reach an engine
 *   address.c         where to listen
 *   server.c          listening, threads, the life of connections
 *   connection.c      one connection: head, body, call, answer
 *   request.c         what a request asks for and whether it may
 *   auth.c, scope.c   tokens; what an operation needs
 *   access/           the access file, and the identity of a request
 *   answer.c, log.c   answers; structured lines
 *   events.c          streams of events
 *   runs.c            /v1/runs: several calls for one answer
 *   overview*.c       /v1/overview and /v1/changes
 *   console.c         the pages for people
 *   trace.c, spans.c  what requests did, for a collector: daemon/export.c sends it
 *   pool.c            calls that are limited together
 */
#ifndef SERVER_SERVER_H
#define SERVER_SERVER_H

#include "base/base.h"
#include "base/caller.h"
#include "base/error.h"
#include "base/net/local_address.h"
#include "base/os/socket.h"
#include "flowfabric/engine.h"

/* ---- log lines ---- */

/* What lines are about; audit lines have no level, they are always written. */
enum log_target { LOG_SERVER, LOG_ENGINE, LOG_HTTP, LOG_TARGETS };
extern const char *const log_targets[LOG_TARGETS];
struct log {
  enum ff_log_level levels[LOG_TARGETS]; /* what is less urgent is left out */
  bool json;
  bool journal; /* systemd's: it has a time of its own and wants the level its way */
  FILE *out;    /* NULL: nothing is written */
};
struct log_field {
  const char *name;
  struct ff_str value;
};
/* Whether what is written to that file goes to the journal. */
bool log_is_journal(int fd);
/* One line. Any thread. Secrets never come here. */
void log_write(const struct log *, enum ff_log_level, const char *target, const char *message,
               const struct log_field *fields, size_t count);

/* ---- tokens ---- */

/* SCOPE_OPERATE is a part of SCOPE_ADMIN: whatever asks for it accepts either. */
enum scope {
  SCOPE_READ = 1, SCOPE_SUBMIT = 2, SCOPE_WORK = 4, SCOPE_ADMIN = 8, SCOPE_ALL = 15,
  SCOPE_OPERATE = 16
};
static inline bool scopes_operate(unsigned scopes) {
  return scopes & (SCOPE_OPERATE | SCOPE_ADMIN);
}
struct token {
  uint8_t digest[32]; /* SHA-256 of the token */
  unsigned scopes;
  const struct caller *caller;
};
struct auth {
  struct token *tokens;
  size_t count;
  struct access_file *file; /* access/file.h; NULL: there is none */
};
static inline bool auth_is_on(const struct auth *a) { return a->count || a->file; }
/* Adds the token itself, of all scopes. */
void auth_add_token(struct auth *, struct ff_str token);
/* Adds a random token for the store's owner, and writes it to `token`. */
enum { OWNER_TOKEN_SIZE = 65 };
void auth_add_owner_token(struct auth *, char token[OWNER_TOKEN_SIZE]);
/* Adds `scope[+scope…]:<64 hex digits>`; false when it is not of that form. */
bool auth_add_digest(struct auth *, struct ff_str line) MUST_USE;
/* Hashes the token of an Authorization header. Returns false if it has no bearer token. */
bool bearer_digest(struct ff_str header, uint8_t digest[32]) MUST_USE;
/* Returns the scopes of a token without a name and sets *caller, or returns 0 if none matches. */
unsigned auth_scopes(const struct auth *, const uint8_t digest[32], const struct caller **caller);
void auth_fini(struct auth *);
/* The name of the first of these scopes; the scope of a name, 0 for none. */
const char *scope_name(unsigned any);
unsigned scope_named(struct ff_str name);
/* Reads `scope[+scope…]`. Returns 0 if it is invalid. */
unsigned scopes_parse(struct ff_str names);

/* What an operation needs, from its declaration (FF_OPERATION). */
enum audit { AUDIT_QUIET, AUDIT_TOLD, AUDIT_OVERRIDE, AUDIT_SUBMISSION };
struct access {
  uint8_t asks; /* any one of these scopes may call it */
  uint8_t sees; /* is shown what proves ownership; 0: there is nothing of that in its answer */
  uint8_t audit;
};
struct access access_of(const struct ff_operation *);
/* The same with these arguments; its audit is no AUDIT_OVERRIDE. */
struct access access_of_call(const struct ff_operation *, const void *args);
void token_digest(struct ff_str token, uint8_t out[32]);

/* ---- options ---- */

struct tls_context; /* base/net/tls.h */
struct spans;       /* server/spans.h */

/* How operations are called; api_call_for_client but in tests. */
struct backend {
  void *user;
  enum ff_rc (*call)(void *user, const struct ff_operation *, const void *args,
                     void (*done)(void *, enum ff_rc, void *, const struct ff_error *),
                     void *done_user, struct ff_error *);
  /* Ends the wait of that call, if it waits: ff_end_wait. NULL: it waits on. */
  bool (*end_wait)(void *user, const void *done_user);
};
struct backend backend_of_engine(struct ff_engine *);
/* NULL unless the backend is an engine to which event loops can attach (engine_attach_loop). */
struct engine *backend_loop_engine(const struct backend *);

struct server_options {
  struct backend backend;
  const char *label;  /* of the store */
  const char *commit; /* ff-server was built from, "" when nobody knows; NULL: another program */
  int listener; /* a socket that listens already, to be closed with the server; 0: `address` */
  char local_token[LOCAL_TOKEN_SIZE]; /* from local_socket_listen; see local_gate.h */
  struct sockaddr_storage address;
  socklen_t address_size;
  struct tls_context *tls; /* NULL: plain HTTP */
  const struct auth *auth;
  const struct log *log;
  struct spans *spans; /* where those of requests are left; NULL: none are made */
  const struct ff_strs *cors_origins; /* NULL or empty: none; "*": any */
  bool open_to_all; /* others than this machine reach it, and no token is asked for */
  bool admits_other_users; /* without a token; otherwise only this user and root can use the port */
  bool console;    /* has pages for people at / and /console */
  const char *base_path; /* such as /ff: requests may start with it; NULL = none */
  bool is_private; /* listens on a Unix socket of its user, and offers POST /v1/console */
  const char *cli_url; /* of a private server: a URL without secrets with which `ff` reaches its store */
  bool no_metrics; /* /metrics answers 404 */
  bool audits_all; /* FF_AUDIT=all */
  bool overview;   /* /v1/overview and /v1/changes are there */
  bool metrics_only; /* everything but /metrics and /healthz does; any Host may ask */
  uint32_t threads, connections;
  uint32_t streams; /* of events, at once */
  size_t body_max, many_max; /* of a request's body; of a many-form's */
  size_t value_max;          /* of a body that carries an input, a result, a signal or a step */
  int head_ms, body_ms, idle_ms, write_ms; /* a head; between octets of a body; keep-alive; stalls */
};
/* HT-9, HT-13. */
#define SERVER_OPTIONS_INIT                                                          \
  {                                                                                  \
    .threads = 2, .connections = 20000, .streams = 10000, .body_max = 1048576,       \
    .many_max = 8388608, .value_max = 67108864,                                      \
    .head_ms = 10000, .body_ms = 30000, .idle_ms = 75000, .write_ms = 60000          \
  }

/* Takes over an address as people write it; false when it is none, or names nobody. */
bool server_address(const char *text, struct server_options *) MUST_USE;
/* As browsers send it: in lower case, and without a default port. */
bool origin_is_valid(const char *origin);

struct server;
/* Binds, listens, starts the threads. NULL: the error says why. What options point to stays until
 * httpd_stop. */
struct server *httpd_start(const struct server_options *, struct ff_error *) MUST_USE;
uint16_t httpd_port(const struct server *);
/* Connections from now on show another certificate; those that are there go on. The former one is the
 * caller's again. Not for a server of plain HTTP. Any thread. */
struct tls_context *httpd_use_tls(struct server *, struct tls_context *) MUST_USE;
/* /readyz says 503 and answers end their connections, but everybody is served, until nobody has asked for a
 * second; at most about so long. Then no new connections are made. */
void httpd_leave(struct server *, int64_t most_ms);
/* No new connections; idle ones are closed, the others after their answer; /readyz says 503. */
void httpd_drain(struct server *);
/* Waits until all connections are closed, at most so long; then ends the threads. The backend must
 * have answered every call (ff_shutdown_prepare). */
void httpd_stop(struct server *, int64_t grace_ms);

#endif
