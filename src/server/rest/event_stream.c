/*
 * Streams of events: one answer without an end. Each call of the subscription waits in the engine like
 * any other; the next one goes out when its events have left, so that a slow reader slows nobody else
 * and holds no more than one answer (EV-5).
 */
#include "op/values/values.h"
#include "server/rest/named_routes.h"
#include "wire/rest/events.h"

#define SILENCE_MS 15000 /* EV-2 */
#define FRAMES_A_CALL 256

_Static_assert(sizeof(struct ff_bytes) == sizeof(struct ff_str), "a position is a string or bytes");

static void set(const struct connection *c, void *args, const char *name, const void *value,
                size_t size) {
  const struct ff_field *f = values_field(c->request.op->args, ff_text(name));
  INVARIANT(f);
  memcpy((char *)args + f->offset, value, size);
}

/* The first call does not wait: it says whether the stream can begin, and where (EV-1, EV-4). */
static void go_on_from(const struct connection *c, void *args) {
  const struct event_stream *s = c->stream;
  uint64_t wait_ms = s->begun ? SILENCE_MS : 0, limit = FRAMES_A_CALL;
  struct ff_bytes position = {s->position.ptr, s->position.len};
  bool no = false;
  set(c, args, s->frames ? "block_ms" : "max_wait_ms", &wait_ms, sizeof wait_ms);
  if (s->frames) set(c, args, "count_limit", &limit, sizeof limit);
  if (!position.len) return;
  set(c, args, s->frames ? "after" : "cursor", &position, sizeof position);
  if (!s->frames) set(c, args, "from_start", &no, sizeof no);
}

/* The last event of a stream, then the end of the connection. */
static void end_with(struct connection *c, const char *name) {
  if (name) events_write_end(name, &c->stream->position, c->stream->frames, &c->out);
  events_close(c);
  c->closing = true;
  c->state = CONNECTION_ANSWER;
  c->deadline_ms = c->loop->now_ms + c->loop->server->options.write_ms;
}

static void events_begin(struct connection *c, struct ff_str body) {
  void *args;
  if (!named_route_parse(c, body, &args) || !request_admit(c, args)) return;
  c->stream = heap_zalloc(sizeof *c->stream);
  buffer_init(&c->stream->position);
  const struct ff_field *after = values_field(c->request.op->args, TEXT_LIT("after"));
  c->stream->frames = after != NULL;
  if (after) { /* an end without a frame names it too */
    struct ff_str text;
    memcpy(&text, (const char *)args + after->offset, sizeof text);
    buffer_append_text(&c->stream->position, text);
  }
  go_on_from(c, args);
  request_call(c, args);
}

static void events_flushed(struct connection *c) {
  void *args;
  /* The path and the query were fine before. */
  INVARIANT(named_route_parse(c, (struct ff_str){NULL, 0}, &args));
  go_on_from(c, args);
  request_call(c, args);
  arena_reset(&c->loop->arena);
}

static void events_failed(struct connection *c, const struct ff_error *e) {
  if (c->stream->begun && e->code == FF_CODE_resource_exhausted) { /* others read: it is its turn later */
    c->state = CONNECTION_PAUSE;
    c->deadline_ms = c->loop->now_ms + e->retry_after_ms;
    return;
  }
  if (c->stream->begun) {
    end_with(c, c->loop->server->draining ? "shutdown" : "disconnected");
    return;
  }
  events_close(c);
  answer_error(c, e);
}

static void events_answer(struct connection *c, const struct exchange *x) {
  struct event_stream *s = c->stream;
  struct buffer *out = &c->out;
  bool closed;
  answer_hide(c, x);
  if (!s->begun) answer_begin_stream(c, "text/event-stream");
  if (c->request.head_only) {
    end_with(c, NULL);
    return;
  }
  size_t before = out->len;
  events_write(x->op->result, x->result, out, &s->position, &closed);
  if (s->begun && out->len == before) buffer_append_c(out, ": keep-alive\n\n");
  s->begun = true;
  c->state = CONNECTION_ANSWER;
  c->deadline_ms = c->loop->now_ms + c->loop->server->options.write_ms;
  if (closed) end_with(c, NULL);
  else if (c->loop->server->draining) end_with(c, "shutdown");
}

const struct endpoint named_stream_endpoint = {.begin = events_begin,
                                               .answered = events_answer,
                                               .failed = events_failed,
                                               .flushed = events_flushed};
