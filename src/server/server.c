/*
 * Listening, and the threads: each waits for its own connections and for answers of the engine.
 *
 * A loop sleeps without a time-out unless it has connections, whose deadlines it looks at once a
 * second; that of /readyz when it is there. The listening socket is shared; a new connection wakes
 * one loop.
 */
#include "server/impl.h"

#include "api/api.h"
#include "base/os/peer_user.h"
#include "base/os/poller.h"
#include "base/os/wakeup.h"
#include "base/thread.h"
#include "server/audit_log.h"
#include "server/relief.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define TICK_MS 1000
#define STACK_BYTES (1u << 20)
#define COMMIT_STACK_BYTES (8u << 20) /* for a thread that also runs batches */
#define QUIET_MS 1000 /* so long nobody has asked: nobody is busy */
#define ARRIVE_MS 100 /* from a connection to its request */

/* Marks of what is no connection. */
static char listener_mark, wake_mark;
/* The loop that this thread has handed over. It collects the results as soon as its commit ends. */
static _Thread_local const struct loop *handed_over;

static int64_t now_ms(void) { return clock_monotonic_us() / 1000; }

static void wake(struct loop *loop) { os_wakeup_signal(loop->wake); }

void loop_give_back(struct loop *loop, struct exchange *x) {
  struct exchange *head = atomic_load(&loop->answered);
  do x->next = head;
  while (!atomic_compare_exchange_weak(&loop->answered, &head, x));
  if (!head && loop != handed_over) wake(loop);
}

/* ---- connections ---- */

static void listen_again(struct loop *loop, bool on) {
  if (on == loop->accepting) return;
  int listener = loop->server->listener;
  if (on) INVARIANT(os_poller_add_level(loop->poller, listener, true, &listener_mark));
  else os_poller_remove(loop->poller, listener);
  loop->accepting = on;
}

static void adopt(struct loop *loop, int fd, const struct sockaddr_storage *peer) {
  if (loop->server->connections >= loop->server->options.connections) {
    static const char full[] =
        "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"
        "Retry-After: 1\r\nContent-Length: 32\r\nConnection: close\r\n\r\n"
        "{\"error\":\"too many connections\"}";
    if (!loop->server->secure) (void)os_send(fd, full, sizeof full - 1);
    os_socket_close(fd);
    return;
  }
  /* After a close the kernel would keep an answer for minutes for a peer that does not read it. */
  os_tcp_send_timeout(fd, (unsigned)loop->server->options.write_ms);
  os_tcp_no_delay(fd);
  struct connection *c = connection_new(loop, fd, peer);
  c->is_other_user =
      loop->server->checks_users && !os_peer_is_own_user_or_root(loop->peer_lookup, fd);
  if (!os_poller_add_connection(loop->poller, fd, &c->readable, &c->writable, c)) {
    connection_close(c);
    return;
  }
  connection_advance(c);
}

/* Without descriptors left it stops listening until the next tick. False: nobody waits any more. */
static bool accept_some(struct loop *loop) {
  for (int i = 0; i < 64; i++) {
    struct sockaddr_storage peer = {0};
    int fd = os_accept(loop->server->listener, &peer);
    if (fd >= 0) {
      adopt(loop, fd, &peer);
      continue;
    }
    if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
      struct log_field why = {"reason", ff_text(strerror(errno))};
      log_write(loop->server->options.log, FF_LOG_WARN, "server", "cannot accept connections",
                &why, 1);
      listen_again(loop, false);
    }
    return false;
  }
  return true;
}

/* Who is connected already is taken in; from here on connections are refused, not left without an answer. */
static void stop_listening(struct loop *loop) {
  if (!loop->accepting) return;
  while (accept_some(loop)) {}
  listen_again(loop, false);
  os_listener_reject(loop->server->listener);
}

static void take_answers(struct loop *loop) {
  struct exchange *x = atomic_exchange(&loop->answered, NULL), *first = NULL;
  for (struct exchange *next; x; x = next) { /* in the order they came */
    next = x->next;
    x->next = first;
    first = x;
  }
  for (struct exchange *next; first; first = next) {
    next = first->next;
    if (first->connection) connection_answered(first->connection, first);
    else if (first->is_late_scrape) loop->server->late_scrapes--;
    else loop->server->late--;
    if (first->rc == FF_OK) ff_clear(first->result);
    free(first);
  }
}

/* Calls have no deadline, but for those that /readyz and /metrics make. */
static void look_at_call(struct loop *loop, struct connection *c) {
  if (c->request.route != ROUTE_READY && c->request.route != ROUTE_METRICS) return;
  if (c->deadline_ms <= loop->now_ms) connection_expired(c);
  else if (c->deadline_ms < loop->tick_ms) loop->tick_ms = c->deadline_ms;
}

