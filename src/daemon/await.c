/*
 * Waiting for a store that cannot be reached yet.
 *
 * One that this server may not migrate is waited for without an end; a server without a store answers meanwhile, so
 * that /readyz says why.
 *
 * Opening may block for long, in a connection nobody answers or in the migration of a large store. A thread
 * beside it hears the signals that stop the server, so that nobody waits for that end.
 */
#include "daemon/await.h"

#include "base/os/stop.h"
#include "daemon/join/join.h"
#include "daemon/notify.h"

#include <time.h>
#include <unistd.h>

#define PATIENCE_MS 60000
#define PAUSE_FIRST_MS 200
#define PAUSE_MAX_MS 5000

/* ---- trying again ---- */

static bool may_pass(const struct config *c, const struct ff_error *e) {
  bool is_server = strcmp(c->backend, "postgres") == 0 || strcmp(c->backend, "valkey") == 0;
  return is_server && (e->code == FF_CODE_transport || ff_error_context_get(e, "waits_for"));
}

static void say_waiting(const struct config *c, const char *what, const struct ff_error *e) {
  char text[400];
  ff_error_format(e, text, sizeof text);
  struct log_field why = {"reason", ff_text(text)};
  log_write(&c->log, FF_LOG_WARN, "server", what, &why, 1);
  notify_state("STATUS=waiting for the store");
}

/* ---- answering meanwhile ---- */

static bool needs_word(const struct ff_error *e) {
  const char *what = ff_error_context_get(e, "waits_for");
  return what && strcmp(what, "schema") == 0;
}

static enum ff_rc refuse_call(void *user, const struct ff_operation *op, const void *args,
                              void (*done)(void *, enum ff_rc, void *, const struct ff_error *),
                              void *done_user, struct ff_error *e) {
  (void)op, (void)args, (void)done, (void)done_user;
  *e = *(const struct ff_error *)user;
  return e->rc;
}

/* NULL when it cannot listen, which the server that takes its place will say. */
static struct server *answer_meanwhile(const struct config *c, struct ff_error *why) {
  struct server_options options = c->server;
  struct ff_error ignored;
  options.backend = (struct backend){why, refuse_call, NULL};
  options.label = c->backend;
  options.auth = &c->auth;
  options.log = &c->log;
  options.cors_origins = &c->origins;
  return httpd_start(&options, &ignored);
}

static enum ff_rc open_store(const struct config *c, const struct ff_open_options *options,
                             struct ff_engine **out, struct ff_error *e) {
  const struct store_url *store = &c->selection.store;
  enum ff_rc rc = ff_open(store->url, options, out, e);
  if (rc == FF_OK || e->code != FF_CODE_store_busy || !store->path || c->is_embedded) return rc;
  int turn = join_evict(store->url);
  if (turn < 0) return rc;
  rc = ff_open(store->url, options, out, e);
  close(turn);
  return rc;
}

static enum ff_rc await_word(const struct config *c, const struct ff_open_options *options,
                             struct ff_engine **out, struct ff_error *e) {
  struct ff_error why = *e;
  struct timespec pause = {1, 0};
  say_waiting(c, "waiting for a schema upgrade", e);
  struct server *server = answer_meanwhile(c, &why);
  enum ff_rc rc;
  do {
    notify_state("EXTEND_TIMEOUT_USEC=60000000");
    nanosleep(&pause, NULL);
    rc = open_store(c, options, out, e);
  } while (rc != FF_OK && (needs_word(e) || may_pass(c, e)));
  if (server) httpd_stop(server, 0);
  return rc;
}

static enum ff_rc open_patiently(const struct config *c, const struct ff_open_options *options,
                                 struct ff_engine **out, struct ff_error *e) {
  int64_t until = clock_monotonic_us() / 1000 + PATIENCE_MS, pause = PAUSE_FIRST_MS;
  bool waited = false;
  for (;;) {
    enum ff_rc rc = open_store(c, options, out, e);
    int64_t left = until - clock_monotonic_us() / 1000;
    if (c->fails_fast) return rc;
    if (rc != FF_OK && needs_word(e)) {
      waited = true;
      rc = await_word(c, options, out, e);
    }
    if (rc == FF_OK && waited) notify_state("STATUS="); /* no longer */
    if (rc == FF_OK || left <= 0 || !may_pass(c, e)) return rc;
    if (!waited) say_waiting(c, "waiting for the store for up to one minute", e);
    waited = true;
    if (pause > left) pause = left;
    struct timespec time = {pause / 1000, pause % 1000 * 1000000};
    nanosleep(&time, NULL);
    pause = pause * 2 < PAUSE_MAX_MS ? pause * 2 : PAUSE_MAX_MS;
  }
}

/* ---- a stop meanwhile ---- */

/* Nothing is under way, and what the opening has begun the next one ends (DR-3). */
static void stop_at_once(const void *log) {
  log_write(log, FF_LOG_INFO, "server", "stopped before the store was opened", NULL, 0);
  _exit(0);
}

enum ff_rc await_store(const struct config *c, const struct ff_open_options *options,
                       struct ff_engine **out, struct ff_error *e) {
  os_stop_watch(stop_at_once, &c->log);
  enum ff_rc rc = open_patiently(c, options, out, e);
  os_stop_unwatch();
  return rc;
}
