/*
 * The life of one connection: head, body, call, answer, and again.
 *
 * Everything here runs on the thread of its loop. Sockets are non-blocking and edge-triggered: what
 * is readable is read until there is no more.
 */
#include "op/values/values.h"
#include "base/os/memory.h"
#include "base/os/poller.h"
#include "server/audit_log.h"
#include "server/endpoint.h"

#include <stdlib.h>

#define IN_FIRST 2048
#define IN_KEEP 4096 /* a larger buffer is given back between requests */
#define OUT_KEEP 65536
#define LOOP_KEEP (2u << 20) /* a loop frees what a larger request or answer has needed */
#define LINGER_MS 2000
#define ASKS_MS 1000 /* so long who has just connected may take to ask a server that ends */

static bool is_local(const struct sockaddr_storage *peer) {
  const struct sockaddr_in *four = (const struct sockaddr_in *)peer;
  const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)peer;
  if (peer->ss_family == AF_UNIX) return true;
  if (peer->ss_family == AF_INET) return ntohl(four->sin_addr.s_addr) >> 24 == 127;
  if (peer->ss_family != AF_INET6) return false;
  const uint8_t *b = six->sin6_addr.s6_addr;
  return IN6_IS_ADDR_LOOPBACK(&six->sin6_addr) ||
         (IN6_IS_ADDR_V4MAPPED(&six->sin6_addr) && b[12] == 127);
}

static void name_peer(const struct sockaddr_storage *peer, char *out, size_t size) {
  char address[INET6_ADDRSTRLEN] = "?";
  if (peer->ss_family == AF_UNIX) {
    snprintf(out, size, "local");
    return;
  }
  const struct sockaddr_in *four = (const struct sockaddr_in *)peer;
  const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)peer;
  bool v6 = peer->ss_family == AF_INET6;
  const void *from = v6 ? (const void *)&six->sin6_addr : (const void *)&four->sin_addr;
  (void)inet_ntop(peer->ss_family, from, address, sizeof address);
  snprintf(out, size, v6 ? "[%s]:%u" : "%s:%u", address,
           ntohs(v6 ? six->sin6_port : four->sin_port));
}

/* The handshake is part of the first reads: until it is done no head begins, and its deadline holds. */
static struct tls *tls_for(struct server *s, int fd) {
  pthread_mutex_lock(&s->tls_lock);
  struct tls *t = tls_accept(s->options.tls, fd);
  pthread_mutex_unlock(&s->tls_lock);
  return t;
}

struct connection *connection_new(struct loop *loop, int fd, const struct sockaddr_storage *peer) {
  struct connection *c = heap_zalloc(sizeof *c);
  c->loop = loop;
  c->channel = (struct channel){fd, loop->server->secure ? tls_for(loop->server, fd) : NULL};
  c->local = is_local(peer);
  name_peer(peer, c->peer, sizeof c->peer);
  c->readable = c->writable = true;
  buffer_init(&c->body);
  buffer_init(&c->target);
  buffer_init(&c->out);
  c->deadline_ms = loop->now_ms + loop->server->options.head_ms;
  c->next = loop->connections;
  if (c->next) c->next->prev = c;
  loop->connections = c;
  loop->count++;
  loop->server->connections++;
  return c;
}

static void destroy(struct connection *c) {
  if (c->prev) c->prev->next = c->next;
  else c->loop->connections = c->next;
  if (c->next) c->next->prev = c->prev;
  c->loop->count--;
  c->loop->server->connections--;
  room_leave(c);
  events_close(c);
  runs_close(c);
  endpoint_state_free(c);
  caller_release(c->request.caller);
  buffer_fini(&c->body);
  buffer_fini(&c->target);
  buffer_fini(&c->out);
  free(c->in);
  free(c);
}

/* While the engine is at work the struct stays: the exchange points to it.
 *
 * Closing alone would not end its events: a child process that is about to be another program may hold
 * a copy of the descriptor for a moment. */
void connection_close(struct connection *c) {
  if (c->channel.fd >= 0) os_poller_remove(c->loop->poller, c->channel.fd);
  channel_close(&c->channel);
  if (c->state != CONNECTION_CALL) destroy(c);
}

/* ---- reading ---- */

enum fill { FILL_MORE, FILL_NONE, FILL_END };

/* Room for `want` more octets; what was read is moved away first. */
static void make_room(struct connection *c, size_t want) {
  if (c->in_used) memmove(c->in, c->in + c->in_used, c->in_len - c->in_used);
  c->in_len -= c->in_used;
  c->in_used = 0;
  if (c->in_capacity - c->in_len >= want) return;
  size_t capacity = c->in_capacity ? c->in_capacity : IN_FIRST;
  while (capacity - c->in_len < want) capacity *= 2;
  c->in = heap_realloc(c->in, capacity);
  c->in_capacity = capacity;
}

