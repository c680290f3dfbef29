/*
 * See recall_rows.h. The rows are in an array, the least recently written first.
 */
#include "store/recall_rows.h"

#include "record/key_hash.h"
#include "store/pack.h"

#include <stdlib.h>

enum {
  ROW_MAX_BYTES = 4096,
  UNREQUESTED_ROWS_MAX =
      16 /* a commit checks a whole range, so it is cheaper to load a few rows of a long one */
};

struct cached_row {
  uint64_t hash; /* of the key */
  uint64_t version;
  struct packed *packed;
  enum record_kind kind;
  bool is_open; /* an open step, an unread signal or a request without a reply */
};

struct recall_rows {
  size_t bytes;
  uint32_t count, capacity;
  struct cached_row items[];
};

#define OWNED_KINDS(K) \
  K(step) K(step_result) K(mail) K(inbound_request) K(exposed_value) K(stream) K(step_output)

bool recall_rows_owner(enum record_kind kind, const void *row, struct execution *run) {
#define SET_OWNER(name)                                          \
  case RECORD_KIND_##name:                                       \
    run->partition = ((const struct name *)row)->partition;      \
    run->id = ((const struct name *)row)->execution_id;          \
    return true;
  switch (kind) {
    OWNED_KINDS(SET_OWNER)
    default: return false;
  }
#undef SET_OWNER
}

bool recall_rows_are_useful(const struct execution *run) {
  return run->open_steps || run->open_children || run->last_wait_seq || run->mail_count ||
         run->open_requests || run->has_stream;
}

/* ---- changing the set ---- */

static bool is_open(enum record_kind kind, const void *record) {
  if (kind == RECORD_KIND_step) return index_matches(INDEX_step_open, record);
  if (kind == RECORD_KIND_inbound_request) return index_matches(INDEX_inbound_request_open, record);
  return kind == RECORD_KIND_mail && ((const struct mail *)record)->seq;
}

static uint32_t count_of(const struct recall_rows *rows) { return rows ? rows->count : 0; }

/* Returns the row's position and a copy of it, or the number of rows and NULL. */
static uint32_t find(const struct recall_rows *rows, enum record_kind kind, const void *key,
                     struct arena *arena, const void **record) {
  uint64_t hash = record_key_hash(kind, key);
  for (uint32_t i = 0; i < count_of(rows); i++) {
    if (rows->items[i].hash != hash || rows->items[i].kind != kind) continue;
    *record = pack_read(kind, rows->items[i].packed, arena);
    if (record_key_equal(kind, *record, key)) return i;
  }
  *record = NULL;
  return count_of(rows);
}

static uint32_t position_of(const struct recall_rows *rows, enum record_kind kind,
                            const void *key) {
  struct arena arena;
  const void *record;
  arena_init(&arena);
  uint32_t position = find(rows, kind, key, &arena, &record);
  arena_fini(&arena);
  return position;
}

static void remove_at(struct recall_rows *rows, uint32_t position) {
  struct cached_row *row = &rows->items[position];
  rows->bytes -= row->packed->size;
  free(row->packed);
  memmove(row, row + 1, (--rows->count - position) * sizeof *row);
}

static void evict_one(struct recall_rows *rows) {
  uint32_t oldest = 0;
  while (oldest < rows->count && rows->items[oldest].is_open) oldest++;
  remove_at(rows, oldest < rows->count ? oldest : 0);
}

static struct recall_rows *grow(struct recall_rows *rows) {
  uint32_t capacity = 2 * count_of(rows) + 4;
  struct recall_rows *larger = heap_zalloc(sizeof *rows + capacity * sizeof *rows->items);
  if (rows) memcpy(larger, rows, sizeof *rows + rows->count * sizeof *rows->items);
  larger->capacity = capacity;
  free(rows);
  return larger;
}

void recall_rows_put(struct recall_rows **set, enum record_kind kind, const void *record) {
  uint64_t version = ((const struct record_head *)record)->version;
  uint32_t position = position_of(*set, kind, record);
  struct pack_plan plan = {.size = 0};
  if (position < count_of(*set)) {
    if ((*set)->items[position].version > version) return;
    remove_at(*set, position);
  }
  pack_measure(kind, record, &plan);
  if (plan.size > ROW_MAX_BYTES) return;
  if (count_of(*set) == RECALL_ROWS_MAX) evict_one(*set);
  if (!*set || (*set)->count == (*set)->capacity) *set = grow(*set);
  struct cached_row row = {record_key_hash(kind, record), version, heap_alloc(plan.size), kind,
                           is_open(kind, record)};
  pack_write(kind, record, &plan, row.packed);
  (*set)->items[(*set)->count++] = row;
  (*set)->bytes += plan.size;
}

void recall_rows_remove(struct recall_rows *rows, enum record_kind kind, const void *key) {
  uint32_t position = position_of(rows, kind, key);
  if (position < count_of(rows)) remove_at(rows, position);
}

