/*
 * The search index (search_file.h) as SQLite tables. `words` is an FTS5 table, and `docs` maps its rows to executions.
 *
 * The key of both is the creation time followed by some bits of the ID's hash, so the newest hits come first without
 * sorting.
 */
#include "store/search_file.h"

#include "store/file_use.h"

#include <fcntl.h>
#include <limits.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <unistd.h>

#define FORMAT 2
#define APPLICATION 0x46465349 /* of the file: "FFSI" */
#define ID_BITS 21
#define ID_BYTES 18 /* uuid, partition */

enum statement {
  BEGIN,
  COMMIT,
  FIND_DOC,
  FIND_PLACE,
  ADD_DOC,
  ADD_WORDS,
  REMOVE_DOC,
  REMOVE_WORDS,
  KEEP,
  GET_POSITION,
  SET_POSITION,
  FIND_WORDS,
  FIND_WORDS_FORWARD,
  FIND_ID,
  FIND_ID_FORWARD,
  LIST,
  FIND_OLD,
  STATEMENTS
};
#define SELECT_BY_WORDS                                                                \
  "SELECT docs.place, docs.id FROM words CROSS JOIN docs ON docs.place = words.rowid " \
  "WHERE words MATCH ?1 AND "
/* The plus signs after it keep SQLite from walking all documents by their place. */
#define SELECT_BY_ID "SELECT place, id FROM docs WHERE id >= ?1 AND id < ?2 AND "
static const char *const texts[STATEMENTS] = {
    [BEGIN] = "BEGIN IMMEDIATE",
    [COMMIT] = "COMMIT",
    [FIND_DOC] = "SELECT place, version FROM docs WHERE id >= ?1 AND id < ?2",
    [FIND_PLACE] = "SELECT 1 FROM docs WHERE place = ?1",
    [ADD_DOC] = "INSERT INTO docs(place, id, version, purge_at) VALUES(?1, ?2, ?3, ?4)",
    [ADD_WORDS] = "INSERT INTO words(rowid, text) VALUES(?1, ?2)",
    [REMOVE_DOC] = "DELETE FROM docs WHERE place = ?1",
    [REMOVE_WORDS] = "DELETE FROM words WHERE rowid = ?1",
    [KEEP] = "UPDATE docs SET purge_at = ?2 WHERE place = ?1",
    [GET_POSITION] = "SELECT value FROM position",
    [SET_POSITION] = "INSERT OR REPLACE INTO position(one, value) VALUES(1, ?1)",
    [FIND_WORDS] = (SELECT_BY_WORDS "words.rowid < ?3 ORDER BY words.rowid DESC LIMIT ?4"),
    [FIND_WORDS_FORWARD] = (SELECT_BY_WORDS "words.rowid > ?3 ORDER BY words.rowid LIMIT ?4"),
    [FIND_ID] = (SELECT_BY_ID "+place < ?3 ORDER BY +place DESC LIMIT ?4"),
    [FIND_ID_FORWARD] = (SELECT_BY_ID "+place > ?3 ORDER BY +place LIMIT ?4"),
    [LIST] = "SELECT place, id FROM docs WHERE place > ?1 ORDER BY place LIMIT ?2",
    [FIND_OLD] = ("SELECT place, id FROM docs WHERE purge_at > 0 AND purge_at <= ?1"
                  " ORDER BY purge_at LIMIT ?2")};

struct search_file {
  sqlite3 *db;
  sqlite3_stmt *statements[STATEMENTS];
};

static const char schema[] =
    "CREATE TABLE docs(place INTEGER PRIMARY KEY, id BLOB NOT NULL UNIQUE,"
    " version INTEGER NOT NULL, purge_at INTEGER);"
    "CREATE INDEX docs_old ON docs(purge_at) WHERE purge_at > 0;"
    "CREATE VIRTUAL TABLE words"
    " USING fts5(text, tokenize = 'ascii', detail = none, columnsize = 0);"
    "CREATE TABLE position(one INTEGER PRIMARY KEY, value BLOB NOT NULL)";

