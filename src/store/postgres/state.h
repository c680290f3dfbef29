/*
 * A store and its sessions.
 *
 * Every session has a connection of its own; a store is shared by threads, a session belongs to one
 * thread at a time. Everything a call needs is sent as one pipeline: the number of round trips does
 * not depend on the size of a batch.
 */
#ifndef STORE_POSTGRES_STATE_H
#define STORE_POSTGRES_STATE_H

#include "base/base.h"
#include "base/error.h"
#include "store/format.h"
#include "store/hints.h"
#include "store/postgres/columns.h"
#include "store/tree_cache.h"
#include "store/recall.h"
#include "store/server_clock.h"

#include <pthread.h>
#include <stdatomic.h>

struct postgres_vacuum {
  pthread_mutex_t lock; /* guards the fields below, except `changes` */
  pthread_cond_t wake;
  pthread_t thread;
  bool started, stop;
  bool due;
  int64_t counted_from_ms;  /* monotonic */
  _Atomic uint32_t changes; /* of executions since then */
};

/* See old_snapshot.c. The session that has set is_checking owns the fields that aren't atomic. */
struct postgres_old_snapshot {
  atomic_bool is_checking;
  _Atomic int64_t own_updates; /* of runs, since the store was opened */
  _Atomic int64_t checked_us, checked_updates; /* the monotonic time and own_updates at the last check */
  int64_t held_since_us;                       /* monotonic: when a check first found `oldest` */
  int64_t xmax;                                /* of the last check */
  uint32_t oldest;                             /* the oldest transaction that a snapshot needed then */
  int64_t own_updates_before, all_updates_before; /* at the last check that found no old snapshot */
};

/* See submission_floor.c. All due times are clock times. */
struct postgres_submission_floor {
  int64_t due_at; /* covers every transaction that isn't listed in `open` */
  int64_t xmax;   /* of the snapshot in which it was read; 0 if there is no floor */
  int64_t next_id, read_at;   /* the transactions from next_id on began after read_at */
  int64_t earliest_from_xmax; /* the same for those from xmax on */
  struct postgres_open_transaction {
    int64_t id, earliest;
  } open[128];
  uint32_t open_count;
  uint32_t history; /* of the connection that read it, with its server's start time */
  int64_t started_us;
  int64_t searched_us; /* monotonic */
};

/* The windows that an engine's sessions share (windows_update.c). */
struct postgres_windows {
  _Atomic int64_t unusable_until_us; /* monotonic: there were too many */
  pthread_mutex_t lock;              /* guards the rest */
  struct window_set set;             /* its xmax is 0 if there is none */
  struct arena arena;
  struct postgres_submission_floor submissions;
  uint32_t generation; /* a session shares its update only if this hasn't changed meanwhile */
  uint32_t history;    /* of the connection that read the set, with its server's start time */
  int64_t started_us;
  int64_t searched_us; /* monotonic */
};

#define POSTGRES_TAG_PREFIX "flowfabric #"
/* What is known about one connection and the server behind it. */
struct postgres_link {
  bool pooled; /* each transaction may get another backend, which other clients use too */
  bool timed_out;
  bool standby;
  bool is_neon;
  bool has_meta;    /* the schema had the table meta of format 4 or later when it connected */
  bool is_writer;   /* it has passed a writer's checks, and announces the engine (presence.c) */
  bool can_use_lz4; /* the server has it, and no compression method is configured */
  int64_t pid;        /* of the backend, unless it is pooled */
  char tag[32];       /* the application_name of its pooled transactions */
  char unsafe_setting[32]; /* such as "fsync=off" if a crash can lose commits; else "" */
  int64_t system;     /* the cluster's system_identifier; 0 if the role may not read it */
  Oid database;
  int64_t started_us; /* the server's start time, which identifies the server */
  uint32_t timeline;  /* 0 on a standby, or if the role may not read it */
  uint32_t history, epoch; /* the store's, when it connected */
};

/* The highest timeline seen in a cluster. */
struct postgres_cluster {
  int64_t system;
  uint32_t timeline;
};

/* The row that announces an engine behind a pooler (presence.c). */
struct postgres_presence {
  pthread_mutex_t lock; /* guards the rest, and is held while the row is written */
  uint32_t writers;     /* open writer sessions */
  char name[40];        /* empty until the row is first written */
  int64_t renew_at_us;  /* monotonic */
};

/* The last execution that a writer has written, and in which history; 0 = none. */
#define POSTGRES_WROTE_MAX 16 /* writers that are remembered */
struct postgres_wrote {
  const struct postgres_session *by;
  uint32_t history;
  uint16_t partition;
  struct uuid id;
  uint64_t version;
};

