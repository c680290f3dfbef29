/*
 * search: executions by the words that stand in them. An index in a file of its own (store/search_file.h) follows what
 * the store holds; every hit is looked up there before it is told, so that nothing old is ever shown.
 *
 *   search.c         the operation, the thread that answers it and goes on following
 *   search_follow.c  from the store into the index
 *   search_words.c   texts as words
 */
#ifndef ENGINE_SEARCH_SEARCH_H
#define ENGINE_SEARCH_SEARCH_H

#include "engine/impl.h"
#include "store/search_file.h"

/* ---- search.c ---- */

/* Removes deleted runs from the index file beside a SQLite store, so that the file no longer holds their words.
 * Temporary indexes learn of an erasure from the event log. */
enum ff_rc search_erase(struct engine *, struct ff_error *) MUST_USE;

/* ---- search_words.c ---- */

/* Appends the words of a text with blanks between them: letters small, what is neither letter nor digit left out, each
 * Chinese or Japanese character by itself. A text that is no UTF-8 has none. */
void words_fold(struct ff_str text, struct buffer *out);
/* One word that no text of users can have: this one is of that lane, kind or end, or its id ends so. */
enum words_facet { WORDS_LANE = 'l', WORDS_KIND = 'k', WORDS_END = 'e', WORDS_ID_TAIL = 'i' };
enum { ID_TAIL_BYTES = 8 }; /* what the lists of the console show of an id */
void words_mark(enum words_facet, struct ff_str value, struct buffer *out);

/* ---- search_follow.c ---- */

struct search_follower {
  struct engine *engine;
  struct search_file *file;
  bool payloads;       /* the words of inputs and results, too */
  int64_t behind_ms;   /* how old the oldest is that it has not looked at; 0: there is none */
  int64_t purged_at;   /* when it last looked for what was purged */
  bool follows;        /* the event log can be read: not of a replica */
  struct buffer log;   /* cursor behind the last event */
  /* In each part of the index of creation: behind the last execution. */
  struct created_position {
    int64_t created_at;
    struct uuid id;
    uint16_t partition;
  } created[KIND_PARTS];
};
/* path: of the index, "" = one for as long as it is open. */
enum ff_rc follower_open(struct search_follower *, struct engine *, const char *path,
                         bool payloads, struct ff_error *) MUST_USE;
void follower_close(struct search_follower *);
/* Checks every run of the index against the store, because retention reports no deletions. */
enum ff_rc follower_remove_deleted(struct search_follower *, struct ff_error *) MUST_USE;
/* One page more of each; *more: there is another. */
enum ff_rc follower_step(struct search_follower *, bool *more, struct ff_error *) MUST_USE;

#endif
