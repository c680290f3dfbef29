/*
 * What a request asks for and whether it may: identity, hosts and origins, scopes, routes, limits;
 * then the call (HT-12 is the order).
 */
#include "flowfabric/schedule.h"
#include "op/access/access.h"
#include "op/authorize/rules.h"
#include "op/describe.h"
#include "op/op.h"
#include "op/values/values.h"
#include "server/audit_log.h"
#include "server/rest/named_routes.h"
#include "server/endpoint.h"
#include "server/local_gate.h"
#include "wire/openapi.h"

#include <stdlib.h>

#define READY_MS 1000 /* a store that takes longer is not ready */
#define SCRAPE_MS 4000 /* by default, Prometheus reports a server as down after 10 seconds */
#define OPS "/v1/ops/"
#define OPS_PATH "/v1/ops/{operation}"
#define PAGES_SEND "last-event-id,traceparent,tracestate,x-request-id" /* what we read besides */
#define ID_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

/* ---- names ---- */

void request_mint_id(struct loop *loop, char *out) {
  loop->id_seed = hash_mix64(loop->id_seed);
  uuid_format(uuid_v7(clock_wall_ms(), (uint16_t)(loop->id_seed >> 52), loop->id_seed), out);
}

/* HT-16 */
static void take_id(struct connection *c, const struct http_head *h) {
  struct ff_str given = http_header(h, "x-request-id", NULL);
  bool fine = given.len >= 1 && given.len <= 128;
  for (size_t i = 0; fine && i < given.len; i++) fine = given.ptr[i] > ' ' && given.ptr[i] <= '~';
  if (fine) snprintf(c->request.id, sizeof c->request.id, TEXT_FMT, TEXT_ARG(given));
  else request_mint_id(c->loop, c->request.id);
}

static bool refuse(struct connection *c, int status, const char *text, const char *extra) {
  connection_skip_or_close(c);
  answer_refuse(c, status, text, extra);
  return false;
}

/* ---- hosts and origins (closed by default) ---- */

/* Without its port. */
static struct ff_str host_name(struct ff_str host) {
  size_t len = host.len;
  if (len && host.ptr[0] == '[') {
    const char *end = memchr(host.ptr, ']', len);
    return end ? text_of(host.ptr, (size_t)(end - host.ptr) + 1) : host;
  }
  const char *colon = len ? memchr(host.ptr, ':', len) : NULL;
  return colon ? text_of(host.ptr, (size_t)(colon - host.ptr)) : host;
}

static bool is_loopback(struct ff_str name) {
  if (text_equal_c(name, "127.0.0.1") || http_same(name, "localhost") || http_same(name, "[::1]"))
    return true;
  unsigned a, b, cc, d;
  char text[20], rest;
  if (name.len >= sizeof text) return false;
  snprintf(text, sizeof text, TEXT_FMT, TEXT_ARG(name));
  return sscanf(text, "%3u.%3u.%3u.%3u%c", &a, &b, &cc, &d, &rest) == 4 && a == 127 && b < 256 &&
         cc < 256 && d < 256;
}

static bool is_listed(const struct ff_strs *origins, struct ff_str origin) {
  for (size_t i = 0; origins && i < origins->count; i++)
    if (text_equal(origins->items[i], origin)) return true;
  return false;
}

static bool is_forwarded(const struct http_head *h) {
  return http_header(h, "forwarded", NULL).ptr || http_header(h, "x-forwarded-for", NULL).ptr ||
         http_header(h, "x-forwarded-host", NULL).ptr ||
         http_header(h, "x-forwarded-proto", NULL).ptr || http_header(h, "x-real-ip", NULL).ptr ||
         http_header(h, "via", NULL).ptr;
}

/* The page comes from the very host it talks to. */
static bool same_host(struct ff_str origin, struct ff_str host) {
  size_t skip = 7;
  if (origin.len > 7 && memcmp(origin.ptr, "https:/", 7) == 0) skip = 8;
  else if (origin.len < 7 || memcmp(origin.ptr, "http://", 7) != 0) return false;
  return text_equal(text_of(origin.ptr + skip, origin.len - skip), host);
}

