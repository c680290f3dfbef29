/*
 * Whether the file of a store is still where it was opened.
 *
 * The logs are found by the file's path. A file that was moved or replaced is separated from its logs, and another file
 * may have taken its name.
 */
#include "store/sqlite/connection.h"

/* Thread-safe, because SQLite only compares the open file with the file at its path. */
enum ff_rc sqlite_in_place(const struct sqlite_store *s, struct ff_error *e) {
  int moved = 0;
  if (s->file) (void)s->file->pMethods->xFileControl(s->file, SQLITE_FCNTL_HAS_MOVED, &moved);
  if (!moved) return FF_OK;
  return error_set(e, FF_CODE_transport,
                   "%s was moved or deleted while in use; put the file back to resume writing",
                   s->target.path);
}
