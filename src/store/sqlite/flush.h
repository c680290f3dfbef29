/*
 * Flushes the redo log to the tables. A background thread writes many acknowledged commits in one transaction.
 *
 * Lock order: `tables`, held to write the tables or to wait until they are current, and then `lock`, for the queue. See
 * doc/internals/redo-log.md.
 */
#ifndef STORE_SQLITE_FLUSH_H
#define STORE_SQLITE_FLUSH_H

#include "store/sqlite/entry.h"
#include "store/sqlite/transaction.h"

struct redo;
struct sqlite_pace;
struct sqlite_flusher {
  struct redo *redo; /* NULL: a database in memory */
  pthread_mutex_t tables;
  struct sqlite_session *session; /* on the connection that writes */
  struct sqlite_pace *paces[2];   /* of its files */
  uint64_t written; /* the last entry that is in the tables */
  bool unsynced;    /* the tables may not be synced to disk yet */
  bool shrinking;   /* the file is larger than it need be */
  int64_t shrink_us; /* the earliest time for the next shrink step */
  int64_t bout_us;  /* when the thread last resumed writing; 0 if the writer must not pause */
  int64_t progress_us; /* when the current flush began or last reported progress */
  pthread_t thread;
  bool started;
  atomic_bool is_scrubbing; /* an erasure holds `tables` while it reads the whole file */

  pthread_mutex_t lock;
  pthread_cond_t wake, done;
  struct sqlite_entry *first, *last;
  size_t bytes;      /* of entries that are not in the tables */
  int64_t since_us;  /* when the first of them arrived */
  uint64_t sequence; /* of a store without a log */
  uint32_t hurried;  /* how many wait for `tables` */
  bool stopping, stuck;
  bool moved;              /* stuck because the file was moved; changing it also needs `tables` */
  struct ff_error problem; /* of the last attempt, while stuck */
};

/* ---- queue.c: unflushed entries ---- */
/* Called between statements or writes to the tables. The flush thread pauses, so that callers go first. */
void sqlite_rest(struct sqlite_store *s);
/* For apply: blocks while the backlog is too large. */
enum ff_rc sqlite_flush_room(struct sqlite_store *s, struct ff_error *e) MUST_USE;
/* The lock must be held, unless no other thread exists yet. */
void sqlite_queue_push(struct sqlite_flusher *f, struct sqlite_entry *entry);
/* Queues an entry that was applied in memory. Wakes the thread for the first entry, and when the backlog gets large. */
void sqlite_flush_later(struct sqlite_store *s, struct sqlite_entry *entry);
/* For the flush thread, with the lock held. Waits until the backlog is large or old enough. Returns
 * false if the store is closing. */
bool sqlite_queue_await(struct sqlite_store *s, bool rested);

/* ---- pace.c ---- */
/* Of a connection's database file or its log (SQLITE_FCNTL_FILE_POINTER, …JOURNAL_POINTER). */
struct sqlite_pace *sqlite_pace_start(struct sqlite_store *, int which);
void sqlite_pace_stop(struct sqlite_pace *); /* before the connection is closed; NULL is fine */

/* ---- write.c ---- */
/* Writes in the open transaction, which must be rolled back unless *as_expected is set. With `clear`, existing rows
 * with the group's keys are deleted first. */
enum ff_rc sqlite_write_group(struct sqlite_session *c, const struct store_group *g, bool clear,
                              bool *as_expected, struct ff_error *e) MUST_USE;

/* ---- flush.c ---- */
/* Recovers the redo log of a dead owner, and starts the thread. The schema must exist. */
enum ff_rc sqlite_flush_start(struct sqlite_store *s, struct ff_error *e) MUST_USE;
/* Flushes the remaining entries and stops the thread. */
void sqlite_flush_stop(struct sqlite_store *s);
/* Everything that was applied before the call is in the tables when it returns FF_OK. */
enum ff_rc sqlite_flush(struct sqlite_store *s, struct ff_error *e);
/* The same, and the caller has exclusive use of the tables until sqlite_tables_give. */
enum ff_rc sqlite_tables_take(struct sqlite_store *s, struct sqlite_session **out,
                              struct ff_error *e) MUST_USE;
void sqlite_tables_give(struct sqlite_store *s);
/* Syncs the tables and overwrites the redo log. The writer session keeps new entries out meanwhile. */
enum ff_rc sqlite_wipe_redo(struct store_session *writer, struct ff_error *e) MUST_USE;
/* For apply: writes an entry to disk before it is applied in memory. After a failure, *certain
 * means that nothing was written. */
enum ff_rc sqlite_flush_log(struct sqlite_store *s, struct sqlite_entry *entry, bool *certain,
                            struct ff_error *e) MUST_USE;

#endif