/* Decides which rows and ranges writers assume to be absent (absence.c). The pauses are monotonic end times. */
struct postgres_absence {
  _Atomic uint64_t hints[16384]; /* rows that exist, and queues that were empty */
  _Atomic int64_t rows_paused_us[RECORD_KIND_COUNT], ranges_paused_us;
  _Atomic int64_t handed_over_us; /* when a commit last gave a new run to a waiting claim */
};

/* The runs that a transaction has prefetched, in the batch's arena. See early_reserve.c. */
struct postgres_early {
  struct postgres_early_run {
    struct postgres_early_run *next;
    const struct execution *run;
    bool is_locked;
  } *runs;
  uint32_t wanted, locked;
  bool is_used;
};

/* See tree_owner.c. The writer whose turn it is uses the first four fields, and turn_lock guards the others. */
struct postgres_tree {
  struct tree_cache cache;
  int64_t cleared_us; /* monotonic */
  int64_t version;    /* the number that the owner drew last */
  uint32_t history;   /* the store's, when the ownership began */
  bool owned, turn_taken;
  uint32_t merging;          /* this engine's unfinished commits that don't own the tree */
  int64_t window_start;      /* the number of the first commit that is being counted */
  uint32_t commits, changes; /* in that window */
  uint64_t owned_commits;
  uint32_t doublings;
};

/* How one batch uses the tree. */
struct postgres_tree_use {
  enum { TREE_UNUSED, TREE_SHARER, TREE_OWNER } role;
  bool changes;   /* its commit must draw a number */
  bool merging;   /* it is counted in postgres_tree.merging */
  bool sent;      /* the owner's check was sent */
  uint32_t entry; /* the statement that draws the number */
  int64_t drawn;
};

struct postgres_store {
  struct store base; /* first: the vtable casts back */
  struct postgres_target target;
  int64_t (*clock_ms)(void *user);
  void *clock_user;
  bool dev_mode;
  uint64_t fingerprint;         /* of the schema this program declares */
  _Atomic int64_t accepted_format; /* of the stored schema, when it was last accepted */
  _Atomic uint64_t accepted_fingerprint; /* XORed with meta_oid */
  _Atomic int64_t meta_oid;              /* of the table meta; 0 until a schema is accepted */
  bool upgrades;                /* an upgrade was explicitly requested */
  pthread_mutex_t spare_lock;
  PGconn *spare;                /* the connection from opening the store, for the first session */
  PGconn *guard;                /* keeps engines out (others) */
  bool visitor;
  atomic_bool running; /* an engine's writer has connected and found no marks */
  struct hints *hints;
  struct recall *recall;
  struct postgres_absence absence;
  _Atomic int64_t resting_paused_us; /* monotonic: until then, cached runs without a lease are not used (guess.c) */
  _Atomic int64_t changes; /* the last count seen; -1 = none */
  struct server_clock clock;
  atomic_bool has_written;   /* since it was opened */
  _Atomic int64_t looked_us; /* monotonic: the last check for abandoned locks */
  _Atomic int64_t freed_us; /* when locks were last freed for a reader of the log, monotonic */
  pthread_mutex_t turn_lock;
  pthread_cond_t turn_ended;
  struct postgres_session *applying; /* the sessions that are committing with cached executions */
  _Atomic int64_t early_from_us, early_until_us; /* monotonic: when prefetches reserve runs (early_reserve.c) */
  _Atomic uint32_t early_waste;                  /* rises with unused early reservations, and falls with used ones */
  struct postgres_tree tree;
  struct postgres_vacuum vacuum;
  struct postgres_old_snapshot old_snapshot;
  struct postgres_windows windows;
  atomic_bool is_unsafe; /* the latest check of the server's durability has failed (server.c) */
  atomic_bool pooled; /* a pooler in transaction mode was found, or the URL says so */
  atomic_bool was_read_only; /* a write has been rejected for that reason */
  struct postgres_presence presence;
  pthread_mutex_t clusters_lock;
  struct postgres_cluster clusters[4]; /* the current one first (primary.c) */
  struct arena database_ids; /* clusters_lock; another thread may still read an earlier one */
  _Atomic uint32_t history;     /* incremented by each failover, and when the cluster or schema is replaced */
  _Atomic uint32_t epoch;       /* incremented to replace all connections */
  _Atomic uint32_t lost_before; /* the history in which lost writes were last reported */
  _Atomic int64_t hosts_looked_us; /* when every host was last asked for its timeline, monotonic */
  _Atomic uint64_t log_read_to; /* the highest event ID that this engine has put in a cursor */
  _Atomic uint64_t log_lost_after, log_lost_to; /* the IDs that it last skipped (lost_ids.c) */
  pthread_mutex_t wrote_lock;
  struct postgres_wrote wrote[POSTGRES_WROTE_MAX];
  void (*warn)(void *user, const char *text);
  void *warn_user;
};