static void tick(struct loop *loop) {
  bool draining = loop->server->draining;
  loop->tick_ms = loop->now_ms + TICK_MS;
  if (loop->server->denials) audit_log_suppressed(loop);
  if (draining) stop_listening(loop);
  else listen_again(loop, true);
  for (struct connection *c = loop->connections, *next; c; c = next) {
    next = c->next;
    if (c->gone) connection_gone(c); /* it may not have begun to wait before */
    if (c->state == CONNECTION_CALL) look_at_call(loop, c);
    else if (loop->server->stopping) connection_close(c);
    else if (c->deadline_ms && c->deadline_ms <= loop->now_ms) connection_expired(c);
    else if (draining && c->state == CONNECTION_HEAD && !c->begun) {
      c->readable = true; /* a request may have come that nobody has been told of */
      connection_advance(c);
    }
  }
}

/* ---- the loop ---- */

static void look_at(struct loop *loop, const struct os_event *event) {
  if (event->user == &listener_mark) {
    (void)accept_some(loop);
    return;
  }
  if (event->user == &wake_mark) {
    (void)os_wakeup_take(loop->wake);
    return;
  }
  struct connection *c = event->user;
  if (event->readable) c->readable = true;
  if (event->writable) c->writable = true;
  if (event->hung_up) connection_gone(c);
  connection_advance(c);
}

static void handle_events(struct loop *loop, const struct os_event *events, size_t count) {
  loop->now_ms = now_ms();
  identity_refresh(loop);
  for (size_t i = 0; i < count; i++) look_at(loop, &events[i]);
  take_answers(loop);
  if (loop->now_ms >= loop->tick_ms || loop->server->draining) tick(loop);
}

static void serve(struct loop *loop, int timeout_ms) {
  struct os_event events[OS_POLLER_EVENTS_MAX];
  handle_events(loop, events, os_poller_wait(loop->poller, events, timeout_ms));
}

static void serve_as_relief(struct loop *loop) {
  engine_attach_loop(loop->server->loop_engine, false);
  serve(loop, 0);
}

/* Committing a lone write here saves waking the writer thread, and being woken for the result. */
static void commit_lone_writes(struct loop *loop, struct relief *relief) {
  while (engine_loop_begin_commit()) {
    relief_hand_over(relief);
    handed_over = loop;
    engine_loop_commit();
    handed_over = NULL;
    relief_take_back(relief);
    handle_events(loop, NULL, 0);
  }
}

static void *loop_run(void *user) {
  struct loop *loop = user;
  struct engine *engine = loop->server->loop_engine;
  struct relief *relief = NULL;
  bool needs_relief = engine != NULL;
  engine_attach_loop(engine, false);
  while (!loop->server->stopping || loop->count || loop->server->late ||
         loop->server->late_scrapes) {
    bool timed = loop->count || !loop->accepting || loop->server->denials;
    int64_t left_ms = loop->tick_ms > loop->now_ms ? loop->tick_ms - loop->now_ms : 0;
    serve(loop, timed ? (int)left_ms : -1);
    if (relief) commit_lone_writes(loop, relief);
    if (needs_relief && loop->count) { /* many loops never get a connection */
      needs_relief = false;
      relief = relief_start(loop, serve_as_relief);
      engine_attach_loop(engine, relief != NULL);
    }
  }
  relief_stop(relief);
  audit_log_suppressed(loop);
  return NULL;
}

static bool loop_init(struct loop *loop, struct server *s) {
  loop->server = s;
  loop->poller = os_poller_open();
  loop->wake = os_wakeup_open();
  loop->now_ms = now_ms();
  loop->id_seed = random_u64();
  arena_init(&loop->arena);
  buffer_init(&loop->scratch);
  if (!loop->poller || loop->wake < 0) return false;
  if (s->checks_users) loop->peer_lookup = os_peer_lookup_open();
  if (s->checks_users && loop->peer_lookup < 0) return false;
  if (!os_poller_add_level(loop->poller, loop->wake, false, &wake_mark)) return false;
  listen_again(loop, true);
  return true;
}

static void loop_fini(struct loop *loop) {
  access_policy_release(loop->policy);
  os_poller_close(loop->poller);
  os_wakeup_close(loop->wake);
  os_peer_lookup_close(loop->peer_lookup);
  arena_fini(&loop->arena);
  buffer_fini(&loop->scratch);
}

/* ---- forks ---- */

/* A child that kept its copy of a listener would keep the port, and peers that nobody answers. */
static struct server *servers;
static pthread_mutex_t servers_lock = PTHREAD_MUTEX_INITIALIZER;

static void before_fork(void) { pthread_mutex_lock(&servers_lock); }
static void after_fork(void) { pthread_mutex_unlock(&servers_lock); }
static void in_child(void) {
  for (; servers; servers = servers->next) os_socket_close(servers->listener);
  after_fork();
}
static void watch_forks(void) { (void)pthread_atfork(before_fork, after_fork, in_child); }

static void enlist(struct server *s) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, watch_forks);
  pthread_mutex_lock(&servers_lock);
  s->next = servers;
  servers = s;
  pthread_mutex_unlock(&servers_lock);
}

