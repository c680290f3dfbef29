/*
 * The owner of a file acknowledges a write once it is in the redo log, and updates the tables later.
 * Other processes read only the tables, so they wait here for the writes that came before them.
 */
#include "store/sqlite/sqlite.h"

#include "store/file_use.h"
#include "store/sqlite/redo.h"

#include <sys/stat.h>
#include <unistd.h>

enum { POLL_MS = 5 };

static int64_t lock_touched_at(const struct sqlite_store *s) {
  struct buffer name;
  struct stat st;
  buffer_init(&name);
  buffer_printf(&name, "%s.lock", s->name);
  int64_t touched_at = stat(name.ptr, &st) == 0 ? (int64_t)st.st_mtime : 0;
  buffer_fini(&name);
  return touched_at;
}

bool sqlite_keep_waiting(const struct sqlite_store *s, struct sqlite_owner_wait *wait) {
  int64_t now_us = clock_monotonic_us(), touched_at = lock_touched_at(s);
  if (!wait->deadline_us || touched_at != wait->touched_at)
    wait->deadline_us = now_us + (int64_t)wait->timeout_ms * 1000;
  wait->touched_at = touched_at;
  if (now_us >= wait->deadline_us) return false;
  usleep(POLL_MS * 1000);
  return true;
}

enum ff_rc sqlite_await_owner(struct sqlite_store *s, sqlite3 *db, int timeout_ms,
                              struct ff_error *e) {
  if (s->immutable || !file_use_is_owned(s->name)) return FF_OK;
  struct sqlite_owner_wait wait = {.timeout_ms = timeout_ms};
  uint64_t newest, written = 0;
  TRY(redo_newest(NULL, s->name, &newest, e));
  struct sqlite_session *c = sqlite_session_new(s, db);
  enum ff_rc rc = sqlite_mark_get(c, SQLITE_FIXED_REDO_MARK, &written, e);
  while (!rc && written < newest) {
    if (!sqlite_keep_waiting(s, &wait))
      rc = error_set(e, FF_CODE_store_busy,
                     "%s: the process that owns the file has not updated the tables for %d s; "
                     "check whether it is suspended",
                     s->name, timeout_ms / 1000);
    if (!rc && !file_use_is_owned(s->name)) rc = sqlite_left_behind(s->name, e);
    if (!rc) rc = sqlite_mark_get(c, SQLITE_FIXED_REDO_MARK, &written, e);
  }
  sqlite_session_free(c);
  return rc;
}
