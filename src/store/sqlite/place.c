/*
 * Whether the file of a store is still where it was opened.
 *
 * The logs lie beside that name. Moved or replaced, the file has no log that belongs to it, and another file may have
 * taken its name.
 */
#include "store/sqlite/connection.h"

/* Any thread may ask: SQLite compares what lies under the name with the open file, no more. */
enum ff_rc sqlite_in_place(const struct sqlite_store *s, struct ff_error *e) {
  int moved = 0;
  if (s->file) (void)s->file->pMethods->xFileControl(s->file, SQLITE_FCNTL_HAS_MOVED, &moved);
  if (!moved) return FF_OK;
  return error_set(e, FF_CODE_transport,
                   "%s was moved or deleted while in use; put the file back to resume writing",
                   s->target.path);
}
