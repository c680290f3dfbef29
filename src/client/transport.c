/*
 * HTTP/1.1, with TLS or without: a pool of kept connections, one deadline for all that a call does.
 *
 * Sockets do not block; waiting is done here. A request that may have been acted upon is sent again only
 * when the caller says that repeating it is harmless.
 */
#include "base/hash/hmac.h"
#include "base/net/local_socket.h"
#include "base/os/socket.h"
#include "client/impl.h"
#include "flowfabric/trace.h"

#include <errno.h>
#include <unistd.h>

#define ANSWER_MAX (1u << 30)  /* octets of an answer's body */
#define TRIES 13               /* within 10 s: a restart of the server is survived */
#define PAUSE_MS 100           /* after the first; then doubled */
#define PAUSE_MAX_MS 1000

static int64_t now_ms(void) { return clock_monotonic_us() / 1000; }

/* ---- one socket ---- */

/* Waits until the socket is ready; false when the deadline is over. */
static bool ready(int fd, short events, int64_t until) {
  for (;;) {
    int64_t left = until - now_ms();
    struct pollfd p = {.fd = fd, .events = events};
    if (left <= 0) return false;
    int n = os_poll(&p, 1, left > 60000 ? 60000 : (int)left);
    if (n > 0) return true;
    if (n < 0 && errno != EINTR) return false;
  }
}

static enum ff_rc no_answer(const struct client *c, const char *what, struct ff_error *e) {
  if (c->socket) return error_set(e, FF_CODE_transport, "%s: %s", c->socket, what);
  return error_set(e, FF_CODE_transport, "%s://%s:%s: %s", c->tls ? "https" : "http", c->host,
                   c->port, what);
}

static enum ff_rc too_late(struct ff_error *e, const char *what) {
  (void)error_set(e, FF_CODE_timeout, "%s", what);
  error_context(e, "op", "http");
  return FF_TIMEOUT;
}

static int connect_one(const struct addrinfo *a, int64_t until) {
  int problem = 0, fd = os_socket(a->ai_family);
  if (fd < 0) return -1;
  os_tcp_no_delay(fd);
  if (os_connect(fd, a->ai_addr, a->ai_addrlen) == 0) return fd;
  if (errno == EINPROGRESS && ready(fd, POLLOUT, until) && !(problem = os_socket_error(fd)))
    return fd;
  os_socket_close(fd);
  errno = problem ? problem : ETIMEDOUT;
  return -1;
}

/* NULL, or why it failed. */
static const char *dial(const char *host, const char *port, int64_t until, int *fd) {
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
  struct addrinfo *found = NULL;
  int rc = getaddrinfo(host, port, &hints, &found);
  if (rc != 0) return gai_strerror(rc);
  *fd = -1;
  for (const struct addrinfo *a = found; a && *fd < 0; a = a->ai_next) *fd = connect_one(a, until);
  int problem = errno;
  freeaddrinfo(found);
  return *fd >= 0 ? NULL : strerror(problem);
}

/* After an answer of a channel that is no count: false when it is over, or too late. */
static bool may_go_on(const struct channel *ch, long answer, int64_t until, bool *late) {
  bool waits = answer == IO_WANTS_READ || answer == IO_WANTS_WRITE;
  *late = waits && !ready(ch->fd, answer == IO_WANTS_READ ? POLLIN : POLLOUT, until);
  return waits && !*late;
}

/* Who the server is matters before anything is said to it. At first a wrong answer is a mistake in the
 * configuration; later it passes when somebody has renewed a certificate. */
static enum ff_rc greet(const struct client *c, const struct channel *ch, int64_t until,
                        struct ff_error *e) {
  const char *word = NULL, *why = "the connection was closed during the TLS handshake";
  bool late = false;
  long got;
  do got = tls_handshake(ch->tls);
  while (got != 1 && may_go_on(ch, got, until, &late));
  if (got == 1) return FF_OK;
  if (late) return too_late(e, "the TLS handshake timed out");
  if (got == IO_BROKEN) why = tls_problem(ch->tls, &word);
  if (!word) return no_answer(c, why, e);
  enum ff_rc rc = error_set(e, c->open ? FF_CODE_transport : FF_CODE_config, "https://%s:%s: %s",
                            c->host, c->port, why);
  error_context(e, "tls", "%s", word);
  return rc;
}

