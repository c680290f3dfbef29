/*
 * An engine in another process, reached over HTTP: the same calls through POST /v1/ops/{operation}.
 *
 * Free-threaded. A blocking call uses one connection of a pool; an asynchronous one a thread.
 */
#ifndef CLIENT_CLIENT_H
#define CLIENT_CLIENT_H

#include "op/op.h"

#include <stdatomic.h>

struct client;

/* Does a URL name a server? */
bool client_takes(struct ff_str url);
/* Equal for two opens that may share one client. `size` holds the URL and 66 bytes more. */
void client_key(const char *url, const char *token, char *out, size_t size);
/* http[s]://HOST[:PORT][/PREFIX][?timeout_ms=N&tls_ca=FILE], or unix:PATH. The token is the option api_token, else
 * $FF_API_TOKEN. Asks the server once who it is.
 * Without one, on a server that wants one, only deliver_signal with a waitpoint token will do. Errors:
 * config (also: the server's certificate is not believed, context `tls`), transport (nobody answers
 * there), unavailable (no TLS installed), unauthorized (the server does not know the token). */
enum ff_rc client_open(struct ff_str url, const struct ff_open_options *, struct client **,
                       struct ff_error *) MUST_USE;
/* The same through the socket a local owner of a store listens at; no token. Errors: transport,
 * timeout (it does not answer at once). */
enum ff_rc client_open_socket(const char *path, const struct ff_open_options *, struct client **,
                              struct ff_error *) MUST_USE;
/* Around a fork: holds its lock, and lets it go in the parent. The child instead gives up its copies of the
 * connections, of which its parent reads the answers, and goes on with new ones. */
void client_before_fork(struct client *);
void client_after_fork(struct client *);
void client_in_child(struct client *);
/* Waits for the calls under way. */
void client_close(struct client *);
/* Is this a thread that calls back, in a callback? */
bool client_in_callback(void);
/* A call of this thread is not tried again once *stop is true; NULL: of none it matters. */
void client_tries_until(const atomic_bool *stop);
/* Refuses new calls; false when calls are still under way after grace_ms. */
bool client_quiesce(struct client *, int64_t grace_ms);

enum ff_rc client_call(struct client *, enum op_id, const void *args, void *result,
                       struct ff_error *) MUST_USE;
/* register_tasks through /v1/worker/register. The result has only the warnings and the neighbors. */
enum ff_rc client_register_worker(struct client *, const struct ff_register_tasks_args *,
                                  struct ff_register_tasks_result *, struct ff_error *) MUST_USE;
typedef void client_done_fn(void *user, enum ff_rc, void *result, const struct ff_error *);
enum ff_rc client_call_async(struct client *, enum op_id, const void *args, client_done_fn *,
                             void *user, struct ff_error *) MUST_USE;
/* The store behind the server: its backend label. */
const char *client_label(const struct client *);
/* Tests that compare stores to the last octet: mints no request ids. */
void client_mints_no_ids(struct client *);

/* ---- another server than ours: the same connections, no calls ---- */

struct client_other {
  struct ff_str url;     /* http[s]://HOST[:PORT]; 80 or 443 goes without saying */
  struct ff_str headers; /* whole lines for every request */
  const char *ca;        /* a file of authorities; "" = $FF_TLS_CA, else the system's */
};
/* Asks nobody anything. Errors: config, unavailable (no TLS installed). */
enum ff_rc client_open_other(const struct client_other *, struct client **,
                             struct ff_error *) MUST_USE;
struct client_response {
  int status;
  int64_t retry_after_ms; /* -1: not given */
  struct buffer body;     /* the caller frees it, also after an error */
};
/* The same may arrive twice when an answer is lost, but no status makes it send again. After client_quiesce it
 * is still sent, once. Errors: transport, timeout. */
enum ff_rc client_post(struct client *, const char *path, struct ff_str json, int64_t timeout_ms,
                       struct client_response *, struct ff_error *) MUST_USE;

#endif