#define POSTGRES_PIPE_MAX 512
#define POSTGRES_VALUE_MAX (((size_t)1 << 30) - ((size_t)1 << 20)) /* a message is below 1 GiB */
struct postgres_entry {
  uint16_t statement;
  bool prepare;
  bool prologue;    /* added by the pipe at the start of a pooled transaction */
  PGresult *result; /* NULL if none arrived */
};
/* Statements sent together, and their results. */
struct postgres_pipe {
  struct postgres_entry entries[POSTGRES_PIPE_MAX];
  uint32_t count;
  uint32_t failed; /* the entry that failed; count when none did */
  int64_t began_us; /* since boot */
  size_t bytes;    /* of the parameters */
  bool in_transaction; /* the next statement continues a transaction */
  bool is_implicit;    /* a commit without BEGIN, which takes effect at the end of the pipeline */
  bool sent;       /* something may have reached the server */
  bool lost;       /* the connection broke meanwhile */
  bool too_large;  /* a parameter exceeds the server's limit, and was not sent */
};

struct postgres_session {
  struct postgres_store *store; /* first (store.h) */
  bool writer;
  PGconn *conn; /* NULL if lost; the next fetch reconnects */
  bool in_transaction;
  bool blocked; /* a statement timed out, perhaps on a lock that a stalled process holds */
  bool frozen;  /* a write was rejected because the session is read-only */
  bool unreplicated;  /* a commit was cancelled while it waited for a standby */
  bool reconnected;   /* the connection was opened for the current transaction */
  bool doomed; /* the transaction has lost its locks, so its apply reports a conflict */
  bool queues;        /* it holds the lock on the admission tree */
  struct buffer held; /* the rows that this transaction has locked, if `recalls` is set (held.c) */
  uint32_t held_count;
  bool held_unseen; /* a scan may have locked more rows than it returned */
  struct postgres_tree_use tree;
  struct postgres_early early;
  const struct window_set *windows; /* of the current fetch or probe, in `scratch`; NULL if it scans whole lines */
  uint32_t failures;      /* consecutive failed attempts to connect */
  int64_t retry_at_us;    /* monotonic: the earliest time to reconnect */
  bool prepared[POSTGRES_ST_COUNT];
  uint64_t variants[POSTGRES_FAMILIES][POSTGRES_VARIANTS]; /* a hash of each one, or 0 if the slot is free */
  struct column_plan column_plans[POSTGRES_FAMILIES][POSTGRES_VARIANTS]; /* columns.c uses these instead */
  Oid types[RECORD_KIND_COUNT][POSTGRES_TYPES];
  struct postgres_pipe pipe;
  bool recalls;           /* its fetches may be served from the cache (guess.c) */
  bool is_contended;      /* see set_contended in store.h */
  /* The values served from the cache since the last apply: executions, a range, the time, and the change count for
   * which the other records were valid (-1 if there were none). */
  bool guessed;
  struct buffer guesses;
  uint32_t guess_count;
  struct buffer absent_rows, empty_ranges; /* the gets and scans that absence.c has answered */
  struct buffer served_rows;               /* those that cached_rows.c has answered */
  bool guessed_waits; /* one of the executions has waits or a parent, so the batch may wake a run */
  struct buffer seen;     /* the executions that fetches have returned since the last apply */
  uint32_t seen_count;
  bool seen_sorted;
  struct postgres_session *applying_next;
  const struct execution *guessed_range;
  int64_t guessed_now, guessed_changes;
  struct buffer out[INDEX_PARTS_MAX + 1]; /* parameters being encoded */
  struct arena scratch;   /* cold strings and sorted keys of one call */
};

static inline struct postgres_store *postgres_store_of(struct store *s) {
  return (struct postgres_store *)s;
}
static inline struct postgres_session *postgres_session_of(struct store_session *s) {
  return (struct postgres_session *)s;
}
static inline void postgres_forget_windows(struct postgres_store *s) {
  pthread_mutex_lock(&s->windows.lock);
  s->windows.set = (struct window_set){0};
  s->windows.submissions.xmax = 0;
  s->windows.generation++;
  pthread_mutex_unlock(&s->windows.lock);
}
/* The server's time when no clock was given. */
static inline int64_t postgres_clock(const struct postgres_store *s, int64_t server_ms) {
  return s->clock_ms ? s->clock_ms(s->clock_user) : server_ms;
}

#endif
