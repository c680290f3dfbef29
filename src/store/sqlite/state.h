/*
 * A store and its sessions.
 *
 * A commit goes to a redo log and into memory immediately, and into the tables later. One connection, the store's own,
 * writes the tables and checkpoints; every session has its own query-only connection. A store is shared by threads, a
 * session belongs to one thread at a time.
 */
#ifndef STORE_SQLITE_STATE_H
#define STORE_SQLITE_STATE_H

#include "base/base.h"
#include "base/error.h"
#include "store/format.h"
#include "store/sqlite/url.h"

#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>

/* Generation 2 added the redo log. Generation 3 added packed steps, shared policies and short cold keys.
 * Generations 4 and 5 added the features of formats 9 and 10 (record/features.def). */
#define SQLITE_SCHEMA_GENERATION 5
#define SQLITE_OLDEST_READABLE_GENERATION 2 /* without an upgrade, as with a backup */
#define SQLITE_APPLICATION_ID 0x46664462 /* "FfDb" */
/* The meta table's row of the highest event id that trimming removed. */
#define SQLITE_META_EVENT_MARK "event_mark"
/* The row for the last redo log entry that is in the tables. */
#define SQLITE_META_REDO_MARK "redo_mark"
/* The file has this row if every deletion since its creation or last VACUUM used secure_delete. */
#define SQLITE_META_ZEROED "deletions_zeroed"
#define SQLITE_SET_ZEROED "INSERT OR IGNORE INTO meta VALUES('" SQLITE_META_ZEROED "',1)"

/* The tables are flushed this long after a commit, or earlier if the backlog reaches SQLITE_FLUSH_BYTES. Under load the
 * delay is longer, so that a run that is created, claimed and completed meanwhile is written only once. */
#define SQLITE_FLUSH_MS 50
#define SQLITE_FLUSH_BUSY_MS 200
#define SQLITE_BUSY_BYTES ((size_t)256 << 10)
#define SQLITE_FLUSH_BYTES ((size_t)8 << 20)
/* The tables are synced when this much of the redo log is retained only because they are unsynced. */
#define SQLITE_REDO_BYTES (8u << 20)
/* Commits block while the backlog exceeds this. */
#define SQLITE_BEHIND_BYTES ((size_t)32 << 20)

/* Frames (pages) in SQLite's log at which a checkpoint runs: when the store is idle, and regardless of load. A
 * checkpoint syncs the log and the tables, and the redo log's syncs are slower meanwhile. */
#define SQLITE_WAL_IDLE_FRAMES 128
#define SQLITE_WAL_HARD_FRAMES 2000
/* Calls of idle() without an apply in between after which a writer needs no caches. */
#define SQLITE_RELEASE_AFTER_RESTS 100
#define SQLITE_BUSY_TIMEOUT_MS 1000

struct sqlite_listener {
  struct sqlite_listener *next;
  store_hint_fn fn;
  void *user;
};

struct sqlite_session;
struct sqlite_recent;
struct sqlite_flusher;
struct sqlite_entry;
struct sqlite_store {
  struct store base; /* first: the vtable casts back */
  struct sqlite_target target;
  char *name;  /* heap; canonical path, or the memdb name of a memory store */
  int lock_fd, redo_lock_fd; /* -1 when none */
  void (*warn)(void *user, const char *text); /* may be NULL */
  void *warn_user;
  int64_t (*clock_ms)(void *user);
  void *clock_user;
  sqlite3 *db;                       /* the connection that writes; NULL when read-only */
  sqlite3_file *file;                /* its database file */
  _Atomic bool writing;              /* there is a writer session */
  pthread_mutex_t start_lock;        /* guards the creation of the next two */
  struct sqlite_recent *recent;      /* NULL when read-only, and until the schema exists */
  struct sqlite_flusher *flusher;    /* the same; the only user of db from then on */
  uint32_t idle_frames, hard_frames; /* log lengths at which to checkpoint; tests lower them */
  uint32_t flush_ms;                 /* these too */
  size_t flush_bytes, behind_bytes;
  bool immutable;                    /* on a read-only medium without a log, so there can be no writer */
  bool keeps_schema, is_visitor;
  /* Memory databases have no write-ahead log, so this lock keeps readers and the writer of the tables apart. */
  pthread_mutex_t memory_lock;
  atomic_int failed; /* the SQLite code that made the store unusable, or 0 */
  struct sqlite_listener *listeners; /* under the registry lock of hint.c */
  struct sqlite_watch *watch;        /* of a store opened for reading; NULL = none */
  struct sqlite_store *next_open, *next_owner;
};

/* A prepared statement and what its parameters hold: most fields of most records are at their
 * default, and a parameter that holds NULL or 0 already need not be bound again. */
enum sqlite_bound { SQLITE_BOUND_NULL, SQLITE_BOUND_ZERO, SQLITE_BOUND_OTHER };
struct sqlite_prepared {
  sqlite3_stmt *st;
  uint8_t *bound; /* heap; enum sqlite_bound of each parameter, from 1 */
  bool writes_short_rows;
};

