/*
 * Routes that bring their own handlers: the worker protocol (worker.c), and the stream and the
 * tokens of a run (run_stream.c). All handlers run on the thread of the connection's loop.
 */
#ifndef SERVER_ENDPOINT_H
#define SERVER_ENDPOINT_H

#include "server/impl.h"

struct endpoint {
  const char *method, *path; /* the path is a template */
  const char *op;            /* the operation that logs and metrics name */
  unsigned scopes;           /* any one of these may call it */
  enum route_limit limit;
  int variant;        /* for handlers that serve several endpoints */
  bool takes_token;   /* a run token in the query replaces the bearer token */
  bool needs_token;   /* without a run token, another route serves the path */
  /* Each handler either responds or calls request_call. What a request needs between them goes into
   * connection.endpoint_state, which is a single allocation. */
  void (*begin)(struct connection *, struct ff_str body);
  void (*answered)(struct connection *, const struct exchange *);
  void (*failed)(struct connection *, const struct ff_error *);
  void (*flushed)(struct connection *);   /* of a stream: its events have been sent */
  void (*abandoned)(struct connection *, const struct exchange *); /* closed during the call */
};

/* Each list ends with an endpoint without a path. */
extern const struct endpoint worker_endpoints[], run_stream_endpoints[], task_endpoints[];
extern const struct endpoint published_endpoints[], audit_endpoints[];

/* False if no endpoint has this path. Otherwise it fills in the request, or only `allow` if the
 * method is wrong. */
bool endpoint_find(struct connection *, struct ff_str method, struct ff_str path,
                   struct ff_str query) MUST_USE;
/* Frees the state of the previous request, and returns zeroed memory for this one. */
void *endpoint_state_new(struct connection *, size_t size);
void endpoint_state_free(struct connection *);

#endif
