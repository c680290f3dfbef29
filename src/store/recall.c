/*
 * A hash table whose entries also stand in a ring in the order they came: the oldest makes room.
 *
 * Of a range its first rows are known, without a gap, and perhaps that there are no more. A row that is no longer
 * eligible leaves them; one that is only forgotten takes all behind it along.
 */
#include "store/recall.h"

#include "record/ready.h"
#include "store/calls.h"
#include "store/pack.h"
#include "store/tree_cache.h"

#include <pthread.h>
#include <stdlib.h>

#define ENTRIES 16384u /* a power of two: more than one engine's workers hold leases */
#define ROW_MAX 4096u  /* bytes of a packed row */
#define RUN_ROWS_MAX_BYTES ((size_t)32 << 20) /* of all runs */
#define HEADS_MAX 1024u /* of one range */
#define RANK_SIZE 30u  /* of the order within a range: priority, time, partition, id */

struct entry;
struct heads {
  struct entry **rows; /* from `first` on, ascending */
  uint32_t first, count, room;
  bool whole; /* nothing lies behind them */
};

struct entry {
  struct entry *next; /* in its bucket */
  uint64_t hash, version;
  uint32_t place; /* in the ring */
  uint32_t name_len;
  struct packed *row;    /* inside this entry; NULL = known to be absent */
  struct heads *heads;   /* of a range, else NULL */
  struct heads *head_of; /* of a row among them, else NULL */
  struct recall_rows *rows; /* of a run */
  bool wants_rows;
  bool is_resting; /* a run that is neither leased nor ready */
  uint8_t rank[RANK_SIZE];
  uint8_t name[];
};

struct recall {
  pthread_mutex_t lock;
  bool keeps_heads;
  uint32_t newest; /* the ring's next place */
  uint32_t count;
  size_t rows_bytes;
  struct entry *buckets[ENTRIES], *ring[ENTRIES];
  struct tree_cache tree; /* only for scans, so it is empty until it has a range */
};

struct recall *recall_new(bool heads) {
  struct recall *r = heap_zalloc(sizeof *r);
  r->keeps_heads = heads;
  tree_cache_init(&r->tree);
  pthread_mutex_init(&r->lock, NULL);
  return r;
}

void recall_free(struct recall *r) {
  if (!r) return;
  recall_forget_all(r);
  tree_cache_fini(&r->tree);
  pthread_mutex_destroy(&r->lock);
  free(r);
}

/* ---- names ---- */

/* A row by its key and epoch, a range by the fields it has in common. Texts of keys may be long. */
struct name {
  uint8_t *ptr;
  size_t len;
  uint8_t room[256];
};

static void name_begin(struct name *n, size_t size) {
  n->ptr = size <= sizeof n->room ? n->room : heap_alloc(size);
}

static void name_end(struct name *n) {
  if (n->ptr != n->room) free(n->ptr);
}

static void name_row(struct name *n, enum record_kind kind, const void *key, int64_t epoch) {
  name_begin(n, 1 + sizeof epoch + record_key_size(kind, key) + RECORD_KEY_FIXED_MAX);
  n->ptr[0] = (uint8_t)kind;
  memcpy(n->ptr + 1, &epoch, sizeof epoch);
  n->len = 1 + sizeof epoch + record_key_encode(kind, key, n->ptr + 1 + sizeof epoch);
}

static void name_range(struct name *n, const struct execution *from) {
  unsigned parts = index_infos[INDEX_execution_eligible].prefix_count;
  name_begin(n, 1 + index_key_size(INDEX_execution_eligible, from, parts) + RECORD_KEY_FIXED_MAX);
  n->ptr[0] = RECORD_KIND_COUNT;
  n->len = 1 + index_key_encode(INDEX_execution_eligible, from, parts, n->ptr + 1);
}