/* The numbers of rows in one INSERT. Batching saves work, because each statement opens all indexes. */
#define SQLITE_INSERT_ROWS {1, 4, 16, 64}
#define SQLITE_INSERT_SIZES 4
#define SQLITE_INSERT_ROWS_MAX 64
#define SQLITE_UPDATE_ROWS 32
/* The column lists of INSERT statements, the shortest first. A row uses the first list that has all
 * its fields that are not at their defaults. */
enum sqlite_columns {
  SQLITE_COLUMNS_PLAIN,
  SQLITE_COLUMNS_TAGGED,
  SQLITE_COLUMNS_ALL,
  SQLITE_COLUMNS_COUNT
};
enum sqlite_statement {
  SQLITE_ST_GET,
  SQLITE_ST_INSERT, /* for each column list, one for each of SQLITE_INSERT_ROWS */
  SQLITE_ST_INSERT_LAST = SQLITE_ST_INSERT + SQLITE_COLUMNS_COUNT * SQLITE_INSERT_SIZES - 1,
  SQLITE_ST_UPDATE,
  SQLITE_ST_MOVE, /* updates only the `moving` fields, if the others stay at their defaults */
  SQLITE_ST_UPDATE_RUNS, /* SQLITE_UPDATE_ROWS executions at once */
  SQLITE_ST_DELETE,
  SQLITE_ST_CLEAR, /* deletes a row regardless of its version */
  SQLITE_ST_COUNT
};
enum sqlite_fixed_statement {
  SQLITE_FIXED_BEGIN,
  SQLITE_FIXED_BEGIN_WRITE,
  SQLITE_FIXED_COMMIT,
  SQLITE_FIXED_ROLLBACK,
  SQLITE_FIXED_LOG_READ,
  SQLITE_FIXED_LOG_END,
  SQLITE_FIXED_LOG_MARK,
  SQLITE_FIXED_LOG_OLDEST,
  SQLITE_FIXED_TRIM_BOUND,
  SQLITE_FIXED_TRIM,
  SQLITE_FIXED_TRIM_DELETE,
  SQLITE_FIXED_EVENT_DELETE,
  SQLITE_FIXED_MARK_SET,
  SQLITE_FIXED_REDO_MARK,
  SQLITE_FIXED_REDO_SET,
  SQLITE_FIXED_FIRST_LINE, /* lines.c */
  SQLITE_FIXED_NEXT_LINE,
  SQLITE_FIXED_FIRST_ROOT,
  SQLITE_FIXED_NEXT_ROOT,
  SQLITE_FIXED_ELIGIBLE_KEYS,
  SQLITE_FIXED_NEWEST_OUTCOMES,
  SQLITE_FIXED_READY_POSITIONS, /* these three are for line_count.c */
  SQLITE_FIXED_QUEUED_POSITIONS,
  SQLITE_FIXED_PARKED_POSITIONS,
  SQLITE_FIXED_COUNT
};
/* Level 0 reads a range from its start. Levels 1 to n resume after a record, starting with the last group of index
 * parts that have the same direction. */
#define SQLITE_SCAN_LEVELS 5

struct sqlite_session {
  struct sqlite_store *store;
  sqlite3 *db;
  bool writer;
  bool viewing;        /* it holds a read snapshot of the tables */
  bool in_transaction; /* a write transaction; only the flusher uses this and the next seven */
  bool lax;            /* commits are not synced, because the redo log has them */
  bool said;           /* the marker row of alone.c exists */
  bool shrunk;         /* the last step of sqlite_shrink made the file shorter */
  bool file_says;      /* a checkpoint since the open has put the marker into the database file */
  uint32_t wal_frames; /* in the log, as of the last commit */
  uint32_t wal_checkpointed;  /* of those, already in the database file */
  uint32_t wal_tried;         /* wal_frames when the last checkpoint was tried */
  unsigned data_version;      /* SQLite's, as of the end of our last transaction */
  uint32_t rests;             /* calls of idle() since the last apply */
  struct arena scratch;       /* cold strings of the group being applied */
  sqlite3_stmt *fixed[SQLITE_FIXED_COUNT];
  struct sqlite_prepared kinds[RECORD_KIND_COUNT][SQLITE_ST_COUNT];
  struct sqlite_prepared scans[2][INDEX_COUNT][SQLITE_SCAN_LEVELS]; /* [1]: backwards */
  struct sqlite_prepared finished_scans[2][SQLITE_SCAN_LEVELS];
};

static inline struct sqlite_store *sqlite_store_of(struct store *s) {
  return (struct sqlite_store *)s;
}
static inline struct sqlite_session *sqlite_session_of(struct store_session *s) {
  return (struct sqlite_session *)s;
}
/* The machine's clock, unless a clock was injected. */
static inline int64_t sqlite_clock(const struct sqlite_store *s) {
  return s->clock_ms ? s->clock_ms(s->clock_user) : clock_wall_ms();
}

#endif
