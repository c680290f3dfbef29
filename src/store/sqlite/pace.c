/*
 * Large writes in small pieces: what the table writer's connection writes to a file is synced every few
 * pages, so that no sync finds much to do.
 *
 * A sync of the redo log, for which callers wait, goes through the same queue of the medium. Behind the
 * eight megabytes of a checkpoint it took 20 ms and more.
 */
#include "store/sqlite/flush.h"

#include <stdlib.h>

#define PIECE_BYTES (256 << 10)

/* Begins with the methods, so that a file leads here. */
struct sqlite_pace {
  sqlite3_io_methods methods;
  const sqlite3_io_methods *below;
  sqlite3_file *file;
  struct sqlite_store *store;
  int64_t unsynced;
};

/* One that fails in the middle of a transaction leaves in doubt what earlier ones wrote, not only this one. */
static int sync_file(struct sqlite_pace *p, sqlite3_file *f, int flags) {
  p->unsynced = 0;
  int code = p->below->xSync(f, flags);
  if (code) sqlite_poison(p->store, code);
  return code;
}

static int paced_write(sqlite3_file *f, const void *bytes, int size, sqlite3_int64 at) {
  struct sqlite_pace *p = (struct sqlite_pace *)(uintptr_t)f->pMethods;
  int code = p->below->xWrite(f, bytes, size, at);
  sqlite_rest(p->store);
  p->unsynced += size;
  if (code || p->unsynced < PIECE_BYTES) return code;
  return sync_file(p, f, SQLITE_SYNC_FULL | SQLITE_SYNC_DATAONLY);
}

static int paced_sync(sqlite3_file *f, int flags) {
  return sync_file((struct sqlite_pace *)(uintptr_t)f->pMethods, f, flags);
}

struct sqlite_pace *sqlite_pace_start(struct sqlite_store *s, int which) {
  struct sqlite_pace *p = heap_zalloc(sizeof *p);
  p->store = s;
  if (sqlite3_file_control(s->db, "main", which, &p->file) || !p->file || !p->file->pMethods) {
    free(p);
    return NULL;
  }
  p->below = p->file->pMethods;
  p->methods = *p->below;
  p->methods.xWrite = paced_write;
  p->methods.xSync = paced_sync;
  p->file->pMethods = &p->methods;
  return p;
}

void sqlite_pace_stop(struct sqlite_pace *p) {
  if (!p) return;
  if (p->file->pMethods == &p->methods) p->file->pMethods = p->below;
  free(p);
}