size_t recall_rows_bytes(const struct recall_rows *rows) {
  return rows ? rows->bytes + rows->capacity * sizeof *rows->items : 0;
}

void recall_rows_free(struct recall_rows *rows) {
  for (uint32_t i = 0; i < count_of(rows); i++) free(rows->items[i].packed);
  free(rows);
}

/* ---- answering ---- */

/* The rows of a kind, or only the open ones, and their number according to the run. */
struct counted_rows {
  enum record_kind kind;
  bool only_open;
  uint32_t count;
};

static struct counted_rows all_steps(const struct execution *run) {
  return (struct counted_rows){RECORD_KIND_step, false,
                               text_present(run->packed_steps) ? 0 : run->step_count};
}

/* Returns false if the run has no counter for the scanned rows. */
static bool find_counter(const struct execution *run, const struct record_scan *scan,
                         struct counted_rows *out) {
  *out = (struct counted_rows){index_infos[scan->index].kind, true, 0};
  switch (scan->index) {
    case INDEX_step_by_execution: *out = all_steps(run); return true;
    case INDEX_step_open: out->count = run->open_steps + run->open_children; return true;
    case INDEX_step_asked_by_run: /* a tracked run asks only in open steps */
      out->count = run->open_steps + run->open_children;
      return run->steps_tracked;
    case INDEX_inbound_request_open: out->count = run->open_requests; return true;
    /* The start of the range can have the marker of a closed question, which is not counted. */
    case INDEX_mail_by_name: out->count = run->mail_count; return scan->after;
    default: return false;
  }
}

static bool is_counted(const struct cached_row *row, struct counted_rows counted) {
  return row->kind == counted.kind && (row->is_open || !counted.only_open);
}

static bool has_all(const struct recall_rows *rows, struct counted_rows counted) {
  uint32_t count = 0;
  for (uint32_t i = 0; i < count_of(rows); i++) count += is_counted(&rows->items[i], counted);
  return count == counted.count;
}

bool recall_rows_get(const struct recall_rows *rows, const struct execution *run,
                     struct record_get *get, struct arena *arena) {
  (void)find(rows, get->kind, get->key, arena, &get->record);
  get->unreadable = NULL;
  if (get->record || get->kind != RECORD_KIND_step) return get->record != NULL;
  const struct step *step = get->key;
  return step->generation == run->generation && has_all(rows, all_steps(run));
}

struct sorted_row {
  struct ff_str key;
  const void *record;
};

static struct ff_str index_key_of(enum index_id index, const void *record, unsigned parts,
                                  struct arena *arena) {
  uint8_t *key = arena_alloc(arena, index_key_size(index, record, parts) + RECORD_KEY_FIXED_MAX);
  return text_of((const char *)key, index_key_encode(index, record, parts, key));
}

static int compare_rows(const void *a, const void *b) {
  return text_compare(((const struct sorted_row *)a)->key, ((const struct sorted_row *)b)->key);
}

bool recall_rows_scan(const struct recall_rows *rows, const struct execution *run,
                      struct record_scan *scan, struct arena *arena, struct recalled_range *range) {
  const struct index_info *info = &index_infos[scan->index];
  struct counted_rows counted;
  if (scan->backwards || !find_counter(run, scan, &counted) || !has_all(rows, counted))
    return false;
  if (counted.count > UNREQUESTED_ROWS_MAX && counted.count > scan->limit) return false;
  struct ff_str prefix = index_key_of(scan->index, scan->from, info->prefix_count, arena);
  struct sorted_row *sorted = ARENA_ARRAY(arena, struct sorted_row, counted.count + 1);
  *range = (struct recalled_range){ARENA_ARRAY(arena, const void *, counted.count + 1), 0};
  for (uint32_t i = 0; i < count_of(rows); i++) {
    if (!is_counted(&rows->items[i], counted)) continue;
    const void *record = pack_read(info->kind, rows->items[i].packed, arena);
    if (!index_matches(scan->index, record)) continue;
    struct ff_str key = index_key_of(scan->index, record, info->part_count, arena);
    if (key.len >= prefix.len && memcmp(key.ptr, prefix.ptr, prefix.len) == 0)
      sorted[range->count++] = (struct sorted_row){key, record};
  }
  qsort(sorted, range->count, sizeof *sorted, compare_rows);
  struct ff_str start =
      scan->after ? index_key_of(scan->index, scan->from, info->part_count, arena) : prefix;
  store_scan_reset(scan);
  scan->complete = true;
  for (uint32_t i = 0; i < range->count; i++) {
    range->records[i] = sorted[i].record;
    if (text_compare(sorted[i].key, start) <= 0) continue;
    if (scan->count < scan->limit) store_scan_push(scan, sorted[i].record, arena);
    else scan->complete = false;
  }
  return true;
}
