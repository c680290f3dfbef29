/*
 * The insides of the memory store, shared by the files of this folder only.
 *
 * Lock: memory_data.lock (shared for fetch and read_log, exclusive for apply and trim_log) guards
 * everything below it; the listeners have a lock of their own. No lock is held between two calls:
 * what a fetch saw is version-checked by apply.
 */
#ifndef STORE_MEMORY_IMPL_H
#define STORE_MEMORY_IMPL_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE 1 /* pthread_rwlock_t under -std=c17; include this header first */
#endif

#include "store/btree.h"
#include "store/pack.h"
#include "store/slab.h"
#include "store/store.h"

#include <pthread.h>
#include <stdatomic.h>

#define MEMORY_KIND_INDEXES_MAX 24
#define MEMORY_SLOTS_PER_CHUNK 1024u
#define MEMORY_GENERATION_SHIFT 48 /* in record_head.store_row */
#define MEMORY_EVENTS_PER_CHUNK 512u

/* One stored record. Its keys live in the items of the trees, so that leaving an index needs no
 * encoding. */
struct memory_row {
  uint64_t version; /* 0 = absent: just being inserted, or deleted */
  uint32_t number;  /* what record_head.store_row says; 0 for events */
  uint32_t stage;   /* the last write of the group under way that touches it */
  enum record_kind kind;
  bool gone;           /* deleted and kept: its key is in `gone`, not in `primaries` */
  bool used;           /* sqlite/recent.c: since it was last looked at for leaving */
  uint16_t generation; /* tells it from an earlier row with the same key and version; 0 = not tracked */
  uint64_t written;    /* sqlite/recent.c: the redo log's entry that holds it, 0 = read from the tables */
  uint64_t born;       /* sqlite/recent.c: the entry that inserted it, 0 = not known */
  struct packed *data; /* NULL while absent */
  struct btree_item *primary;
  struct btree_item *entries[]; /* per index of the kind, NULL = not a member */
};

/* One event of the log. The events of an execution form a ring: the newest points at the oldest. */
struct memory_event {
  struct memory_event *next; /* of the same execution; behind the newest its oldest */
  struct btree_item *ring;
  uint64_t event_id;
  int64_t at;
  struct packed packed;
};

/* A record can be in an index only if the masked word at this offset is from `least` to `least + range`. */
struct memory_filter {
  uint64_t mask, least, range;
  uint32_t offset;
};

/* The indexes a kind has besides its primary key. */
struct memory_kind {
  uint32_t index_count;
  enum index_id indexes[MEMORY_KIND_INDEXES_MAX];
  struct memory_filter filters[MEMORY_KIND_INDEXES_MAX];
  bool
      can_change[MEMORY_KIND_INDEXES_MAX]; /* some field of the index may change after the insert */
};

/* One write of the group under way, checked and not yet carried out. */
struct memory_stage {
  struct memory_row *row;
  const struct record_write *write;
  struct packed *data; /* what the row is going to hold, NULL = nothing */
  uint64_t former_version;
  bool created;
};

struct memory_listener {
  const struct store *store;
  store_hint_fn fn;
  void *user;
};

/* What all openers of one name share. */
struct memory_data {
  struct memory_data *next; /* under the registry lock, with openers */
  uint32_t openers, engines; /* engines: openers that are no visitors */
  char *name;
  size_t name_len;
  _Atomic int64_t last_now;

  pthread_rwlock_t lock;
  struct slab slab;
  struct memory_kind kinds[RECORD_KIND_COUNT];
  struct btree primaries[RECORD_KIND_COUNT];
  struct btree gone[RECORD_KIND_COUNT]; /* what is deleted and kept: no scan walks over it */
  struct btree indexes[INDEX_COUNT];
  struct memory_row ***slots; /* by row number - 1 */
  uint32_t slot_count, slot_chunks;
  uint32_t *free_numbers;
  uint32_t free_count, free_capacity;
  struct memory_event ***event_chunks; /* the retained events by id */
  uint32_t event_chunk_count, event_chunk_capacity;
  uint64_t event_chunk_first;       /* events in chunks already given back */
  uint64_t event_first, event_next; /* ids: the oldest retained, the next to be given */
  struct btree event_rings;         /* the newest event by the prefix of event_by_execution */
  struct memory_stage *stages;
  uint32_t stage_capacity;
  uint32_t generations;
  struct memory_reservation *reservations;
  bool keeps_absent; /* rows stay when they are deleted */
  size_t data_bytes; /* of all packed records but events */

  pthread_mutex_t listener_lock;
  struct memory_listener *listeners;
  uint32_t listener_count;
};

struct memory_store {
  struct store store;
  struct memory_data *data;
  int64_t (*clock_ms)(void *user);
  void *clock_user;
  struct store_faults faults;
  atomic_uint sessions;
  bool visitor;
};

struct memory_session {
  struct memory_store *store; /* first: calls.h */
  enum store_session_kind kind;
};

/* An encoded key: usually on the stack. */
struct memory_key {
  uint8_t *ptr;
  size_t len;
  uint8_t small[192];
};
void memory_key_record(struct memory_key *k, enum record_kind kind, const void *record);
void memory_key_index(struct memory_key *k, enum index_id index, const void *record,
                      unsigned parts);
