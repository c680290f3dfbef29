/*
 * A store and its sessions.
 *
 * A row is one string, with a 16-byte header and the fields. The header has the version and a random stamp, so it is
 * unique to one write. Indexes are sorted sets whose members compare as bytes. All keys of a deployment share one hash
 * tag, so a function call is one transaction, even in a cluster. An engine's writers share one connection (line.c), and
 * every other session has its own. A session belongs to one thread at a time.
 */
#ifndef STORE_VALKEY_STATE_H
#define STORE_VALKEY_STATE_H

#include "base/error.h"
#include "store/format.h"
#include "store/hints.h"
#include "store/mark.h"
#include "store/recall.h"
#include "store/server_clock.h"
#include "store/valkey/row.h"
#include "store/valkey/wire.h"

#include <pthread.h>
#include <stdatomic.h>

enum valkey_function {
  VALKEY_FETCH,
  VALKEY_APPLY,
  VALKEY_READ_LOG,
  VALKEY_TRIM_LOG,
  VALKEY_RESTORE_LOG,
  VALKEY_MIGRATE,
  VALKEY_RESERVE_RANGE,
  VALKEY_RESERVE_RUNS,
  VALKEY_READ_SUBTREES,
  VALKEY_APPLY_MERGED,
  VALKEY_DELETE_EVENTS,
  VALKEY_LIST_LINES,
  VALKEY_APPLY_IF_FULL,
  VALKEY_APPLY_MERGED_IF_FULL,
  VALKEY_TOUCH,
  VALKEY_FUNCTIONS
};
struct valkey_library {
  char name[40];
  char functions[VALKEY_FUNCTIONS][56]; /* FCALL: their names; EVALSHA: the digests */
  bool scripts;                         /* functions are unavailable, so EVALSHA is used */
};

#define VALKEY_NODES_MAX 16
/* Where a deployment's slot is served, in a cluster. */
struct valkey_route {
  pthread_mutex_t lock;
  bool known;
  struct valkey_node node;
  struct valkey_node nodes[VALKEY_NODES_MAX]; /* nodes to ask, besides those of the URL */
  uint32_t count;
  uint32_t first_to_ask; /* counts through the URL's nodes and then `nodes` */
  int64_t check_at_us;   /* monotonic; until then, quiet connections rely on the last check */
};

/* The state with which a writer commits without checking its rows again (alone.c). */
struct valkey_alone {
  bool refused;         /* the server rejects our transactions */
  uint32_t may_fail;    /* leading replies that may be errors, because a migrating slot rejects absent keys */
  bool opened;          /* something was loaded since the last apply */
  bool watching;        /* a WATCH has been active since before that load */
  bool is_stale;        /* the cache was dropped, and the watched values haven't been read again */
  uint64_t applies;     /* the count of commits when the WATCH began */
  uint64_t known;       /* the count for which the cache is valid */
  uint64_t last_event;  /* the last event ID at that point */
  uint64_t head;        /* the value that the previous transaction leaves in VALKEY_HEAD */
  int64_t until;        /* server time at which the watched key expires; 0 if it doesn't exist */
  char until_key[VALKEY_PREFIX_MAX + 32];
  bool renew, renewed;  /* the next WATCH renews that key; the WATCH in flight does */
  int64_t renew_at_us;  /* monotonic: the earliest time to renew it */
  uint32_t rests, rest; /* after a conflict: the remaining and total applies that reload first */
};
/* A connection and its state. */
struct valkey_link {
  struct valkey_wire *wire; /* NULL if lost; the next call reconnects */
  uint32_t demotions;       /* the store's count when it connected */
  uint32_t failures;        /* consecutive failed attempts to connect */
  int64_t retry_at_us;      /* monotonic: the earliest time to reconnect */
  struct valkey_alone alone;
};

/* The link that the writers of an engine share (line.c). */
struct valkey_line {
  pthread_mutex_t lock;
  pthread_cond_t changed;
  uint32_t sessions;
  bool turn, taken;         /* a session has the turn; a session has the line */
  uint64_t sent, read;      /* transactions sent, and those whose replies were read */
  bool hope;                /* the transactions in flight are still expected to succeed */
  struct valkey_link link;  /* the state after the last reply, while the line is free */
  struct valkey_link hoped; /* the expected state after the last transaction sent */
  struct recall *recall;
};

