/*
 * What a store is: keyed loads, index scans, atomic groups of versioned writes, one ordered log,
 * hints. Nothing else.
 *
 * A store knows records, indexes and logs (src/record); it knows nothing of leases, lanes or any
 * operation. It never retries, never sleeps on a caller's behalf except for the medium itself, and
 * knows no time but its clock's; the store's time is made of it in calls.h. Every entry of the vtable
 * is mandatory, unless its comment allows NULL.
 * test/store states this contract as tests; every store passes all of them.
 */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include "base/base.h"
#include "flowfabric/error.h"
#include "flowfabric/transfer.h"
#include "record/admission.h"
#include "record/features.h"
#include "store/time.h"

struct store;
struct store_probe;
struct line_count;
struct store_session; /* its first member is the pointer to its store (calls.h relies on it) */

enum store_session_kind {
  STORE_WRITER, /* at most store_traits.writers at a time */
  /* A writer of a store that recalls: fetch may answer what this process last saw, and apply is a
   * conflict when that was wrong. So every batch ends with one group, if need be an empty one, and what
   * was asked for lives as long as the answers. A fetch may wait until another of them applies: no thread may
   * be in the middle of two. */
  STORE_RECALLER,
  STORE_READER  /* pure reads; never waits for a writer */
};

/* Constants of an open store. */
struct store_traits {
  enum ff_backend backend;
  uint32_t writers;    /* writer sessions that make sense (SQLite and memory: 1) */
  bool shared;            /* others may write it behind this engine's back: what falls due must be looked for */
  uint32_t wanted_shards; /* the URL's parameter `shards`, or 0 */
  bool near;           /* a load is no trip */
  bool remote;         /* every call is a round trip over a network */
  bool recalls;        /* has sessions of the kind STORE_RECALLER */
  _Atomic bool merges; /* those sessions take the requests of record/admission.h */
  bool durable;        /* apply returned = survives power loss (as far as the store states) */
  char durability[64]; /* in words, for doctor and bench: "fsync", "none (memory)" … */
  const char *remedy;  /* what an operator does to make it durable when it is not; NULL = nothing helps */
  char version[64];    /* of the software behind it */
  /* PostgreSQL only: lets an SDK tell whether the application's connection is to this database. */
  const char *_Atomic database_id; /* OID@SYSTEM_IDENTIFIER, or OID if the role may not read the latter */
  const char *sql_schema;
  _Atomic int schema_generation; /* the format that an opened store has; 0: no schema (memory) */
  int newest_generation; /* the one this program would give it */
  _Atomic int raised_format; /* whose features may be used (format.h); 0 if only one engine can write */
  bool ordinary_rows;        /* the URL has compact=0 */
};

/* A stored row that does not parse fails nobody but who asked for it: the answer of a get, or a row
 * a scan stepped over, is then validation/corruption with detail `<kind>: <field>: <problem>`, field
 * set, and the context key `row` naming the row as an operator finds it. A scan steps over no more
 * rows than this: one more fails the fetch with its error. */
#define STORE_UNREADABLE_MAX 1000

/* OUTRUN: a conflict that was seen before anything was written. While the group waited for rows or for its turn, others
 * changed what it rests on; each time somebody gets on. */
enum store_outcome { STORE_APPLIED, STORE_CONFLICT, STORE_UNKNOWN, STORE_OUTRUN };

/* Why a group is written, in the order in which a store that fills up rejects groups. */
enum store_purpose {
  STORE_ADDS_WORK,
  STORE_ENDS_WORK, /* a caller gives up a run, which takes more space until the run is deleted */
  STORE_CONTINUES_WORK,
  STORE_DELETES_WORK
};

