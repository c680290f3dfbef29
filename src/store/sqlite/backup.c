/*
 * Copies of SQLite files by pages, with SQLite's own backup in bounded steps: of a file while its owner works, and
 * of a file at rest into a store.
 *
 * One read transaction sees to it that all of it is of one instant. The reader holds no lock that a writer would
 * meet; until it has ended, checkpoints of the owner stop where it began to read and the log grows. With a rollback
 * journal, the owner's flushes wait instead.
 */
#include "store/sqlite/sqlite.h"

#include "store/file_use.h"
#include "store/save_file.h"

#include <sys/stat.h>

#define PAGES_A_STEP 1024 /* 4 MiB */
#define LOOK_OPS 1000000 /* of SQLite's machine: some 10 ms */

static int copy_pages(sqlite3 *to, sqlite3 *from, store_backup_progress_fn *progress, void *user,
                      bool *stopped) {
  sqlite3_backup *backup = sqlite3_backup_init(to, "main", from, "main");
  if (!backup) return sqlite3_errcode(to);
  int code = SQLITE_OK;
  while (code == SQLITE_OK) {
    code = sqlite3_backup_step(backup, PAGES_A_STEP);
    uint64_t total = (uint64_t)sqlite3_backup_pagecount(backup),
             left = (uint64_t)sqlite3_backup_remaining(backup);
    *stopped = progress && !progress(user, total - left, total);
    if (*stopped) break;
  }
  int end = sqlite3_backup_finish(backup);
  return code == SQLITE_DONE || code == SQLITE_OK ? end : code;
}

static enum ff_rc open_target(struct sqlite_store *s, const char *file, sqlite3 **out,
                              struct ff_error *e) {
  int code = sqlite3_open_v2(file, out, SQLITE_OPEN_READWRITE, NULL);
  if (!code)
    code = sqlite3_exec(*out, "PRAGMA journal_mode=OFF;PRAGMA synchronous=OFF", NULL, NULL, NULL);
  if (!code) return FF_OK;
  enum ff_rc rc = sqlite_error(s, *out, code, "open the new file", e);
  sqlite3_close(*out);
  *out = NULL;
  return rc;
}

/* Taken by the first read of the transaction; not in the middle of a checkpoint, when the tables say that logs belong
 * to them. */
static enum ff_rc snapshot(struct sqlite_store *s, sqlite3 *db, struct ff_error *e) {
  bool says = true;
  int code = SQLITE_OK;
  struct sqlite_owner_wait wait = {.timeout_ms = SQLITE_COPY_WAIT_MS};
  for (int i = 0; !code && says; i++) {
    if (i) code = sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL);
    if (i && !sqlite_keep_waiting(s, &wait)) break;
    if (!code) code = sqlite3_exec(db, "BEGIN", NULL, NULL, NULL);
    if (!code) code = sqlite_alone_is_marked(db, &says);
  }
  if (code) return sqlite_error(s, db, code, "start reading", e);
  if (!says) return FF_OK;
  return error_set(e, FF_CODE_store_busy,
                   "%s: the process that owns the file has not finished its checkpoint; try "
                   "again", s->name);
}

static enum ff_rc copied(struct sqlite_store *s, sqlite3 *db, int code, bool stopped,
                         struct ff_error *e) {
  if (stopped) return error_set(e, FF_CODE_unavailable, "interrupted");
  return code ? sqlite_error(s, db, code, "write the copy", e) : FF_OK;
}

/* ---- of a store, while its owner works ---- */

static enum ff_rc save_as_it_is(struct sqlite_store *s, sqlite3 *from, const char *file,
                                store_backup_progress_fn *progress, void *user,
                                struct ff_error *e) {
  sqlite3 *to;
  bool stopped = false;
  TRY(snapshot(s, from, e));
  TRY(open_target(s, file, &to, e));
  int code = copy_pages(to, from, progress, user, &stopped);
  if (!code && !stopped) code = sqlite_alone_detach_backup(to);
  enum ff_rc rc = copied(s, to, code, stopped, e);
  sqlite3_close(to);
  return rc;
}

