/*
 * The inside of the server: loops, connections, requests.
 *
 * A connection belongs to one loop and is touched by its thread alone. A call in the engine is an
 * exchange; its callback comes on another thread and does no more than hand the exchange back.
 */
#ifndef SERVER_IMPL_H
#define SERVER_IMPL_H

#include "base/net/channel.h"
#include "server/access/identity.h"
#include "server/server.h"
#include "server/spans.h"
#include "wire/http.h"
#include "wire/route.h"
#include "wire/runs.h"
#include "wire/wire.h"

#include <pthread.h>
#include <stdatomic.h>

struct server;
struct loop;
struct console_file;
struct endpoint;

/* One call under way. */
struct exchange {
  struct exchange *next; /* of those answered */
  struct loop *loop;
  struct connection *connection; /* NULL: it has been answered without */
  const struct ff_operation *op;
  int64_t from_us, to_us; /* in the engine; of a request that is traced */
  struct audited_call *audit; /* audit_log.h; NULL: the call is not audited */
  enum ff_rc rc;
  struct ff_error error;
  bool is_late_scrape;
  union {
    struct ff_memory *memory;
    max_align_t align;
  } result[]; /* op->result->size bytes */
};

enum route_kind {
  ROUTE_NONE,
  ROUTE_HEALTH,
  ROUTE_READY,
  ROUTE_METRICS,
  ROUTE_OPENAPI,
  ROUTE_TOKEN,
  ROUTE_WHOAMI,
  ROUTE_CONSOLE, /* a file of it, or without one the way to a page */
  ROUTE_PRIVATE_CONSOLE, /* POST /v1/console */
  ROUTE_OPERATION, /* POST /v1/ops/… */
  ROUTE_RUNS, /* /v1/runs… */
  ROUTE_ENDPOINT, /* endpoint.h */
  ROUTE_OVERVIEW,
  ROUTE_CHANGES,
  ROUTE_PREFLIGHT
};

/* What a request asks for, read off its head; lives until it is answered. */
struct request {
  enum route_kind route;
  const struct ff_operation *op;
  const struct run_route *run;
  const struct endpoint *endpoint;
  unsigned endpoint_scopes; /* any one of these may call the endpoint */
  const void *route_data;   /* for the handlers of the endpoint */
  const struct console_file *file;
  const char *path;         /* the template */
  const char *content_type; /* of the answer; NULL = JSON when it has a body */
  size_t path_len;          /* of connection.target */
  char allow[48];           /* the methods of a path, when this one is not among them */
  char method[12];
  char id[132]; /* X-Request-Id */
  char origin[256]; /* Access-Control-Allow-Origin, "" for none */
  bool head_only, keep_alive, takes_body;
  bool accepts_text; /* /v1/changes: Accept is text/plain */
  bool has_audit_line;
  bool by_token; /* nobody has shown a bearer token: the waitpoint token must do */
  unsigned scopes;
  const struct caller *caller; /* holds a reference; NULL only if authentication is off */
  struct credential credential;
  size_t body_max;
  bool waits;    /* its call may wait for something to happen */
  int64_t started_us;
  enum ff_code error;         /* that it was answered with */
  const char *why;            /* its detail while it is logged, when only the log may say it */
  struct trace_context trace; /* zeros: it makes no spans */
  uint64_t parent_span;       /* 0: none */
};

/* One answer that goes on; its request stays in connection.target. */
struct event_stream {
  struct buffer position; /* where the next call goes on; empty: as the request says */
  bool frames;            /* of an attempt; else a subscription */
  bool begun;             /* its head is out */
  uint64_t look;          /* of /v1/changes: the one it has told of */
};

enum connection_state {
  CONNECTION_HEAD,    /* waits for a head, or for its rest */
  CONNECTION_BODY,
  CONNECTION_CALL,    /* the engine is at work */
  CONNECTION_ANSWER,  /* the answer is being sent */
  CONNECTION_PAUSE,   /* a stream of events goes on after its deadline */
  CONNECTION_LINGER   /* closed for writing: reads what still comes, so that the answer arrives */
};