/* Changes on their way through a store. */
struct store_group {
  struct record_changes changes;
  enum store_outcome outcome; /* out */
  bool limit_due;             /* out: a merge has made a limit due */
  bool exclusive;             /* out: similar batches on other writers had to wait for this one */
  /* Called when the group is on its way and its outcome will be here in some 100 us, by a store that knows: one
   * in memory, or one that waits for a disk, never does. May be NULL. */
  void (*sent)(void *user);
  void *sent_user;
  /* Of a group that writes nothing: somebody is answered all the same. What the answer rests on, an earlier call's
   * write perhaps, must be as safe as a write is when it is applied; else the outcome is unknown. */
  bool acknowledges;
  enum store_purpose purpose;
};

/* A hint that something changed, for other engines on the same store. Lossy by contract. */
struct store_hint {
  uint16_t partition;
  struct ff_str lane_id; /* a lane that got eligible work; absent = something else changed */
  bool submitted;        /* there may be records of the kind submission */
  bool was_deaf;         /* the store hears, again perhaps: what was said before was not heard, and a fail-over
                            may have taken the newest writes along */
};
typedef void (*store_hint_fn)(
    void *user, const struct store_hint *hint); /* any thread; must only set flags and return */

/* Does a store take writes? One with a limit rejects new work while more than that is used. */
struct store_use {
  uint64_t used, limit; /* in bytes; limit 0: the store has none of its own */
  bool is_full;         /* new work fails with store_full */
  const char *setting;  /* what sets the limit, by the name its operator knows */
  uint64_t disk, disk_free; /* of a store in files: the size of their disk and what is free there; else 0 */
  uint64_t peak;        /* the most that was used, where the store knows; else 0 */
  const char *refuses;  /* why it takes no writes for now, whatever its room; NULL = it does */
  const char *waits;    /* why no commit ends for now, or NULL */
  char unsafe[256];     /* why writes have stopped, if its server can now lose them; else "" */
  char eviction[32];    /* the policy by which the server may delete our records, or "" */
  const char *risk;     /* what it may lose as it is set up, or NULL */
  char slowdown[256];   /* what is making it slower, or "" */
  char node[272];       /* in a cluster: the address of its primary; else "" */
  uint32_t slot;        /* in a cluster: its hash slot */
  uint32_t primaries;   /* in a cluster: how many there are */
};

/* What a store knows about the cause of one of its errors. */
enum store_failure {
  STORE_FAILURE_UNSPECIFIED, /* nothing beyond the error's code; the store may be unreachable */
  STORE_FAILURE_NO_REPLICA,  /* nothing was written, because too few replicas could confirm it */
  STORE_FAILURE_REJECTED,    /* its server responded, and rejected the request */
  STORE_FAILURE_BAD_WRITE    /* the same, and the other writes of the group may succeed by themselves */
};

struct store_vtable {
  void (*close)(struct store *);

  /* Adds the tables and fields that the store lacks (format.h). *applied is false if there were none. A read-only
   * store only checks that it can be read. */
  enum ff_rc (*migrate)(struct store *, bool *applied, struct ff_error *);

  /* Builds the indexes of `format`, locks out the engines of earlier formats and drops the indexes that only they used.
   * It resumes an interrupted call, and sets *applied if it changes anything. Any thread. NULL unless it is shared. */
  enum ff_rc (*raise)(struct store *, int format, bool *applied, struct ff_error *);

  enum ff_rc (*session_open)(struct store *, enum store_session_kind, struct store_session **,
                             struct ff_error *);
  void (*session_close)(struct store_session *);

  /* Loads keys and ranges in one go and reads the store's clock. On a writer session the first
   * fetch after an apply opens the session's transaction and apply (possibly of zero groups) ends
   * it: what was loaded cannot change under a store that locks, and is version-checked
   * by every store. On a reader session one fetch is one consistent snapshot. Records, their texts
   * and the errors of unreadable rows live in `arena`. Fails when the medium does, never for what
   * one row holds (STORE_UNREADABLE_MAX). */
  enum ff_rc (*fetch)(struct store_session *, struct arena *, struct record_get *gets,
                      uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                      int64_t *now, struct ff_error *);

