/*
 * The parsed URL of a SQLite store.
 */
#ifndef STORE_SQLITE_URL_H
#define STORE_SQLITE_URL_H

#include "store/store.h"

struct sqlite_target {
  char *path; /* heap; the file as given, without `file:`; ":memory:" for memory */
  bool memory, read_only;
  bool rollback_journal; /* a file with wal=0 */
  int synchronous; /* 0 off, 1 normal, 2 full */
  uint32_t pool;
  bool ordinary_rows; /* compact=0 */
};
/* Parses the URL without accessing any file. Settings that can lose acknowledged work need explicit consent. */
enum ff_rc sqlite_target_parse(struct ff_str url, bool dev_mode, struct sqlite_target *out,
                               struct ff_error *e) MUST_USE;
void sqlite_target_fini(struct sqlite_target *t);

#endif