/* ---- the pool ---- */

static void hang_up(struct channel *ch) {
  (void)!channel_end(ch);
  channel_close(ch);
}

/* Nothing to read and not closed: an idle connection has nothing to say. */
static bool is_alive(const struct channel *ch) {
  ssize_t n = os_peek(ch->fd);
  return n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK);
}

/* A kept connection; false when there is none. */
static bool take_idle(struct client *c, struct channel *ch) {
  bool found = false;
  int64_t oldest = now_ms() - POOL_IDLE_MS;
  pthread_mutex_lock(&c->lock);
  while (!found && c->idle_count) {
    struct idle *idle = &c->idle[--c->idle_count];
    found = idle->since_ms >= oldest && is_alive(&idle->channel);
    if (found) *ch = idle->channel;
    else hang_up(&idle->channel);
  }
  pthread_mutex_unlock(&c->lock);
  return found;
}

static void keep(struct client *c, struct channel *ch) {
  pthread_mutex_lock(&c->lock);
  bool room = c->idle_count < POOL_MAX && !c->closing;
  if (room) c->idle[c->idle_count++] = (struct idle){*ch, now_ms()};
  pthread_mutex_unlock(&c->lock);
  if (!room) hang_up(ch);
}

void transport_drop_idle(struct client *c) {
  while (c->idle_count) hang_up(&c->idle[--c->idle_count].channel);
}

void transport_forget_idle(struct client *c) {
  while (c->idle_count) channel_forget(&c->idle[--c->idle_count].channel);
}

/* ---- waits ---- */

/* False when the client closes already. */
static bool wait_begin(struct client *c, struct client_wait *w) {
  pthread_mutex_lock(&c->lock);
  bool open = !c->closing;
  if (open) {
    w->next = c->waits;
    c->waits = w;
  }
  pthread_mutex_unlock(&c->lock);
  return open;
}

static void wait_end(struct client *c, const struct client_wait *w) {
  pthread_mutex_lock(&c->lock);
  struct client_wait **at = &c->waits;
  while (*at != w) at = &(*at)->next;
  *at = w->next;
  pthread_mutex_unlock(&c->lock);
}

/* They find their connection ended. */
void transport_end_waits(struct client *c) {
  for (const struct client_wait *w = c->waits; w; w = w->next) os_shutdown(w->fd, SHUT_RDWR);
}

/* ---- one exchange ---- */

enum outcome {
  DONE,
  DEAD, /* the connection ended before an octet of the answer */
  LATE,
  BROKEN,
  UNSENT /* no connection: the error is set */
};

static enum outcome send_all(const struct channel *ch, struct ff_str octets, int64_t until) {
  while (octets.len) {
    bool late = false;
    long n = channel_write(ch, octets.ptr, octets.len);
    if (n > 0) octets = text_of(octets.ptr + n, octets.len - (size_t)n);
    else if (!may_go_on(ch, n, until, &late)) return late ? LATE : DEAD;
  }
  return DONE;
}

static enum outcome receive(const struct channel *ch, struct buffer *in, int64_t until) {
  char octets[16384];
  for (;;) {
    bool late = false;
    long n = channel_read(ch, octets, sizeof octets);
    if (n > 0) {
      buffer_append(in, octets, (size_t)n);
      return DONE;
    }
    if (!may_go_on(ch, n, until, &late)) return late ? LATE : DEAD;
  }
}

/* The head of the answer; what servers say before it (100 Continue, 103 Early Hints) is left out. */
static enum outcome receive_head(const struct channel *ch, struct buffer *in, struct http_head *h,
                                 int64_t *retry_after_ms, int64_t until) {
  size_t seen = 0;
  for (;;) {
    long end = in->len ? http_head_end(in->ptr, seen, in->len) : 0;
    if (end < 0) return BROKEN;
    seen = in->len;
    if (end > 0) {
      if (http_answer_read(in->ptr, (size_t)end, h) != 0) return BROKEN;
      *retry_after_ms = retry_after_of(h); /* its texts are about to move */
      memmove(in->ptr, in->ptr + end, in->len - (size_t)end);
      in->len -= (size_t)end;
      seen = 0;
      if (h->status == 101) return BROKEN; /* nobody has asked for another protocol */
      if (h->status >= 200) return DONE;
      continue;
    }
    enum outcome got = receive(ch, in, until);
    if (got != DONE) return got == DEAD && in->len ? BROKEN : got;
  }
}