struct connection {
  struct connection *next, *prev; /* of the loop */
  struct loop *loop;
  struct channel channel;
  enum connection_state state;
  bool local; /* the peer is on this machine */
  bool is_other_user; /* the server has no token, and the peer is not known to be its user or root */
  bool has_local_token; /* see local_gate.h */
  bool readable, writable, closing, begun; /* begun: the head's first octet has come */
  bool gone;                               /* the peer will send nothing more */
  struct exchange *exchange;               /* of CONNECTION_CALL */
  int64_t deadline_ms;                     /* 0: none */
  char peer[64];
  char *in;
  size_t in_used, in_len, in_capacity, in_seen; /* octets [in_used, in_len) are unread */
  uint64_t length; /* of the body */
  bool chunked;
  struct http_chunks chunks;
  struct buffer body;   /* a chunked one */
  struct buffer target; /* of a named route: its path and query are read when the body is here */
  size_t reserved;    /* of server.octets */
  struct buffer out;
  size_t out_sent;
  struct request request;
  struct event_stream *stream; /* NULL: answers are whole */
  struct run_call *run;        /* of a request to /v1/runs that takes several calls; NULL: none */
  void *endpoint_state;        /* see endpoint.h */
  struct pool *pool;           /* in which it has a place; NULL: in none */
};

struct loop {
  struct server *server;
  pthread_t thread;
  struct os_poller *poller;
  int wake;
  int peer_lookup; /* base/os/peer_user.h; -1 unless the server checks users */
  bool accepting;
  struct connection *connections;
  uint32_t count;
  _Atomic(struct exchange *) answered;
  struct arena arena;   /* of the request being looked at */
  struct buffer scratch; /* the body being written */
  char date[40];
  int64_t date_s, now_ms;
  int64_t tick_ms; /* when it looks at deadlines next, at the latest */
  uint64_t id_seed;
  struct access_policy *policy; /* holds a reference; NULL without an access file */
};

struct metrics;
struct overview;

enum pool_kind { POOL_EVENT_STREAMS, POOL_ADMIN_ROTATE, POOLS };
struct pool {
  const char *name;
  uint32_t max;
  _Atomic uint32_t used;
};

struct server {
  struct metrics *metrics; /* NULL: not served */
  struct overview *overview; /* likewise */
  struct private_console *private_console; /* NULL until it is asked for */
  struct server_options options;
  struct engine *loop_engine; /* see backend_loop_engine */
  bool checks_users;        /* admits only its own user and root */
  char own_user[64];
  bool secure;              /* serves TLS */
  pthread_mutex_t tls_lock; /* guards options.tls */
  int listener;
  struct loop *loops;
  _Atomic uint32_t connections;
  struct pool pools[POOLS];
  _Atomic size_t octets;      /* of large requests and answers (room.c) */
  size_t octets_max, space_max, memory_max; /* the last two: what the process may have, 0 = there is no limit */
  _Atomic int64_t looked_ms;
  _Atomic bool is_short;
  _Atomic uint32_t denials; /* in the current window (audit_log.c) */
  _Atomic int64_t denials_since_ms;
  _Atomic uint32_t late;      /* exchanges whose connection has been answered without */
  _Atomic uint32_t late_scrapes; /* the same for /metrics, which doesn't affect readiness */
  _Atomic int64_t asked_ms;   /* when a request came last */
  _Atomic bool leaving, draining, stopping; /* one after the other */
  struct server *next; /* of all */
};

/* ---- server.c ---- */
/* Any thread: the loop takes it from there. */
void loop_give_back(struct loop *, struct exchange *);

/* ---- private_console.c ---- */
void private_console_answer(struct connection *);
void private_console_drain(struct server *);
/* After the server's own threads have ended. */
void private_console_stop(struct server *, int64_t grace_ms);

/* ---- connection.c ---- */
struct connection *connection_new(struct loop *, int fd, const struct sockaddr_storage *peer);
/* What can be done, until something has to be waited for. The connection may be gone afterwards. */
void connection_advance(struct connection *);
/* The peer has gone: nobody is to wait for it (HT-17). */
void connection_gone(struct connection *);
void connection_answered(struct connection *, struct exchange *);
/* The time set for what it waits for is over; of calls only /readyz sets one. */
void connection_expired(struct connection *);
/* Before a refusal: skips the request's body when it is here, else the answer closes. */
void connection_skip_or_close(struct connection *);
/* Closes it; what is in the engine is answered into the void. */
void connection_close(struct connection *);

/* ---- metrics.c ---- */
struct metrics *metrics_new(void);
void metrics_free(struct metrics *);
/* Any thread. method and path are texts of the program. */
void metrics_count(struct metrics *, const char *method, const char *path, int status, uint64_t us);
/* waits: the call may have waited; code: none when it did not fail. */
void metrics_count_operation(struct metrics *, const struct ff_operation *, bool waits,
                             enum ff_code code, int status, uint64_t us);
void metrics_write(const struct server *, struct buffer *out);
/* The same method as a text of the program; OTHER for one that is not known. */
const char *metrics_method(const char *method);

