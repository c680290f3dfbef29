/*
 * The stream of a run as server-sent events, and the run tokens that let a browser read it.
 *
 * A connection alternates between one waiting call of read_run_stream and sending its page, so it
 * holds no thread and at most one page. Every call verifies the token, which ends a stream when its
 * token expires.
 */
#include "base/time/duration.h"
#include "flowfabric/run_stream.h"

#include "base/ids/ids.h"
#include "flowfabric/step.h"
#include "op/stream/run_stream.h"
#include "server/endpoint.h"
#include "wire/json_reader.h"
#include "wire/json_writer.h"
#include "wire/route.h"
#include "wire/runs.h"

#define KEEP_ALIVE_MS 15000
#define NO_STORE "Cache-Control: no-store\r\n"

enum variant { READ_STREAM, READ_STATUS, CREATE_TOKEN };

struct stream_call {
  struct ff_id run; /* empty while its key is being looked up */
  uint64_t after, ttl_ms;
  struct ff_str token;                  /* points into connection.target */
  char digest[EVENT_DIGEST_LENGTH + 1]; /* of the event `after`, or empty */
  bool sends_digests, with_progress;
};

static enum variant variant_of(const struct connection *c) {
  return (enum variant)c->request.endpoint->variant;
}

/* ---- errors ---- */

static void begin_stream(struct connection *c) {
  if (!c->stream->begun) answer_begin_stream(c, "text/event-stream");
  c->stream->begun = true;
}

static void end_stream(struct connection *c) {
  events_close(c);
  c->closing = true;
  c->state = CONNECTION_ANSWER;
  c->deadline_ms = c->loop->now_ms + c->loop->server->options.write_ms;
}

static bool is_token_error(const struct ff_error *e) {
  return e->code == FF_CODE_invalid_token || e->code == FF_CODE_token_expired;
}

static void rename_field(struct ff_error *e) {
  static const char *const names[][2] = {{"run_token", "token"},
                                         {"execution_id", "run"},
                                         {"ttl_ms", "ttl"},
                                         {"execution_kind", "task"}};
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (strcmp(e->field, names[i][0]) == 0) snprintf(e->field, sizeof e->field, "%s", names[i][1]);
}

/* After an error that may pass, the stream just closes, and the client resumes it. */
static void failed(struct connection *c, const struct ff_error *error) {
  const struct stream_call *s = c->endpoint_state;
  struct ff_error e = *error;
  rename_field(&e);
  /* A request with a token learns nothing about which keys exist. */
  if (s->token.ptr && !s->run.text[0] && (e.rc == FF_NOT_FOUND || e.rc == FF_VALIDATION))
    (void)error_field(&e, FF_CODE_invalid_token, "token", RUN_TOKEN_INVALID);
  if (e.code == FF_CODE_execution_not_found)
    (void)error_field(&e, e.code, "run", "run not found: no run has this ID or key");
  /* An EventSource cannot read the body of an error response. */
  if (e.code == FF_CODE_stream_diverged && c->stream && !c->request.head_only) begin_stream(c);
  if (!c->stream || !c->stream->begun) {
    events_close(c);
    answer_error_as(c, is_token_error(&e) ? 401 : wire_error_status(&e), &e);
    return;
  }
  if (is_token_error(&e) || e.code == FF_CODE_execution_not_found ||
      e.code == FF_CODE_stream_diverged) {
    buffer_append_c(&c->out, "event: failure\ndata: ");
    wire_error_write(&e, &c->out);
    buffer_append_c(&c->out, "\n\n");
  }
  end_stream(c);
}

/* ---- calls ---- */

static void call(struct connection *c, const char *op, const void *args) {
  c->request.op = ff_operation_find(ff_text(op));
  request_call(c, args);
}

static void read_page(struct connection *c) {
  const struct stream_call *s = c->endpoint_state;
  struct ff_read_run_stream_args args = FF_ARGS(read_run_stream);
  args.execution_id = ff_text(s->run.text);
  args.after = variant_of(c) == READ_STATUS ? INT64_MAX : s->after;
  args.run_token = s->token;
  args.verify = variant_of(c) == READ_STREAM;
  args.digest = ff_text(s->digest);
  args.max_wait_ms = c->stream && c->stream->begun ? KEEP_ALIVE_MS : 0;
  call(c, "read_run_stream", &args);
}

static void call_for_run(struct connection *c) {
  const struct stream_call *s = c->endpoint_state;
  struct ff_create_run_token_args args = FF_ARGS(create_run_token);
  args.execution_id = ff_text(s->run.text);
  args.ttl_ms = s->ttl_ms;
  args.with_progress = s->with_progress;
  if (variant_of(c) == CREATE_TOKEN) call(c, "create_run_token", &args);
  else read_page(c);
}

/* ---- requests ---- */