void memory_key_fini(struct memory_key *k);

/* ---- memory.c ---- */
/* Fair to who takes it exclusively. */
void memory_lock_init(pthread_rwlock_t *lock);
struct memory_data *memory_data_new(struct ff_str name);
void memory_data_free(struct memory_data *d);

/* ---- rows.c: rows and their indexes; exclusive lock unless said otherwise ---- */
void memory_rows_init(struct memory_data *d);
void memory_rows_fini(struct memory_data *d);
/* The row of a record that was read before, or of a key alone. */
struct memory_row *memory_row_locate(struct memory_data *d, enum record_kind kind,
                                     const void *record);
/* All or nothing; false = conflict. */
bool memory_group_apply(struct memory_data *d, const struct store_group *group);
/* Its two halves: the first checks and packs the writes, and takes nothing back of what it finds right;
 * needs no lock against readers when all keys have their rows. */
bool memory_group_stage(struct memory_data *d, const struct store_group *group,
                        struct memory_stage *stages);
void memory_group_unstage(struct memory_data *d, struct memory_stage *stages, uint32_t count);
void memory_group_enter(struct memory_data *d, struct memory_stage *stages, uint32_t count);
/* The row of that key, made absent when there is none. */
struct memory_row *memory_row_put(struct memory_data *d, enum record_kind kind, const void *key,
                                  bool *created);
/* What an absent row holds from now on. */
void memory_row_fill(struct memory_data *d, struct memory_row *row, const void *record);
/* Forgets a row and its key. */
void memory_row_drop(struct memory_data *d, struct memory_row *row);
struct memory_row *memory_row_numbered(const struct memory_data *d, uint32_t number);

/* ---- read.c: fetch under the shared lock ---- */
/* The items of a range in the direction of the scan; the trees must not change meanwhile. */
struct memory_walk {
  const struct btree *tree;
  struct memory_key prefix;
  struct btree_cursor cursor;
  bool backwards;
};
void memory_walk_begin(struct memory_walk *w, const struct memory_data *d,
                       const struct record_scan *scan);
/* Back to the beginning, in trees that have changed. */
void memory_walk_again(struct memory_walk *w, const struct record_scan *scan);
/* NULL at the end. */
const struct btree_item *memory_walk_next(struct memory_walk *w);
const void *memory_item_read(const struct record_scan *, const struct btree_item *, struct arena *);
void memory_walk_end(struct memory_walk *w);
/* Of a row that is not absent. */
const void *memory_row_read(const struct memory_row *row, struct arena *arena);
void memory_get(const struct memory_store *m, struct record_get *get, struct arena *arena);
void memory_list_lines(const struct memory_data *, struct ready_listing *, struct arena *);
enum ff_rc memory_scan(const struct memory_store *m, struct record_scan *scan, struct arena *arena,
                       struct ff_error *e);

/* ---- merge.c and contention.c: the requests of record/admission.h; exclusive lock ---- */
/* Like memory_group_apply, for a group with merges. */
bool memory_group_merge(struct memory_data *d, struct store_group *group);
/* Answers a scan that carries a prefetch or a reservation. */
enum ff_rc memory_answer_claim(const struct memory_session *session, struct record_scan *scan,
                               struct arena *arena, struct ff_error *e);
void memory_release_runs(const struct memory_session *session);
/* The last part of the node's path. */
struct ff_str memory_node_part(const struct queue *node);

/* ---- log.c: the event log ---- */
void memory_log_init(struct memory_data *d);
void memory_log_fini(struct memory_data *d);
/* An empty log goes on behind `id`. */
void memory_log_start_behind(struct memory_data *d, uint64_t id);
void memory_log_append(struct memory_data *d, const struct event *event);
/* Its two halves: the first needs no lock against readers. */
struct memory_event *memory_event_new(struct memory_data *d, const struct event *event,
                                      uint64_t event_id);
void memory_event_free(struct memory_data *d, struct memory_event *e);
void memory_event_enter(struct memory_data *d, struct memory_event *e, const struct event *event);
/* Takes the oldest event out. */
void memory_log_drop_oldest(struct memory_data *d);
/* Reads, under the shared lock. */
const void *memory_log_get(const struct memory_data *d, uint64_t event_id, struct arena *arena);
void memory_log_scan(const struct memory_data *d, struct record_scan *scan, struct arena *arena);
/* Events behind *position, added to those that are there, up to limit of them; moves *position behind
 * the last one. */
void memory_log_read(const struct memory_data *d, struct arena *arena, uint64_t *position,
                     uint32_t limit, const struct event **events, uint32_t *count);
enum ff_rc memory_read_log(struct store_session *, struct arena *, struct ff_bytes cursor,
                           uint32_t limit, const struct event ***events, uint32_t *count,
                           struct ff_bytes *next, bool *dropped, struct ff_error *);
enum ff_rc memory_restore_log(struct store_session *, const struct event *const *events,
                              uint32_t count, uint64_t end, struct ff_error *);
enum ff_rc memory_delete_events(struct store_session *session, const uint64_t *ids,
                                uint32_t count, struct ff_error *e);
enum ff_rc memory_trim_log(struct store_session *, int64_t before, uint64_t keep, uint32_t limit,
                           uint32_t *removed, struct ff_error *);

#endif
