/*
 * Answers: head and body into the connection's buffer, one line of log for each.
 */
#include "base/json/json.h"
#include "flowfabric/schedule.h"
#include "server/access/event_check.h"
#include "server/access/file.h"
#include "server/audit_log.h"
#include "server/endpoint.h"

#include <inttypes.h>
#include <time.h>

static const char *date(struct loop *loop) {
  time_t now = time(NULL);
  struct tm utc;
  if (now != loop->date_s) {
    loop->date_s = now;
    gmtime_r(&now, &utc);
    strftime(loop->date, sizeof loop->date, "%a, %d %b %Y %H:%M:%S GMT", &utc);
  }
  return loop->date;
}

/* A stream goes on after its beginning: that is no call of known length. */
static void count_request(const struct connection *c, int status) {
  const struct request *r = &c->request;
  struct metrics *metrics = c->loop->server->metrics;
  uint64_t us = (uint64_t)(clock_monotonic_us() - r->started_us);
  bool calls = r->route == ROUTE_OPERATION || r->route == ROUTE_RUNS || r->route == ROUTE_ENDPOINT;
  if (!metrics) return;
  metrics_count(metrics, r->method, r->path ? r->path : "unknown", status, us);
  if (calls && r->op && !c->stream)
    metrics_count_operation(metrics, r->op, r->waits, r->error, status, us);
}

/* Requests for the metrics themselves are left out (HT-15). */
static void log_request(struct connection *c, int status) {
  const struct log *log = c->loop->server->options.log;
  const struct request *r = &c->request;
  audit_log_response(c, status);
  if (r->route == ROUTE_METRICS) return;
  trace_end(c, status);
  count_request(c, status);
  enum ff_log_level level = status_is_failure(status, r->error) ? FF_LOG_ERROR : FF_LOG_DEBUG;
  if (level > log->levels[LOG_HTTP]) return;
  char number[16], duration[32], trace[TRACE_ID_SIZE];
  int64_t us = r->started_us ? clock_monotonic_us() - r->started_us : 0;
  snprintf(number, sizeof number, "%d", status);
  snprintf(duration, sizeof duration, "%" PRId64 ".%03d", us / 1000, (int)(us % 1000));
  struct log_field fields[] = {{"method", ff_text(r->method)},
                               {"path", ff_text(r->path ? r->path : "unknown")},
                               {"status", ff_text(number)},
                               {"duration_ms", ff_text(duration)},
                               {"request_id", ff_text(r->id)},
                               {NULL},
                               {NULL},
                               {NULL},
                               {NULL}};
  size_t count = 5;
  if (r->op) fields[count++] = (struct log_field){"op", ff_text(r->op->name)};
  if (r->error) fields[count++] = (struct log_field){"code", ff_text(ff_code_name(r->error))};
  if (r->why) fields[count++] = (struct log_field){"detail", ff_text(r->why)};
  snprintf(trace, sizeof trace, "%016" PRIx64 "%016" PRIx64, r->trace.trace_high,
           r->trace.trace_low);
  if (r->trace.span) fields[count++] = (struct log_field){"trace_id", ff_text(trace)};
  log_write(log, level, "http", "request", fields, count);
}

static void header(struct buffer *out, const char *name, const char *value) {
  size_t name_len = strlen(name), value_len = strlen(value);
  char *at = buffer_extend(out, name_len + value_len + 2);
  memcpy(at, name, name_len);
  memcpy(at + name_len, value, value_len);
  memcpy(at + name_len + value_len, "\r\n", 2);
}

/* AU-5 … AU-7. What differs by origin must not be kept for another one. */
static void write_origin(const struct connection *c, struct buffer *out) {
  const struct ff_strs *origins = c->loop->server->options.cors_origins;
  const char *origin = c->request.origin;
  if (origin[0]) header(out, "Access-Control-Allow-Origin: ", origin);
  if (origin[0] == '*') buffer_append_c(out, "Access-Control-Expose-Headers: *\r\n");
  else if (origins && origins->count) buffer_append_c(out, "Vary: Origin\r\n");
  if (origin[0] && origin[0] != '*' && c->request.route != ROUTE_PREFLIGHT)
    header(out, "Access-Control-Expose-Headers: ", "x-request-id,x-next-cursor,retry-after");
}

