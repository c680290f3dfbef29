/*
 * Serves the HTTP API and the console for an in-process engine, to this user and root only. On a system that can't
 * identify the user of a connection, the URL contains a token.
 */
#include "open/console.h"

#include "base/json/json.h"
#include "base/os/peer_user.h"
#include "open/open.h"
#include "server/server.h"

#include <stdlib.h>

#define GRACE_MS 1000
#define OWNER_MS 10000
#define QUIESCE_MS (INT64_MAX / 4096)

struct console {
  struct ff_engine *engine;
  struct server *server;
  struct auth auth;
  char url[120];
};

static const struct log no_log;

struct console *console_start(struct ff_engine *engine, const struct ff_open_options *options) {
  struct server_options o = SERVER_OPTIONS_INIT;
  struct ff_error e = {0};
  struct console *c = heap_zalloc(sizeof *c);
  char token[OWNER_TOKEN_SIZE] = "";
  bool fine = server_address("127.0.0.1:0", &o);
  INVARIANT(fine);
  c->engine = engine;
  o.backend = backend_of_engine(engine);
  o.label = ff_backend_label(engine);
  if (!os_peer_lookup_works()) auth_add_owner_token(&c->auth, token);
  o.auth = &c->auth;
  o.log = &no_log;
  o.console = o.overview = true;
  o.threads = 1;
  c->server = httpd_start(&o, &e);
  if (!c->server) {
    open_warn(options, "the console could not be started: %s", e.detail);
    auth_fini(&c->auth);
    free(c);
    return NULL;
  }
  snprintf(c->url, sizeof c->url, "http://127.0.0.1:%u/%s%s", httpd_port(c->server),
           token[0] ? "#token=" : "", token);
  return c;
}

struct console *console_of_owner(struct client *owner) {
  struct client_response response;
  struct console *c = heap_zalloc(sizeof *c);
  struct arena arena;
  struct json_error problem;
  const struct json *body, *url = NULL;
  arena_init(&arena);
  if (client_post(owner, "/v1/console", TEXT_LIT("{}"), OWNER_MS, &response, NULL) == FF_OK &&
      response.status == 200 && json_parse(buffer_text(&response.body), &arena, &body, &problem))
    url = json_member(body, "url");
  if (url && url->type == JSON_STRING)
    snprintf(c->url, sizeof c->url, TEXT_FMT, TEXT_ARG(url->text));
  buffer_fini(&response.body);
  arena_fini(&arena);
  return c;
}

void console_stop(struct console *c) {
  if (c && c->server) {
    httpd_drain(c->server);
    (void)engine_quiesce(c->engine->engine, QUIESCE_MS);
    httpd_stop(c->server, GRACE_MS);
    auth_fini(&c->auth);
  }
  free(c);
}

const char *console_url(const struct console *c) { return c ? c->url : ""; }
