/*
 * An index from words to executions, newest first, in a separate SQLite file. It is not part of the store. If it is
 * deleted, it is rebuilt from the store (engine/search/search.c).
 *
 * Only one thread may use it at a time. Text must be normalized by words_fold (engine/search/search.h) to words of
 * ASCII letters, digits and bytes above 127, separated by spaces. User input is therefore never parsed as syntax.
 */
#ifndef STORE_SEARCH_FILE_H
#define STORE_SEARCH_FILE_H

#include "base/base.h"
#include "base/error.h"

struct search_file;

struct search_doc {
  struct uuid id;
  uint16_t partition;
  int64_t created_at;
  uint64_t version;  /* of the execution when it was read */
  int64_t purge_at;  /* when it may be purged; 0 if no purge is scheduled */
  struct ff_str text;
};

#define SEARCH_PATH_MAX 4200
/* The path of an open store's index: next to a SQLite file, or "" for other stores. */
void search_file_place(struct ff_str url, char out[SEARCH_PATH_MAX]);
/* Opens a temporary index if `path` is "", is in use by another process, or is not an index. An index that is unusable
 * or was built for another `content` is recreated, which sets *fresh. Fails with `transport`. */
enum ff_rc search_file_open(const char *path, uint32_t content, struct search_file **, bool *fresh,
                            struct ff_error *) MUST_USE;
bool search_file_exists(const char *path);
void search_file_close(struct search_file *); /* NULL is fine */

/* The writes between these two calls are one transaction. */
enum ff_rc search_begin(struct search_file *, struct ff_error *) MUST_USE;
enum ff_rc search_end(struct search_file *, struct ff_error *) MUST_USE;
/* The indexed version of an execution, or 0 if it is not indexed. */
enum ff_rc search_version(struct search_file *, struct uuid id, uint64_t *version,
                          struct ff_error *) MUST_USE;
/* Inserts or replaces the execution's document. */
enum ff_rc search_put(struct search_file *, const struct search_doc *, struct ff_error *) MUST_USE;
enum ff_rc search_remove(struct search_file *, struct uuid id, struct ff_error *) MUST_USE;
/* Rewrites the file without any bytes of removed documents. Outside a transaction. */
enum ff_rc search_scrub(struct search_file *, struct ff_error *) MUST_USE;
/* Postpones the next check of whether the execution was purged. */
enum ff_rc search_keep(struct search_file *, struct uuid id, int64_t purge_at, struct ff_error *)
    MUST_USE;
/* The position from which indexing resumes. Absent if none was saved. */
enum ff_rc search_position(struct search_file *, struct arena *, struct ff_bytes *,
                           struct ff_error *) MUST_USE;
enum ff_rc search_set_position(struct search_file *, struct ff_bytes, struct ff_error *) MUST_USE;

struct search_hit {
  int64_t place; /* larger ones are newer */
  struct uuid id;
  uint16_t partition;
};
/* The creation time of a document at this place, and the first place of a millisecond. */
int64_t search_time_of(int64_t place);
int64_t search_place_of(int64_t created_at);

struct search_query {
  struct ff_str words;       /* normalized; a document must have all of them */
  struct ff_bytes id_prefix; /* instead of the words, unless it is empty */
  bool oldest_first;
};
/* Finds up to `limit` documents that follow the place `from` in the query's order. */
enum ff_rc search_find(struct search_file *, const struct search_query *, int64_t from,
                       uint32_t limit, struct search_hit *, uint32_t *count, struct ff_error *)
    MUST_USE;
/* The next documents after a place, oldest first. */
enum ff_rc search_list(struct search_file *, int64_t after, uint32_t limit, struct search_hit *,
                       uint32_t *count, struct ff_error *) MUST_USE;
/* Finds the documents whose executions may have been purged by now. */
enum ff_rc search_find_old(struct search_file *, int64_t now, uint32_t limit, struct search_hit *,
                           uint32_t *count, struct ff_error *) MUST_USE;

#endif
