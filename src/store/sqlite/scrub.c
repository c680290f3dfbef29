/*
 * Removes the bytes of deleted rows from the database file and the write-ahead log.
 *
 * `PRAGMA secure_delete` overwrites a row when it is deleted, and a page when it is freed. That is
 * not enough. When SQLite rebalances a b-tree, it leaves old copies of the rows that it moves in
 * the unallocated space of their pages, and those copies outlast the rows. VACUUM would remove
 * them, but it writes the whole file twice. So this code reads the file and zeroes that space.
 * SQLite never interprets those bytes, so concurrent readers and torn writes are harmless.
 *
 * The offsets are those of https://sqlite.org/fileformat2.html.
 */
#include "store/sqlite/sqlite.h"

#include <stdlib.h>

enum {
  PAGE_MAX_BYTES = 65536,
  LOCK_BYTE_OFFSET = 1 << 30,
  /* Overflow and freelist pages start with a page number. Below this count, its first byte is 0 or
   * 1, so it can't be mistaken for the type of a b-tree page. */
  DISTINGUISHABLE_PAGES = 1 << 25,
  CHECKPOINT_ATTEMPTS = 5
};
enum page_type { INDEX_INTERIOR = 2, TABLE_INTERIOR = 5, INDEX_LEAF = 10, TABLE_LEAF = 13 };

struct geometry {
  uint32_t page_size, usable_size;
  bool has_pointer_maps;
};

static uint32_t read_u16(const uint8_t *bytes) { return (uint32_t)bytes[0] << 8 | bytes[1]; }

static int read_geometry(sqlite3_file *file, struct geometry *out) {
  uint8_t header[100];
  int code = file->pMethods->xRead(file, header, sizeof header, 0);
  if (code) return code;
  out->page_size = read_u16(header + 16) == 1 ? PAGE_MAX_BYTES : read_u16(header + 16);
  out->usable_size = out->page_size - header[20];
  out->has_pointer_maps = read_u16(header + 52) || read_u16(header + 54);
  return out->page_size < 512 ? SQLITE_CORRUPT : SQLITE_OK;
}

/* A pointer map that would be on the lock page is on the next page. */
static bool may_be_btree_page(const struct geometry *g, uint32_t number) {
  uint32_t lock_page = LOCK_BYTE_OFFSET / g->page_size + 1;
  uint32_t pages_per_map = g->usable_size / 5 + 1;
  uint32_t map_page = (number - 2) / pages_per_map * pages_per_map + 2;
  if (map_page == lock_page) map_page++;
  return number != lock_page && !(g->has_pointer_maps && number == map_page);
}

/* The unallocated space lies between the cell pointers and the cells. */
static int scrub_page(sqlite3_file *file, const struct geometry *g, int64_t offset, uint8_t *page) {
  int code = file->pMethods->xRead(file, page, (int)g->page_size, offset);
  if (code) return code;
  bool is_leaf = page[0] == INDEX_LEAF || page[0] == TABLE_LEAF;
  if (!is_leaf && page[0] != INDEX_INTERIOR && page[0] != TABLE_INTERIOR) return SQLITE_OK;
  uint32_t start = (is_leaf ? 8 : 12) + 2 * read_u16(page + 3);
  uint32_t end = read_u16(page + 5) ? read_u16(page + 5) : PAGE_MAX_BYTES;
  if (end > g->usable_size) return SQLITE_OK;
  while (start < end && !page[start]) start++;
  if (start >= end) return SQLITE_OK;
  memset(page + start, 0, end - start);
  return file->pMethods->xWrite(file, page + start, (int)(end - start), offset + start);
}

