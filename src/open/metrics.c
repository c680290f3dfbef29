/*
 * ff_metrics_render, ff_metrics_serve: the registry of base/metrics.h for processes of the caller's.
 *
 * The listener is the server's, told to know nothing but the metrics.
 */
#include "flowfabric/metrics.h"

#include "api/api.h"
#include "base/metrics.h"
#include "flowfabric/schedule.h"
#include "server/server.h"

#include <stdlib.h>

#define GRACE_MS 1000

/* An engine in a server is looked at by that server. */
static void refresh(struct ff_engine *engine) {
  struct ff_engine_stats_args args = FF_ARGS(engine_stats);
  if (engine && !engine->client) (void)ff_engine_stats(engine, &args, NULL, NULL);
}

void ff_metrics_render(struct ff_engine *engine, struct ff_metrics *out) {
  struct buffer text;
  refresh(engine);
  buffer_init(&text);
  metrics_render(&text);
  *out = (struct ff_metrics){.memory = (void *)text.ptr, .text = buffer_text(&text)};
}

/* ---- serving ---- */

struct ff_metrics_server {
  uint32_t forks; /* api_forks when it began */
  struct server *server;
};

static const struct auth no_tokens;
static const struct log no_log;

/* Looks at once: the thread that serves has nothing else to do, and no call outlives it. What is shown is in
 * the registry, so there is no answer. */
static enum ff_rc look(void *engine, const struct ff_operation *op, const void *args,
                       void (*done)(void *, enum ff_rc, void *, const struct ff_error *),
                       void *done_user, struct ff_error *error) {
  (void)op, (void)args, (void)done, (void)done_user;
  refresh(engine);
  return error_set(error, FF_CODE_unavailable, "counted");
}

enum ff_rc ff_metrics_serve(const char *address, struct ff_engine *engine,
                            struct ff_metrics_server **out, struct ff_error *error) {
  struct server_options o = SERVER_OPTIONS_INIT;
  *out = NULL;
  if (!address || !server_address(address, &o))
    return error_field(error, FF_CODE_config, "address",
                       "must be host:port, with an IPv6 host in brackets");
  o.backend = (struct backend){engine, look, NULL};
  o.label = engine ? ff_backend_label(engine) : "none";
  o.auth = &no_tokens;
  o.log = &no_log;
  o.metrics_only = o.admits_other_users = true;
  o.threads = 1;
  o.connections = 64;
  struct server *server = httpd_start(&o, error);
  if (!server) return FF_CONFIG;
  *out = heap_zalloc(sizeof **out);
  (*out)->server = server;
  (*out)->forks = api_forks;
  return FF_OK;
}

uint32_t ff_metrics_port(const struct ff_metrics_server *server) {
  return httpd_port(server->server);
}

void ff_metrics_stop(struct ff_metrics_server *server) {
  if (!server || server->forks != api_forks) return; /* its thread is the parent's */
  httpd_stop(server->server, GRACE_MS);
  free(server);
}
