/*
 * The rows a SQLite store holds in memory: all that the tables do not have yet, and copies of what was
 * read or written lately.
 *
 * Where a key has a row here, the row is right and the tables may be behind; a row may be absent, which
 * says that there is no such record. Only the writer session changes anything, without a lock while it
 * looks; readers look under both locks.
 */
#ifndef STORE_SQLITE_RECENT_H
#define STORE_SQLITE_RECENT_H

#include "store/sqlite/cover.h"
#include "store/sqlite/newest_finished.h"

struct sqlite_recent {
  struct memory_data *rows; /* its lock is exclusive while rows change */
  pthread_rwlock_t stay;    /* shared: nothing leaves meanwhile, so the tables may be read beside it */
  _Atomic uint64_t flushed, flushed_event; /* redo log entry and event up to which the tables are right */
  uint32_t *queue; /* rows by number, a ring: who is first and has not been used since may leave */
  uint32_t head, count, capacity;
  uint32_t added;    /* rows that eviction has not made up for yet */
  size_t keep_bytes; /* of records that could leave */
  atomic_bool doubted; /* somebody else has written to the tables */
  uint64_t entered;    /* the last entry that is here */
  uint64_t lost[RECORD_KIND_COUNT]; /* the latest entry of which a row of the kind has left */
  struct sqlite_covers covers;
  struct newest_finished newest_finished;
};

/* The event log goes on behind `end`. */
struct sqlite_recent *sqlite_recent_new(uint64_t end);
void sqlite_recent_free(struct sqlite_recent *r); /* NULL is fine */

/* ---- the writer session only ---- */
/* The row of that key, NULL when nothing is known of it. */
struct memory_row *sqlite_recent_find(struct sqlite_recent *r, enum record_kind kind,
                                      const void *key);
/* What the tables say of a key that has no row yet; record NULL: it is absent. */
struct memory_row *sqlite_recent_learn(struct sqlite_recent *r, enum record_kind kind,
                                       const void *key, const void *record);
/* Evicts down to keep_bytes. Checks `work` rows, or more if reads have added many. */
void sqlite_recent_evict(struct sqlite_recent *r, size_t keep_bytes, uint32_t work);
/* Forgets what the tables have too, when they have changed behind our back. */
void sqlite_recent_believe(struct sqlite_recent *r);
/* The tables have all events, and the next one comes behind `end`. */
void sqlite_recent_restart_log(struct sqlite_recent *r, uint64_t end);
/* Forgets all of it and gives the memory back. The tables must hold everything. */
void sqlite_recent_clear(struct sqlite_recent *r, uint64_t log_end);

/* Whether all records of the range are here, because their owner was born here or their index was empty, and
 * none has left since. */
bool sqlite_recent_has_all(const struct sqlite_recent *r, enum index_id index,
                           const struct memory_key *prefix);

#endif