  /* While set, a session loads and locks runs instead of using cached copies. NULL if the store takes no locks. */
  void (*set_contended)(struct store_session *, bool);

  /* While set, a session of the kind STORE_RECALLER is a reader, which saves a connection. Outside a transaction. May
   * be NULL. */
  void (*set_reading)(struct store_session *, bool);

  /* See probe.h. NULL if a fetch is as cheap. */
  enum ff_rc (*probe)(struct store_session *, struct store_probe *, uint32_t count,
                      struct ff_error *);

  /* See line_count.h. Reader session. NULL if the store has no such count. */
  enum ff_rc (*count_line)(struct store_session *, struct line_count *, struct ff_error *);
  enum ff_rc (*find_line)(struct store_session *, struct line_count *, struct arena *,
                          struct ff_error *);

  /* Applies each group by itself and says how each went. Returns an error only when nothing at all
   * was applied and that is certain; STORE_UNKNOWN marks a group whose commit may or may not have
   * happened. Zero groups: ends the transaction. */
  enum ff_rc (*apply)(struct store_session *, struct store_group *groups, uint32_t group_count,
                      struct ff_error *);

  /* Events strictly behind `cursor` (ID-20), oldest first, at most limit. *next is the
   * cursor behind the last one (or behind `cursor` when there are none), minted in the arena.
   * *dropped: trimming removed events in between. An empty cursor answers no events and the end. Fails
   * on a foreign cursor (validation/invalid_input `cursor does not belong to this backend`) and on an
   * event that does not parse (validation/corruption; the context `row` is its id). Reader session. */
  enum ff_rc (*read_log)(struct store_session *, struct arena *, struct ff_bytes cursor,
                         uint32_t limit, const struct event ***events, uint32_t *count,
                         struct ff_bytes *next, bool *dropped, struct ff_error *);

  /* Removes at most `limit` of the oldest events whose `at` < before, keeping the newest `keep`
   * whatever their age. Ids are never reused afterwards. Writer session, outside a transaction. */
  enum ff_rc (*trim_log)(struct store_session *, int64_t before, uint64_t keep, uint32_t limit,
                         uint32_t *removed, struct ff_error *);

  /* Deletes the events with these ids, if they exist. None may be the newest event of the log. Writer
   * session, outside a transaction. */
  enum ff_rc (*delete_events)(struct store_session *, const uint64_t *ids, uint32_t count,
                              struct ff_error *);

  /* Removes the copies of rows that earlier commits have left outside the records. NULL if there are
   * none. Writer session, outside a transaction. */
  enum ff_rc (*clear_scratch)(struct store_session *, struct ff_error *);

  /* For copies of whole stores: appends events with the ids they carry, ascending and above every id
   * given before; later ones get higher ids still. In an empty log what lies below the first counts
   * as trimmed. No events, in an empty log: all ids up to `end` were given and trimmed. All or
   * nothing. Writer session, outside a transaction. */
  enum ff_rc (*restore_log)(struct store_session *, const struct event *const *events,
                            uint32_t count, uint64_t end, struct ff_error *);

  /* Is an engine (an open store that is no visitor) at work here, in this process or another? When
   * there is none, a store in a server keeps engines out from now on until this one is closed. */
  enum ff_rc (*others)(struct store *, bool *any, struct ff_error *);

  /* How full it is now. Any thread. */
  enum ff_rc (*room)(struct store *, struct store_use *out, struct ff_error *);

  /* Only store_use.waits, which is cheap enough for readiness probes. If store_use.unsafe would be set, it fails as a
   * write does, with waits_for=persistence. Any thread. NULL if neither can happen. */
  enum ff_rc (*commit_wait)(struct store *, const char **reason, struct ff_error *);

  /* The engines that are connected, whatever their version; `stays` is left to the caller. */
  enum ff_rc (*programs)(struct store *, void (*each)(void *user, const struct ff_program *),
                         void *user, struct ff_error *);

