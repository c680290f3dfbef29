/*
 * See standby.h.
 */
#include "open/standby.h"

#include "base/net/local_socket.h"
#include "base/os/socket.h"
#include "base/os/wakeup.h"
#include "base/thread.h"
#include "open/open.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

/* An ff-server can't join an owner, so one that restarts gets time to reopen its file. A client retries a call for
 * about twice that long. */
enum { RESTART_MS = 5000, RETRY_MS = 100, CONNECT_MS = 1000 };

struct standby {
  struct arena arena;
  const char *url, *path, *socket;
  struct ff_open_options options;
  standby_open_fn *open_as_owner;
  struct ff_engine *engine; /* once it has taken over */
  int users, stop;
  pthread_t thread;
};

/* Returns false if the standby is stopped meanwhile. */
static bool pause_for(const struct standby *s, int64_t ms) {
  return !os_wakeup_wait(s->stop, ms * 1000);
}

/* The owner closes an idle connection after a while, and the system does when the owner exits. */
static void await_disconnect(const struct standby *s, int connection) {
  struct pollfd fds[] = {{connection, POLLIN, 0}, {s->stop, POLLIN, 0}};
  (void)os_poll(fds, ARRAY_LEN(fds), -1);
  os_socket_close(connection);
}

static bool take_over(struct standby *s, struct ff_error *last) {
  struct ff_error error;
  if (s->open_as_owner(s->url, &s->options, &s->engine, &error) == FF_OK) return true;
  if (error.code != FF_CODE_store_busy && error.code != last->code)
    open_warn(&s->options, "cannot take over %s: %s", s->path, error.detail);
  *last = error;
  return false;
}

static void *watch_owner(void *user) {
  struct standby *s = user;
  struct ff_error last = {0};
  int64_t lost_at_us = 0;
  do {
    int connection = local_socket_connect(s->socket, CONNECT_MS);
    if (connection >= 0) await_disconnect(s, connection);
    if (connection >= 0 || errno == EAGAIN) { /* its backlog is full */
      lost_at_us = 0;
    } else if (!lost_at_us) {
      lost_at_us = clock_monotonic_us();
      if (access(s->socket, F_OK) == 0)
        open_warn(&s->options, "the process that owned %s has crashed or was killed", s->path);
    } else if (clock_monotonic_us() - lost_at_us >= (int64_t)RESTART_MS * 1000 &&
               take_over(s, &last)) {
      break;
    }
  } while (pause_for(s, RETRY_MS));
  return NULL;
}

static void standby_free(struct standby *s) {
  ff_close(s->engine);
  os_wakeup_close(s->stop);
  if (s->users >= 0) close(s->users);
  arena_fini(&s->arena);
  free(s);
}

enum ff_rc standby_start(const char *url, const char *path, int users,
                         const struct ff_open_options *options, standby_open_fn *open_as_owner,
                         struct standby **out, struct ff_error *error) {
  struct standby *s = heap_zalloc(sizeof *s);
  *s = (struct standby){.options = *options, .open_as_owner = open_as_owner, .users = users};
  arena_init(&s->arena);
  s->url = arena_text(&s->arena, ff_text(url)).ptr;
  s->path = arena_text(&s->arena, ff_text(path)).ptr;
  s->socket = arena_printf(&s->arena, "%s.sock", path).ptr;
  s->options.api_token = NULL;
  s->options.console = s->options.no_scanners = false; /* the other processes rely on the owner */
  s->stop = os_wakeup_open();
  if (s->stop < 0 || thread_start(&s->thread, NULL, watch_owner, s) != 0) {
    standby_free(s);
    return error_set(error, FF_CODE_resource_exhausted,
                     "cannot start the thread that takes over the file");
  }
  *out = s;
  return FF_OK;
}

void standby_stop(struct standby *s) {
  if (!s) return;
  os_wakeup_signal(s->stop);
  pthread_join(s->thread, NULL);
  standby_free(s);
}