static enum ff_rc failed(const struct search_file *f, struct ff_error *e) {
  return error_set(e, FF_CODE_transport, "cannot use the search index: %s", sqlite3_errmsg(f->db));
}

/* ---- opening ---- */

/* The path is absolute, because the program may change its directory before the first search. */
void search_file_place(struct ff_str url, char out[SEARCH_PATH_MAX]) {
  static const char scheme[] = "sqlite:";
  size_t skip = sizeof scheme - 1;
  char name[PATH_MAX], whole[PATH_MAX];
  *out = '\0';
  if (url.len <= skip || memcmp(url.ptr, scheme, skip) != 0) return;
  const char *query = memchr(url.ptr, '?', url.len);
  size_t len = (query ? (size_t)(query - url.ptr) : url.len) - skip;
  snprintf(name, sizeof name, "%.*s", (int)len, url.ptr + skip);
  bool plain = name[0] != ':' && strncmp(name, "file:", 5) != 0;
  if (plain && realpath(name, whole)) snprintf(out, SEARCH_PATH_MAX, "%s.search", whole);
}

static int run(sqlite3 *db, const char *sql) { return sqlite3_exec(db, sql, NULL, NULL, NULL); }

static int64_t user_version(sqlite3 *db) {
  sqlite3_stmt *s;
  int64_t version = -1;
  if (sqlite3_prepare_v2(db, "PRAGMA user_version", -1, &s, NULL) != SQLITE_OK) return -1;
  if (sqlite3_step(s) == SQLITE_ROW) version = sqlite3_column_int64(s, 0);
  sqlite3_finalize(s);
  return version;
}

/* A user may have a database with this name, so only an index or an empty file is opened or deleted. */
static bool is_ours(const char *path) {
  static const char format[] = "SQLite format 3";
  uint8_t head[72] = {0};
  if (file_use_check_write(path, NULL) != FF_OK) return false;
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return true;
  ssize_t len = read(fd, head, sizeof head);
  close(fd);
  uint32_t id =
      (uint32_t)head[68] << 24 | (uint32_t)head[69] << 16 | (uint32_t)head[70] << 8 | head[71];
  return len == 0 || (memcmp(head, format, sizeof format) == 0 && id == APPLICATION);
}

/* The index contains the store's data, so only its owner may read it. */
static bool open_file(const char *path, struct search_file *f) {
  if (*path) {
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0) close(fd);
  }
  return sqlite3_open_v2(path, &f->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, NULL) ==
             SQLITE_OK &&
         run(f->db,
             "PRAGMA fullfsync = ON;"
             "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL;"
             "PRAGMA synchronous = NORMAL; PRAGMA cache_size = -16000") == SQLITE_OK;
}

static bool make_tables(struct search_file *f, int64_t version) {
  char mark[100];
  snprintf(mark, sizeof mark, "PRAGMA application_id = %d; PRAGMA user_version = %lld", APPLICATION,
           (long long)version);
  return run(f->db, "BEGIN IMMEDIATE") == SQLITE_OK && run(f->db, schema) == SQLITE_OK &&
         run(f->db, mark) == SQLITE_OK && run(f->db, "COMMIT") == SQLITE_OK;
}

static bool prepare_all(struct search_file *f) {
  for (int i = 0; i < STATEMENTS; i++)
    if (sqlite3_prepare_v3(f->db, texts[i], -1, SQLITE_PREPARE_PERSISTENT, &f->statements[i],
                           NULL) != SQLITE_OK)
      return false;
  return true;
}

static void close_file(struct search_file *f) {
  for (int i = 0; i < STATEMENTS; i++) sqlite3_finalize(f->statements[i]);
  sqlite3_close(f->db);
  *f = (struct search_file){0};
}

