/*
 * The inside of the remote client: connections and their pool.
 */
#ifndef CLIENT_IMPL_H
#define CLIENT_IMPL_H

#include "base/net/channel.h"
#include "client/client.h"
#include "client/proxy.h"
#include "wire/http.h"
#include "wire/wire.h"

#include <pthread.h>
#include <stdatomic.h>

#define POOL_MAX 64 /* idle connections kept */

/* A connection lies idle at most so long: less than the server keeps it. */
#define POOL_IDLE_MS 30000

struct idle {
  struct channel channel;
  int64_t since_ms;
};

/* A connection on which somebody waits for work, a signal or an end. */
struct client_wait {
  int fd;
  struct client_wait *next;
};

struct client {
  char host[256], port[8];
  char prefix[256]; /* the path of the URL, without a final slash */
  struct proxy proxy;
  bool has_default_port; /* the URL of an ff-server names no port */
  char *socket; /* the path of a socket of this machine, then host is localhost; NULL: TCP */
  char *headers; /* whole lines sent with every request, secrets among them; NULL: none */
  bool secure;             /* https */
  char ca_file[512];       /* of the URL; "" = it names none */
  struct tls_context *tls; /* NULL: plain HTTP */
  char label[32];
  int64_t timeout_ms;
  uint32_t async_limit;
  bool mints_ids;
  bool open; /* the server has answered before: it may come back */
  pthread_mutex_t lock; /* guards what follows */
  pthread_cond_t quiet; /* the last call has ended */
  struct idle idle[POOL_MAX];
  uint32_t idle_count, under_way, threads;
  struct client_wait *waits;
  bool closing;
  _Atomic uint64_t id_seed;
};

/* ---- transport.c ---- */
/* What one exchange brought back. */
struct answer {
  bool waits; /* set before: the answer takes as long as the caller wants to wait, unless the client closes */
  bool any_status_is_final; /* set before: no response is a reason to send the request again */
  bool resends; /* set before: see resend_until_response */
  int status; /* 0: none */
  struct buffer body;
  int64_t retry_after_ms; /* Retry-After; -1: not said */
};
/* Sends a request, GET when it has no body, and reads its answer. What certainly has done nothing yet is
 * tried again for a while; the rest only when `again` says that asking twice is harmless. Errors:
 * transport, timeout; config when the server is not who it should be, transport once the client is open
 * (both with the context `tls`, base/net/tls.h). */
enum ff_rc transport_ask(struct client *, const char *path, struct ff_str body, int64_t timeout_ms,
                         bool again, struct answer *, struct ff_error *) MUST_USE;
/* Sends the request on a new connection, which the caller closes. False if that fails. */
bool transport_send_copy(struct client *, struct ff_str request, int64_t until,
                         struct channel *) MUST_USE;
/* Whoever waits is told that the engine is closing. Lock held. */
void transport_end_waits(struct client *);
/* Closes the idle connections. Lock held. */
void transport_drop_idle(struct client *);
/* The same in a child, whose parent goes on with them. */
void transport_forget_idle(struct client *);

/* ---- resend.c ---- */
#define RESEND_MS 2000
/* The time after that many periods of RESEND_MS, or `until` if that is earlier. */
int64_t resend_deadline(int periods, int64_t until);
/* The request has been sent on `channel`. Repeats it on a new connection every RESEND_MS. Replaces
 * `channel` with the first connection that responds, and appends its first bytes to `received`. */
void resend_until_response(struct client *c, struct ff_str request, int64_t until,
                           struct channel *channel, struct buffer *received);

/* ---- register.c ---- */
/* Each task must have an item in `options`, and at most one schedule. */
void registration_write(const struct ff_register_tasks_args *, struct buffer *out);
bool registration_read(struct ff_str body, struct arena *,
                       struct ff_register_tasks_result *out) MUST_USE;

/* ---- retry.c ---- */
enum retry { RETRY_NEVER, RETRY_IF_IDEMPOTENT, RETRY_ALWAYS };
enum retry retry_classify(const struct answer *);
/* In milliseconds; -1 if the response has no valid Retry-After. */
int64_t retry_after_of(const struct http_head *);

#endif