static enum outcome receive_chunks(const struct channel *ch, struct buffer *in,
                                   struct buffer *out, int64_t until) {
  struct http_chunks chunks = {.of_answer = true};
  for (;;) {
    size_t used;
    bool too_long;
    int rc = http_chunks_read(&chunks, in->ptr, in->len, ANSWER_MAX, out, &used, &too_long);
    if (rc != 0) return rc > 0 && used == in->len ? DONE : BROKEN;
    buffer_clear(in);
    enum outcome got = receive(ch, in, until);
    if (got != DONE) return got == LATE ? LATE : BROKEN;
  }
}

/* Of a body without a length the connection's end is the end. One that was cut is no whole JSON. */
static enum outcome receive_to_end(const struct channel *ch, struct buffer *in, struct buffer *out,
                                   int64_t until) {
  enum outcome got = DONE;
  while (got == DONE && in->len <= ANSWER_MAX) got = receive(ch, in, until);
  if (got != DEAD) return got == LATE ? LATE : BROKEN;
  buffer_append(out, in->ptr, in->len);
  return DONE;
}

/* Octets behind the answer make the connection unusable: nobody asked for them. */
static enum outcome receive_body(const struct channel *ch, struct buffer *in, struct http_head *h,
                                 struct buffer *out, int64_t until) {
  if (h->chunked) return receive_chunks(ch, in, out, until);
  if (!h->has_length && h->status != 204 && h->status != 304) {
    h->keep_alive = false;
    return receive_to_end(ch, in, out, until);
  }
  if (h->content_length > ANSWER_MAX) return BROKEN;
  while (in->len < h->content_length) {
    enum outcome got = receive(ch, in, until);
    if (got != DONE) return got == LATE ? LATE : BROKEN;
  }
  if (in->len != h->content_length) return BROKEN;
  buffer_append(out, in->ptr, in->len);
  return DONE;
}

static enum outcome await_head(struct client *c, const struct channel *ch, struct buffer *in,
                               struct http_head *h, struct answer *out, int64_t until) {
  struct client_wait wait = {ch->fd, NULL};
  if (!out->waits) return receive_head(ch, in, h, &out->retry_after_ms, until);
  if (!wait_begin(c, &wait)) return BROKEN;
  enum outcome got = receive_head(ch, in, h, &out->retry_after_ms, until);
  wait_end(c, &wait);
  return got;
}

static enum outcome exchange(struct client *c, struct channel *ch, struct ff_str request,
                             struct answer *out, int64_t until) {
  struct http_head h = {0};
  struct buffer in;
  buffer_init(&in);
  enum outcome got = send_all(ch, request, until);
  if (got == DONE && out->resends) resend_until_response(c, request, until, ch, &in);
  /* A server that refuses may answer before it has read everything. */
  if (got == DONE || got == DEAD) got = await_head(c, ch, &in, &h, out, until);
  buffer_clear(&out->body);
  if (got == DONE) got = receive_body(ch, &in, &h, &out->body, until);
  out->status = got == DONE ? h.status : 0;
  buffer_fini(&in);
  if (got == DONE && h.keep_alive) keep(c, ch);
  else channel_close(ch);
  return got;
}

/* ---- new connections ---- */

static void write_authority(const struct client *c, struct buffer *out) {
  bool v6 = strchr(c->host, ':') != NULL;
  buffer_printf(out, "%s%s%s%s%s", v6 ? "[" : "", c->host, v6 ? "]" : "", c->port[0] ? ":" : "",
                c->port);
}