static void remove_file(const char *path) {
  static const char *const ends[] = {"", "-wal", "-shm", "-journal"};
  char name[4200];
  for (size_t i = 0; *path && i < ARRAY_LEN(ends); i++) {
    snprintf(name, sizeof name, "%s%s", path, ends[i]);
    (void)unlink(name);
  }
}

enum ff_rc search_file_open(const char *path, uint32_t content, struct search_file **out,
                            bool *fresh, struct ff_error *e) {
  struct search_file *f = heap_zalloc(sizeof *f);
  int64_t version = (int64_t)content << 8 | FORMAT;
  *out = f;
  *fresh = false;
  if (*path && !is_ours(path)) path = "";
  if (open_file(path, f) && user_version(f->db) == version && prepare_all(f)) return FF_OK;
  if (sqlite3_errcode(f->db) == SQLITE_BUSY)
    path = ""; /* another process has just begun to fill it */
  close_file(f);
  remove_file(path);
  *fresh = true;
  if (open_file(path, f) && make_tables(f, version) && prepare_all(f)) return FF_OK;
  (void)failed(f, e);
  close_file(f);
  free(f);
  *out = NULL;
  return FF_TRANSPORT;
}

bool search_file_exists(const char *path) { return *path && access(path, F_OK) == 0; }

void search_file_close(struct search_file *f) {
  if (!f) return;
  close_file(f);
  free(f);
}

/* ---- statements ---- */

static void id_bytes(struct uuid id, uint16_t partition, uint8_t out[ID_BYTES]) {
  memcpy(out, id.b, 16);
  out[16] = (uint8_t)(partition >> 8);
  out[17] = (uint8_t)partition;
}

static void bind_bytes(sqlite3_stmt *s, int at, const uint8_t *bytes, size_t len) {
  sqlite3_bind_blob(s, at, bytes, (int)len, SQLITE_TRANSIENT);
}

/* Binds the range of IDs that have this prefix. */
static void bind_prefix(sqlite3_stmt *s, const uint8_t *bytes, size_t len) {
  uint8_t end[ID_BYTES + 1];
  memcpy(end, bytes, len);
  memset(end + len, 0xff, sizeof end - len);
  bind_bytes(s, 1, bytes, len);
  bind_bytes(s, 2, end, sizeof end);
}

static enum ff_rc step(struct search_file *f, enum statement which, struct ff_error *e) {
  sqlite3_stmt *s = f->statements[which];
  int code = sqlite3_step(s);
  enum ff_rc rc = code == SQLITE_DONE || code == SQLITE_ROW ? FF_OK : failed(f, e);
  sqlite3_reset(s);
  return rc;
}

enum ff_rc search_begin(struct search_file *f, struct ff_error *e) { return step(f, BEGIN, e); }

enum ff_rc search_end(struct search_file *f, struct ff_error *e) {
  enum ff_rc rc = step(f, COMMIT, e);
  if (rc != FF_OK) (void)run(f->db, "ROLLBACK");
  return rc;
}

/* *place is 0 if the execution is not indexed. */
static enum ff_rc find_doc(struct search_file *f, struct uuid id, int64_t *place, uint64_t *version,
                           struct ff_error *e) {
  sqlite3_stmt *s = f->statements[FIND_DOC];
  bind_prefix(s, id.b, sizeof id.b);
  int code = sqlite3_step(s);
  *place = code == SQLITE_ROW ? sqlite3_column_int64(s, 0) : 0;
  *version = code == SQLITE_ROW ? (uint64_t)sqlite3_column_int64(s, 1) : 0;
  enum ff_rc rc = code == SQLITE_ROW || code == SQLITE_DONE ? FF_OK : failed(f, e);
  sqlite3_reset(s);
  return rc;
}

enum ff_rc search_version(struct search_file *f, struct uuid id, uint64_t *version,
                          struct ff_error *e) {
  int64_t place;
  return find_doc(f, id, &place, version, e);
}