  /* Classifies an error. One that this store did not return is STORE_FAILURE_UNSPECIFIED. Any thread. */
  enum store_failure (*classify)(const struct ff_error *);

  /* Housekeeping on the writer session while nothing waits (SQLite: a bounded checkpoint step).
   * *more: call again soon. */
  void (*idle)(struct store_session *, bool *more);

  /* Hints from other users of the store in this or other processes; also once a store that was deaf
   * for a while (connecting, connection lost) hears again. notify is called after apply, off the
   * write path. */
  enum ff_rc (*listen)(struct store *, store_hint_fn, void *user, struct ff_error *);
  void (*unlisten)(struct store *, void *user);
  void (*notify)(struct store *, const void *sender_user, const struct store_hint *hints,
                 uint32_t count);
  /* Sends the hint that something has changed on the writer's own connection, and waits until it is sent. If it returns
   * false, use notify. Outside a transaction. May be NULL. */
  bool (*notify_on)(struct store_session *writer, const void *sender_user);
};

struct store {
  const struct store_vtable *vtable;
  struct store_traits traits;
  struct store_time time;
  /* An old snapshot makes the store keep many dead index entries, so scans should start as late as they can. */
  _Atomic bool keeps_dead_rows;
  _Atomic int64_t snapshot_age_ms; /* of an old snapshot, even before there are many; else 0 */
};

static inline bool store_has_feature(const struct store *s, enum format_feature feature) {
  return feature_is_enabled(feature, s->traits.raised_format);
}

/* Whether it may write rows in the forms that only save space or time. */
static inline bool store_is_compact(const struct store *s) { return !s->traits.ordinary_rows; }

/* The faults a memory store can inject, for simulation and conformance tests. Each hook may be
 * NULL. With them, and be there none, it is loaded in rounds as a server is. */
struct store_faults {
  void *user;
  int64_t (*now_ms)(void *user);
  /* Called before each fetch/apply; FF_OK lets it run, anything else fails it with that error. */
  enum ff_rc (*before_fetch)(void *user, struct ff_error *);
  enum ff_rc (*before_apply)(void *user, struct ff_error *);
  /* Per group: APPLIED = run normally; CONFLICT = refuse; UNKNOWN = answer unknown, having applied
   * iff *really_apply. */
  enum store_outcome (*group)(void *user, const struct store_group *, bool *really_apply);
  bool one_owner;  /* not a fault: shared is false, as of a file; nobody else may have it open */
  bool recalls;    /* not a fault: the trait; nothing is ever answered from memory */
  bool remote;     /* not a fault: the trait */
  bool merges;     /* not a fault: the trait */
  uint32_t writers; /* not a fault: so many, as on a server; 0 = one */
  /* Per loaded row: the field that does not parse, NULL = all do. Not asked about events. */
  const char *(*spoiled)(void *user, enum record_kind, const void *record);
};

struct store_options {
  int64_t (*clock_ms)(void *user); /* NULL = the store's own clock */
  void *clock_user;
  /* The time since boot that goes with it, and the same `user`. NULL: that clock is the time. */
  int64_t (*boot_ms)(void *user);
  const struct store_faults *faults; /* memory only; copied */
  bool dev_mode;    /* consent to configurations that can lose acknowledged work (CP-8) */
  uint32_t readers; /* reader sessions, 0 = 4 */
  bool upgrades;    /* a migration may lock out the engines that are connected */
  bool keeps_schema; /* a file whose schema would have to change does not open for writing */
  uint32_t shard_count, shard_index; /* opens that shard (shard_layout.h), unless the count is 0 */
  bool visitor;     /* no engine: copies the store and goes; others() does not count it */
  /* What an operator must know and no call answers; any thread. NULL = nobody listens. */
  void (*warn)(void *user, const char *text);
  void *warn_user;
};

