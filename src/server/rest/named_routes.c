/*
 * Serves the named routes. One endpoint handles all rows of routes.def that respond with a single
 * result, and the row is in request.route_data.
 */
#include "server/rest/named_routes.h"

#include "wire/rest/named_route.h"

static const struct ff_operation *operation_of(const struct route *route) {
  return ff_operation_find(ff_text(route->op));
}

bool named_route_parse(struct connection *c, struct ff_str body, void **args) {
  struct request *r = &c->request;
  const struct route *route = r->route_data;
  struct route_problem problem;
  struct route_request request = {.path = text_of(c->target.ptr, r->path_len),
                                  .body = body,
                                  .backend = (enum ff_backend)ff_word_parse(
                                      FF_WORD_backend, ff_text(c->loop->server->options.label))};
  request.query = request_query(c);
  if (!route_args(&route, &request, &c->loop->arena, args, &problem)) {
    if (problem.fault != WIRE_FINE) answer_fault(c, problem.fault, &problem.error);
    else answer_bad_argument(c, &problem.error);
    return false;
  }
  r->route_data = route;
  r->op = operation_of(route);
  return true;
}

static void begin_call(struct connection *c, struct ff_str body) {
  void *args;
  if (named_route_parse(c, body, &args) && request_admit(c, args)) request_call(c, args);
}

static void send_result(struct connection *c, const struct exchange *x) {
  struct route_answer a = {.path = text_of(c->target.ptr, c->request.path_len),
                           .arena = &c->loop->arena,
                           .body = &c->loop->scratch};
  char extra[220];
  bool secret = answer_prepare_result(c, x);
  buffer_clear(a.body);
  route_reply(c->request.route_data, x->op->result, x->result, &a);
  snprintf(extra, sizeof extra, "%s%s", a.headers,
           secret && !strstr(a.headers, "no-store") ? "Cache-Control: no-store\r\n" : "");
  c->request.content_type = a.content_type;
  answer_begin(c, a.status, buffer_text(a.body), extra);
}

static void send_error(struct connection *c, const struct ff_error *e) {
  pool_leave(c);
  answer_error(c, e);
}

static const struct endpoint call_endpoint = {
    .begin = begin_call, .answered = send_result, .failed = send_error};

bool named_route_find(struct connection *c, struct ff_str method, struct ff_str path,
                      enum route_limit *limit) {
  struct request *r = &c->request;
  const struct route *route = route_find(method, path, r->allow, sizeof r->allow);
  if (!route) return false;
  r->route = ROUTE_ENDPOINT;
  r->endpoint = route_is_stream(route) ? &named_stream_endpoint : &call_endpoint;
  r->route_data = route;
  r->op = operation_of(route);
  r->path = route->path;
  r->takes_body = route->body != NULL;
  /* The body decides which row of a pair applies, and request_admit then checks that row's scope. */
  const struct route *second = route_second(route);
  r->endpoint_scopes = access_of(r->op).asks | (second ? access_of(operation_of(second)).asks : 0);
  *limit = route->limit;
  return true;
}