/* The socket has said it too, so an event will tell when it can go on. With TLS reading may have to
 * write, and writing to read. */
static bool has_to_wait(struct connection *c, long n) {
  if (n == IO_WANTS_READ) c->readable = false;
  if (n == IO_WANTS_WRITE) c->writable = false;
  return n == IO_WANTS_READ || n == IO_WANTS_WRITE;
}

static void reset_request(struct connection *c) {
  caller_release(c->request.caller);
  memset(&c->request, 0, sizeof c->request);
  c->request.caller = &caller_anonymous;
  c->request.started_us = clock_monotonic_us();
  c->in_seen = 0;
}

/* A request that is none: nothing after it can be trusted to be one. */
static void refuse_message(struct connection *c, int status, const char *problem) {
  c->request.keep_alive = false;
  answer_refuse(c, status, problem, "");
}

/* Who speaks plain HTTP to a server of TLS is told so, in its own language. */
static void refuse_plain(struct connection *c) {
  tls_connection_free(c->channel.tls);
  c->channel.tls = NULL;
  reset_request(c);
  refuse_message(c, 400, "this port requires TLS; use https://");
}

static void log_broken(const struct connection *c) {
  const char *word, *why = tls_problem(c->channel.tls, &word);
  struct log_field fields[] = {{"peer", ff_text(c->peer)}, {"reason", ff_text(why)}};
  if (!word) return;
  log_write(c->loop->server->options.log, FF_LOG_DEBUG, "server", "TLS handshake failed", fields,
            2);
}

static enum fill fill(struct connection *c) {
  if (!c->readable) return FILL_NONE;
  if (c->in_used == c->in_len) c->in_used = c->in_len = 0;
  if (c->in_len == c->in_capacity) make_room(c, c->in_len ? c->in_len - c->in_used : IN_FIRST);
  size_t room = c->in_capacity - c->in_len;
  long n = channel_read(&c->channel, c->in + c->in_len, room);
  if (n > 0) {
    c->in_len += (size_t)n;
    /* Less than there was room for is all there was, but for an end that has been announced. */
    if ((size_t)n < room && !c->channel.tls && !c->gone) c->readable = false;
    return FILL_MORE;
  }
  if (has_to_wait(c, n)) return FILL_NONE;
  if (n == IO_PLAIN) refuse_plain(c);
  else if (c->channel.tls && n == IO_BROKEN) log_broken(c);
  return n == IO_PLAIN ? FILL_MORE : FILL_END;
}

/* False if the server has no memory to spare, in which case the request has been answered. */
static bool reserve_body(struct connection *c, size_t bytes) {
  struct ff_error e;
  if (room_take(c, bytes, "bodies", &e) == FF_OK) return true;
  c->request.keep_alive = false;
  buffer_fini(&c->body);
  buffer_init(&c->body);
  answer_error(c, &e);
  return false;
}

static void begin_body(struct connection *c, const struct http_head *h) {
  struct server *s = c->loop->server;
  c->length = h->content_length;
  c->chunked = h->chunked;
  c->chunks = (struct http_chunks){0};
  buffer_clear(&c->body);
  c->state = CONNECTION_BODY;
  c->deadline_ms = c->loop->now_ms + s->options.body_ms;
  if (!c->chunked && !reserve_body(c, (size_t)c->length)) return;
  if (h->expects_continue && c->in_used == c->in_len)
    buffer_append_c(&c->out, "HTTP/1.1 100 Continue\r\n\r\n");
}

/* True when the state has changed. */
static bool take_head(struct connection *c) {
  struct http_head h;
  const char *problem = "malformed request line or headers";
  size_t len = c->in_len - c->in_used;
  const char *octets = c->in + c->in_used;
  if (len == 0) return false;
  if (!c->begun) {
    c->begun = true;
    c->deadline_ms = c->loop->now_ms + c->loop->server->options.head_ms;
  }
  long end = http_head_end(octets, c->in_seen, len);
  c->in_seen = len;
  if (end == 0) return false;
  reset_request(c);
  c->begun = false;
  atomic_store_explicit(&c->loop->server->asked_ms, c->loop->now_ms, memory_order_relaxed);
  int status = end < 0 ? (int)-end : http_request_read(octets, (size_t)end, &h, &problem);
  if (end == -414) problem = "the URL is longer than 8192 bytes";
  if (end == -431) problem = "the request line and headers are too large; the limit is 16 KiB";
  if (status != 0) {
    refuse_message(c, status, problem);
    return true;
  }
  c->in_used += (size_t)end;
  c->length = h.content_length;
  c->chunked = h.chunked;
  c->request.keep_alive = h.keep_alive;
  h.target = console_strip_base(&c->loop->server->options, h.target, &c->loop->arena);
  if (request_judge(c, &h)) {
    begin_body(c, &h);
    return true;
  }
  return true;
}