static enum ff_rc proxy_failed(const struct client *c, const char *problem, struct ff_error *e) {
  return error_set(e, FF_CODE_transport,
                   "the proxy %.40s:%s opened no tunnel to %.40s:%s (%.36s); to connect directly, "
                   "add the host to NO_PROXY",
                   c->proxy.host, c->proxy.port, c->host, c->port, problem);
}

/* Asks the proxy for a tunnel to the server. The API token travels only inside of TLS. */
static enum ff_rc open_tunnel(const struct client *c, int64_t until, struct channel *ch,
                              struct ff_error *e) {
  const char *problem = dial(c->proxy.host, c->proxy.port, until, &ch->fd);
  if (problem) return proxy_failed(c, problem, e);
  struct buffer text;
  struct http_head h = {0};
  int64_t retry_after_ms;
  buffer_init(&text);
  buffer_append_c(&text, "CONNECT ");
  write_authority(c, &text);
  buffer_append_c(&text, " HTTP/1.1\r\nHost: ");
  write_authority(c, &text);
  buffer_printf(&text, "\r\n%s\r\n", c->proxy.authorization);
  enum outcome got = send_all(ch, buffer_text(&text), until);
  secret_wipe(text.ptr, text.len);
  buffer_clear(&text);
  if (got == DONE) got = receive_head(ch, &text, &h, &retry_after_ms, until);
  buffer_fini(&text);
  if (got != DONE) return proxy_failed(c, "no valid response to CONNECT", e);
  if (h.status / 100 == 2) return FF_OK;
  char status[24];
  snprintf(status, sizeof status, "HTTP %d", h.status);
  return proxy_failed(c, status, e);
}

static enum ff_rc open_direct(const struct client *c, int64_t until, struct channel *ch,
                              struct ff_error *e) {
  if (!c->socket) {
    const char *problem = dial(c->host, c->port, until, &ch->fd);
    return problem ? no_answer(c, problem, e) : FF_OK;
  }
  ch->fd = local_socket_connect(c->socket, (int)(until - now_ms()));
  if (ch->fd >= 0) return FF_OK;
  /* Over loopback TCP, a stopped server already fails to prove that it knows the token. */
  if (errno == ETIMEDOUT) return too_late(e, "no response from the local server");
  return no_answer(c, strerror(errno), e);
}

static void suggest_port(struct ff_error *e) {
  size_t len = strlen(e->detail);
  snprintf(e->detail + len, sizeof e->detail - len, "; for ff-server's default port, add :9090");
}

static enum ff_rc connect_to(const struct client *c, int64_t until, struct channel *ch,
                             struct ff_error *e) {
  *ch = (struct channel){-1, NULL};
  enum ff_rc rc = c->proxy.host[0] ? open_tunnel(c, until, ch, e) : open_direct(c, until, ch, e);
  if (rc != FF_OK && c->has_default_port) suggest_port(e);
  if (rc == FF_OK && c->tls) {
    ch->tls = tls_connect(c->tls, ch->fd, c->host);
    rc = greet(c, ch, until, e);
  }
  if (rc != FF_OK) channel_close(ch);
  return rc;
}

bool transport_send_copy(struct client *c, struct ff_str request, int64_t until,
                         struct channel *ch) {
  struct ff_error ignored;
  if (connect_to(c, until, ch, &ignored) != FF_OK) return false;
  if (send_all(ch, request, until) == DONE) return true;
  channel_close(ch);
  return false;
}

/* ---- requests ---- */

static void write_request(const struct client *c, const char *path, struct ff_str body,
                          struct buffer *out) {
  const char *trace = ff_trace_get();
  buffer_printf(out, "%s %s%s HTTP/1.1\r\nHost: ", body.len ? "POST" : "GET", c->prefix, path);
  write_authority(c, out);
  buffer_append_c(out, "\r\n");
  if (c->headers) buffer_append_c(out, c->headers);
  if (*trace) buffer_printf(out, "traceparent: %s\r\n", trace);
  buffer_printf(out, "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n", body.len);
  buffer_append_text(out, body);
}