/* A cursor is ID or ID-DIGEST. */
static bool read_cursor(struct ff_str cursor, struct stream_call *s) {
  const char *dash = memchr(cursor.ptr, '-', cursor.len);
  struct ff_str id = text_of(cursor.ptr, dash ? (size_t)(dash - cursor.ptr) : cursor.len);
  memset(s->digest, 0, sizeof s->digest);
  if (cursor.len == id.len + 1 + EVENT_DIGEST_LENGTH)
    memcpy(s->digest, cursor.ptr + id.len + 1, EVENT_DIGEST_LENGTH);
  if (dash && strspn(s->digest, "0123456789abcdef") != EVENT_DIGEST_LENGTH) return false;
  return parse_u64(id, &s->after);
}

static enum ff_rc read_query(struct connection *c, struct stream_call *s, struct ff_str *task,
                             struct ff_error *e) {
  struct ff_str query = request_query(c), name, value;
  while (route_next_query(&query, &name, &value)) {
    bool resumes = text_equal_c(name, "last-event-id"); /* the header, which comes last */
    if (text_equal_c(name, "token") && c->request.endpoint->takes_token) {
      s->token = value;
    } else if (text_equal_c(name, "task")) {
      if (!route_decode(value, true, &c->loop->arena, task))
        return error_field(e, FF_CODE_invalid_input, "task", "is not valid percent-encoded UTF-8");
    } else if (variant_of(c) == READ_STREAM && (resumes || text_equal_c(name, "after"))) {
      if (value.len && !read_cursor(value, s))
        return error_field(e, FF_CODE_invalid_input, resumes ? "Last-Event-ID" : "after",
                           "must be the ID of an event, such as 12 or 12-5f3a09c1");
    } else if (variant_of(c) == READ_STREAM && text_equal_c(name, "verify")) {
      s->sends_digests = text_equal_c(value, "true");
      if (!s->sends_digests && !text_equal_c(value, "false"))
        return error_field(e, FF_CODE_invalid_input, "verify", "must be true or false");
    } else if (name.len && !resumes) { /* not shown, because it could be a misplaced token */
      return error_field(e, FF_CODE_invalid_input, "query", "unknown parameter; use %s",
                         variant_of(c) == READ_STREAM   ? "after, verify, token or task"
                         : variant_of(c) == READ_STATUS ? "token or task"
                                                        : "task");
    }
  }
  return FF_OK;
}

static enum read_outcome read_token_request(struct ff_str body, struct arena *arena,
                                            struct stream_call *s, struct ff_error *e) {
  struct token_request {
    struct ff_str ttl;
    bool progress;
  } request = {0};
  static const struct read_field fields[] = {
      {"ttl", READ_TEXT}, {"progress", READ_BOOL, offsetof(struct token_request, progress)}};
  static const struct read_object object = {"token", fields, ARRAY_LEN(fields), sizeof request};
  enum read_outcome outcome = body.len ? json_read(body, &object, &request, arena, e) : READ_OK;
  struct ff_str ttl = request.ttl;
  s->with_progress = request.progress;
  if (outcome != READ_OK || !ttl.ptr || (duration_parse(ttl, &s->ttl_ms) && s->ttl_ms))
    return outcome;
  (void)error_field(e, FF_CODE_invalid_input, "ttl",
                    "invalid duration `%.*s`; use a positive value such as \"10m\" or \"1h\"",
                    (int)(ttl.len < 40 ? ttl.len : 40), ttl.ptr);
  text_make_utf8(e->detail);
  return READ_MISFIT;
}

static void begin(struct connection *c, struct ff_str body) {
  struct stream_call *s = endpoint_state_new(c, sizeof *s);
  struct ff_resolve_run_args find = FF_ARGS(resolve_run);
  struct ff_error e = {.retry_after_ms = -1};
  struct arena *arena = &c->loop->arena;
  struct exec_id id;
  enum read_outcome outcome =
      variant_of(c) == CREATE_TOKEN ? read_token_request(body, arena, s, &e) : READ_OK;
  if (outcome != READ_OK || read_query(c, s, &find.execution_kind, &e) != FF_OK) {
    answer_error_as(c, outcome == READ_MISFIT ? 422 : 400, &e);
    return;
  }
  INVARIANT(!c->request.by_token || s->token.ptr);
  if (variant_of(c) == READ_STREAM) {
    if (!room_for_large_answer(c) || !pool_enter(c)) return;
    c->stream = heap_zalloc(sizeof *c->stream);
    buffer_init(&c->stream->position);
  }
  find.run = route_param(c->request.path, text_of(c->target.ptr, c->request.path_len),
                         TEXT_LIT("run"), arena);
  find.exact = s->token.ptr;
  if (exec_id_parse(find.run, "run", UINT16_MAX + 1, &id, NULL) != FF_OK) {
    call(c, "resolve_run", &find);
    return;
  }
  exec_id_format_plain(id, &s->run);
  call_for_run(c);
}

