/*
 * An index of words in a SQLite file of its own: which executions have them, the newest first. It is no part of a
 * store: whoever deletes it loses nothing, it is filled again from what the store holds (engine/search/search.c).
 *
 * One thread at a time. Texts come folded (engine/search/search.h): words of ASCII letters, digits and octets above 127
 * with blanks between them, so that nothing that users write is ever read as syntax.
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
  int64_t purge_at;  /* when it may be gone; 0: not soon */
  struct ff_str text;
};

#define SEARCH_PATH_MAX 4200
/* Where the index of an open store is kept: beside a SQLite file, "" for others. */
void search_file_place(struct ff_str url, char out[SEARCH_PATH_MAX]);
/* path "" = one that is gone when it is closed, as when another process uses that file, or it is no index. One that
 * cannot be used, or was made for another `content`, is made anew: *fresh. Errors: transport. */
enum ff_rc search_file_open(const char *path, uint32_t content, struct search_file **, bool *fresh,
                            struct ff_error *) MUST_USE;
bool search_file_exists(const char *path);
void search_file_close(struct search_file *); /* NULL is fine */

/* What is written takes effect together, at `end`. */
enum ff_rc search_begin(struct search_file *, struct ff_error *) MUST_USE;
enum ff_rc search_end(struct search_file *, struct ff_error *) MUST_USE;
/* The version that is there, 0 = it is not. */
enum ff_rc search_version(struct search_file *, struct uuid id, uint64_t *version,
                          struct ff_error *) MUST_USE;
/* Takes the place of what was there of that execution. */
enum ff_rc search_put(struct search_file *, const struct search_doc *, struct ff_error *) MUST_USE;
enum ff_rc search_remove(struct search_file *, struct uuid id, struct ff_error *) MUST_USE;
/* Rewrites the file without any bytes of removed documents. Outside a transaction. */
enum ff_rc search_scrub(struct search_file *, struct ff_error *) MUST_USE;
/* Asks again for it later. */
enum ff_rc search_keep(struct search_file *, struct uuid id, int64_t purge_at, struct ff_error *)
    MUST_USE;
/* Where whoever fills it goes on; absent when nobody has said. */
enum ff_rc search_position(struct search_file *, struct arena *, struct ff_bytes *,
                           struct ff_error *) MUST_USE;
enum ff_rc search_set_position(struct search_file *, struct ff_bytes, struct ff_error *) MUST_USE;

struct search_hit {
  int64_t place; /* larger ones are newer */
  struct uuid id;
  uint16_t partition;
};
/* Up to `limit` before a place. words: folded, one at least; all of them must be there. */
enum ff_rc search_find(struct search_file *, struct ff_str words, int64_t before, uint32_t limit,
                       struct search_hit *, uint32_t *count, struct ff_error *) MUST_USE;
/* Up to `limit` whose id begins so, the largest first: they are the newest where ids begin with a time. */
enum ff_rc search_find_id(struct search_file *, const uint8_t *octets, size_t len, uint32_t limit,
                          struct search_hit *, uint32_t *count, struct ff_error *) MUST_USE;
/* The next documents after a place, oldest first. */
enum ff_rc search_list(struct search_file *, int64_t after, uint32_t limit, struct search_hit *,
                       uint32_t *count, struct ff_error *) MUST_USE;
/* Those that may have been purged by now. */
enum ff_rc search_find_old(struct search_file *, int64_t now, uint32_t limit, struct search_hit *,
                           uint32_t *count, struct ff_error *) MUST_USE;

#endif
