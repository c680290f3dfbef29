/*
 * From SQLite's result codes to typed errors, and the state after which a store is no longer
 * trusted.
 *
 * Every error names the file. Never decides whether a write took effect: that is apply.c's.
 */
#include "store/sqlite/connection.h"

#include "base/restart.h"
#include "store/file_use.h"

#include <errno.h>

enum ff_code sqlite_code(int code) {
  /* Since 3.45, SQLite reports this for a large value in a truncated file. */
  if (code == SQLITE_IOERR_SHORT_READ) return FF_CODE_corruption;
  switch (code & 0xff) {
    case SQLITE_BUSY:
    case SQLITE_LOCKED: return FF_CODE_store_busy;
    case SQLITE_FULL: return FF_CODE_store_full;
    case SQLITE_READONLY: return FF_CODE_store_read_only;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB: return FF_CODE_corruption;
    case SQLITE_NOMEM: return FF_CODE_no_memory;
    default: return FF_CODE_transport;
  }
}

bool sqlite_write_refused(int code) {
  return (code & 0xff) == SQLITE_FULL || code == SQLITE_IOERR_WRITE ||
         code == SQLITE_IOERR_SHMSIZE; /* the index of the write-ahead log */
}

/* The errno of a quota that is used up, or of a file that may not grow; else 0. The files remember it longer than the
 * connection does. */
static int quota_reached(sqlite3 *db) {
  static const int files[] = {SQLITE_FCNTL_JOURNAL_POINTER, SQLITE_FCNTL_FILE_POINTER};
  int system = 0;
  for (size_t i = 0; i < ARRAY_LEN(files) && !file_use_no_room(system); i++) {
    sqlite3_file *f = NULL;
    if (sqlite3_file_control(db, "main", files[i], &f) == SQLITE_OK && f && f->pMethods)
      f->pMethods->xFileControl(f, SQLITE_FCNTL_LAST_ERRNO, &system);
  }
  return file_use_no_room(system) ? system : 0;
}

enum ff_rc sqlite_error(struct sqlite_store *s, sqlite3 *db, int code, const char *doing,
                        struct ff_error *e) {
  int extended = db ? sqlite3_extended_errcode(db) : code;
  bool is_latest = db && (extended & 0xff) == (code & 0xff); /* a rollback replaces the error */
  if (!is_latest) extended = code;
  const char *text = is_latest ? sqlite3_errmsg(db) : sqlite3_errstr(code);
  if (extended == SQLITE_IOERR_SHORT_READ) text = "the file is truncated";
  if (extended == SQLITE_READONLY_ROLLBACK)
    text = "the file needs recovery after a crash; open it for writing once";
  int quota = extended == SQLITE_IOERR_WRITE && db ? quota_reached(db) : 0;
  enum ff_rc rc = error_set(e, quota ? FF_CODE_store_full : sqlite_code(extended),
                            "%s: cannot %s: %s", s->target.path, doing,
                            quota ? strerror(quota) : text);
  error_context(e, "sqlite_code", "%d", extended);
  return rc;
}

void sqlite_poison(struct sqlite_store *s, int code) {
  int none = 0;
  bool is_forked = code == SQLITE_MISUSE;
  if (atomic_compare_exchange_strong(&s->failed, &none, code) && !is_forked)
    restart_request(sqlite3_errstr(code));
}

enum ff_rc sqlite_usable(struct sqlite_store *s, struct ff_error *e) {
  int code = atomic_load_explicit(&s->failed, memory_order_relaxed);
  if (!code) return FF_OK;
  if (code == SQLITE_MISUSE)
    return error_set(e, FF_CODE_unavailable,
                     "%s was opened before this process was forked, so only the parent process can "
                     "write to it",
                     s->target.path);
  enum ff_rc rc = error_set(
      e, FF_CODE_transport,
      "%s: an earlier write failed (%s); reopen the store to resume writing",
      s->target.path, sqlite3_errstr(code));
  error_context(e, "sqlite_code", "%d", code);
  return rc;
}