/* Closing is said to whom would go on. */
void answer_begin(struct connection *c, int status, struct ff_str body, const char *extra) {
  struct request *r = &c->request;
  struct buffer *out = &c->out;
  if (c->loop->server->leaving) r->keep_alive = false;
  if (!r->keep_alive) c->closing = true;
  if (!r->id[0]) request_mint_id(c->loop, r->id); /* its head could not be read */
  buffer_append_c(out, "HTTP/1.1 ");
  buffer_append_u64(out, (uint64_t)status);
  header(out, " ", http_reason(status));
  header(out, "Date: ", date(c->loop));
  if (status != 204) {
    const char *type = r->content_type ? r->content_type : body.len ? "application/json" : NULL;
    if (type) header(out, "Content-Type: ", type);
    buffer_append_c(out, "Content-Length: ");
    buffer_append_u64(out, body.len);
    buffer_append_c(out, "\r\n");
  }
  header(out, "X-Request-Id: ", r->id);
  write_origin(c, out);
  if (c->closing) buffer_append_c(out, "Connection: close\r\n");
  header(out, extra, "");
  if (!r->head_only) buffer_append_text(out, body);
  log_request(c, status);
  c->state = CONNECTION_ANSWER;
  c->deadline_ms = c->loop->now_ms + c->loop->server->options.write_ms;
}

void answer_begin_stream(struct connection *c, const char *type) {
  struct request *r = &c->request;
  buffer_printf(&c->out,
                "HTTP/1.1 200 OK\r\nDate: %s\r\nContent-Type: %s\r\nCache-Control: no-store\r\n"
                "X-Accel-Buffering: no\r\nX-Request-Id: %s\r\n", /* nginx would keep events */
                date(c->loop), type, r->id);
  write_origin(c, &c->out);
  buffer_append_c(&c->out, "Connection: close\r\n\r\n");
  log_request(c, 200);
}

void answer_refuse(struct connection *c, int status, const char *text, const char *extra) {
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  buffer_append_c(body, "{\"error\":");
  json_write_text(body, ff_text(text));
  /* For tokens, released clients derive the code from the status. */
  if (status == 403 && (c->request.credential.kind == CREDENTIAL_PROXY || c->is_other_user))
    buffer_append_c(body, ",\"code\":\"forbidden\"");
  buffer_append_char(body, '}');
  answer_begin(c, status, buffer_text(body), extra);
}

void answer_error(struct connection *c, const struct ff_error *e) {
  answer_error_as(c, wire_error_status(e), e);
}

void answer_error_as(struct connection *c, int status, const struct ff_error *e) {
  struct buffer *body = &c->loop->scratch;
  char extra[64] = "";
  buffer_clear(body);
  c->request.error = e->code;
  wire_error_write(e, body);
  int64_t seconds = e->retry_after_ms > 0 ? (e->retry_after_ms + 999) / 1000 : 1;
  bool later = status == 429 || (status == 503 && c->loop->server->leaving); /* N-11 */
  if (later) snprintf(extra, sizeof extra, "Retry-After: %" PRId64 "\r\n", seconds);
  if (e->rc == FF_TRANSPORT && e->detail[0]) c->request.why = e->detail;
  answer_begin(c, status, buffer_text(body), extra);
  c->request.why = NULL;
}

void answer_fault(struct connection *c, enum wire_fault fault, const struct ff_error *e) {
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  c->request.error = e->code;
  wire_fault_write(fault, e, body);
  answer_begin(c, fault == WIRE_SYNTAX ? 400 : 422, buffer_text(body), "");
}

/* HT-10 */
void answer_too_large(struct connection *c) {
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  buffer_printf(body, "{\"error\":\"payload_too_large\",\"limit_bytes\":%zu,\"route\":",
                c->request.body_max);
  json_write_text(body, ff_text(c->request.path));
  buffer_append_char(body, '}');
  c->request.keep_alive = false;
  answer_begin(c, 413, buffer_text(body), "");
}

void answer_bad_argument(struct connection *c, const struct ff_error *e) {
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  c->request.error = e->code;
  buffer_append_c(body, "{\"error\":");
  json_write_text(body, ff_text(e->detail));
  buffer_printf(body, ",\"code\":\"%s\"", ff_code_name(e->code));
  if (e->field[0]) {
    buffer_append_c(body, ",\"context\":{\"field\":");
    json_write_text(body, ff_text(e->field));
    buffer_append_char(body, '}');
  }
  buffer_append_char(body, '}');
  answer_begin(c, 400, buffer_text(body), "");
}

/* `schema_upgrade`: it waits for the word; `schema_too_new`: it is beyond this program. */
const char *answer_reason(const struct ff_error *e) {
  const char *waits_for = ff_error_context_get(e, "waits_for");
  if (e->code == FF_CODE_schema_too_new) return "schema_too_new";
  if (waits_for && strcmp(waits_for, "standby") == 0) return "standby";
  if (waits_for && strcmp(waits_for, "persistence") == 0) return "persistence";
  return waits_for && strcmp(waits_for, "schema") == 0 ? "schema_upgrade" : "store";
}

