/*
 * The writing half of the redo log: two files in turn, extended ahead of need and overwritten in
 * place.
 *
 * Never writes where an entry lies that is not released. The file that was written last keeps its
 * first page while the other one starts over, so that the log's salt is always to be found.
 */
#include "store/sqlite/redo_impl.h"

#include "store/file_use.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#define STEP_BYTES (256u << 10) /* files grow by this: callers wait for a sync of so much */
#define SWITCH_BYTES (1u << 20) /* a file this full is left as soon as the other one is free */
#define KEEP_BYTES (16u << 20)  /* a larger one is cut once everything is released */

enum ff_rc redo_error(const struct redo_file *f, int code, const char *doing, struct ff_error *e) {
  int system = 0;
  if (f->file && f->file->pMethods)
    f->file->pMethods->xFileControl(f->file, SQLITE_FCNTL_LAST_ERRNO, &system);
  bool quota = code == SQLITE_IOERR_WRITE && file_use_no_room(system);
  enum ff_rc rc = error_set(e, quota ? FF_CODE_store_full : sqlite_code(code),
                            "%s: cannot %s: %s", f->name, doing,
                            quota ? strerror(system) : sqlite3_errstr(code));
  error_context(e, "sqlite_code", "%d", code);
  return rc;
}

static uint64_t round_up(uint64_t n, uint64_t unit) { return (n + unit - 1) / unit * unit; }

uint64_t redo_span(uint64_t length) { return round_up(REDO_HEAD_BYTES + length, REDO_PAGE); }

uint64_t redo_head_sum(const struct redo *r, const struct redo_file *f, uint64_t at,
                       const uint64_t words[6]) {
  return block_sum(at + (f == &r->files[1]), words, 6 * sizeof *words);
}

/* ---- opening ---- */

static enum ff_rc open_file(sqlite3_vfs *vfs, struct redo_file *f, bool writes,
                            struct ff_error *e) {
  int how = writes ? SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE : SQLITE_OPEN_READONLY, got = 0;
  f->file = heap_zalloc((size_t)vfs->szOsFile);
  sqlite3_int64 size = 0;
  int code = vfs->xOpen(vfs, f->name, f->file, how | SQLITE_OPEN_WAL, &got);
  if (!code && writes && got & SQLITE_OPEN_READONLY) code = SQLITE_READONLY;
  if (!code) code = f->file->pMethods->xFileSize(f->file, &size);
  f->size = (uint64_t)size;
  return code ? redo_error(f, code, "open the redo log", e) : FF_OK;
}

enum ff_rc redo_open_files(const char *vfs, const char *database, bool writes, struct redo **out,
                           struct ff_error *e) {
  sqlite3_vfs *system = sqlite3_vfs_find(vfs);
  INVARIANT(system);
  struct buffer names[2];
  for (unsigned i = 0; i < 2; i++) {
    buffer_init(&names[i]);
    buffer_printf(&names[i], "%s-redo%u", database, i);
  }
  struct redo *r = heap_zalloc(sizeof *r);
  r->piece = heap_alloc(REDO_PIECE);
  pthread_mutex_init(&r->lock, NULL);
  /* File names a VFS sees belong to a database and carry their parameters behind them. */
  r->names = sqlite3_create_filename(database, names[0].ptr, names[1].ptr, 0, NULL);
  enum ff_rc rc = r->names ? FF_OK : error_set(e, FF_CODE_no_memory, "%s", database);
  if (r->names) {
    r->files[0].name = sqlite3_filename_journal(r->names);
    r->files[1].name = sqlite3_filename_wal(r->names);
  }
  for (unsigned i = 0; i < 2; i++) {
    buffer_fini(&names[i]);
    if (rc == FF_OK) rc = open_file(system, &r->files[i], writes, e);
  }
  if (rc == FF_OK) *out = r;
  else redo_close(r);
  return rc;
}

enum ff_rc redo_open(const char *vfs, const char *database, bool sync, struct redo **out,
                     struct ff_error *e) {
  TRY(redo_open_files(vfs, database, true, out, e));
  (*out)->sync = sync;
  return FF_OK;
}

/* What a burst has left is given back. Failing to is no error: the space is used again. */
static void cut(struct redo_file *f) {
  if (f->size <= KEEP_BYTES) return;
  if (f->file->pMethods->xTruncate(f->file, SWITCH_BYTES) == SQLITE_OK) f->size = SWITCH_BYTES;
}

void redo_close(struct redo *r) {
  if (!r) return;
  for (unsigned i = 0; i < 2; i++) {
    struct redo_file *f = &r->files[i];
    if (!f->file) continue;
    if (r->next && !r->failed && r->released + 1 == r->next) cut(f);
    if (f->file->pMethods) f->file->pMethods->xClose(f->file);
    free(f->file);
  }
  sqlite3_free_filename(r->names);
  pthread_mutex_destroy(&r->lock);
  free(r->totals);
  free(r->piece);
  free(r);
}

/* ---- writing ---- */

int redo_write(struct redo *r, struct redo_file *f, uint64_t at, const struct redo_head *head,
               const uint8_t *bytes) {
  uint64_t words[7] = {htole64(REDO_MAGIC),   htole64(head->salt),    htole64(head->sequence),
                       htole64(head->length), htole64(head->secured), htole64(head->sum)};
  words[6] = htole64(redo_head_sum(r, f, at, words));
  memcpy(r->piece, words, sizeof words);
  uint64_t left = head->length, end = at + redo_span(head->length);
  for (size_t used = sizeof words; at < end; used = 0) {
    size_t n = left < REDO_PIECE - used ? (size_t)left : REDO_PIECE - used;
    if (n) memcpy(r->piece + used, bytes, n);
    size_t size = round_up(used + n, REDO_PAGE);
    memset(r->piece + used + n, 0, size - used - n);
    int code = f->file->pMethods->xWrite(f->file, r->piece, (int)size, (sqlite3_int64)at);
    if (code) return code;
    at += size;
    left -= n;
    if (n) bytes += n;
  }
  return SQLITE_OK;
}