/* AU-5 … AU-7; without a token: CF-20. */
static bool judge_origin(struct connection *c, const struct http_head *h) {
  const struct server_options *o = &c->loop->server->options;
  bool many, open = !auth_is_on(o->auth), any = is_listed(o->cors_origins, TEXT_LIT("*"));
  struct ff_str host = http_header(h, "host", NULL), origin = http_header(h, "origin", &many);
  if (many) return refuse(c, 400, "the request has more than one Origin header", "");
  if (o->metrics_only) return true; /* they are nobody's secret */
  bool listed = any || (origin.ptr && is_listed(o->cors_origins, origin));
  if (listed && c->request.route != ROUTE_METRICS && origin.len < sizeof c->request.origin)
    snprintf(c->request.origin, sizeof c->request.origin, TEXT_FMT,
             TEXT_ARG(any ? TEXT_LIT("*") : origin));
  if (!open) return true;
  if (host.ptr && !is_loopback(host_name(host)))
    return refuse(c, 403, "the Host header must be a loopback name unless FF_API_TOKEN is set", "");
  if (origin.ptr && !listed && !same_host(origin, host))
    return refuse(c, 403, "this origin is not allowed; add it to FF_CORS_ORIGINS", "");
  if (is_forwarded(h))
    return refuse(c, 403, "proxied requests need a token; set FF_API_TOKEN on the server", "");
  return true;
}

/* AU-4: answered before anybody is asked for a token, also when the answer is no: then nothing is allowed.
 * To `*` every header is allowed by its name, as browsers do not count `authorization` among any (AU-5). */
static bool is_preflight(struct connection *c, const struct http_head *h) {
  const struct server_options *o = &c->loop->server->options;
  const struct ff_strs *origins = o->cors_origins;
  const char *origin = c->request.origin, *methods = "GET,POST,PUT,PATCH,DELETE";
  struct ff_str asked = http_header(h, "access-control-request-headers", NULL);
  struct ff_str headers = ff_text(
      auth_is_on(o->auth) ? "content-type,authorization," PAGES_SEND : "content-type," PAGES_SEND);
  char extra[600] = "";
  if (!origins || !origins->count || c->request.route == ROUTE_METRICS) return false;
  if (!text_equal_c(h->method, "OPTIONS") || !http_header(h, "origin", NULL).ptr) return false;
  if (!http_header(h, "access-control-request-method", NULL).ptr) return false;
  if (origin[0] == '*') methods = "*";
  if (origin[0] == '*' && asked.len && asked.len <= 400) headers = asked;
  if (origin[0])
    snprintf(extra, sizeof extra,
             "Access-Control-Allow-Methods: %s\r\nAccess-Control-Allow-Headers: " TEXT_FMT "\r\n",
             methods, TEXT_ARG(headers));
  c->request.route = ROUTE_PREFLIGHT;
  c->request.path = "preflight";
  connection_skip_or_close(c);
  answer_begin(c, 200, TEXT_LIT(""), extra);
  return true;
}

/* ---- routes ---- */

static const struct {
  const char *path;
  enum route_kind kind;
} fixed[] = {{"/healthz", ROUTE_HEALTH},
             {"/readyz", ROUTE_READY},
             {"/metrics", ROUTE_METRICS},
             {"/v1/openapi.json", ROUTE_OPENAPI},
             {"/v1/token", ROUTE_TOKEN},
             {"/v1/whoami", ROUTE_WHOAMI},
             {"/v1/console", ROUTE_PRIVATE_CONSOLE},
             {"/v1/overview", ROUTE_OVERVIEW},
             {"/v1/changes", ROUTE_CHANGES}};

static bool is_overview(enum route_kind kind) {
  return kind == ROUTE_OVERVIEW || kind == ROUTE_CHANGES;
}

static bool takes_waitpoint_token(const struct ff_operation *op) {
  return values_field(op->args, TEXT_LIT("waitpoint_token")) != NULL;
}

static size_t body_limit(const struct server_options *o, enum route_limit limit) {
  switch (limit) {
    case ROUTE_LIMIT_L: return o->body_max;
    case ROUTE_LIMIT_X: return o->many_max;
    case ROUTE_LIMIT_V: return o->value_max;
    default: return route_limit_bytes(limit);
  }
}