/* url: "memory:", "memory:<name>", "sqlite:<path>[?mode=ro&synchronous=full|normal|off&pool=N]",
 * "sqlite::memory:", "postgres://…", "valkey://…" (modules: module.h). Unknown schemes and parameters: config
 * errors naming them. Does not migrate. */
enum ff_rc store_open(struct ff_str url, const struct store_options *, struct store **,
                      struct ff_error *) MUST_USE;
enum ff_rc store_memory_open(struct ff_str name, const struct store_options *, struct store **,
                             struct ff_error *) MUST_USE;
enum ff_rc store_sqlite_open(struct ff_str path_and_query, const struct store_options *,
                             struct store **, struct ff_error *) MUST_USE;

/* Writes a copy of one instant into the new file, while others work. Only of a store that
 * store_sqlite_open opened. progress NULL, or answers false: stop (unavailable). */
struct save_file;
typedef bool store_backup_progress_fn(void *user, uint64_t pages_done, uint64_t pages);
enum ff_rc store_sqlite_backup(struct store *, const struct save_file *,
                               store_backup_progress_fn *progress, void *user,
                               struct ff_error *) MUST_USE;
/* Writes the file anew, without the room of removed records; it can give that back by itself then. No session is open,
 * and nothing follows but closing the store. store_full before anything is written when the disk lacks the room. */
struct store_sizes {
  uint64_t before, after;
};
enum ff_rc store_sqlite_compact(struct store *, store_backup_progress_fn *progress, void *user,
                                struct store_sizes *, struct ff_error *) MUST_USE;
/* Replaces all that is in the store by what is in the other one, of which nobody else may be the owner; cut off
 * anywhere it holds what it held before. Both of SQLite files; the first one without sessions, its schema as old as
 * the other's afterwards. */
enum ff_rc store_sqlite_restore(struct store *, struct store *source,
                                store_backup_progress_fn *progress, void *user,
                                struct ff_error *) MUST_USE;
/* Is every page and every index as it should be? False too when progress says so. */
bool store_sqlite_sound(struct store *, store_backup_progress_fn *progress, void *user) MUST_USE;
/* Removes the bytes of deleted rows from the file and its write-ahead log. It reads the whole file, while reads and
 * commits continue. store_busy if another process keeps a transaction open. Any thread. */
enum ff_rc store_sqlite_scrub(struct store *, struct ff_error *) MUST_USE;
bool store_is_sqlite_file(const struct store *);

/* For stores, when they are opened. */
static inline void store_time_open(struct store_time *t, const struct store_options *options) {
  if (!options || !options->clock_ms) return;
  t->given = !options->boot_ms;
  t->boot_ms = options->boot_ms;
  t->boot_user = options->clock_user;
}

/* For stores: the answer of a scan so far, empty; one more record; one more row stepped over, which
 * fails with `why` when there are too many. */
void store_scan_reset(struct record_scan *);
void store_scan_push(struct record_scan *, const void *record, struct arena *);
enum ff_rc store_scan_step_over(struct record_scan *, const struct ff_error *why, struct arena *,
                                struct ff_error *) MUST_USE;
/* A copy in the arena, NULL of NULL. */
const struct ff_error *store_error_keep(const struct ff_error *, struct arena *);

/* For stores of one process: their `programs`. */
enum ff_rc store_no_programs(struct store *, void (*each)(void *user, const struct ff_program *),
                             void *user, struct ff_error *);

/* The `classify` of stores that don't distinguish failures. */
enum store_failure store_unclassified(const struct ff_error *);

/* For stores without a limit of their own: their `room`. */
enum ff_rc store_unlimited(struct store *, struct store_use *out, struct ff_error *);

/* The error of a row that does not parse; its key, as far as it was read, tells an operator where it
 * is. */
enum ff_rc store_corrupt(enum record_kind, const void *record, const char *field,
                         const char *problem, struct ff_error *);

/* Checked calls: in debug builds they verify the arguments against the contract (keys set, limits >
 * 0, versions step up). */
void store_close(struct store *); /* NULL is fine */

#endif