static enum ff_rc remove_place(struct search_file *f, int64_t place, struct ff_error *e) {
  sqlite3_bind_int64(f->statements[REMOVE_WORDS], 1, place);
  sqlite3_bind_int64(f->statements[REMOVE_DOC], 1, place);
  TRY(step(f, REMOVE_WORDS, e));
  return step(f, REMOVE_DOC, e);
}

enum ff_rc search_remove(struct search_file *f, struct uuid id, struct ff_error *e) {
  int64_t place;
  uint64_t version;
  TRY(find_doc(f, id, &place, &version, e));
  return place ? remove_place(f, place, e) : FF_OK;
}

/* FTS5 deletes a word by storing it again with a marker, which only a rebuild is sure to drop. */
enum ff_rc search_scrub(struct search_file *f, struct ff_error *e) {
  int code = run(f->db, "INSERT INTO words(words) VALUES('rebuild'); VACUUM");
  if (code == SQLITE_OK)
    code = sqlite3_wal_checkpoint_v2(f->db, "main", SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
  return code == SQLITE_OK ? FF_OK : failed(f, e);
}

/* Two runs of the same millisecond can have the same hash bits, so this takes the next free key. */
static enum ff_rc free_place(struct search_file *f, const struct search_doc *d, int64_t *place,
                             struct ff_error *e) {
  uint64_t word;
  memcpy(&word, d->id.b + 8, sizeof word);
  *place = d->created_at << ID_BITS | (int64_t)(hash_mix64(word) >> (64 - ID_BITS));
  for (;; ++*place) {
    sqlite3_stmt *s = f->statements[FIND_PLACE];
    sqlite3_bind_int64(s, 1, *place);
    int code = sqlite3_step(s);
    sqlite3_reset(s);
    if (code == SQLITE_DONE) return FF_OK;
    if (code != SQLITE_ROW) return failed(f, e);
  }
}

enum ff_rc search_put(struct search_file *f, const struct search_doc *d, struct ff_error *e) {
  uint8_t id[ID_BYTES];
  int64_t place;
  uint64_t version;
  TRY(find_doc(f, d->id, &place, &version, e));
  if (place) TRY(remove_place(f, place, e));
  else TRY(free_place(f, d, &place, e));
  id_bytes(d->id, d->partition, id);
  sqlite3_stmt *s = f->statements[ADD_DOC];
  sqlite3_bind_int64(s, 1, place);
  bind_bytes(s, 2, id, sizeof id);
  sqlite3_bind_int64(s, 3, (int64_t)d->version);
  sqlite3_bind_int64(s, 4, d->purge_at);
  TRY(step(f, ADD_DOC, e));
  s = f->statements[ADD_WORDS];
  sqlite3_bind_int64(s, 1, place);
  sqlite3_bind_text(s, 2, d->text.ptr, (int)d->text.len, SQLITE_STATIC);
  enum ff_rc rc = step(f, ADD_WORDS, e);
  sqlite3_bind_null(s, 2);
  return rc;
}

enum ff_rc search_keep(struct search_file *f, struct uuid id, int64_t purge_at,
                       struct ff_error *e) {
  int64_t place;
  uint64_t version;
  TRY(find_doc(f, id, &place, &version, e));
  sqlite3_bind_int64(f->statements[KEEP], 1, place);
  sqlite3_bind_int64(f->statements[KEEP], 2, purge_at);
  return step(f, KEEP, e);
}

/* ---- positions ---- */

enum ff_rc search_position(struct search_file *f, struct arena *arena, struct ff_bytes *out,
                           struct ff_error *e) {
  sqlite3_stmt *s = f->statements[GET_POSITION];
  int code = sqlite3_step(s);
  *out = (struct ff_bytes){0};
  if (code == SQLITE_ROW) {
    size_t len = (size_t)sqlite3_column_bytes(s, 0);
    char *copy = arena_alloc(arena, len + 1);
    memcpy(copy, sqlite3_column_blob(s, 0), len);
    *out = (struct ff_bytes){copy, len};
  }
  enum ff_rc rc = code == SQLITE_ROW || code == SQLITE_DONE ? FF_OK : failed(f, e);
  sqlite3_reset(s);
  return rc;
}

enum ff_rc search_set_position(struct search_file *f, struct ff_bytes position,
                               struct ff_error *e) {
  bind_bytes(f->statements[SET_POSITION], 1, position.ptr, position.len);
  return step(f, SET_POSITION, e);
}

/* ---- finding ---- */

static enum ff_rc take_hits(struct search_file *f, sqlite3_stmt *s, struct search_hit *hits,
                            uint32_t *count, struct ff_error *e) {
  int code;
  *count = 0;
  while ((code = sqlite3_step(s)) == SQLITE_ROW) {
    const uint8_t *id = sqlite3_column_blob(s, 1);
    struct search_hit *h = &hits[(*count)++];
    h->place = sqlite3_column_int64(s, 0);
    if (sqlite3_column_bytes(s, 1) != ID_BYTES) continue;
    memcpy(h->id.b, id, 16);
    h->partition = (uint16_t)(id[16] << 8 | id[17]);
  }
  enum ff_rc rc = code == SQLITE_DONE ? FF_OK : failed(f, e);
  sqlite3_reset(s);
  return rc;
}

/* Quotes each word, so that FTS5 doesn't parse it as syntax. */
static void write_match(struct ff_str words, struct buffer *out) {
  for (size_t at = 0; at < words.len;) {
    const char *blank = memchr(words.ptr + at, ' ', words.len - at);
    size_t len = blank ? (size_t)(blank - words.ptr) - at : words.len - at;
    if (len) {
      buffer_append_c(out, out->len ? " AND \"" : "\"");
      bool is_prefix = words.ptr[at + len - 1] == '*'; /* never part of a user's word */
      buffer_append(out, words.ptr + at, len - is_prefix);
      buffer_append_c(out, is_prefix ? "\"*" : "\"");
    }
    at += len + 1;
  }
}

int64_t search_time_of(int64_t place) { return place >> ID_BITS; }

int64_t search_place_of(int64_t created_at) {
  if (created_at >= search_time_of(INT64_MAX)) return INT64_MAX;
  return created_at < 0 ? 0 : created_at << ID_BITS;
}

enum ff_rc search_find(struct search_file *f, const struct search_query *q, int64_t from,
                       uint32_t limit, struct search_hit *hits, uint32_t *count,
                       struct ff_error *e) {
  sqlite3_stmt *s = f->statements[(q->id_prefix.len ? FIND_ID : FIND_WORDS) + q->oldest_first];
  struct buffer match;
  buffer_init(&match);
  write_match(q->words, &match);
  if (q->id_prefix.len) bind_prefix(s, q->id_prefix.ptr, q->id_prefix.len);
  else sqlite3_bind_text(s, 1, match.ptr, (int)match.len, SQLITE_STATIC);
  sqlite3_bind_int64(s, 3, from);
  sqlite3_bind_int64(s, 4, limit);
  enum ff_rc rc = take_hits(f, s, hits, count, e);
  sqlite3_bind_null(s, 1);
  buffer_fini(&match);
  return rc;
}

enum ff_rc search_find_old(struct search_file *f, int64_t now, uint32_t limit,
                           struct search_hit *hits, uint32_t *count, struct ff_error *e) {
  sqlite3_stmt *s = f->statements[FIND_OLD];
  sqlite3_bind_int64(s, 1, now);
  sqlite3_bind_int64(s, 2, limit);
  return take_hits(f, s, hits, count, e);
}

enum ff_rc search_list(struct search_file *f, int64_t after, uint32_t limit,
                       struct search_hit *hits, uint32_t *count, struct ff_error *e) {
  sqlite3_stmt *s = f->statements[LIST];
  sqlite3_bind_int64(s, 1, after);
  sqlite3_bind_int64(s, 2, limit);
  return take_hits(f, s, hits, count, e);
}