/* What people type. */
static bool find_run(struct connection *c, struct ff_str method, struct ff_str path) {
  struct request *r = &c->request;
  const char *allow, *template;
  if (!runs_own(method, path, &r->run, &allow, &template)) return false;
  if (*template) r->path = template;
  snprintf(r->allow, sizeof r->allow, "%s", allow);
  if (!r->run) return true;
  r->route = ROUTE_RUNS;
  r->op = ff_operation_find(ff_text(r->run->op));
  r->body_max = body_limit(&c->loop->server->options, route_limit_of_operation(r->op));
  return true;
}

static void find_route(struct connection *c, struct ff_str method, struct ff_str path,
                       struct ff_str query) {
  const struct server_options *o = &c->loop->server->options;
  struct request *r = &c->request;
  r->body_max = route_limit_bytes(ROUTE_LIMIT_C);
  for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
    if (text_equal_c(path, fixed[i].path)) {
      bool metrics = fixed[i].kind == ROUTE_HEALTH || fixed[i].kind == ROUTE_METRICS;
      if (o->metrics_only && !metrics) return;
      if (is_overview(fixed[i].kind) && !c->loop->server->overview) return;
      if (fixed[i].kind == ROUTE_PRIVATE_CONSOLE && !o->is_private) return;
      r->route = fixed[i].kind;
      r->path = fixed[i].path;
      if (r->route == ROUTE_READY) r->op = ff_operation_find(TEXT_LIT("ping"));
      if (is_overview(r->route)) r->op = ff_operation_find(TEXT_LIT("query_executions"));
      if (r->route == ROUTE_METRICS) r->op = ff_operation_find(TEXT_LIT("engine_stats"));
      return;
    }
  if (o->metrics_only || (o->console && console_find(c, path))) return;
  if (endpoint_find(c, method, path, query)) {
    if (r->endpoint) r->body_max = body_limit(o, r->endpoint->limit);
    return;
  }
  if (find_run(c, method, path)) return;
  size_t skip = sizeof OPS - 1;
  if (path.len < skip || memcmp(path.ptr, OPS, skip) != 0) {
    enum route_limit limit;
    if (named_route_find(c, method, path, &limit)) r->body_max = body_limit(o, limit);
    return;
  }
  r->op = ff_operation_find(text_of(path.ptr + skip, path.len - skip));
  if (!r->op) return;
  r->route = ROUTE_OPERATION;
  r->path = OPS_PATH;
  r->takes_body = true;
  r->body_max = body_limit(o, route_limit_of_operation(r->op));
}

/* ---- judging ---- */

/* Health checks stay public, as they are on a server with tokens. */
static bool check_local_user(struct connection *c) {
  char text[200];
  if (!c->is_other_user || c->request.route == ROUTE_HEALTH || c->request.route == ROUTE_READY)
    return true;
  snprintf(text, sizeof text,
           "this server has no token, so only user %s can connect; set FF_API_TOKEN for both "
           "programs",
           c->loop->server->own_user);
  return refuse(c, 403, text, "");
}

static bool judge_token(struct connection *c, const struct http_head *h) {
  struct request *r = &c->request;
  if (!auth_is_on(c->loop->server->options.auth)) {
    r->scopes = SCOPE_ALL;
    r->caller = NULL;
    return true;
  }
  if (r->route == ROUTE_HEALTH || r->route == ROUTE_READY) return true;
  if (r->route == ROUTE_CONSOLE) return true; /* it asks for the token itself */
  if (r->endpoint && r->by_token) return true; /* the engine verifies the run token */
  struct denial denial = identity_authenticate(c, h);
  r->by_token = denial.status == 401 && !http_header(h, "authorization", NULL).ptr && r->op &&
                takes_waitpoint_token(r->op);
  if (!denial.status || r->by_token) return true;
  if (denial.status == 401 && r->route == ROUTE_METRICS)
    denial.message = "/metrics needs a token with the scope read; give Prometheus one";
  return refuse(c, denial.status, denial.message,
                denial.status == 401 ? "WWW-Authenticate: Bearer\r\n" : "");
}

