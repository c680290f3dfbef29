/*
 * The owner of a file acknowledges a write once it is in the redo log, and updates the tables later.
 * Other processes read only the tables, so they wait here for the writes that came before them.
 */
#include "store/sqlite/sqlite.h"

#include "store/file_use.h"
#include "store/sqlite/redo.h"

#include <unistd.h>

enum { POLL_MS = 5 };

enum ff_rc sqlite_await_owner(struct sqlite_store *s, sqlite3 *db, int timeout_ms,
                              struct ff_error *e) {
  if (s->immutable || !file_use_is_owned(s->name)) return FF_OK;
  int64_t deadline_us = clock_monotonic_us() + (int64_t)timeout_ms * 1000;
  uint64_t newest, written = 0;
  TRY(redo_newest(NULL, s->name, &newest, e));
  struct sqlite_session *c = sqlite_session_new(s, db);
  enum ff_rc rc = sqlite_mark_get(c, SQLITE_FIXED_REDO_MARK, &written, e);
  while (!rc && written < newest) {
    if (clock_monotonic_us() >= deadline_us)
      rc = error_set(e, FF_CODE_store_busy,
                     "%s: the process that owns the file has not updated the tables for %d s; "
                     "check whether it is suspended",
                     s->name, timeout_ms / 1000);
    else usleep(POLL_MS * 1000);
    if (!rc && !file_use_is_owned(s->name)) rc = sqlite_left_behind(s->name, e);
    if (!rc) rc = sqlite_mark_get(c, SQLITE_FIXED_REDO_MARK, &written, e);
  }
  sqlite_session_free(c);
  return rc;
}
