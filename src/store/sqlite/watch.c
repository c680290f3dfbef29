/*
 * Commits of another process, heard by who reads the file.
 *
 * The owner tells nobody: what it writes into the log wakes a thread here, and SQLite's counter of
 * changes says when it is committed. Only a store opened for reading, with somebody who listens, has
 * the thread; where the kernel gives no watch, engines look at intervals as they do anyway.
 */
#include "store/sqlite/sqlite.h"

#include "base/os/file.h"
#include "base/os/socket.h"
#include "base/os/wakeup.h"
#include "base/thread.h"

#include <stdlib.h>
#include <unistd.h>

/* Between the last write into the log and the end of its commit lies a sync. */
#define LOOK_FIRST_US 250
#define LOOK_LAST_US 64000

struct sqlite_watch {
  struct sqlite_store *store;
  sqlite3 *db;
  sqlite3_stmt *version;
  int64_t seen;
  int stop, events; /* a wake-up and a file watch */
  pthread_t thread;
};

static void add(struct sqlite_watch *w, const char *suffix, enum os_watch what) {
  struct buffer path;
  buffer_init(&path);
  buffer_printf(&path, "%s%s", w->store->name, suffix);
  os_watch_add(w->events, path.ptr, what);
  buffer_fini(&path);
}

/* The log comes and goes with its writers: the directory says when there is a new one. */
static void watch_log(struct sqlite_watch *w) { add(w, "-wal", OS_WATCH_WRITES); }

static bool take_events(struct sqlite_watch *w) {
  char events[4096];
  bool any = false;
  while (read(w->events, events, sizeof events) > 0) any = true;
  if (any) watch_log(w);
  return any;
}

static bool committed(struct sqlite_watch *w) {
  int64_t before = w->seen;
  if (sqlite3_step(w->version) == SQLITE_ROW) w->seen = sqlite3_column_int64(w->version, 0);
  sqlite3_reset(w->version);
  return w->seen != before;
}

static bool await_write(struct sqlite_watch *w) {
  struct pollfd ready[] = {{w->stop, POLLIN, 0}, {w->events, POLLIN, 0}};
  (void)os_poll(ready, 2, -1);
  return !ready[0].revents;
}

static void *run(void *user) {
  struct sqlite_watch *w = user;
  while (await_write(w))
    for (int64_t us = LOOK_FIRST_US; us <= LOOK_LAST_US; us *= 2) {
      bool written = take_events(w), new = committed(w);
      if (new) sqlite_hear(w->store, &(struct store_hint){0});
      if (written || new) us = LOOK_FIRST_US;
      if (os_wakeup_wait(w->stop, us)) return NULL;
    }
  return NULL;
}

static bool begin(struct sqlite_watch *w) {
  struct ff_error ignored;
  char *slash = strrchr(w->store->name, '/');
  w->events = os_watch_open();
  w->stop = w->events < 0 ? -1 : os_wakeup_open();
  if (w->events < 0 || w->stop < 0 || !slash) return false;
  struct buffer directory;
  buffer_init(&directory);
  buffer_append(&directory, w->store->name, (size_t)(slash - w->store->name) + 1);
  os_watch_add(w->events, directory.ptr, OS_WATCH_NEW_FILES);
  buffer_fini(&directory);
  watch_log(w);
  if (sqlite_connect(w->store, false, &w->db, &ignored) != FF_OK ||
      sqlite3_prepare_v2(w->db, "PRAGMA data_version", -1, &w->version, NULL) != SQLITE_OK)
    return false;
  (void)committed(w);
  return thread_start(&w->thread, NULL, run, w) == 0;
}

static void release(struct sqlite_watch *w) {
  sqlite3_finalize(w->version);
  sqlite3_close(w->db);
  if (w->events >= 0) close(w->events);
  os_wakeup_close(w->stop);
  free(w);
}

/* NULL when the store is not one that only reads, or the kernel gives no watch. */
static struct sqlite_watch *watch_start(struct sqlite_store *s) {
  if (!s->target.read_only || s->immutable) return NULL;
  struct sqlite_watch *w = heap_zalloc(sizeof *w);
  w->store = s;
  w->events = w->stop = -1;
  if (begin(w)) return w;
  release(w);
  return NULL;
}

enum ff_rc sqlite_listen(struct store *store, store_hint_fn fn, void *user, struct ff_error *e) {
  (void)e;
  struct sqlite_store *s = sqlite_store_of(store);
  sqlite_listener_add(s, fn, user);
  if (!s->watch) s->watch = watch_start(s);
  return FF_OK;
}

void sqlite_watch_stop(struct sqlite_watch *w) {
  if (!w) return;
  os_wakeup_signal(w->stop);
  pthread_join(w->thread, NULL);
  release(w);
}
