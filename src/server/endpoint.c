/*
 * Finds the endpoint of a request, and keeps its state between calls (endpoint.h).
 */
#include "server/endpoint.h"

#include <stdlib.h>

static bool has_token(struct ff_str query) {
  struct ff_str name, value;
  while (route_next_query(&query, &name, &value))
    if (text_equal_c(name, "token")) return true;
  return false;
}

static const struct endpoint *find_path(struct ff_str path) {
  static const char worker[] = "/v1/worker/", runs[] = "/v1/runs/", tasks[] = "/v1/tasks";
  static const char publish[] = "/v1/publish";
  if (path.len >= sizeof worker && memcmp(path.ptr, worker, sizeof worker - 1) == 0) {
    for (const struct endpoint *e = worker_endpoints; e->path; e++)
      if (text_equal_c(path, e->path)) return e;
  } else if (path.len >= sizeof runs && memcmp(path.ptr, runs, sizeof runs - 1) == 0) {
    for (const struct endpoint *e = run_stream_endpoints; e->path; e++)
      if (route_matches(e->path, path)) return e;
  } else if (path.len >= sizeof tasks - 1 && memcmp(path.ptr, tasks, sizeof tasks - 1) == 0) {
    for (const struct endpoint *e = task_endpoints; e->path; e++)
      if (route_matches(e->path, path)) return e;
  } else if (path.len >= sizeof publish - 1 && memcmp(path.ptr, publish, sizeof publish - 1) == 0) {
    for (const struct endpoint *e = published_endpoints; e->path; e++)
      if (route_matches(e->path, path)) return e;
  } else if (text_equal_c(path, audit_endpoints[0].path)) {
    return audit_endpoints;
  }
  return NULL;
}

bool endpoint_find(struct connection *c, struct ff_str method, struct ff_str path,
                   struct ff_str query) {
  struct request *r = &c->request;
  const struct endpoint *e = find_path(path);
  if (!e) return false;
  bool get = strcmp(e->method, "GET") == 0, by_token = e->takes_token && has_token(query);
  bool fits = text_equal_c(method, e->method) || (get && text_equal_c(method, "HEAD"));
  if (e->needs_token && !(by_token && fits)) return false;
  r->path = e->path;
  if (!fits) {
    snprintf(r->allow, sizeof r->allow, "%s", get ? "GET, HEAD" : e->method);
    return true;
  }
  r->route = ROUTE_ENDPOINT;
  r->endpoint = e;
  r->endpoint_scopes = e->scopes;
  r->op = ff_operation_find(ff_text(e->op));
  r->by_token = by_token;
  return true;
}

void endpoint_state_free(struct connection *c) {
  free(c->endpoint_state);
  c->endpoint_state = NULL;
}

void *endpoint_state_new(struct connection *c, size_t size) {
  endpoint_state_free(c);
  return c->endpoint_state = heap_zalloc(size);
}

void events_close(struct connection *c) {
  if (!c->stream) return;
  pool_leave(c);
  buffer_fini(&c->stream->position);
  free(c->stream);
  c->stream = NULL;
}

void events_next(struct connection *c) {
  if (c->request.endpoint) c->request.endpoint->flushed(c);
  else overview_next(c);
}
