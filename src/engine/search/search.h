/*
 * Full-text search over executions. The index is a separate file (store/search_file.h) that follows the store. Every
 * hit is loaded from the store before it is returned, so results never show stale data.
 *
 *   search.c         the operation, and the thread that serves it and updates the index
 *   search_runs.c    query_executions and count_runs with a `search`
 *   search_follow.c  copies changes from the store into the index
 *   search_words.c   splits strings into words
 */
#ifndef ENGINE_SEARCH_SEARCH_H
#define ENGINE_SEARCH_SEARCH_H

#include "engine/executor/call.h"
#include "op/tx/vec.h"
#include "store/search_file.h"

/* ---- search.c ---- */

/* Reads FF_SEARCH. */
enum ff_rc search_configure(struct engine *, struct ff_str url, struct ff_error *) MUST_USE;
/* Starts to update the index, if the configuration asks for that before the first search. */
void search_start(struct engine *);
enum ff_rc search_run(struct engine *, const void *args, void *result, struct ff_error *) MUST_USE;
/* Moves an asynchronous search to the search thread. Returns false if there is no such thread. */
bool search_takes(struct engine *, struct call *);
/* No call may be in progress, and the store must still be open. */
void search_stop(struct engine *);

/* Removes deleted runs from the index file beside a SQLite store, so that the file no longer holds their words.
 * Temporary indexes learn of an erasure from the event log. */
enum ff_rc search_erase(struct engine *, struct ff_error *) MUST_USE;

/* The runs that may contain the words of a filter, in its order. They haven't been loaded. */
struct search_candidates {
  int64_t from_ms; /* in: the creation time at which they start */
  uint32_t wanted; /* in: there are more only to complete a millisecond */
  bool catches_up; /* in: update the index first */
  VEC(struct exec_id) ids;
  bool has_more;
  int64_t next_ms;        /* where the others start */
  struct ff_str searched; /* as in the result of query_executions, like behind_ms */
  uint64_t behind_ms;
};
enum ff_rc search_find_candidates(struct engine *, const struct ff_query_executions_args *,
                                  struct search_candidates *, struct arena *, struct ff_error *)
    MUST_USE;

/* ---- search_runs.c ---- */

/* Whether these arguments of query_executions need the index. */
bool search_is_needed(const void *args);
enum ff_rc search_list_runs(struct engine *, const void *args, void *result, struct ff_error *)
    MUST_USE;
enum ff_rc search_count_runs(struct engine *, const struct ff_count_runs_args *, void *result,
                             struct ff_error *) MUST_USE;

/* ---- search_words.c ---- */

/* Appends the words of a string, in lower case and separated by spaces. Omits everything except letters and digits.
 * Each Chinese or Japanese character is a separate word. Invalid UTF-8 yields no words. */
void words_fold(struct ff_str text, struct buffer *out);
/* A mark is a word that user data can't contain. It encodes a run's lane, kind or outcome, or the end of its ID. */
enum words_facet { WORDS_LANE = 'l', WORDS_KIND = 'k', WORDS_END = 'e', WORDS_ID_TAIL = 'i' };
enum { ID_TAIL_BYTES = 8 }; /* the part of an ID that the console's lists show */
void words_mark(enum words_facet, struct ff_str value, struct buffer *out);

/* ---- search_follow.c ---- */

struct search_follower {
  struct engine *engine;
  struct search_file *file;
  bool payloads;       /* also index inputs and results */
  int64_t behind_ms;   /* the age of the oldest change that is not indexed, or 0 */
  int64_t purged_at;   /* when it last checked for purged runs */
  bool follows;        /* the event log is readable, which it isn't on a replica */
  struct buffer log;   /* the cursor after the last event */
  /* The last indexed execution in each part of the creation index. */
  struct created_position {
    int64_t created_at;
    struct uuid id;
    uint16_t partition;
  } created[KIND_PARTS];
};
/* `path` is the index file, or "" for a temporary index. */
enum ff_rc follower_open(struct search_follower *, struct engine *, const char *path,
                         bool payloads, struct ff_error *) MUST_USE;
void follower_close(struct search_follower *);
/* Checks every run of the index against the store, because retention reports no deletions. */
enum ff_rc follower_remove_deleted(struct search_follower *, struct ff_error *) MUST_USE;
/* Indexes a page of new runs and a page of events. Sets *more if another page follows. */
enum ff_rc follower_step(struct search_follower *, bool *more, struct ff_error *) MUST_USE;

#endif