/* A kept connection may have died without a sign; then a new one is tried at once. */
static enum outcome ask_once(struct client *c, struct ff_str request, int64_t until, bool again,
                             int tries, struct answer *out, struct ff_error *e) {
  struct channel ch;
  if (take_idle(c, &ch)) {
    enum outcome got = exchange(c, &ch, request, out, until);
    if (got != DEAD || !again) return got;
  }
  /* A silent server may not even finish the handshake. Later attempts allow for a slow network. */
  int64_t connect_by_ms = out->resends ? resend_deadline(tries, until) : until;
  if (connect_to(c, connect_by_ms, &ch, e) != FF_OK) return UNSENT;
  return exchange(c, &ch, request, out, until);
}

/* How long to wait before the same once more; -1: the outcome stands. While the client opens, only a response
 * shows that a server is there to wait for. */
static int64_t pause_before(const struct client *c, const struct answer *a, enum outcome got,
                            bool again, int64_t pause) {
  if (!c->open && (got != DONE || c->socket)) return -1;
  if (got == UNSENT) return pause;
  if (got == DEAD || got == BROKEN) return again ? pause : -1;
  enum retry retry = got == DONE && !a->any_status_is_final ? retry_classify(a) : RETRY_NEVER;
  if (retry == RETRY_NEVER || (retry == RETRY_IF_IDEMPOTENT && !again)) return -1;
  return a->retry_after_ms > pause ? a->retry_after_ms : pause;
}

static bool is_closing(struct client *c) {
  pthread_mutex_lock(&c->lock);
  bool closing = c->closing;
  pthread_mutex_unlock(&c->lock);
  return closing;
}

static _Thread_local const atomic_bool *told_to_stop;

void client_tries_until(const atomic_bool *stop) { told_to_stop = stop; }

/* False when the client is closed meanwhile, or its caller is to stop. */
static bool rest(struct client *c, int64_t ms) {
  int64_t until = now_ms() + ms;
  while (!is_closing(c) && !(told_to_stop && atomic_load(told_to_stop))) {
    int64_t left = until - now_ms();
    if (left <= 0) return true;
    usleep((useconds_t)(left < 50 ? left : 50) * 1000);
  }
  return false;
}

static void read_server_error(const struct answer *a, struct ff_error *e) {
  struct arena arena;
  arena_init(&arena);
  wire_error_read(a->status, buffer_text(&a->body), a->retry_after_ms, &arena, e);
  arena_fini(&arena);
}

/* With LATE, *e is the error of an earlier attempt, if there was one. */
static enum outcome ask(struct client *c, struct ff_str request, int64_t until, bool again,
                        struct answer *out, struct ff_error *e) {
  int64_t pause = PAUSE_MS;
  for (int tries = 1;; tries++, pause = pause * 2 < PAUSE_MAX_MS ? pause * 2 : PAUSE_MAX_MS) {
    enum outcome got = ask_once(c, request, until, again, tries, out, e);
    int64_t wait = pause_before(c, out, got, again, pause);
    if (wait < 0 || tries == TRIES || now_ms() + wait >= until || !rest(c, wait)) return got;
    if (got == DONE) read_server_error(out, e);
  }
}

enum ff_rc transport_ask(struct client *c, const char *path, struct ff_str body,
                         int64_t timeout_ms, bool again, struct answer *out, struct ff_error *e) {
  struct buffer request;
  struct ff_error unsent;
  char late[sizeof unsent.detail];
  unsent.detail[0] = '\0';
  buffer_init(&request);
  write_request(c, path, body, &request);
  enum outcome got =
      ask(c, buffer_text(&request), now_ms() + timeout_ms, again, out, &unsent);
  secret_wipe(request.ptr, request.len);
  buffer_fini(&request);
  if (got != DONE && out->waits && is_closing(c))
    return error_set(e, FF_CODE_unavailable, "the engine is closing");
  snprintf(late, sizeof late, "no response within %lld ms%s%.180s", (long long)timeout_ms,
           unsent.detail[0] ? "; last error: " : "", unsent.detail);
  switch (got) {
    case DONE: return FF_OK;
    case LATE: return too_late(e, late);
    case DEAD: return no_answer(c, "the connection was closed before the server responded", e);
    case UNSENT: break;
    default: return no_answer(c, "the response is malformed or truncated", e);
  }
  if (e) *e = unsent;
  return unsent.rc;
}