int redo_sync(struct redo_file *f) {
  return f->file->pMethods->xSync(f->file, SQLITE_SYNC_FULL | SQLITE_SYNC_DATAONLY);
}

/* A write that the system refused, for want of room say, has left a part of the entry at most. That it is none can be
 * seen without the rest. */
static enum ff_rc take_back(struct redo *r, struct redo_file *f, int code, struct ff_error *e) {
  enum ff_rc rc = redo_error(f, code, "write the redo log", e);
  memset(r->piece, 0, REDO_PAGE);
  (void)f->file->pMethods->xWrite(f->file, r->piece, REDO_PAGE, (sqlite3_int64)f->end);
  return rc;
}

static int write_zeros(struct redo *r, struct redo_file *f, uint64_t at, uint64_t end) {
  memset(r->piece, 0, REDO_PIECE);
  while (at < end) {
    size_t n = end - at < REDO_PIECE ? (size_t)(end - at) : REDO_PIECE;
    int code = f->file->pMethods->xWrite(f->file, r->piece, (int)n, (sqlite3_int64)at);
    if (code) return code;
    at += n;
  }
  return SQLITE_OK;
}

/* Room up to `end`, taken from the file system before an entry needs it. */
static int extend(struct redo *r, struct redo_file *f, uint64_t end) {
  if (end <= f->size) return SQLITE_OK;
  end = round_up(end, STEP_BYTES);
  int code = write_zeros(r, f, f->size, end);
  if (!code) f->size = end;
  return code;
}

static struct redo_file *file_for_next(struct redo *r) {
  pthread_mutex_lock(&r->lock);
  uint64_t released = r->released;
  pthread_mutex_unlock(&r->lock);
  struct redo_file *f = &r->files[r->current], *other = &r->files[!r->current];
  if (f->end >= SWITCH_BYTES && other->last <= released) {
    r->current = !r->current;
    other->end = 0;
    f = other;
    other = &r->files[!r->current];
  }
  if (released + 1 == r->next) cut(other);
  return f;
}

void redo_count(struct redo *r, uint64_t sequence, uint64_t length) {
  pthread_mutex_lock(&r->lock);
  if (sequence - r->released > r->capacity) {
    uint64_t capacity = r->capacity ? 2 * r->capacity : 64;
    uint64_t *totals = heap_alloc(capacity * sizeof *totals);
    for (uint64_t s = r->released + 1; s < sequence; s++)
      totals[s % capacity] = r->totals[s % r->capacity];
    free(r->totals);
    r->totals = totals;
    r->capacity = capacity;
  }
  r->total += redo_span(length);
  r->totals[sequence % r->capacity] = r->total;
  pthread_mutex_unlock(&r->lock);
}

enum ff_rc redo_append(struct redo *r, struct ff_bytes entry, uint64_t *sequence,
                       struct ff_error *e) {
  INVARIANT(r->next);
  if (r->failed)
    return redo_error(&r->files[r->current], r->failed,
                      "write the redo log after an earlier failure",
                      e);
  struct redo_file *f = file_for_next(r);
  uint64_t end = f->end + redo_span(entry.len);
  int code = extend(r, f, end);
  /* Here and behind a refused write the entry is not there for certain: the next one may try again. */
  if (code) return redo_error(f, code, "extend the redo log", e);
  struct redo_head head = {r->salt, r->next, entry.len, r->sync,
                           block_sum(r->next, entry.ptr, entry.len)};
  code = redo_write(r, f, f->end, &head, entry.ptr);
  if (sqlite_write_refused(code)) return take_back(r, f, code, e);
  if (!code && r->sync) code = redo_sync(f);
  if (code) {
    r->failed = code;
    return redo_error(f, code, "write the redo log", e);
  }
  redo_count(r, r->next, entry.len);
  f->end = end;
  f->last = r->next;
  *sequence = r->next++;
  return FF_OK;
}

static enum ff_rc wipe_both(struct redo *r, uint64_t from, uint64_t to, struct ff_error *e) {
  for (struct redo_file *f = r->files; f < r->files + 2; f++) {
    int code = write_zeros(r, f, from, to < f->size ? to : f->size);
    if (!code) code = redo_sync(f);
    if (code && !sqlite_write_refused(code)) r->failed = code;
    if (code) return redo_error(f, code, "overwrite the redo log", e);
  }
  return FF_OK;
}

/* The first pages go last. Their salt keeps recovery from mistaking an old payload for an entry. */
enum ff_rc redo_wipe(struct redo *r, struct ff_error *e) {
  INVARIANT(redo_size(r) == 0);
  r->files[0].end = r->files[1].end = 0;
  TRY(wipe_both(r, REDO_PAGE, UINT64_MAX, e));
  return wipe_both(r, 0, REDO_PAGE, e);
}

bool redo_usable(const struct redo *r) { return !r->failed; }

void redo_release(struct redo *r, uint64_t sequence) {
  pthread_mutex_lock(&r->lock);
  if (sequence > r->released) {
    r->released = sequence;
    r->released_total = r->totals[sequence % r->capacity];
  }
  pthread_mutex_unlock(&r->lock);
}

uint64_t redo_size(const struct redo *r) {
  struct redo *log = (struct redo *)r; /* reading takes the lock */
  pthread_mutex_lock(&log->lock);
  uint64_t size = log->total - log->released_total;
  pthread_mutex_unlock(&log->lock);
  return size;
}
