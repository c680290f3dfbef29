/*
 * The insides of overlay and tx, shared by overlay.c, range.c and tx.c only.
 */
#ifndef OP_TX_OVERLAY_IMPL_H
#define OP_TX_OVERLAY_IMPL_H

#include "op/tx/overlay.h"
#include "op/tx/vec.h"

enum staged_how { STAGED_NONE, STAGED_EDIT, STAGED_INSERT, STAGED_DELETE };

/* One key of the batch. */
struct slot {
  uint64_t hash;
  enum record_kind kind;
  const void *key_record; /* for the store: KEY fields set */
  const void *stored;     /* as the store gave it; NULL = absent or not loaded */
  const void *current;    /* after the operations so far; NULL = absent */
  const void *outline;    /* the key and version of a row that isn't loaded; see tx_get_for_deletion */
  uint64_t omitted_bytes; /* of the outline's data */
  void *staged;           /* by the run under way */
  const struct ff_error *unreadable; /* why the stored row counts for nothing here */
  uint8_t how;            /* enum staged_how of `staged` */
  uint8_t holder;         /* of a run: enum run_holder */
  bool loaded, wanted, dirty, likely_absent;
  bool only_for_deletion; /* no operation has wanted the whole row */
  bool unread;   /* inserted without a look at the store (tx_insert_new) */
  bool collides; /* the staged record is such an insert, but the batch has loaded a row with its key */
  bool replaced; /* deleted in this batch after it was stored: a later insert is a new row */
  bool is_packed; /* a step that is written as part of its run */
  struct packed_run *packed_run; /* of a run or a step: see packed_steps.c */
};

struct range_entry {
  const uint8_t *key;
  uint32_t key_len;
  struct slot *slot;
  const void *record; /* live iff slot->current is still this */
};

/* One index range: store rows merged with what the batch changed, in their order; dead entries stay
 * until passed over. */
struct range {
  enum index_id index;
  uint64_t hash;      /* of index and prefix */
  struct range *next; /* in the bucket of the hash */
  const uint8_t *start; /* encoded prefix, or prefix and order when after */
  uint32_t start_len;
  bool after, backwards, may_skip_unfinished;
  const void *from;
  int64_t until; /* see declare_scan_until */
  uint32_t wanted, loaded;
  uint32_t foreseen[TX_FORESIGHTS], foreseen_round; /* tx_scan_next_unseen */
  bool complete, asked, has_packed_steps;
  const struct ff_error *unreadable; /* the first row in it that cannot be read */
  const void *last;        /* last store row, where the next load goes on */
  const uint8_t *last_key; /* its key: what lies behind is unknown while not complete */
  uint32_t last_key_len;
  struct range_entry *entries;
  uint32_t count, capacity;
  uint32_t first_live;
  uint32_t root_position; /* among the roots to prefetch, if it lists the children of one */
};

/* A batch of a thousand completions has a range of edges for each. */
#define RANGE_BUCKETS 128

struct overlay {
  struct arena *arena;
  const struct op_config *config;
  int64_t *relayed_through; /* op_config.relayed_through, copied before the first load */
  size_t answered; /* octets, tx_answers */
  bool wrote;      /* any operation */
  int64_t valid_until;
  struct overlay_time time;
  uint32_t round; /* of loading */
  const void *missed_first; /* in it */
  struct slot **table; /* open addressing */
  uint32_t table_size, slot_count;
  VEC(struct slot *) wanted;
  VEC(struct slot *) dirty;
  VEC(struct slot *) dirty_by_kind[RECORD_KIND_COUNT]; /* the same slots */
  VEC(struct range *) ranges;
  VEC(struct record_scan) key_scans; /* tx_eligible_keys */
  uint32_t key_scans_loaded;         /* the others are wanted */
  struct range *range_buckets[RANGE_BUCKETS];
  VEC(enum index_id) used[RECORD_KIND_COUNT]; /* indexes that have ranges */
  VEC(const struct event *) events;
  VEC(struct overlay_count) counts;
  VEC(struct stats_sample) samples;
  VEC(const struct ff_error *) unreadable;
  uint32_t unreadable_told;
  const struct overlay_watch *watch;
  struct listing *listing; /* listing.c; NULL until a claim needs it */
  struct merging *merging; /* contention.c; NULL unless the store merges */
  const struct overlay_source *source; /* NULL: there is none */
  bool source_fails;                   /* in this round */
  struct record_get *gets;
  struct record_scan *scans;
  struct slot **get_slots;
  struct range **scan_ranges;
  uint32_t get_count, scan_count;
};

struct tx {
  struct overlay *overlay;
  const struct overlay_run *run;
  uint64_t draws;
  uint32_t minted;
  int format; /* the raised format; copied so that it cannot change during a run */
  int64_t newest_event; /* tx_newest_event; copied for the same reason */
  VEC(struct slot *) staged;
  VEC(struct event *) events;
  VEC(struct overlay_count) counts;
  bool commit_on_error, timed_out, expects_heartbeats;
  size_t answers;
  int64_t valid_before;
  const struct ff_error *unreadable; /* of the read that answered FF_UNREADABLE */
  struct graph *graph; /* tx_graph */
  struct commit_cost cost; /* of the staged rows that tx_cost has measured */
};

struct declare {
  struct overlay *overlay;
};

struct slot *overlay_slot(struct overlay *, enum record_kind, const void *key_record);
/* The same for a row from the store. It outlives the batch, so it serves as the key uncopied. */
struct slot *overlay_slot_of_row(struct overlay *, enum record_kind, const void *row);
void overlay_want(struct overlay *, struct slot *);
static inline void overlay_mark_dirty(struct overlay *o, struct slot *s) {
  if (s->dirty) return;
  s->dirty = true;
  VEC_PUSH(o->arena, o->dirty, s);
  VEC_PUSH(o->arena, o->dirty_by_kind[s->kind], s);
}
/* The range of these arguments, made when new. */
struct range *range_find(struct overlay *, enum index_id, const void *from, bool after,
                         bool backwards);
struct range *range_find_finished(struct overlay *, const struct execution *from, bool after,
                                  bool backwards);
/* Loads what is missing at once. False: it cannot, and asks for it in the next round. */
bool overlay_has(struct overlay *, struct slot *);
bool overlay_has_more(struct overlay *, struct range *);
bool overlay_has_lines(struct overlay *);
/* Takes over what the store answered. */
void range_load(struct overlay *, struct range *, const struct record_scan *);
/* The slot's row as the store gave it, judged: what must not reach an operation is unreadable. */
void overlay_slot_load(struct overlay *, struct slot *, const void *record,
                       const struct ff_error *unreadable);
void overlay_note_unreadable(struct overlay *, const struct ff_error *);
/* Work of many in a row: claims and due work go on behind a row that cannot be read. Every other
 * range answers a question, which must not be answered as if the row were not there. */
bool index_is_queue(enum index_id);
/* The slot got a new current: makes it appear in the ranges where it now belongs. */
void ranges_consider(struct overlay *, struct slot *);

/* listing.c. listing_request returns false if no lane is wanted. The other two need overlay.listing. */
bool listing_request(struct overlay *, struct record_scan *);
void listing_load(struct overlay *, const struct ready_listing *);
void listing_consider(struct overlay *, const struct slot *);

/* contention.c: its part of a round and of the commit. Only if overlay.merging is set. */
uint32_t contention_request_count(const struct overlay *);
void contention_add_requests(struct overlay *);
void contention_loaded(struct overlay *);
void contention_collect(struct overlay *, struct record_changes *);

#endif