struct watcher {
  store_backup_progress_fn *progress;
  void *user;
  bool stopped;
};

static int look_in(void *user) {
  struct watcher *w = user;
  w->stopped = w->progress && !w->progress(w->user, 0, 0);
  return w->stopped;
}

/* The records alone, without the room that removed ones have left; the new file can give such room back. */
static enum ff_rc save_packed(struct sqlite_store *s, sqlite3 *from, const char *file,
                              store_backup_progress_fn *progress, void *user, struct ff_error *e) {
  struct watcher watcher = {progress, user, false};
  sqlite3_stmt *st;
  sqlite3 *to;
  /* Of the file to come; that this one cannot be changed is no matter. */
  (void)sqlite3_exec(from, "PRAGMA auto_vacuum=INCREMENTAL", NULL, NULL, NULL);
  int code = sqlite3_exec(from, "PRAGMA query_only=OFF", NULL, NULL, NULL);
  if (!code) code = sqlite3_prepare_v2(from, "VACUUM INTO ?1", -1, &st, NULL);
  if (!code) {
    sqlite3_bind_text(st, 1, file, -1, SQLITE_STATIC);
    sqlite3_progress_handler(from, LOOK_OPS, look_in, &watcher);
    (void)sqlite3_step(st);
    code = sqlite3_finalize(st);
  }
  TRY(copied(s, from, code, watcher.stopped, e));
  TRY(open_target(s, file, &to, e));
  code = sqlite_alone_detach_backup(to);
  enum ff_rc rc = copied(s, to, code, false, e);
  sqlite3_close(to);
  return rc;
}

enum ff_rc store_sqlite_backup(struct store *store, const struct save_file *file,
                               store_backup_progress_fn *progress, void *user,
                               struct ff_error *e) {
  struct sqlite_store *s = sqlite_store_of(store);
  sqlite3 *from;
  if (s->flusher) TRY(sqlite_flush(s, e));
  enum ff_rc rc = sqlite_connect(s, false, &from, e);
  if (rc) return rc;
  if (!s->flusher) rc = sqlite_await_owner(s, from, SQLITE_COPY_WAIT_MS, e);
  (void)sqlite3_exec(from, "BEGIN", NULL, NULL, NULL);
  bool loose = !rc && sqlite_is_loose(from); /* having read it locks it, for the next check */
  if (!rc) rc = file_use_check_write(file->path, e); /* the store itself, with nobody at work on it */
  (void)sqlite3_exec(from, "ROLLBACK", NULL, NULL, NULL);
  if (!rc) rc = (loose ? save_packed : save_as_it_is)(s, from, file->temporary, progress, user, e);
  sqlite3_close(from);
  return rc;
}

/* ---- of a file at rest, into itself ---- */

static uint64_t file_size(const struct sqlite_store *s) {
  struct stat st;
  return stat(s->name, &st) == 0 ? (uint64_t)st.st_size : 0;
}

/* SQLite makes a copy, and writes that to the log before it changes the file. */
static enum ff_rc check_room(struct sqlite_store *s, struct ff_error *e) {
  struct store_use use;
  sqlite3_stmt *st;
  uint64_t wanted = 0;
  int code = sqlite3_prepare_v2(
      s->db,
      "SELECT 2*(page_count-freelist_count)*page_size "
      "FROM pragma_page_count,pragma_freelist_count,pragma_page_size",
      -1, &st, NULL);
  if (!code && sqlite3_step(st) == SQLITE_ROW) wanted = (uint64_t)sqlite3_column_int64(st, 0);
  if (!code) code = sqlite3_finalize(st);
  if (code) return sqlite_error(s, s->db, code, "read", e);
  TRY(sqlite_room(&s->base, &use, e));
  if (use.disk_free >= wanted) return FF_OK;
  return error_set(e, FF_CODE_store_full,
                   "%s: compacting needs %llu MiB of free disk space, but only %llu MiB are "
                   "available", s->name,
                   (unsigned long long)(wanted >> 20) + 1, (unsigned long long)use.disk_free >> 20);
}

