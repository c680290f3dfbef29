/*
 * Knows a creation time after which no run has finished, for each part of execution_created.
 *
 * A list of finished runs starts there, so it doesn't read a backlog of newer runs. Only the owner of a file can know
 * this, because it sees every write. Any thread may call these functions.
 */
#ifndef STORE_SQLITE_NEWEST_FINISHED_H
#define STORE_SQLITE_NEWEST_FINISHED_H

#include "base/error.h"
#include "record/access.h"

#include <stdatomic.h>

/* Zero-initialize it. */
struct newest_finished {
  struct newest_in_part {
    _Atomic int64_t written;      /* the latest creation time of the finished runs that this process has written */
    _Atomic int64_t stored_until; /* the others were created before this time; 0 if that is unknown */
    _Atomic bool is_tight;        /* searching further would not lower that time */
  } parts[UINT8_MAX + 1];
};

/* Only the writer calls it, before readers can see the run. */
static inline void newest_finished_note(struct newest_finished *all, const struct execution *run) {
  _Atomic int64_t *written = &all->parts[run->kind_part].written;
  if (!run->terminal_outcome) return;
  if (run->created_at > atomic_load_explicit(written, memory_order_relaxed))
    atomic_store_explicit(written, run->created_at, memory_order_release);
}

/* Call it after something else has changed the tables. */
static inline void newest_finished_forget(struct newest_finished *all) {
  for (size_t i = 0; i < ARRAY_LEN(all->parts); i++) {
    all->parts[i].stored_until = 0;
    all->parts[i].is_tight = false;
  }
}

struct sqlite_session;
/* Moves the start of a backward scan that may skip unfinished runs. */
enum ff_rc newest_finished_skip(struct sqlite_session *, struct record_scan *, struct arena *,
                                struct ff_error *) MUST_USE;

#endif
