/*
 * POST /v1/console: starts the web console of a server that listens only on a Unix socket, and returns its URL.
 *
 * Only the socket's owner can ask. Every local user can reach a loopback port, so the console is a second server that
 * requires a random token. The token is in the URL's fragment, which browsers never send.
 */
#include "server/impl.h"

#include <stdlib.h>

struct private_console {
  struct server *server;
  struct auth auth;
  char url[120];
};

/* Guards server.private_console of every server. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static struct private_console *start(const struct server_options *parent, struct ff_error *e) {
  static const struct log no_log;
  struct private_console *p = heap_zalloc(sizeof *p);
  struct server_options o = SERVER_OPTIONS_INIT;
  char token[OWNER_TOKEN_SIZE];
  auth_add_owner_token(&p->auth, token);
  bool is_valid = server_address("127.0.0.1:0", &o);
  INVARIANT(is_valid);
  o.backend = parent->backend;
  o.label = parent->label;
  o.cli_url = parent->cli_url;
  o.auth = &p->auth;
  o.log = &no_log;
  o.console = o.overview = true;
  o.no_metrics = true;
  o.threads = 1;
  p->server = httpd_start(&o, e);
  if (!p->server) {
    auth_fini(&p->auth);
    free(p);
    return NULL;
  }
  snprintf(p->url, sizeof p->url, "http://127.0.0.1:%u/#token=%s", httpd_port(p->server), token);
  return p;
}

void private_console_answer(struct connection *c) {
  struct server *s = c->loop->server;
  struct ff_error e = {.retry_after_ms = -1};
  char body[160] = "";
  pthread_mutex_lock(&lock);
  if (!s->private_console) s->private_console = start(&s->options, &e);
  if (s->private_console) snprintf(body, sizeof body, "{\"url\":\"%s\"}", s->private_console->url);
  pthread_mutex_unlock(&lock);
  if (body[0]) answer_begin(c, 200, ff_text(body), "Cache-Control: no-store\r\n");
  else answer_error(c, &e);
}

void private_console_drain(struct server *s) {
  pthread_mutex_lock(&lock);
  struct private_console *p = s->private_console;
  pthread_mutex_unlock(&lock);
  if (p) httpd_drain(p->server);
}

void private_console_stop(struct server *s, int64_t grace_ms) {
  struct private_console *p = s->private_console;
  if (!p) return;
  httpd_stop(p->server, grace_ms);
  auth_fini(&p->auth);
  free(p);
}
