/*
 * A store and its sessions.
 *
 * A row is one string: a header of 16 bytes that no other write ever carries (the version, then a
 * random stamp) and the fields. Indexes are sorted sets whose members compare as bytes. All keys of
 * a deployment share one hash tag, so that one function call is one transaction, on a server of its
 * own as in a cluster. Every session has a connection of its own, but for the writers of an engine, which
 * share one (line.c); a session belongs to one thread at a time.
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
  bool scripts;                         /* the server has no functions for us: EVALSHA */
};

#define VALKEY_NODES_MAX 16
/* Where a deployment's slot is served, in a cluster. */
struct valkey_route {
  pthread_mutex_t lock;
  bool known;
  struct valkey_node node;
  struct valkey_node nodes[VALKEY_NODES_MAX]; /* whom to ask, besides the URL's */
  uint32_t count;
  uint32_t first_to_ask; /* counts through the URL's nodes and then `nodes` */
  int64_t check_at_us;   /* monotonic; until then, quiet connections rely on the last check */
};

/* What a writer needs to commit without a look at its rows (alone.c). */
struct valkey_alone {
  bool refused;         /* the server has no transactions for us */
  uint32_t may_fail;    /* replies in front of the next call's own: a slot that moves refuses absent keys */
  bool opened;          /* something was loaded since the last apply */
  bool watching;        /* the connection watches, since before that */
  bool is_stale;        /* the cache was dropped, and the watched values haven't been read again */
  uint64_t applies;     /* as watched */
  uint64_t known;       /* how many there were when what is recalled was so */
  uint64_t last_event;  /* likewise */
  uint64_t head;        /* what the transaction before leaves in VALKEY_HEAD */
  int64_t until;        /* server time at which the watched key goes; 0 = it is not there */
  char until_key[VALKEY_PREFIX_MAX + 32];
  bool renew, renewed;  /* that key, with the next watch; with the one under way */
  int64_t renew_at_us;  /* not before then, monotonic */
  uint32_t rests, rest; /* applies that look again before they try, after others were in the way */
};
/* A connection and what is known of it. */
struct valkey_link {
  struct valkey_wire *wire; /* NULL: lost, made again by the next call */
  uint32_t demotions;       /* the store's when it was made */
  uint32_t failures;        /* attempts to connect in a row that failed */
  int64_t retry_at_us;      /* not before then, monotonic */
  struct valkey_alone alone;
};

/* The link that the writers of an engine share (line.c). */
struct valkey_line {
  pthread_mutex_t lock;
  pthread_cond_t changed;
  uint32_t sessions;
  bool turn, taken;         /* somebody has the turn; somebody has the line */
  uint64_t sent, read;      /* transactions, and those whose answers were */
  bool hope;                /* nothing is known against the success of those under way */
  struct valkey_link link;  /* as the last answer left it, while nobody has the line */
  struct valkey_link hoped; /* what it will be behind the last one sent */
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
  pthread_mutex_t schema_lock; /* who changes the following */
  const struct valkey_schema *_Atomic schema;
  struct valkey_schema *schemas; /* all there were */
  bool upgrades; /* it has the word */
  struct hints *hints;
  bool visitor;
  atomic_bool running;       /* an engine's writer has connected and found no marks */
  atomic_bool nameless;      /* the server rejects CLIENT, so a move may overlook this engine (marks.c) */
  struct buffer mark_keys[MARK_PLACES];
  uint64_t token;            /* tells this store's connections from others' */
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
  bool hopes, mistaken; /* `link` is what it will be if all goes well; it did not */
  bool waits;           /* for the answers to its transaction, which has this number */
  uint64_t number;
  uint64_t head; /* what it leaves in VALKEY_HEAD */
  struct arena replies;     /* a writer's: until its apply */
  struct valkey_rows rows;  /* a writer's */
  struct arena scratch;     /* of one call */
  struct buffer request, body, low, high;
  struct valkey_words words, watch_words;
  struct valkey_words adds[INDEX_COUNT], removes[INDEX_COUNT];
  uint64_t stamp, stamps; /* of the apply under way; what they are made of */
  uint32_t group;
  struct recall *recall; /* NULL: this session asks for everything */
  bool recalled;         /* something, since the last apply */
  bool contends;         /* the current fetch reserves runs and bypasses the cache (contention.h) */
  bool reserved;         /* it holds reservations */
  bool lost_race;        /* another writer had changed a row that this batch loaded */
  uint32_t load_ahead;   /* so many eligible rows more than are asked for */
  const struct store_group *expected; /* remembered already */
  int64_t answer_us;     /* what the last transaction took */
  const struct valkey_reply *const *ahead; /* of the watch behind a transaction; not read yet */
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
  return store_has_feature(&s->base, FEATURE_short_rows);
}
static inline enum valkey_form valkey_current_form(const struct valkey_store *s) {
  if (store_has_feature(&s->base, FEATURE_appended_steps)) return VALKEY_APPENDED_STEPS;
  return valkey_is_compact(s) ? VALKEY_COMPACT : VALKEY_ORDINARY;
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
