/*
 * Lets a call of read_reply or read_run_stream return what this engine has just committed, without another read.
 *
 * The call remembers the rows of its last read, and a commit gives it copies of the rows that it waits for. The
 * operation then runs on both. That result is used only if it ends the wait, so a missed commit delays nothing.
 *
 * A call of worker_events uses only the rows of one commit (run_watch.h).
 */
#ifndef ENGINE_EXECUTOR_WATCH_CACHE_H
#define ENGINE_EXECUTOR_WATCH_CACHE_H

#include "engine/executor/read_batch.h"

/* Records with an arena of their own. NULL is an empty list. */
struct copied_rows;

struct watch_cache {
  struct copied_rows *committed; /* engine.lock */
  struct copied_rows *given;     /* `committed`, as it was when the current read began */
  struct copied_rows *loaded;    /* by the last read of the store */
};

/* These three need engine.lock. */
void watch_cache_add_write(struct watch_cache *, const struct record_write *);
/* Copies the writes that `is_wanted` selects. If another commit follows before the next read, neither is used. */
void watch_cache_add_commit(struct watch_cache *, const struct record_changes *,
                            bool (*is_wanted)(const void *user, const struct record_write *),
                            const void *user);
void watch_cache_begin_look(struct watch_cache *);

/* The thread that reads for the call uses the others. */
void watch_cache_clear_loads(struct watch_cache *);
void watch_cache_add_loads(struct watch_cache *, const struct read_loads *);
/* Applies the given writes to the loaded rows. Returns false if there are none, or if a commit may be missing. */
bool watch_cache_merge(struct watch_cache *, struct read_loads *out, struct arena *);
/* Returns the given writes, or none if some are missing. */
struct record_changes watch_cache_given(const struct watch_cache *);
void watch_cache_fini(struct watch_cache *);

#endif