/* ---- trace.c: for a server with spans ---- */
/* The route is known. */
void trace_begin(struct connection *, const struct http_head *);
/* A call has ended, or was refused. */
void trace_call(struct connection *, const struct exchange *, enum ff_code);
/* The answer is made; 0: nobody is there to have one. */
void trace_end(struct connection *, int status);

/* ---- answer.c ---- */
/* Begins an answer; `extra` is whole header lines or "". Sent by connection_advance. */
void answer_begin(struct connection *, int status, struct ff_str body, const char *extra);
/* {"error":"…"}; closes the connection when the request's body cannot be skipped. */
void answer_refuse(struct connection *, int status, const char *text, const char *extra);
void answer_error(struct connection *, const struct ff_error *);
/* The same with a status of the caller's. */
void answer_error_as(struct connection *, int status, const struct ff_error *);
void answer_fault(struct connection *, enum wire_fault, const struct ff_error *);
void answer_too_large(struct connection *);
/* An argument of the path or the query: {"error","code","context"} without a kind (HE-2). */
void answer_bad_argument(struct connection *, const struct ff_error *);
void answer_result(struct connection *, struct exchange *);
/* Adds the server's own fields to a result and hides its credentials. True if it must not be cached. */
bool answer_prepare_result(struct connection *, const struct exchange *);
void answer_metrics(struct connection *);
void answer_not_ready(struct connection *, const char *reason);
/* Why the store does not serve, for /readyz. */
const char *answer_reason(const struct ff_error *);
/* Takes out of a result what the asker's scopes do not show. */
void answer_hide(const struct connection *, const struct exchange *);

/* The head of an answer that ends with its connection. */
void answer_begin_stream(struct connection *, const char *type);

/* ---- room.c ---- */
void room_init(struct server *);
/* Room for a request or an answer of so many octets, instead of what the connection had before. Errors:
 * resource_exhausted. */
enum ff_rc room_take(struct connection *, size_t octets, const char *pool,
                     struct ff_error *) MUST_USE;
void room_leave(struct connection *);
/* For an operation whose answer may be large; false: it was refused. */
bool room_is_left(struct connection *);
/* The same, whatever the operation is. */
bool room_for_large_answer(struct connection *);

/* ---- pool.c ---- */
void pools_init(struct server *);
/* A place for the call of the request, if it needs one. False: there is none, which is answered. */
bool pool_enter(struct connection *) MUST_USE;
void pool_leave(struct connection *); /* nothing when it has no place */

/* ---- endpoint.c: streams ---- */
/* Continues a stream whose events have been sent. */
void events_next(struct connection *);
void events_close(struct connection *); /* nothing when there is none */

/* ---- overview.c ---- */
/* NULL: there is no thread for it. */
struct overview *overview_start(struct server *);
void overview_stop(struct overview *);
/* Who waits is told at once, from now on. */
void overview_release(struct overview *);
/* Nobody is there any more who waits for that answer. */
void overview_forget(struct overview *, const struct exchange *);
void overview_begin(struct connection *);
void overview_next(struct connection *); /* the next line of a stream */
void overview_answered(struct connection *);

/* ---- runs.c ---- */
void runs_begin(struct connection *, struct ff_str body);
void runs_answered(struct connection *, const struct exchange *);
void runs_failed(struct connection *, const struct ff_error *);
void runs_close(struct connection *); /* nothing when there is none */

/* ---- console.c ---- */
/* False: it is none of its files. */
bool console_find(struct connection *, struct ff_str path) MUST_USE;
/* Takes a request without a route when a browser makes it for a page. */
void console_take_stray(struct connection *, const struct http_head *);
/* The target of a request without the base path, if it starts with that. */
struct ff_str console_strip_base(const struct server_options *, struct ff_str target,
                                 struct arena *);
void console_answer(struct connection *);

/* ---- request.c ---- */
/* A fresh X-Request-Id. */
void request_mint_id(struct loop *, char *out);
/* The part of the saved target after the question mark. Absent if there is none. */
struct ff_str request_query(const struct connection *);
/* Calls the operation of the request; when the engine does not take it, answers. */
void request_call(struct connection *, const void *args);
/* Calls the internal form of the request's operation. Logs and metrics still name the request's. */
void request_call_as(struct connection *, const struct ff_operation *, const void *args);
/* The scopes that may answer the approval of a flow or a waitpoint. */
unsigned waitpoint_approval_scopes(void);
/* Checks the scopes and limits for a call, and responds if it is rejected. */
bool request_admit(struct connection *, const void *args) MUST_USE;
/* Judges a request by its head: true when it may go on, else it is answered. */
bool request_judge(struct connection *, const struct http_head *);
/* The whole body is here: calls, or answers. */
void request_run(struct connection *, struct ff_str body);

#endif