/* The body can change which scope a call needs, so request_admit checks again. */
static bool judge_scope(struct connection *c) {
  const struct request *r = &c->request;
  char text[80];
  bool calls = r->route == ROUTE_OPERATION || r->route == ROUTE_RUNS ||
               r->route == ROUTE_ENDPOINT || is_overview(r->route) || r->route == ROUTE_METRICS;
  if (!calls || r->by_token) return true;
  unsigned asks = r->endpoint ? r->endpoint_scopes : access_of(r->op).asks;
  if (r->route == ROUTE_RUNS && r->run->name == RUN_retry && r->scopes & SCOPE_READ) return true;
  const char *why = request_require(c, asks, text, sizeof text);
  if (!why && r->route == ROUTE_METRICS && caller_is_limited(r->caller))
    why = "/metrics needs an unlimited token with the scope read";
  return why ? refuse(c, 403, why, "") : true;
}

/* Says it to who has typed the request. */
static bool refuse_method(struct connection *c, const struct http_head *h, const char *allow) {
  char extra[80], text[200];
  const char *query = memchr(h->target.ptr, '?', h->target.len);
  struct ff_str path = query ? text_of(h->target.ptr, (size_t)(query - h->target.ptr)) : h->target;
  snprintf(extra, sizeof extra, "Allow: %s\r\n", allow);
  snprintf(text, sizeof text, "%.*s requires %.*s, not %.*s%s",
           (int)(path.len < 80 ? path.len : 80), path.ptr, (int)strcspn(allow, ","), allow,
           (int)(h->method.len < 20 ? h->method.len : 20), h->method.ptr,
           strncmp(allow, "POST", 4) == 0 ? "; with curl, use -d or -X POST" : "");
  return refuse(c, 405, text, extra);
}

static bool judge_method(struct connection *c, const struct http_head *h) {
  struct request *r = &c->request;
  bool get = text_equal_c(h->method, "GET"), head = text_equal_c(h->method, "HEAD");
  bool post = text_equal_c(h->method, "POST");
  if (r->route == ROUTE_RUNS || r->endpoint) return true;
  if (r->allow[0]) return refuse_method(c, h, r->allow);
  if (r->route == ROUTE_NONE) return refuse(c, 404, "no such route", "");
  if (r->route == ROUTE_OPERATION || r->route == ROUTE_PRIVATE_CONSOLE)
    return post ? true : refuse_method(c, h, "POST");
  return get || head ? true : refuse_method(c, h, "GET, HEAD");
}

/* application/json or application/…+json, with parameters or without (HT-4). */
static bool is_json(struct ff_str type) {
  const char *semicolon = type.len ? memchr(type.ptr, ';', type.len) : NULL;
  size_t len = semicolon ? (size_t)(semicolon - type.ptr) : type.len;
  while (len && (type.ptr[len - 1] == ' ' || type.ptr[len - 1] == '\t')) len--;
  if (http_same(text_of(type.ptr, len), "application/json")) return true;
  return len > 17 && http_same(text_of(type.ptr, 12), "application/") &&
         http_same(text_of(type.ptr + len - 5, 5), "+json");
}

static bool judge_body(struct connection *c, const struct http_head *h) {
  bool many;
  struct ff_str type = http_header(h, "content-type", &many);
  if (h->has_length && h->content_length > c->request.body_max) {
    answer_too_large(c);
    return false;
  }
  if (!c->request.takes_body || (type.ptr && !many && is_json(type))) return true;
  return refuse(c, 415, "invalid JSON: Unsupported Media Type", "");
}

/* A browser that reconnects sends the id of the last event it has, which wins over the query (EV-1):
 * it becomes the parameter that is read last. */
static void resume_behind(struct connection *c, struct ff_str id) {
  for (size_t i = 0; i < id.len; i++)
    if (!strchr(ID_LETTERS, id.ptr[i])) return;
  if (!id.len) return;
  buffer_printf(&c->target, "%clast-event-id=" TEXT_FMT,
                c->target.len > c->request.path_len ? '&' : '?', TEXT_ARG(id));
}