/* Page 1 holds only the schema. */
static int scrub_pages(sqlite3_file *file) {
  struct geometry g = {0};
  sqlite3_int64 size = 0;
  int code = file->pMethods->xFileSize(file, &size);
  if (!code) code = read_geometry(file, &g);
  if (code || size / g.page_size >= DISTINGUISHABLE_PAGES) return code;
  uint8_t *page = heap_alloc(g.page_size);
  for (uint32_t number = 2; !code && number <= size / g.page_size; number++)
    if (may_be_btree_page(&g, number))
      code = scrub_page(file, &g, (int64_t)(number - 1) * g.page_size, page);
  free(page);
  return code ? code : file->pMethods->xSync(file, SQLITE_SYNC_FULL);
}

/* The caller has the write lock. If the log is empty too, no checkpoint can change the file. */
static int scrub_locked_file(sqlite3 *db) {
  sqlite3_file *file = NULL;
  sqlite3_file *log = NULL;
  sqlite3_int64 log_size = 0;
  int code = sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file);
  if (!code) code = sqlite3_file_control(db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &log);
  if (!code && log->pMethods) code = log->pMethods->xFileSize(log, &log_size);
  if (code) return code;
  return log_size ? SQLITE_BUSY : scrub_pages(file);
}

static int scrub_file(struct sqlite_session *c) {
  int code = sqlite_write_beside(c, scrub_locked_file);
  (void)sqlite3_db_release_memory(c->db); /* cached pages would bring the bytes back */
  return code;
}

/* Like sqlite_checkpoint, this notes in the file that it has logs (alone.c). */
static int checkpoint_and_scrub(struct sqlite_session *c) {
  int code = sqlite_write_beside(c, sqlite_alone_mark);
  if (code) return code;
  c->said = true;
  code = sqlite3_wal_checkpoint_v2(c->db, "main", SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
  if (!code) {
    c->file_says = true;
    c->wal_frames = c->wal_checkpointed = c->wal_tried = 0;
    code = scrub_file(c);
  }
  (void)sqlite_write_beside(c, c->file_says ? sqlite_alone_clear : sqlite_alone_forget);
  return code;
}

/* Older releases left deleted rows anywhere in the file. */
static int vacuum_if_needed(sqlite3 *db) {
  sqlite3_stmt *st = NULL;
  int code = sqlite3_prepare_v2(
      db, "SELECT page_count FROM meta,pragma_page_count WHERE name='" SQLITE_META_ZEROED "'", -1,
      &st, NULL);
  if (code) return code;
  bool can_scrub =
      sqlite3_step(st) == SQLITE_ROW && sqlite3_column_int64(st, 0) + 1 < DISTINGUISHABLE_PAGES;
  code = sqlite3_finalize(st);
  if (code || can_scrub) return code;
  code = sqlite3_exec(db, "PRAGMA temp_store=FILE;VACUUM;" SQLITE_SET_ZEROED, NULL, NULL, NULL);
  (void)sqlite3_exec(db, "PRAGMA temp_store=MEMORY", NULL, NULL, NULL);
  return code;
}

static int scrub_tables(struct sqlite_session *c) {
  int code = vacuum_if_needed(c->db);
  if (!code) code = c->store->target.rollback_journal ? scrub_file(c) : checkpoint_and_scrub(c);
  if ((code & 0xff) == SQLITE_IOERR && !sqlite_write_refused(code)) sqlite_poison(c->store, code);
  return code;
}

enum ff_rc store_sqlite_scrub(struct store *store, struct ff_error *e) {
  struct sqlite_store *s = sqlite_store_of(store);
  for (int attempt = 0; attempt < CHECKPOINT_ATTEMPTS; attempt++) {
    struct sqlite_session *c = NULL;
    TRY(sqlite_tables_take(s, &c, e));
    s->flusher->is_scrubbing = true;
    int code = scrub_tables(c);
    s->flusher->is_scrubbing = false;
    sqlite_tables_give(s);
    if (!code) return FF_OK;
    if ((code & 0xff) != SQLITE_BUSY)
      return sqlite_error(s, NULL, code, "remove erased data from the file", e);
  }
  return error_set(e, FF_CODE_store_busy,
                   "the data is deleted, but its bytes remain while another process has a "
                   "transaction open on %s; end that transaction and erase again",
                   s->target.path);
}
