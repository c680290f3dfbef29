/*
 * The reading half of the redo log: which entries are whole, which of them count, and whether what
 * is missing can be the work of a crash.
 *
 * An entry is written when all before it are on the medium. So a crash spoils the newest one alone:
 * an entry that is missing below a whole one was acknowledged, and is reported, never skipped. A
 * spoilt newest one cannot be told from one that was never finished.
 */
#include "store/sqlite/redo_impl.h"

#include <endian.h>
#include <stdlib.h>

struct found {
  struct redo_head head;
  uint64_t at;
  struct redo_file *file;
};

struct search {
  struct redo *log;
  uint64_t released;
  struct found *found;
  size_t count, capacity;
  uint8_t *bytes; /* of the entry read last */
  uint64_t room;
};

static int read_at(struct redo_file *f, uint64_t at, void *out, uint64_t len) {
  uint8_t *to = out;
  for (uint64_t n; len; at += n, to += n, len -= n) {
    n = len < REDO_PIECE ? len : REDO_PIECE;
    int code = f->file->pMethods->xRead(f->file, to, (int)n, (sqlite3_int64)at);
    if (code) return code;
  }
  return SQLITE_OK;
}

/* sequence 0: none there. */
static int read_head(const struct redo *r, struct redo_file *f, uint64_t at,
                     struct redo_head *out) {
  uint64_t words[7];
  *out = (struct redo_head){0};
  if (f->size < REDO_PAGE || at > f->size - REDO_PAGE) return SQLITE_OK;
  int code = read_at(f, at, words, sizeof words);
  if (code) return code;
  if (le64toh(words[0]) != REDO_MAGIC) return SQLITE_OK;
  if (le64toh(words[6]) != redo_head_sum(r, f, at, words)) return SQLITE_OK;
  struct redo_head head = {le64toh(words[1]), le64toh(words[2]), le64toh(words[3]),
                           le64toh(words[4]), le64toh(words[5])};
  if (head.length > f->size - at - sizeof words) return SQLITE_OK;
  if (!r->salt || head.salt == r->salt) *out = head;
  return SQLITE_OK;
}

/* The bytes go to s->bytes. */
static int read_entry(struct search *s, const struct found *found, bool *whole) {
  const struct redo_head *head = &found->head;
  if (head->length > s->room) {
    s->room = head->length;
    s->bytes = heap_realloc(s->bytes, s->room);
  }
  int code = read_at(found->file, found->at + REDO_HEAD_BYTES, s->bytes, head->length);
  *whole = !code && block_sum(head->sequence, s->bytes, head->length) == head->sum;
  return code;
}

/* Every page may begin an entry that is not inside another whole one. */
static int search_file(struct search *s, struct redo_file *f) {
  for (uint64_t at = 0; at < f->size;) {
    struct found found = {.at = at, .file = f};
    bool whole = false;
    int code = read_head(s->log, f, at, &found.head);
    if (!code && found.head.sequence) code = read_entry(s, &found, &whole);
    if (code) return code;
    at += whole ? redo_span(found.head.length) : REDO_PAGE;
    if (!whole || found.head.sequence <= s->released) continue;
    if (s->count == s->capacity) {
      s->capacity = s->capacity ? 2 * s->capacity : 64;
      s->found = heap_realloc(s->found, s->capacity * sizeof *s->found);
    }
    s->found[s->count++] = found;
  }
  return SQLITE_OK;
}

static int by_sequence(const void *a, const void *b) {
  const struct found *x = a, *y = b;
  return x->head.sequence < y->head.sequence ? -1 : x->head.sequence > y->head.sequence;
}

/* The log's salt is that of the newest first entry; the next one goes to the other file, which keeps
 * it. */
static int find_salt(struct redo *r) {
  struct redo_head heads[2];
  for (unsigned i = 0; i < 2; i++) {
    int code = read_head(r, &r->files[i], 0, &heads[i]);
    if (code) return code;
  }
  r->current = heads[0].sequence > heads[1].sequence;
  r->salt = heads[!r->current].salt;
  return SQLITE_OK;
}