enum ff_rc store_sqlite_compact(struct store *store, store_backup_progress_fn *progress, void *user,
                                struct store_sizes *sizes, struct ff_error *e) {
  struct sqlite_store *s = sqlite_store_of(store);
  struct watcher watcher = {progress, user, false};
  if (s->flusher) TRY(sqlite_flush(s, e));
  sqlite_flush_stop(s);
  sizes->before = file_size(s);
  TRY(check_room(s, e));
  sqlite3_progress_handler(s->db, LOOK_OPS, look_in, &watcher);
  int code = sqlite3_exec(
      s->db, "PRAGMA temp_store=FILE;PRAGMA auto_vacuum=INCREMENTAL;VACUUM;" SQLITE_SET_ZEROED,
      NULL, NULL, NULL);
  sqlite3_progress_handler(s->db, 0, NULL, NULL);
  TRY(copied(s, s->db, code, watcher.stopped, e));
  /* Who reads the file at this moment keeps it long until the next checkpoint. */
  (void)sqlite3_wal_checkpoint_v2(s->db, "main", SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
  sizes->after = file_size(s);
  return FF_OK;
}

/* ---- of a file at rest, into a store ---- */

/* With a journal in place of the log every page is written once, and a copy that is cut off leaves what was there
 * before. Nobody else may have the file open for that. */
static enum ff_rc replace(struct sqlite_store *s, struct sqlite_store *source,
                          store_backup_progress_fn *progress, void *user, struct ff_error *e) {
  sqlite3 *from, *to = NULL;
  bool stopped = false;
  TRY(sqlite_connect(source, false, &from, e));
  enum ff_rc rc = sqlite_connect(s, true, &to, e);
  if (!rc) rc = sqlite_set_journal_mode(s, to, false, e);
  int code = rc ? SQLITE_OK : copy_pages(to, from, progress, user, &stopped);
  if (!rc && !code && !stopped) code = sqlite_alone_forget(to);
  if (!rc) rc = copied(s, to, code, stopped, e);
  sqlite3_close(to);
  sqlite3_close(from);
  return rc;
}

enum ff_rc store_sqlite_restore(struct store *store, struct store *source,
                                store_backup_progress_fn *progress, void *user,
                                struct ff_error *e) {
  struct sqlite_store *s = sqlite_store_of(store);
  TRY(sqlite_flush(s, e)); /* no log is left that would be taken for one of the new tables */
  sqlite_flush_stop(s);
  sqlite3_close(s->db);
  s->db = NULL;
  enum ff_rc rc = replace(s, sqlite_store_of(source), progress, user, e);
  enum ff_rc back = sqlite_connect_owner(s, rc ? NULL : e);
  return rc ? rc : back;
}

bool store_sqlite_sound(struct store *store, store_backup_progress_fn *progress, void *user) {
  struct watcher watcher = {progress, user, false};
  sqlite3 *db;
  sqlite3_stmt *st;
  if (sqlite_connect(sqlite_store_of(store), false, &db, NULL) != FF_OK) return false;
  sqlite3_progress_handler(db, LOOK_OPS, look_in, &watcher);
  bool sound = sqlite3_prepare_v2(db, "PRAGMA integrity_check(1)", -1, &st, NULL) == SQLITE_OK &&
               sqlite3_step(st) == SQLITE_ROW &&
               strcmp((const char *)sqlite3_column_text(st, 0), "ok") == 0;
  sqlite3_finalize(st);
  sqlite3_close(db);
  return sound;
}

bool store_is_sqlite_file(const struct store *store) {
  return store->traits.backend == FF_backend_sqlite &&
         !((const struct sqlite_store *)store)->target.memory;
}
