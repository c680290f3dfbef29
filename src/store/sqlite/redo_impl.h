/*
 * What the two halves of the redo log share: redo.c writes entries, redo_replay.c finds them again.
 *
 * An entry begins on a page of its own and fills its last one with zeros, so that writing it touches
 * no page that holds an older one and needs none read. Entries of a file follow each other from its
 * beginning; behind the last one lies whatever earlier rounds have left.
 */
#ifndef STORE_SQLITE_REDO_IMPL_H
#define STORE_SQLITE_REDO_IMPL_H

#include "base/hash/crc.h"
#include "store/sqlite/redo.h"
#include "store/sqlite/connection.h"

#include <pthread.h>

#define REDO_PAGE 4096
#define REDO_PIECE ((size_t)31 * REDO_PAGE) /* the system VFS writes less than 128 KiB at a time */
#define REDO_HEAD_BYTES 56
#define REDO_MAGIC 0x31306f6465526646u /* "FfRedo01" */

/* What stands before the bytes of an entry; on the medium seven little-endian words: the magic, these,
 * and the sum of them all and the place. */
struct redo_head {
  uint64_t salt; /* of this log: nobody who only sends payloads can know it, so none passes for an entry */
  uint64_t sequence, length;
  uint64_t secured; /* 1: everything before it was on the medium when it was written */
  uint64_t sum;     /* of the bytes */
};

struct redo_file {
  sqlite3_file *file;
  const char *name;
  uint64_t size; /* zeros or old entries up to here: writing moves no metadata */
  uint64_t end;  /* of the newest entry */
  uint64_t last; /* its sequence */
};

struct redo {
  sqlite3_filename names;
  bool sync;
  int failed; /* SQLite's code of the write or sync that went wrong */
  struct redo_file files[2];
  unsigned current; /* where the next entry goes */
  uint64_t salt;
  uint64_t next; /* sequence; 0 before the replay */
  uint8_t *piece; /* REDO_PIECE bytes */
  pthread_mutex_t lock;
  /* Under the lock. totals: bytes of all entries up to and with one, by its sequence modulo the capacity. */
  uint64_t released, total, released_total;
  uint64_t *totals;
  uint64_t capacity; /* a power of two */
};

enum ff_rc redo_error(const struct redo_file *, int code, const char *doing, struct ff_error *);
/* writes false: nothing is created or changed. */
enum ff_rc redo_open_files(const char *vfs, const char *database, bool writes, struct redo **out,
                           struct ff_error *e) MUST_USE;
/* Bytes an entry of that length occupies. */
uint64_t redo_span(uint64_t length);
uint64_t redo_head_sum(const struct redo *, const struct redo_file *, uint64_t at,
                       const uint64_t words[6]);
/* The entry's bytes, and nothing else, go to `at`. */
int redo_write(struct redo *, struct redo_file *, uint64_t at, const struct redo_head *,
               const uint8_t *bytes);
int redo_sync(struct redo_file *);
/* Counts an entry that is not released. */
void redo_count(struct redo *, uint64_t sequence, uint64_t length);

#endif