void answer_not_ready(struct connection *c, const char *reason) {
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  buffer_printf(body, "{\"status\":\"not_ready\",\"reason\":\"%s\"}", reason);
  answer_begin(c, 503, buffer_text(body), "");
}

static void answer_ready(struct connection *c) {
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  buffer_printf(body, "{\"status\":\"ready\",\"backend\":\"%s\"}", c->loop->server->options.label);
  answer_begin(c, 200, buffer_text(body), "");
}

void answer_metrics(struct connection *c) {
  const struct server *s = c->loop->server;
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  metrics_write(s, body);
  c->request.content_type = "text/plain; version=0.0.4; charset=utf-8";
  answer_begin(c, 200, buffer_text(body), "");
}

/* What the engine does not know: which program it is in, and who reaches it (CL-30). */
static void tell_more(struct connection *c, struct ff_doctor_result *r) {
  const struct server_options *o = &c->loop->server->options;
  struct arena *arena = &c->loop->arena;
  struct ff_check *items = ARENA_ARRAY(arena, struct ff_check, r->checks.count + 2);
  memcpy(items, r->checks.items, r->checks.count * sizeof *items);
  if (o->commit)
    items[r->checks.count++] = (struct ff_check){
        TEXT_LIT("server"), FF_check_status_ok,
        arena_printf(arena, o->commit[0] ? "%s (%s)" : "%s", ff_version(), o->commit)};
  if (o->open_to_all)
    items[r->checks.count++] = (struct ff_check){
        TEXT_LIT("access"), FF_check_status_warn,
        TEXT_LIT("any client on the network can read and change all data; set FF_API_TOKEN")};
  else if (o->auth && o->auth->file) items[r->checks.count++] = access_file_check(o->auth->file);
  if (c->loop->policy)
    access_check_event_readers(c->loop->policy, r->event_readers, arena,
                               &items[r->checks.count - 1]);
  r->checks.items = items;
}

static void tell_commit(struct connection *c, struct ff_read_config_result *r) {
  const char *commit = c->loop->server->options.commit;
  if (!commit || !commit[0]) return;
  struct ff_pair *items = ARENA_ARRAY(&c->loop->arena, struct ff_pair, r->config.count + 1);
  memcpy(items, r->config.items, r->config.count * sizeof *items);
  items[r->config.count++] = (struct ff_pair){TEXT_LIT("commit"), ff_text(commit)};
  r->config.items = items;
}

void answer_hide(const struct connection *c, const struct exchange *x) {
  unsigned sees = access_of(x->op).sees;
  char text[80];
  if (sees && c->request.caller && request_lacks(c, sees, text, sizeof text))
    wire_hide_credentials(x->op->result, (void *)x->result);
}

bool answer_prepare_result(struct connection *c, const struct exchange *x) {
  if (strcmp(x->op->name, "doctor") == 0) tell_more(c, (void *)x->result);
  if (strcmp(x->op->name, "read_config") == 0) tell_commit(c, (void *)x->result);
  answer_hide(c, x);
  return access_of(x->op).sees != 0;
}

void answer_result(struct connection *c, struct exchange *x) {
  struct buffer *body = &c->loop->scratch;
  if (c->request.route == ROUTE_OVERVIEW || c->request.route == ROUTE_CHANGES) {
    overview_answered(c);
    return;
  }
  if (c->request.endpoint) {
    if (x->rc == FF_OK) c->request.endpoint->answered(c, x);
    else c->request.endpoint->failed(c, &x->error);
    return;
  }
  if (c->request.route == ROUTE_METRICS) {
    answer_metrics(c); /* also when the engine tells nothing any more */
    return;
  }
  if (c->run) {
    if (x->rc == FF_OK) runs_answered(c, x);
    else runs_failed(c, &x->error);
    return;
  }
  if (x->rc != FF_OK && c->request.route == ROUTE_READY) {
    answer_not_ready(c, answer_reason(&x->error));
    return;
  }
  if (x->rc != FF_OK) {
    answer_error(c, &x->error);
    return;
  }
  if (c->request.route == ROUTE_READY) {
    answer_ready(c);
    return;
  }
  bool secret = answer_prepare_result(c, x);
  buffer_clear(body);
  wire_result_write(x->op->result, x->result, body);
  answer_begin(c, 200, buffer_text(body), secret ? "Cache-Control: no-store\r\n" : "");
}