struct valkey_store {
  struct store base; /* first: the vtable casts back */
  struct valkey_target target;
  struct valkey_names names;
  bool cluster;
  struct valkey_route route;
  int64_t (*clock_ms)(void *user);
  void *clock_user;
  struct server_clock clock;
  void (*warn)(void *user, const char *text);
  void *warn_user;
  struct valkey_library library;
  _Atomic uint32_t demotions;  /* replaces all connections: the server became a replica, or one went silent */
  _Atomic uint64_t last_event; /* the highest id this process has seen acknowledged */
  pthread_mutex_t schema_lock; /* guards changes to the next two fields */
  const struct valkey_schema *_Atomic schema;
  struct valkey_schema *schemas; /* all schemas seen so far */
  bool upgrades; /* an upgrade was explicitly requested */
  struct hints *hints;
  bool visitor;
  bool dev_mode;
  atomic_bool is_unsafe;     /* the latest check of the server's durability has failed (durability.c) */
  atomic_bool running;       /* an engine's writer has connected and found no marks */
  atomic_bool nameless;      /* the server rejects CLIENT, so a move may overlook this engine (marks.c) */
  struct buffer mark_keys[MARK_PLACES];
  uint64_t token;            /* distinguishes this store's connections from others */
  struct valkey_wire *guard; /* keeps engines out (others) */
  struct valkey_line line;
  _Atomic int64_t contended_until_us; /* monotonic (contention.h) */
  _Atomic int64_t assumes_from_us;    /* monotonic; until then, rows that are likely absent are loaded */
  _Atomic unsigned written_forms; /* a bit for each enum valkey_form that a commit has used */
  _Atomic int64_t recalls_tree_from_us; /* monotonic; until then, scans of the admission tree are loaded */
  _Atomic int64_t full_until_us;   /* monotonic; see valkey_was_full */
  _Atomic int64_t replicas_due_us; /* monotonic; 0 unless replicas may be missing (replicas.c) */
  atomic_bool cannot_merge;
  _Atomic uint32_t slow_fetches; /* consecutive small fetches that took as long as a network does */
};

struct valkey_session {
  struct valkey_store *store; /* first (store.h) */
  bool writer;
  struct valkey_link link;
  /* of writers that share a line (line.c) */
  bool has_turn, has_line;
  bool hopes, mistaken; /* `link` is a prediction; the prediction was wrong */
  bool waits;           /* for the replies to its transaction, identified by `number` */
  uint64_t number;
  uint64_t head; /* what it leaves in VALKEY_HEAD */
  struct arena replies;     /* a writer's: until its apply */
  struct valkey_rows rows;  /* a writer's */
  struct arena scratch;     /* of one call */
  struct buffer request, body, low, high;
  struct valkey_words words, watch_words;
  struct valkey_words adds[INDEX_COUNT], removes[INDEX_COUNT];
  uint64_t stamp, stamps; /* the stamp of the current apply, and the state that generates stamps */
  uint32_t group;
  struct recall *recall; /* NULL if this session has no cache */
  bool recalled;         /* a read was served from the cache since the last apply */
  bool contends;         /* the current fetch reserves runs and bypasses the cache (contention.h) */
  bool reserved;         /* it holds reservations */
  bool lost_race;        /* another writer had changed a row that this batch loaded */
  uint32_t load_ahead;   /* how many eligible rows to read ahead */
  const struct store_group *expected; /* the group whose writes are already cached */
  int64_t answer_us;     /* the duration of the last transaction */
  const struct valkey_reply *const *ahead; /* unread replies of the WATCH after a transaction */
  uint32_t ahead_count;
  bool found[INDEX_COUNT]; /* the last range read of that index had rows */
};

static inline struct valkey_store *valkey_store_of(struct store *s) {
  return (struct valkey_store *)s;
}
static inline struct valkey_session *valkey_session_of(struct store_session *s) {
  return (struct valkey_session *)s;
}
static inline const struct valkey_schema *valkey_schema(const struct valkey_store *s) {
  return atomic_load(&s->schema);
}
static inline bool valkey_is_compact(const struct valkey_store *s) {
  return store_is_compact(&s->base);
}
static inline enum valkey_form valkey_current_form(const struct valkey_store *s) {
  return valkey_is_compact(s) ? VALKEY_APPENDED_STEPS : VALKEY_ORDINARY;
}
/* Whether the server has recently run out of memory. It then rejects transactions and the commands
 * that guard them, so all writes use functions. */
static inline bool valkey_was_full(const struct valkey_store *s) {
  int64_t until_us = s->full_until_us;
  return until_us && clock_monotonic_us() < until_us;
}
/* The server's time when no clock was given. */
static inline int64_t valkey_clock(const struct valkey_store *s, int64_t server_ms) {
  return s->clock_ms ? s->clock_ms(s->clock_user) : server_ms;
}
static inline void valkey_warn(const struct valkey_store *s, const char *text) {
  if (s->warn) s->warn(s->warn_user, text);
}

#endif