/* A range, and behind its name the rank of the execution in it. */
static const uint8_t *name_ranked(struct name *n, const struct execution *x) {
  const struct index_info *info = &index_infos[INDEX_execution_eligible];
  name_begin(n, 1 + index_key_size(INDEX_execution_eligible, x, info->part_count) +
                    RECORD_KEY_FIXED_MAX);
  n->ptr[0] = RECORD_KIND_COUNT;
  n->len = 1 + index_key_encode(INDEX_execution_eligible, x, info->part_count, n->ptr + 1);
  n->len -= RANK_SIZE;
  return n->ptr + n->len;
}

/* ---- the first rows of a range ---- */

static struct entry *head_at(const struct heads *h, uint32_t i) { return h->rows[h->first + i]; }

static bool is_before(const struct heads *h, uint32_t i, const uint8_t *rank, bool after) {
  int d = memcmp(head_at(h, i)->rank, rank, RANK_SIZE);
  return d < 0 || (after && d == 0);
}

/* How many rank below, or as high when `after`. Mostly the first one goes, and a new one comes last. */
static uint32_t heads_before(const struct heads *h, const uint8_t *rank, bool after) {
  uint32_t low = 0, high = h->count;
  if (!high || !is_before(h, 0, rank, after)) return 0;
  if (is_before(h, high - 1, rank, after)) return high;
  while (low < high) {
    uint32_t middle = (low + high) / 2;
    if (is_before(h, middle, rank, after)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/* Of what lies from there on nothing is known any more. */
static void heads_cut(struct heads *h, uint32_t from) {
  for (uint32_t i = from; i < h->count; i++) head_at(h, i)->head_of = NULL;
  h->count = from;
  h->whole = false;
}

static void heads_insert(struct heads *h, uint32_t at, struct entry *row) {
  if (h->first + h->count == h->room) {
    uint32_t room = 2 * h->count + 16;
    struct entry **rows = heap_alloc(room * sizeof *rows);
    if (h->count) memcpy(rows, h->rows + h->first, h->count * sizeof *rows);
    free(h->rows);
    h->rows = rows;
    h->first = 0;
    h->room = room;
  }
  struct entry **place = h->rows + h->first + at;
  memmove(place + 1, place, (h->count - at) * sizeof *place);
  *place = row;
  row->head_of = h;
  h->count++;
}

/* It is not eligible any more, or not there. */
static void heads_leave(struct entry *row) {
  struct heads *h = row->head_of;
  if (!h) return;
  uint32_t at = heads_before(h, row->rank, false);
  struct entry **place = h->rows + h->first + at;
  INVARIANT(*place == row);
  if (at) memmove(place, place + 1, (h->count - at - 1) * sizeof *place);
  else h->first++;
  h->count--;
  row->head_of = NULL;
}

/* ---- the table; the lock is held ---- */

static uint64_t hash_of(const struct name *name) {
  return hash_mix64(hash_fnv1a64(name->ptr, name->len));
}

/* Where the entry hangs, or would. */
static struct entry **find(struct recall *r, const struct name *name, uint64_t hash) {
  struct entry **at = &r->buckets[hash % ENTRIES];
  while (*at && ((*at)->hash != hash || (*at)->name_len != name->len ||
                 memcmp((*at)->name, name->ptr, name->len) != 0))
    at = &(*at)->next;
  return at;
}

static void drop_rows(struct recall *r, struct entry *run) {
  if (!run->rows) return;
  r->rows_bytes -= recall_rows_bytes(run->rows);
  recall_rows_free(run->rows);
  run->rows = NULL;
}

static void entry_free(struct recall *r, struct entry *gone) {
  drop_rows(r, gone);
  if (gone->heads) free(gone->heads->rows);
  free(gone->heads);
  free(gone);
}

static void drop(struct recall *r, struct entry **at) {
  struct entry *gone = *at;
  if (gone->heads) heads_cut(gone->heads, 0);
  if (gone->head_of) heads_cut(gone->head_of, heads_before(gone->head_of, gone->rank, false));
  *at = gone->next;
  r->ring[gone->place] = NULL;
  r->count--;
  entry_free(r, gone);
}

static struct entry *entry_new(const struct name *name, enum record_kind kind, const void *record) {
  struct pack_plan plan = {.size = 0};
  size_t head = (sizeof(struct entry) + name->len + 7) & ~(size_t)7;
  if (record) pack_measure(kind, record, &plan);
  if (plan.size > ROW_MAX) return NULL;
  struct entry *new = heap_alloc(head + plan.size);
  *new = (struct entry){.hash = hash_of(name), .name_len = (uint32_t)name->len};
  memcpy(new->name, name->ptr, name->len);
  if (!record) return new;
  new->version = ((const struct record_head *)record)->version;
  new->is_resting = kind == RECORD_KIND_execution && recall_is_resting(record);
  new->wants_rows = kind == RECORD_KIND_execution && recall_rows_are_useful(record);
  new->row = (struct packed *)((uint8_t *)new + head);
  pack_write(kind, record, &plan, new->row);
  return new;
}

/* The ring's next place, freed of who stands there. */
static uint32_t make_room(struct recall *r) {
  uint32_t place = r->newest % ENTRIES;
  r->newest = place + 1;
  struct entry *oldest = r->ring[place];
  if (!oldest) return place;
  struct entry **at = &r->buckets[oldest->hash % ENTRIES];
  while (*at != oldest) at = &(*at)->next;
  drop(r, at);
  return place;
}

/* Takes the place of what was known, unless that is newer. Large rows are forgotten instead: NULL. */
static struct entry *put(struct recall *r, const struct name *name, enum record_kind kind,
                         const void *record) {
  struct entry *new = entry_new(name, kind, record);
  uint64_t hash = hash_of(name);
  struct entry **at = find(r, name, hash);
  if (*at && new && new->row && (*at)->version > new->version) {
    free(new);
    return NULL;
  }
  if (*at && new) {
    new->rows = (*at)->rows;
    (*at)->rows = NULL;
  }
  if (*at) drop(r, at);
  if (!new) return NULL;
  new->place = make_room(r);
  r->ring[new->place] = new;
  new->next = r->buckets[hash % ENTRIES];
  r->buckets[hash % ENTRIES] = new;
  r->count++;
  return new;
}

static void forget(struct recall *r, const struct name *name) {
  struct entry **at = find(r, name, hash_of(name));
  if (*at) drop(r, at);
}

static void forget_tree(struct recall *r) {
  if (!r->tree.ranges.count) return;
  tree_cache_fini(&r->tree);
  tree_cache_init(&r->tree);
}

/* From the newest back: who forgets with every batch knows little each time. */
void recall_forget_all(struct recall *r) {
  pthread_mutex_lock(&r->lock);
  forget_tree(r);
  for (uint32_t place = r->newest; r->count;) {
    struct entry *gone = r->ring[--place % ENTRIES];
    if (!gone) continue;
    r->ring[gone->place] = r->buckets[gone->hash % ENTRIES] = NULL;
    r->count--;
    entry_free(r, gone);
  }
  pthread_mutex_unlock(&r->lock);
}

/* ---- what is worth knowing ---- */

bool recall_is_global(enum record_kind kind) {
  return record_infos[kind].tag == RECORD_TAG_G && kind != RECORD_KIND_worker &&
         kind != RECORD_KIND_task_backlog && kind != RECORD_KIND_task_stats &&
         !record_is_of_admission(kind);
}

/* With the epoch: queues change with every step of work that is in one. */
static bool is_kept(const struct recall *r, enum record_kind kind) {
  return recall_is_global(kind) || (r->keeps_heads && record_is_of_admission(kind));
}

bool recall_row(struct recall *r, enum record_kind kind, const void *key, int64_t epoch,
                struct arena *arena, const void **record) {
  struct name name;
  if (kind == RECORD_KIND_execution) epoch = 0;
  else if (!is_kept(r, kind) || epoch < 0) return false;
  name_row(&name, kind, key, epoch);
  pthread_mutex_lock(&r->lock);
  const struct entry *known = *find(r, &name, hash_of(&name));
  if (known) *record = known->row ? pack_read(kind, known->row, arena) : NULL;
  pthread_mutex_unlock(&r->lock);
  name_end(&name);
  return known != NULL;
}

/* ---- the rows of runs ---- */

static struct entry **find_run(struct recall *r, const struct execution *key) {
  struct name name;
  name_row(&name, RECORD_KIND_execution, key, 0);
  struct entry **at = find(r, &name, hash_of(&name));
  name_end(&name);
  return at;
}

static const struct recall_rows *rows_of(struct recall *r, const struct execution *run) {
  const struct entry *known = *find_run(r, run);
  return known && known->version == run->head.version ? known->rows : NULL;
}

bool recall_run_row(struct recall *r, const struct execution *run, struct record_get *get,
                    struct arena *arena) {
  pthread_mutex_lock(&r->lock);
  bool known = recall_rows_get(rows_of(r, run), run, get, arena);
  pthread_mutex_unlock(&r->lock);
  return known;
}

bool recall_run_scan(struct recall *r, const struct execution *run, struct record_scan *s,
                     struct arena *arena, struct recalled_range *range) {
  pthread_mutex_lock(&r->lock);
  bool known = recall_rows_scan(rows_of(r, run), run, s, arena, range);
  pthread_mutex_unlock(&r->lock);
  return known;
}

/* `record` is NULL if the row is gone or unknown. The lock is held. */
static void learn_run_row(struct recall *r, enum record_kind kind, const void *key,
                          const void *record) {
  struct execution owner;
  struct entry *run = recall_rows_owner(kind, key, &owner) ? *find_run(r, &owner) : NULL;
  if (!run || !(run->rows || run->wants_rows)) return;
  r->rows_bytes -= recall_rows_bytes(run->rows);
  if (record) recall_rows_put(&run->rows, kind, record);
  else recall_rows_remove(run->rows, kind, key);
  r->rows_bytes += recall_rows_bytes(run->rows);
  if (r->rows_bytes <= RUN_ROWS_MAX_BYTES) return;
  for (uint32_t place = r->newest; r->rows_bytes > RUN_ROWS_MAX_BYTES / 4 * 3; place++)
    if (r->ring[place % ENTRIES]) drop_rows(r, r->ring[place % ENTRIES]);
}

bool recall_forget_outdated(struct recall *r, const struct execution *const *loaded,
                            uint32_t count) {
  bool was_resting = false;
  pthread_mutex_lock(&r->lock);
  for (uint32_t i = 0; i < count; i++) {
    if (loaded[i]->head.version == 1) continue;
    struct entry **at = find_run(r, loaded[i]);
    if (!*at || (*at)->version >= loaded[i]->head.version) continue;
    was_resting |= (*at)->is_resting;
    drop(r, at);
  }
  pthread_mutex_unlock(&r->lock);
  return was_resting;
}

/* ---- ranges ---- */

static bool is_of_ranges(const struct record_scan *s) {
  return s->index == INDEX_execution_eligible && !s->after && !s->backwards;
}

static struct heads *find_heads(struct recall *r, const struct name *range) {
  const struct entry *known = *find(r, range, hash_of(range));
  return known ? known->heads : NULL;
}

bool recall_is_empty(struct recall *r, const struct record_scan *s) {
  if (!is_of_ranges(s)) return false;
  struct name name;
  name_range(&name, s->from);
  pthread_mutex_lock(&r->lock);
  const struct heads *h = find_heads(r, &name);
  bool empty = h && h->whole && !h->count;
  pthread_mutex_unlock(&r->lock);
  name_end(&name);
  return empty;
}

bool recall_scan(struct recall *r, struct record_scan *s, struct arena *arena) {
  if (s->index != INDEX_execution_eligible || s->backwards) return false;
  struct name name;
  const uint8_t *rank = name_ranked(&name, s->from);
  pthread_mutex_lock(&r->lock);
  const struct heads *h = find_heads(r, &name);
  uint32_t at = h && s->after ? heads_before(h, rank, true) : 0, left = h ? h->count - at : 0;
  bool known = h && (h->whole || left >= s->limit);
  if (known) store_scan_reset(s);
  for (uint32_t i = 0; known && i < left && i < s->limit; i++)
    store_scan_push(s, pack_read(RECORD_KIND_execution, head_at(h, at + i)->row, arena), arena);
  if (known) s->complete = h->whole && left <= s->limit;
  pthread_mutex_unlock(&r->lock);
  name_end(&name);
  return known;
}

bool recall_tree_scan(struct recall *r, struct record_scan *s, struct arena *arena) {
  if (!tree_cache_takes(s)) return false;
  pthread_mutex_lock(&r->lock);
  bool known = tree_cache_scan(&r->tree, s, arena);
  pthread_mutex_unlock(&r->lock);
  return known;
}

uint32_t recall_tree_read_ahead(struct recall *r, const struct record_scan *s) {
  if (!tree_cache_takes(s)) return 0;
  pthread_mutex_lock(&r->lock);
  uint32_t rows = tree_cache_read_ahead(&r->tree, s);
  pthread_mutex_unlock(&r->lock);
  return rows;
}

/* ---- the other ranges of a claim: an entry means that the range is empty ---- */

static const enum index_id claim_ranges[] = {INDEX_execution_ready, INDEX_execution_claim_request};

static bool is_claim_range(const struct record_scan *s) {
  for (size_t i = 0; i < ARRAY_LEN(claim_ranges); i++)
    if (s->index == claim_ranges[i]) return !s->after;
  return false;
}

static void name_claim_range(struct name *n, enum index_id index, const void *run) {
  unsigned parts = index_infos[index].prefix_count;
  name_begin(n, 1 + sizeof index + index_key_size(index, run, parts) + RECORD_KEY_FIXED_MAX);
  n->ptr[0] = RECORD_KIND_COUNT + 1;
  memcpy(n->ptr + 1, &index, sizeof index);
  n->len = 1 + sizeof index + index_key_encode(index, run, parts, n->ptr + 1 + sizeof index);
}

/* An entry means that the lane has no line (record/ready.h). */
static void name_idle_lane(struct name *n, struct ff_str lane) {
  name_begin(n, 1 + lane.len);
  n->ptr[0] = RECORD_KIND_COUNT + 2;
  if (lane.len) memcpy(n->ptr + 1, lane.ptr, lane.len);
  n->len = 1 + lane.len;
}

static bool are_lanes_idle(struct recall *r, struct ff_strs lanes) {
  bool idle = true;
  pthread_mutex_lock(&r->lock);
  for (size_t i = 0; i < lanes.count && idle; i++) {
    struct name name;
    name_idle_lane(&name, lanes.items[i]);
    idle = *find(r, &name, hash_of(&name)) != NULL;
    name_end(&name);
  }
  pthread_mutex_unlock(&r->lock);
  return idle;
}

bool recall_claim_range_is_empty(struct recall *r, const struct record_scan *s) {
  if (s->listing) return are_lanes_idle(r, s->listing->lanes);
  if (!is_claim_range(s)) return false;
  struct name name;
  name_claim_range(&name, s->index, s->from);
  pthread_mutex_lock(&r->lock);
  bool empty = *find(r, &name, hash_of(&name)) != NULL;
  pthread_mutex_unlock(&r->lock);
  name_end(&name);
  return empty;
}

/* ---- learning; the lock is held ---- */

static void learn_claim_range(struct recall *r, enum index_id index, const void *run, bool empty) {
  struct name name;
  name_claim_range(&name, index, run);
  if (empty) (void)put(r, &name, RECORD_KIND_execution, NULL);
  else forget(r, &name);
  name_end(&name);
}

static void learn_lane(struct recall *r, struct ff_str lane, bool is_busy) {
  struct name name;
  name_idle_lane(&name, lane);
  if (is_busy) forget(r, &name);
  else if (!*find(r, &name, hash_of(&name))) (void)put(r, &name, RECORD_KIND_lane, NULL);
  name_end(&name);
}

static void learn_listing(struct recall *r, const struct ready_listing *listing) {
  bool *is_busy = ready_listing_busy_lanes(listing);
  for (size_t i = 0; i < listing->lanes.count; i++)
    learn_lane(r, listing->lanes.items[i], is_busy[i]);
  free(is_busy);
}

static bool learn_row(struct recall *r, enum record_kind kind, const void *key, int64_t epoch,
                      const void *record, bool keep, struct entry **row) {
  struct name name;
  name_row(&name, kind, key, epoch);
  struct entry *known = keep ? put(r, &name, kind, record) : NULL;
  if (!keep) forget(r, &name);
  if (row) *row = known;
  name_end(&name);
  return known != NULL;
}

/* Would a row of this rank stand among the first that are known? */
static bool is_among(const struct heads *h, const uint8_t *rank, uint32_t *at) {
  *at = h ? heads_before(h, rank, false) : 0;
  return h && (*at < h->count || h->whole);
}

/* An eligible row, remembered where it belongs to the first of its range. */
static bool learn_head(struct recall *r, const struct execution *x) {
  struct name range;
  struct entry *row = NULL;
  uint32_t at;
  const uint8_t *rank = name_ranked(&range, x);
  struct heads *h = find_heads(r, &range);
  if (is_among(h, rank, &at)) {
    if (at < HEADS_MAX) (void)learn_row(r, RECORD_KIND_execution, x, 0, x, true, &row);
    h = find_heads(r, &range); /* making room may have cut it short, or dropped it */
    if (is_among(h, rank, &at)) {
      if (row) memcpy(row->rank, rank, RANK_SIZE), heads_insert(h, at, row);
      else heads_cut(h, at);
    }
  }
  name_end(&range);
  return row != NULL;
}

static void learn_range(struct recall *r, const struct record_scan *s) {
  struct name name;
  bool whole = s->complete && !s->unreadable_count;
  name_range(&name, s->from);
  forget(r, &name);
  if ((r->keeps_heads && s->limit < RECALL_MANY) || (whole && !s->count)) {
    struct entry *range = put(r, &name, RECORD_KIND_execution, NULL);
    range->heads = heap_zalloc(sizeof *range->heads);
    range->heads->whole = true; /* up to where it is known */
    for (uint32_t i = 0; i < s->count; i++) (void)learn_head(r, s->records[i]);
    struct heads *h = find_heads(r, &name);
    if (h) h->whole &= whole;
  }
  name_end(&name);
}

/* A leased run will be ended, renewed or reported on, and a waiting run will be woken. Each claim of a parent reads the
 * results of its finished children. */
static bool is_worth_keeping(const struct execution *x) {
  if (x->ownership_state == FF_ownership_state_leased) return true;
  if (x->lifecycle_phase != FF_lifecycle_phase_terminal) return recall_rows_are_useful(x);
  return !uuid_is_nil(x->parent_id);
}

static void learn_execution(struct recall *r, const struct record_write *w, bool applied) {
  const struct execution *x = w->record;
  bool stays = w->kind != RECORD_DELETE;
  bool eligible = stays && x->eligibility_state == FF_eligibility_state_eligible_now;
  bool keeps = applied && stays && is_worth_keeping(x);
  struct name name;
  for (size_t i = 0; r->keeps_heads && stays && i < ARRAY_LEN(claim_ranges); i++)
    if (index_matches(claim_ranges[i], x)) learn_claim_range(r, claim_ranges[i], x, false);
  if (w->kind != RECORD_INSERT) {
    struct entry *known = *find_run(r, x);
    if (known) heads_leave(known);
    if (known && known->version != w->base_version) drop_rows(r, known);
  }
  if (eligible && applied && r->keeps_heads) {
    if (learn_head(r, x)) return;
  } else if (eligible) {
    name_range(&name, x);
    forget(r, &name);
    name_end(&name);
  }
  if (keeps || w->kind != RECORD_INSERT)
    (void)learn_row(r, RECORD_KIND_execution, x, 0, x, keeps, NULL);
}

void recall_loaded(struct recall *r, const struct record_get *gets, uint32_t get_count,
                   const struct record_scan *scans, uint32_t scan_count, int64_t epoch) {
  pthread_mutex_lock(&r->lock);
  for (uint32_t i = 0; i < get_count && epoch >= 0; i++)
    if (is_kept(r, gets[i].kind) && !gets[i].unreadable)
      (void)learn_row(r, gets[i].kind, gets[i].key, epoch, gets[i].record, true, NULL);
  for (uint32_t i = 0; i < get_count; i++)
    if (gets[i].record) learn_run_row(r, gets[i].kind, gets[i].record, gets[i].record);
  for (uint32_t i = 0; i < scan_count; i++) {
    const struct record_scan *s = &scans[i];
    for (uint32_t k = 0; k < s->count && s->count <= RECALL_ROWS_MAX; k++)
      learn_run_row(r, index_infos[s->index].kind, s->records[k], s->records[k]);
    if (is_of_ranges(s)) learn_range(r, s);
    else if (r->keeps_heads && s->listing) learn_listing(r, s->listing);
    else if (r->keeps_heads && is_claim_range(s))
      learn_claim_range(r, s->index, s->from, !s->count && !s->unreadable_count);
    else if (r->keeps_heads) tree_cache_add_scan(&r->tree, s);
  }
  if (tree_cache_bytes(&r->tree) > TREE_CACHE_MAX_BYTES) forget_tree(r);
  pthread_mutex_unlock(&r->lock);
}

void recall_applied(struct recall *r, const struct store_group *g, bool applied, int64_t epoch) {
  pthread_mutex_lock(&r->lock);
  for (uint32_t i = 0; i < g->changes.write_count; i++) {
    const struct record_write *w = &g->changes.writes[i];
    const void *record = w->kind == RECORD_DELETE ? NULL : w->record;
    struct ready_line line;
    if (r->keeps_heads && record && ready_line_of(w->record_kind, record, &line))
      learn_lane(r, line.lane_id, true);
    if (is_kept(r, w->record_kind) && epoch >= 0)
      (void)learn_row(r, w->record_kind, w->record, epoch, record, applied, NULL);
    if (w->record_kind == RECORD_KIND_execution) learn_execution(r, w, applied);
    if (r->tree.ranges.count && w->record_kind != RECORD_KIND_named_limit)
      tree_cache_add_write(&r->tree, w);
  }
  for (uint32_t i = 0; i < g->changes.write_count; i++) { /* after their runs */
    const struct record_write *w = &g->changes.writes[i];
    learn_run_row(r, w->record_kind, w->record,
                  applied && w->kind != RECORD_DELETE ? w->record : NULL);
  }
  if (!applied || tree_cache_bytes(&r->tree) > TREE_CACHE_MAX_BYTES) forget_tree(r);
  pthread_mutex_unlock(&r->lock);
}

void recall_forget_execution(struct recall *r, const struct execution *key) {
  pthread_mutex_lock(&r->lock);
  (void)learn_row(r, RECORD_KIND_execution, key, 0, NULL, false, NULL);
  pthread_mutex_unlock(&r->lock);
}

void recall_forget_range(struct recall *r, const struct execution *from) {
  struct name name;
  name_range(&name, from);
  pthread_mutex_lock(&r->lock);
  forget(r, &name);
  pthread_mutex_unlock(&r->lock);
  name_end(&name);
}