/* How many of what was found follow on `released` without a gap. */
static enum ff_rc count_following(const struct search *s, size_t *count, struct ff_error *e) {
  size_t n = 0;
  while (n < s->count && s->found[n].head.sequence == s->released + 1 + n) n++;
  *count = n;
  bool secured = false;
  for (size_t i = n; i < s->count; i++) secured |= s->found[i].head.secured;
  if (!secured) return FF_OK;
  return error_set(e, FF_CODE_corruption,
                   "%s: the redo log lacks entry %llu but has entry %llu; if you restored an older "
                   "database, delete its -redo0 and -redo1 files; otherwise the log is corrupt",
                   s->found[n].file->name, (unsigned long long)(s->released + 1 + n),
                   (unsigned long long)s->found[n].head.sequence);
}

/* Without syncs a power cut may leave entries behind a gap; they must not follow what is written into
 * it now. */
static int forget(struct search *s, size_t from) {
  struct redo *r = s->log;
  memset(r->piece, 0, REDO_PAGE);
  for (size_t i = from; i < s->count; i++) {
    sqlite3_file *f = s->found[i].file->file;
    int code = f->pMethods->xWrite(f, r->piece, REDO_PAGE, (sqlite3_int64)s->found[i].at);
    if (code) return code;
  }
  return SQLITE_OK;
}

/* After a failed sync the kernel may take for written what is not: the newest entry is written again
 * before anything rests on it. */
static int secure(struct search *s, size_t count) {
  struct redo *r = s->log;
  bool sync = r->sync || count < s->count;
  int code = forget(s, count);
  if (!code && count) {
    const struct found *last = &s->found[count - 1];
    code = redo_write(r, last->file, last->at, &last->head, s->bytes);
  }
  for (unsigned i = 0; i < 2 && !code && s->count && sync; i++) code = redo_sync(&r->files[i]);
  return code;
}

static enum ff_rc give(struct search *s, size_t count, const struct redo_reader *reader,
                       struct ff_error *e) {
  struct redo *r = s->log;
  for (size_t i = 0; i < count; i++) {
    const struct found *found = &s->found[i];
    const struct redo_head *head = &found->head;
    bool whole;
    int code = read_entry(s, found, &whole);
    if (!code && !whole) code = SQLITE_IOERR_READ;
    if (code) return redo_error(found->file, code, "read the redo log", e);
    TRY(reader->entry(reader->user, head->sequence, (struct ff_bytes){s->bytes, head->length}, e));
    redo_count(r, head->sequence, head->length);
    uint64_t end = found->at + redo_span(head->length);
    if (end > found->file->end) found->file->end = end;
    found->file->last = head->sequence;
    r->current = found->file == &r->files[1];
  }
  return FF_OK;
}

static enum ff_rc replay(struct search *s, const struct redo_reader *reader, struct ff_error *e) {
  struct redo *r = s->log;
  int code = find_salt(r);
  for (unsigned i = 0; i < 2 && !code; i++) code = search_file(s, &r->files[i]);
  if (code) return redo_error(&r->files[0], code, "read the redo log", e);
  if (s->count) qsort(s->found, s->count, sizeof *s->found, by_sequence);
  size_t count;
  TRY(count_following(s, &count, e));
  TRY(give(s, count, reader, e));
  code = secure(s, count);
  if (code) return redo_error(&r->files[r->current], code, "sync the redo log", e);
  while (!r->salt) r->salt = random_u64();
  r->next = s->released + count + 1;
  return FF_OK;
}

enum ff_rc redo_replay(struct redo *r, uint64_t released, const struct redo_reader *reader,
                       struct ff_error *e) {
  INVARIANT(!r->next);
  r->released = released;
  struct search s = {.log = r, .released = released};
  enum ff_rc rc = replay(&s, reader, e);
  free(s.found);
  free(s.bytes);
  return rc;
}

/* From entry to entry; where the newest one ends, older rounds begin. */
static int newest_of_file(const struct redo *r, struct redo_file *f, uint64_t *sequence) {
  struct redo_head head;
  for (uint64_t at = 0, last = 0;; at += redo_span(head.length), last = head.sequence) {
    int code = read_head(r, f, at, &head);
    if (code || head.sequence <= last) return code;
    if (head.sequence > *sequence) *sequence = head.sequence;
  }
}

enum ff_rc redo_newest(const char *vfs, const char *database, uint64_t *sequence,
                       struct ff_error *e) {
  struct redo *r;
  TRY(redo_open_files(vfs, database, false, &r, e));
  *sequence = 0;
  int code = find_salt(r);
  for (unsigned i = 0; i < 2 && !code; i++) code = newest_of_file(r, &r->files[i], sequence);
  enum ff_rc rc = code ? redo_error(&r->files[0], code, "read the redo log", e) : FF_OK;
  redo_close(r);
  return rc;
}