/* ---- responses ---- */

static void key_found(struct connection *c, const struct ff_resolve_run_result *r) {
  struct stream_call *s = c->endpoint_state;
  struct exec_id id;
  enum ff_rc rc = exec_id_parse(ff_text(r->execution_id.text), "run", UINT16_MAX + 1, &id, NULL);
  INVARIANT(rc == FF_OK);
  exec_id_format_plain(id, &s->run);
  call_for_run(c);
}

/* A line break in JSON is white space, but it would end the `data` line. */
static void write_on_one_line(struct buffer *out, struct ff_str json) {
  char *at = buffer_extend(out, json.len);
  for (size_t i = 0; i < json.len; i++)
    at[i] = json.ptr[i] == '\n' || json.ptr[i] == '\r' ? ' ' : json.ptr[i];
}

static void write_event(struct buffer *out, const struct ff_stream_event *event,
                        struct ff_str digest) {
  buffer_append_c(out, "id: ");
  buffer_append_u64(out, event->id);
  if (digest.len) buffer_printf(out, "-" TEXT_FMT, TEXT_ARG(digest));
  buffer_append_c(out, "\ndata: {");
  write_number(out, "id", event->id);
  write_text(out, "step", event->step);
  write_text(out, "key", event->key);
  if (event->value.len) {
    write_name(out, "value");
    write_on_one_line(out, event->value);
  }
  write_flag(out, "reset", event->discard_from != 0);
  write_number(out, "discard_from", event->discard_from);
  buffer_append_c(out, "}\n\n");
}

static void send_page(struct connection *c, const struct ff_read_run_stream_result *r) {
  struct stream_call *s = c->endpoint_state;
  begin_stream(c);
  if (c->request.head_only) {
    end_stream(c);
    return;
  }
  for (size_t i = 0; i < r->events.count; i++)
    write_event(&c->out, &r->events.items[i],
                s->sends_digests ? r->digests.items[i] : TEXT_LIT(""));
  if (r->events.count) {
    size_t last = r->events.count - 1;
    s->after = r->events.items[last].id;
    snprintf(s->digest, sizeof s->digest, TEXT_FMT, TEXT_ARG(r->digests.items[last]));
  }
  if (r->ended)
    buffer_printf(&c->out, "event: end\ndata: {\"status\":\"%s\"%s}\n\n",
                  ff_word(FF_WORD_run_status, r->status),
                  r->truncated ? ",\"truncated\":true" : "");
  else if (!r->events.count) buffer_append_c(&c->out, ": keep-alive\n\n");
  c->state = CONNECTION_ANSWER;
  c->deadline_ms = c->loop->now_ms + c->loop->server->options.write_ms;
  if (r->ended || c->gone || c->loop->server->draining) end_stream(c);
}

static void send_object(struct connection *c, const void *result) {
  const struct stream_call *s = c->endpoint_state;
  const struct ff_read_run_stream_result *read = result;
  const struct ff_create_run_token_result *created = result;
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  buffer_append_char(body, '{');
  if (variant_of(c) == CREATE_TOKEN) {
    write_text(body, "token", created->run_token);
    write_number(body, "expires_at", (uint64_t)created->expires_at);
  } else {
    write_text(body, "id", ff_text(s->run.text));
    write_text(body, "status", ff_text(ff_word(FF_WORD_run_status, read->status)));
    run_write_progress(body, read->has_progress_percent, read->progress_percent,
                       read->progress_message);
    write_number(body, "child_count", read->child_count);
    write_number(body, "finished_child_count", read->finished_child_count);
  }
  buffer_append_char(body, '}');
  answer_begin(c, 200, buffer_text(body), NO_STORE);
}

static void answered(struct connection *c, const struct exchange *x) {
  const struct stream_call *s = c->endpoint_state;
  const void *result = x->result;
  if (!s->run.text[0]) key_found(c, result);
  else if (c->stream) send_page(c, result);
  else send_object(c, result);
}

#define HANDLERS .begin = begin, .answered = answered, .failed = failed
const struct endpoint run_stream_endpoints[] = {
    {"GET", "/v1/runs/{run}/stream", "read_run_stream", SCOPE_READ, ROUTE_LIMIT_C, READ_STREAM,
     .takes_token = true, HANDLERS, .flushed = read_page},
    {"POST", "/v1/runs/{run}/token", "create_run_token", SCOPE_READ, ROUTE_LIMIT_C, CREATE_TOKEN,
     HANDLERS},
    {"GET", "/v1/runs/{run}", "read_run_stream", SCOPE_READ, ROUTE_LIMIT_C, READ_STATUS,
     .takes_token = true, .needs_token = true, HANDLERS},
    {.path = NULL},
};