/* A body nobody will read, which is here already, is skipped. */
static bool skip_body(struct connection *c) {
  if (c->chunked || c->length > c->in_len - c->in_used) return false;
  c->in_used += (size_t)c->length;
  return true;
}

void connection_skip_or_close(struct connection *c) {
  if (!skip_body(c)) c->request.keep_alive = false;
}

static void give_back_input(struct connection *c) {
  if (c->in_used == c->in_len) {
    c->in_used = c->in_len = 0;
    if (c->in_capacity > IN_KEEP) {
      free(c->in);
      c->in = NULL;
      c->in_capacity = 0;
    }
  }
  if (c->body.capacity) {
    buffer_fini(&c->body);
    buffer_init(&c->body);
  }
}

static void whole_body(struct connection *c, struct ff_str body) {
  c->deadline_ms = 0;
  if (c->request.credential.state == CREDENTIAL_VALID) request_run(c, body);
  else identity_end_request(c);
  if (body.len <= LOOP_KEEP) {
    arena_reset(&c->loop->arena);
    return;
  }
  /* The call has its own copy by now, and may wait for an hour. */
  arena_fini(&c->loop->arena);
  arena_init(&c->loop->arena);
  give_back_input(c);
}

static bool take_chunks(struct connection *c) {
  size_t used;
  bool too_long;
  int rc = http_chunks_read(&c->chunks, c->in + c->in_used, c->in_len - c->in_used,
                            c->request.body_max, &c->body, &used, &too_long);
  c->in_used += used;
  /* The size of a chunked body is unknown, so its reservation grows with it. */
  if (rc >= 0 && c->body.len > c->reserved && !reserve_body(c, c->body.capacity)) return true;
  if (rc == 0) return false;
  if (rc > 0) whole_body(c, buffer_text(&c->body));
  else if (too_long) answer_too_large(c);
  else refuse_message(c, 400, "malformed chunked body");
  return true;
}

static bool take_body(struct connection *c) {
  if (c->chunked) return take_chunks(c);
  size_t have = c->in_len - c->in_used;
  if (have < c->length) {
    if (c->in_capacity - c->in_used < c->length) make_room(c, (size_t)c->length - have);
    return false;
  }
  struct ff_str body = text_of(c->in ? c->in + c->in_used : "", (size_t)c->length);
  c->in_used += (size_t)c->length;
  whole_body(c, body);
  return true;
}

/* ---- writing ---- */

/* True when all is sent; false: wait, or it is over (then *gone). */
static bool flush(struct connection *c, bool *gone) {
  *gone = false;
  while (c->out_sent < c->out.len) {
    long n = channel_write(&c->channel, c->out.ptr + c->out_sent, c->out.len - c->out_sent);
    if (n <= 0) {
      *gone = !has_to_wait(c, n);
      return false;
    }
    c->out_sent += (size_t)n;
    c->deadline_ms = c->loop->now_ms + c->loop->server->options.write_ms;
  }
  c->out_sent = 0;
  buffer_clear(&c->out);
  return true;
}

static void give_back_buffers(struct connection *c) {
  give_back_input(c);
  if (c->out.capacity > OUT_KEEP) {
    buffer_fini(&c->out);
    buffer_init(&c->out);
  }
  if (c->target.capacity > IN_KEEP) {
    buffer_fini(&c->target);
    buffer_init(&c->target);
  }
}

/* The answer has left: the next request, or the end. False: the farewell has to wait. */
static bool after_answer(struct connection *c) {
  if (c->stream && !c->closing) {
    events_next(c);
    return true;
  }
  if (c->closing) {
    if (has_to_wait(c, channel_end(&c->channel))) return false;
    c->state = CONNECTION_LINGER;
    c->deadline_ms = c->loop->now_ms + LINGER_MS;
    return true;
  }
  room_leave(c);
  endpoint_state_free(c);
  give_back_buffers(c);
  c->state = CONNECTION_HEAD;
  c->in_seen = 0;
  c->deadline_ms = c->loop->now_ms + c->loop->server->options.idle_ms;
  return true;
}

/* ---- all together ---- */

/* Waits for input: 0 go on, 1 wait, -1 the peer has gone. */
static int want_more(struct connection *c) {
  switch (fill(c)) {
    case FILL_MORE:
      if (c->state == CONNECTION_BODY)
        c->deadline_ms = c->loop->now_ms + c->loop->server->options.body_ms;
      return 0;
    case FILL_NONE: return 1;
    default: return -1;
  }
}

static bool linger_over(struct connection *c) {
  for (;;) {
    c->in_used = c->in_len = 0;
    enum fill got = fill(c);
    if (got != FILL_MORE) return got == FILL_END;
  }
}

