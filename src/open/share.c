/*
 * The socket beside a SQLite file, and who comes through it. The server's own HTTP and the remote
 * client's calls do the work; here is where they meet.
 */
#include "open/share.h"

#include "base/descriptor.h"
#include "base/net/local_socket.h"
#include "base/net/store_url.h"
#include "base/os/file.h"
#include "client/settings.h"
#include "open/open.h"
#include "server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#define BODY_MAX (64u << 20) /* a payload at its largest, as text, with room for more */
#define GRACE_MS 1000        /* to take the last answers */
#define QUIESCE_MS (INT64_MAX / 4096)

struct share {
  struct ff_engine *engine;
  struct server *server;
  char path[PATH_MAX + 8];
  char url[3 * PATH_MAX + 16]; /* of the file, which may be percent-encoded */
};

static const struct auth no_tokens; /* who may open the socket may open the file */
static const struct log no_log;

/* "sqlite:/path" of the registry, for a file that can be written. */
static bool socket_path(const char *key, char *out, size_t size) {
  const char *last = strrchr(key, '?'); /* a path may have one, too */
  if (strncmp(key, "sqlite:", 7) != 0 || !os_path_is_absolute(key + 7)) return false;
  if (last && strstr(last, "mode=")) return false;
  int n = snprintf(out, size, "%s.sock", key + 7);
  return n > 0 && (size_t)n < size;
}

static void set_url(struct share *s, const char *key) {
  struct arena arena;
  arena_init(&arena);
  snprintf(s->url, sizeof s->url, "%s", store_url_of_file(&arena, key + strlen("sqlite:"), ""));
  arena_fini(&arena);
}

struct share *share_start(struct ff_engine *engine, const char *key,
                          const struct ff_open_options *options) {
  struct server_options o = SERVER_OPTIONS_INIT;
  struct ff_error e = {0};
  struct share *s = heap_zalloc(sizeof *s);
  s->engine = engine;
  if (!socket_path(key, s->path, sizeof s->path)) {
    free(s);
    return NULL;
  }
  set_url(s, key);
  o.cli_url = s->url;
  o.listener = local_socket_listen(s->path, o.local_token);
  o.backend = backend_of_engine(engine);
  o.label = ff_backend_label(engine);
  o.auth = &no_tokens;
  o.log = &no_log;
  o.no_metrics = o.is_private = true;
  o.threads = 1;
  o.body_max = o.many_max = o.value_max = BODY_MAX;
  if (options->max_payload_bytes > BODY_MAX / 4 && options->max_payload_bytes < SIZE_MAX / 4)
    o.value_max = 4 * (size_t)options->max_payload_bytes;
  if (o.listener >= 0) s->server = httpd_start(&o, &e);
  if (s->server) return s;
  open_warn(options, "other processes cannot use this store while it is open: %s: %s", s->path,
            o.listener < 0 ? strerror(errno) : e.detail);
  free(s);
  return NULL;
}

void share_stop(struct share *s) {
  if (!s) return;
  (void)unlink(s->path);
  httpd_drain(s->server);
  (void)engine_quiesce(s->engine->engine, QUIESCE_MS);
  httpd_stop(s->server, GRACE_MS);
  free(s);
}

enum ff_rc share_join(const char *key, const struct ff_open_options *options,
                      struct client **out, struct ff_error *e) {
  char path[PATH_MAX + 8];
  if (!socket_path(key, path, sizeof path))
    return error_set(e, FF_CODE_store_busy, "not shared");
  struct arena arena;
  const char *warning;
  TRY(client_open_socket(path, options, out, e));
  arena_init(&arena);
  enum ff_rc rc = client_share_settings(*out, options, &arena, &warning, e);
  if (warning) open_warn(options, "%s", warning);
  arena_fini(&arena);
  if (rc != FF_OK) {
    client_close(*out);
    *out = NULL;
  }
  return rc;
}

int share_hold_server(const char *path) {
  enum { PATIENCE_US = 10000000, PAUSE_US = 5000 };
  char real[PATH_MAX], name[PATH_MAX + 8];
  if (!realpath(path, real)) return -1;
  snprintf(name, sizeof name, "%s.users", real);
  int users = descriptor_above(open(name, O_RDWR | O_CLOEXEC));
  /* A server that is stopping holds the exclusive lock until it has exited. */
  int64_t until = clock_monotonic_us() + PATIENCE_US;
  while (users >= 0 && !os_lock(users, OS_LOCK_SHARED, false) && errno == EWOULDBLOCK &&
         clock_monotonic_us() < until)
    usleep(PAUSE_US);
  return users;
}