bool request_judge(struct connection *c, const struct http_head *h) {
  struct request *r = &c->request;
  const char *query = memchr(h->target.ptr, '?', h->target.len);
  size_t len = query ? (size_t)(query - h->target.ptr) : h->target.len;
  take_id(c, h);
  struct ff_str method = h->method.len < sizeof r->method ? h->method : TEXT_LIT("OTHER");
  memcpy(r->method, method.ptr, method.len);
  r->method[method.len] = '\0';
  r->head_only = text_equal_c(h->method, "HEAD");
  find_route(c, h->method, text_of(h->target.ptr, len),
             query ? text_of(query + 1, h->target.len - len - 1) : TEXT_LIT(""));
  if (r->route == ROUTE_NONE) console_take_stray(c, h);
  if (r->route == ROUTE_CHANGES)
    r->accepts_text = http_same(http_header(h, "accept", NULL), "text/plain");
  if (c->loop->server->options.spans) trace_begin(c, h);
  if (r->route == ROUTE_RUNS || r->endpoint || is_overview(r->route)) {
    buffer_clear(&c->target);
    buffer_append_text(&c->target, h->target);
    r->path_len = len;
    if (r->endpoint && r->endpoint->flushed)
      resume_behind(c, http_header(h, "last-event-id", NULL));
  }
  return local_gate_admit(c, h) && check_local_user(c) && judge_origin(c, h) &&
         !is_preflight(c, h) && judge_token(c, h) && judge_method(c, h) && judge_scope(c) &&
         judge_body(c, h);
}

/* ---- running ---- */

/* On a thread of the engine: only hands the exchange back. */
static void exchange_done(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  struct exchange *x = user;
  size_t size = x->op->result->size;
  if (x->from_us) x->to_us = clock_monotonic_us();
  x->rc = rc;
  if (rc == FF_OK) {
    memcpy(x->result, result, size);
    memset(result, 0, size); /* its memory is ours now */
  } else {
    x->error = *error;
  }
  loop_give_back(x->loop, x);
}

struct ff_str request_query(const struct connection *c) {
  size_t start = c->request.path_len + 1;
  if (c->target.len < start) return (struct ff_str){NULL, 0};
  return text_of(c->target.ptr + start, c->target.len - start);
}

void request_call(struct connection *c, const void *args) {
  request_call_as(c, c->request.op, args);
}

unsigned waitpoint_approval_scopes(void) {
  return access_of(&op_descriptions[OP_deliver_approval_signal]).asks;
}

/* Only the engine knows whether an answer goes to a step or to a waitpoint, which needs a wider scope. */
static const void *restrict_answer(const struct connection *c, const void *args,
                                   struct ff_answer_approval_args *copy) {
  char text[80];
  *copy = *(const struct ff_answer_approval_args *)args;
  if (request_lacks(c, waitpoint_approval_scopes(), text, sizeof text)) copy->steps_only = true;
  return copy;
}

void request_call_as(struct connection *c, const struct ff_operation *op, const void *args) {
  struct server *s = c->loop->server;
  struct ff_answer_approval_args answer;
  if (op_described_by(op) == OP_answer_approval) args = restrict_answer(c, args, &answer);
  struct ff_error e = {.retry_after_ms = -1};
  struct exchange *x = heap_zalloc(sizeof *x + op->result->size);
  x->loop = c->loop;
  x->connection = c;
  x->op = op;
  c->request.waits = op_wait_ms(op_described_by(op), args) > 0;
  audit_log_begin_call(c, x, args);
  if (c->request.trace.sampled) x->from_us = clock_monotonic_us();
  if (c->request.waits) room_leave(c);
  c->exchange = x;
  c->state = CONNECTION_CALL;
  const struct caller *previous = caller_swap(c->request.caller);
  enum ff_rc rc = access_check_operation(c->request.caller, op_described_by(op), &e);
  if (rc == FF_OK)
    rc = s->options.backend.call(s->options.backend.user, op, args, exchange_done, x, &e);
  caller_swap(previous);
  if (rc == FF_OK) return;
  x->to_us = x->from_us;
  trace_call(c, x, e.code);
  audit_log_end_call(c, x, &e);
  free(x);
  c->exchange = NULL;
  if (c->request.endpoint) {
    c->request.endpoint->failed(c, &e);
    return;
  }
  if (c->run) {
    runs_failed(c, &e);
    return;
  }
  pool_leave(c);
  if (c->request.route == ROUTE_METRICS) answer_metrics(c);
  else if (c->request.route == ROUTE_READY) answer_not_ready(c, answer_reason(&e));
  else answer_error(c, &e);
}