/* Sends what is there to send. True to go on. */
static bool send_out(struct connection *c, bool *gone) {
  *gone = false;
  if (!c->out.len) return true;
  if (!c->writable) return false;
  return flush(c, gone);
}

/* Is nothing to come on it that a server that ends would still answer? */
static bool is_idle(const struct connection *c) {
  const struct loop *loop = c->loop;
  if (c->state != CONNECTION_HEAD || c->begun) return false;
  int64_t since = c->deadline_ms - loop->server->options.head_ms;
  return c->request.started_us || loop->now_ms >= since + ASKS_MS;
}

void connection_advance(struct connection *c) {
  bool gone = false;
  while (c->state != CONNECTION_CALL && !gone) {
    if (!send_out(c, &gone)) {
      if (gone) break;
      return;
    }
    bool moved = true, waits = false;
    if (c->state == CONNECTION_HEAD) moved = take_head(c);
    else if (c->state == CONNECTION_BODY) moved = take_body(c);
    else if (c->state == CONNECTION_ANSWER) waits = !after_answer(c);
    else gone = linger_over(c), waits = !gone;
    if (waits) return;
    if (moved) continue;
    int rc = want_more(c);
    if (rc > 0 && c->loop->server->draining && is_idle(c)) break;
    if (rc > 0) return;
    gone = rc < 0;
  }
  if (c->state != CONNECTION_CALL) connection_close(c);
}

/* A claim can't be ended while it is reading the store. Until it is ended, it can take a run and so drop its expiry. */
static void end_wait_again_soon(struct loop *loop) {
  enum { AGAIN_MS = 2 };
  if (loop->tick_ms > loop->now_ms + AGAIN_MS) loop->tick_ms = loop->now_ms + AGAIN_MS;
}

void connection_gone(struct connection *c) {
  const struct backend *b = &c->loop->server->options.backend;
  bool looks = c->request.route == ROUTE_OVERVIEW || c->request.route == ROUTE_CHANGES;
  bool is_claim = c->request.waits && c->request.endpoint && c->request.endpoint->abandoned;
  c->gone = true;
  if (c->state != CONNECTION_CALL) return;
  if (looks) overview_forget(c->loop->server->overview, c->exchange);
  else if (b->end_wait && !b->end_wait(b->user, c->exchange) && is_claim)
    end_wait_again_soon(c->loop);
}

void connection_answered(struct connection *c, struct exchange *x) {
  c->state = CONNECTION_HEAD;
  c->exchange = NULL;
  if (!c->stream) pool_leave(c);
  trace_call(c, x, x->error.code);
  audit_log_end_call(c, x, x->rc == FF_OK ? NULL : &x->error);
  if (c->channel.fd < 0) {
    if (c->request.endpoint && c->request.endpoint->abandoned) c->request.endpoint->abandoned(c, x);
    trace_end(c, 0);
    connection_close(c);
    return;
  }
  if (c->request.credential.state != CREDENTIAL_VALID && (c->request.waits || c->stream)) {
    if (c->request.endpoint && c->request.endpoint->abandoned) c->request.endpoint->abandoned(c, x);
    identity_end_request(c);
    connection_advance(c);
    return;
  }
  size_t size = x->rc == FF_OK && x->result->memory ? os_allocation_size(x->result->memory) : 0;
  if (room_take(c, size, "answers", &x->error) != FF_OK) {
    values_free(x->result->memory);
    x->rc = x->error.rc;
  }
  answer_result(c, x);
  if (c->loop->scratch.capacity > LOOP_KEEP) {
    buffer_fini(&c->loop->scratch);
    buffer_init(&c->loop->scratch);
  }
  connection_advance(c);
}

/* The exchange comes back to nobody. */
static void answer_without(struct connection *c) {
  struct exchange none = {.op = c->request.op, .rc = FF_TIMEOUT};
  c->exchange->connection = NULL;
  c->exchange->is_late_scrape = c->request.route == ROUTE_METRICS;
  if (c->exchange->is_late_scrape) c->loop->server->late_scrapes++;
  else c->loop->server->late++;
  connection_answered(c, &none);
}

void connection_expired(struct connection *c) {
  if (c->state == CONNECTION_CALL) {
    answer_without(c);
    return;
  }
  if (c->state == CONNECTION_PAUSE) {
    events_next(c);
    connection_advance(c);
    return;
  }
  bool begun = c->begun || c->state == CONNECTION_BODY;
  if (!begun || c->state == CONNECTION_ANSWER || c->state == CONNECTION_LINGER) {
    connection_close(c);
    return;
  }
  if (c->state == CONNECTION_HEAD) reset_request(c);
  c->begun = false;
  refuse_message(c, 408, "timed out while reading the request");
  connection_advance(c);
}