static void delist(const struct server *s) {
  pthread_mutex_lock(&servers_lock);
  struct server **at = &servers;
  while (*at && *at != s) at = &(*at)->next;
  if (*at) *at = s->next;
  pthread_mutex_unlock(&servers_lock);
}

/* ---- the server ---- */

static enum ff_rc refused(struct ff_error *e, const char *what) {
  return error_set(e, FF_CODE_transport, "cannot %s: %s", what, strerror(errno));
}

static int bind_to(const struct server_options *o, struct ff_error *e) {
  int fd = os_listen((const struct sockaddr *)&o->address, o->address_size);
  if (fd < 0) (void)refused(e, "listen");
  return fd;
}

static void release(struct server *s) {
  overview_stop(s->overview);
  for (uint32_t i = 0; s->loops && i < s->options.threads; i++) loop_fini(&s->loops[i]);
  delist(s);
  if (s->listener >= 0) os_socket_close(s->listener);
  metrics_free(s->metrics);
  pthread_mutex_destroy(&s->tls_lock);
  free(s->loops);
  free(s);
}

static bool start_threads(struct server *s) {
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, s->loop_engine ? COMMIT_STACK_BYTES : STACK_BYTES);
  uint32_t started = 0;
  while (started < s->options.threads &&
         thread_start(&s->loops[started].thread, &attributes, loop_run, &s->loops[started]) == 0)
    started++;
  pthread_attr_destroy(&attributes);
  if (started == s->options.threads) return true;
  s->leaving = s->draining = s->stopping = true;
  for (uint32_t i = 0; i < started; i++) wake(&s->loops[i]);
  for (uint32_t i = 0; i < started; i++) pthread_join(s->loops[i].thread, NULL);
  return false;
}

struct server *httpd_start(const struct server_options *options, struct ff_error *e) {
  struct server *s = heap_zalloc(sizeof *s);
  s->options = *options;
  s->loop_engine = backend_loop_engine(&options->backend);
  s->secure = options->tls != NULL;
  /* A caller's listener is a private socket, or has a local token. */
  s->checks_users =
      !auth_is_on(options->auth) && !options->admits_other_users && !options->listener;
  if (s->checks_users) os_describe_own_user(s->own_user, sizeof s->own_user);
  pthread_mutex_init(&s->tls_lock, NULL);
  pools_init(s);
  room_init(s);
  if (!options->no_metrics) s->metrics = metrics_new();
  s->listener = options->listener ? options->listener : bind_to(options, e);
  if (s->listener < 0) {
    release(s);
    return NULL;
  }
  enlist(s);
  s->loops = heap_zalloc(options->threads * sizeof *s->loops);
  for (uint32_t i = 0; i < options->threads; i++) s->loops[i].wake = s->loops[i].peer_lookup = -1;
  bool fine = true;
  for (uint32_t i = 0; fine && i < options->threads; i++) fine = loop_init(&s->loops[i], s);
  if (fine && options->overview) s->overview = overview_start(s);
  if (fine && start_threads(s)) return s;
  (void)refused(e, "start a thread");
  release(s);
  return NULL;
}

uint16_t httpd_port(const struct server *s) { return os_socket_port(s->listener); }

struct tls_context *httpd_use_tls(struct server *s, struct tls_context *tls) {
  INVARIANT(s->secure && tls);
  pthread_mutex_lock(&s->tls_lock);
  struct tls_context *former = s->options.tls;
  s->options.tls = tls;
  pthread_mutex_unlock(&s->tls_lock);
  return former;
}

static void wake_all(struct server *s) {
  for (uint32_t i = 0; i < s->options.threads; i++) wake(&s->loops[i]);
}

/* Nobody has asked for so long; or the time is over. */
static void await_quiet(const struct server *s, int64_t quiet_ms, int64_t most_ms) {
  int64_t until = now_ms() + most_ms;
  while (now_ms() < until && now_ms() - s->asked_ms < quiet_ms) usleep(10000);
}

/* Who begins to connect has no answer for now and tries again by itself, after a second: to meet the next
 * server, or to be refused. Whoever is between a first packet and being accepted would be reset instead. */
static void hold_off(const struct server *s) { os_listener_defer(s->listener); }

void httpd_leave(struct server *s, int64_t most_ms) {
  s->leaving = true;
  await_quiet(s, QUIET_MS, most_ms);
  hold_off(s);
  await_quiet(s, ARRIVE_MS, most_ms);
}

void httpd_drain(struct server *s) {
  s->leaving = true;
  s->draining = true;
  overview_release(s->overview);
  if (s->options.is_private) private_console_drain(s);
  wake_all(s);
}

/* Connections still open after the grace are shut down; their loops close them. */
void httpd_stop(struct server *s, int64_t grace_ms) {
  int64_t until = now_ms() + grace_ms;
  httpd_drain(s);
  while (s->connections && now_ms() < until) usleep(10000);
  s->stopping = true;
  wake_all(s);
  for (uint32_t i = 0; i < s->options.threads; i++) pthread_join(s->loops[i].thread, NULL);
  private_console_stop(s, grace_ms);
  release(s);
}