/* Every waitpoint token there is must be there (AU-2). */
static bool shows_token(const struct connection *c, const void *args) {
  const struct ff_field *f = values_field(c->request.op->args, TEXT_LIT("waitpoint_token"));
  struct ff_str token;
  memcpy(&token, (const char *)args + f->offset, sizeof token);
  return token.len > 0;
}

static bool is_allowed(struct connection *c, const void *args) {
  char text[80];
  const char *why = NULL;
  if (!c->request.by_token)
    why = request_require(c, access_of_call(c->request.op, args).asks, text, sizeof text);
  if (c->request.by_token && !shows_token(c, args))
    answer_refuse(c, 401, "missing or invalid Authorization header",
                  "WWW-Authenticate: Bearer\r\n");
  else if (why) answer_refuse(c, 403, why, "");
  else return room_is_left(c) && pool_enter(c);
  return false;
}

bool request_admit(struct connection *c, const void *args) { return is_allowed(c, args); }

static void run_operation(struct connection *c, struct ff_str body) {
  void *args;
  struct ff_error e = {.retry_after_ms = -1};
  enum wire_fault fault = wire_args_read(c->request.op->args, body, &c->loop->arena, &args, &e);
  if (fault != WIRE_FINE) answer_fault(c, fault, &e);
  else if (request_admit(c, args)) request_call(c, args);
}

static void call_with_timeout(struct connection *c, const void *args, int64_t timeout_ms) {
  struct loop *loop = c->loop;
  request_call(c, args);
  if (c->state != CONNECTION_CALL) return;
  c->deadline_ms = loop->now_ms + timeout_ms;
  if (c->deadline_ms < loop->tick_ms) loop->tick_ms = c->deadline_ms;
}

/* U-70. While the store has not answered an earlier question it is not asked another one. */
static void run_ready(struct connection *c) {
  static const struct ff_ping_args args = {sizeof args, .commits = true};
  struct loop *loop = c->loop;
  if (loop->server->leaving) {
    answer_not_ready(c, "draining");
  } else if (loop->server->late) {
    answer_not_ready(c, "store");
  } else {
    call_with_timeout(c, &args, READY_MS);
  }
}

/* The engine looks at what it does not count; its answer is not needed. */
static void run_metrics(struct connection *c) {
  static const struct ff_engine_stats_args args = {.size = sizeof args};
  const char *disabled = "metrics are disabled by FF_METRICS=0, or because this server is embedded";
  if (!c->loop->server->metrics) answer_refuse(c, 404, disabled, "");
  else if (c->loop->server->late_scrapes) answer_metrics(c);
  else call_with_timeout(c, &args, SCRAPE_MS);
}

static void run_openapi(struct connection *c) {
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  openapi_write(body);
  answer_begin(c, 200, buffer_text(body), "");
}

void request_run(struct connection *c, struct ff_str body) {
  switch (c->request.route) {
    case ROUTE_HEALTH: answer_begin(c, 200, TEXT_LIT("{\"status\":\"ok\"}"), ""); break;
    case ROUTE_READY: run_ready(c); break;
    case ROUTE_METRICS: run_metrics(c); break;
    case ROUTE_OPENAPI: run_openapi(c); break;
    case ROUTE_TOKEN:
    case ROUTE_WHOAMI: identity_answer(c); break;
    case ROUTE_CONSOLE: console_answer(c); break;
    case ROUTE_PRIVATE_CONSOLE: private_console_answer(c); break;
    case ROUTE_RUNS: runs_begin(c, body); break;
    case ROUTE_ENDPOINT: c->request.endpoint->begin(c, body); break;
    case ROUTE_OVERVIEW:
    case ROUTE_CHANGES: overview_begin(c); break;
    default: run_operation(c, body); break;
  }
}
