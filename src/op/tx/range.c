/*
 * Index ranges of a batch: what the store gave, merged with what the batch changed, in declared
 * order.
 *
 * Predicate and comparator come from the one index declaration (record/key.c). A range never
 * forgets: entries of records that left it stay as dead entries (their record is no longer the
 * slot's current) and are passed over.
 */
#include "op/tx/overlay_impl.h"

static int key_compare(const uint8_t *a, size_t a_len, const uint8_t *b, size_t b_len) {
  int c = memcmp(a, b, a_len < b_len ? a_len : b_len);
  return c ? c : (a_len > b_len) - (a_len < b_len);
}

static size_t prefix_size(enum index_id index, const void *record) {
  return index_key_size(index, record, index_infos[index].prefix_count);
}

/* Of the ranges that share index and prefix, wherever they start. */
static uint64_t prefix_hash(enum index_id index, const uint8_t *key, size_t prefix) {
  return hash_mix64(hash_fnv1a64(key, prefix) + index);
}

static void note_use(struct overlay *o, enum index_id index) {
  enum record_kind kind = index_infos[index].kind;
  for (uint32_t i = 0; i < o->used[kind].count; i++)
    if (o->used[kind].items[i] == index) return;
  VEC_PUSH(o->arena, o->used[kind], index);
}

static struct range *find_or_add(struct overlay *o, enum index_id index, const void *from,
                                 bool after, bool backwards, bool may_skip_unfinished) {
  const struct index_info *info = &index_infos[index];
  unsigned parts = after ? info->part_count : info->prefix_count;
  size_t len = index_key_size(index, from, parts);
  uint8_t *start = arena_alloc(o->arena, len + 1);
  index_key_encode(index, from, parts, start);
  uint64_t hash = prefix_hash(index, start, prefix_size(index, from));
  struct range **bucket = &o->range_buckets[hash % RANGE_BUCKETS];
  for (struct range *r = *bucket; r; r = r->next)
    if (r->hash == hash && r->index == index && r->after == after && r->backwards == backwards &&
        r->may_skip_unfinished == may_skip_unfinished && r->start_len == len &&
        memcmp(r->start, start, len) == 0)
      return r;
  struct range *r = ARENA_NEW(o->arena, struct range);
  r->index = index;
  r->hash = hash;
  r->start = start;
  r->start_len = (uint32_t)len;
  r->after = after;
  r->backwards = backwards;
  r->may_skip_unfinished = may_skip_unfinished;
  r->from = record_clone(info->kind, from, o->arena);
  r->next = *bucket;
  *bucket = r;
  VEC_PUSH(o->arena, o->ranges, r);
  note_use(o, index);
  return r;
}

struct range *range_find(struct overlay *o, enum index_id index, const void *from, bool after,
                         bool backwards) {
  return find_or_add(o, index, from, after, backwards, false);
}

struct range *range_find_finished(struct overlay *o, const struct execution *from, bool after,
                                  bool backwards) {
  return find_or_add(o, INDEX_execution_created, from, after, backwards, true);
}

static int range_order(const struct range *r, const uint8_t *a, size_t a_len, const uint8_t *b,
                       size_t b_len) {
  int c = key_compare(a, a_len, b, b_len);
  return r->backwards ? -c : c;
}

/* The first entry that does not come before `key`. */
static uint32_t lower_bound(const struct range *r, const uint8_t *key, size_t len) {
  uint32_t low = 0, high = r->count;
  if (high && range_order(r, r->entries[high - 1].key, r->entries[high - 1].key_len, key, len) < 0)
    return high;
  while (low < high) {
    uint32_t mid = low + (high - low) / 2;
    if (range_order(r, r->entries[mid].key, r->entries[mid].key_len, key, len) < 0)
      low = mid + 1;
    else
      high = mid;
  }
  return low;
}

static void entry_insert(struct overlay *o, struct range *r, const uint8_t *key, size_t len,
                         struct slot *slot) {
  uint32_t i = lower_bound(r, key, len);
  if (i < r->first_live) r->first_live = i;
  if (i < r->count && r->entries[i].slot == slot &&
      key_compare(r->entries[i].key, r->entries[i].key_len, key, len) == 0) {
    r->entries[i].record = slot->current;
    return;
  }
  if (r->count == r->capacity) {
    r->capacity = r->capacity ? r->capacity * 2 : 16;
    struct range_entry *grown = arena_alloc(o->arena, r->capacity * sizeof *grown);
    if (r->count) memcpy(grown, r->entries, r->count * sizeof *grown);
    r->entries = grown;
  }
  memmove(&r->entries[i + 1], &r->entries[i], (r->count - i) * sizeof *r->entries);
  r->entries[i] = (struct range_entry){.key = arena_copy(o->arena, key, len),
                                       .key_len = (uint32_t)len,
                                       .slot = slot,
                                       .record = slot->current};
  r->count++;
}

/* Starts where the range starts: behind `start` when exclusive, within the prefix in any case. */
static bool key_in_range(const struct range *r, const uint8_t *key, size_t len) {
  if (!r->after) return len >= r->start_len && memcmp(key, r->start, r->start_len) == 0;
  size_t prefix = prefix_size(r->index, r->from);
  return len >= prefix && memcmp(key, r->start, prefix) == 0 &&
         range_order(r, key, len, r->start, r->start_len) > 0;
}

/* Where the slot's record stands in an index; NULL = not in it. */
static const uint8_t *key_of(struct overlay *o, enum index_id index, const struct slot *slot,
                             uint8_t *scratch, size_t scratch_size, size_t *len) {
  if (!slot->current || !index_matches(index, slot->current)) return NULL;
  unsigned parts = index_infos[index].part_count;
  *len = index_key_size(index, slot->current, parts);
  uint8_t *key = *len <= scratch_size ? scratch : arena_alloc(o->arena, *len);
  index_key_encode(index, slot->current, parts, key);
  return key;
}

static void range_consider(struct overlay *o, struct range *r, struct slot *slot,
                           const uint8_t *key, size_t len) {
  if (!r->asked || !key_in_range(r, key, len)) return;
  /* Behind the last loaded row the store may hold rows that come first. */
  if (!r->complete && (!r->last_key || range_order(r, key, len, r->last_key, r->last_key_len) > 0))
    return;
  entry_insert(o, r, key, len, slot);
}

void ranges_consider(struct overlay *o, struct slot *slot) {
  uint8_t scratch[512];
  size_t len;
  if (o->listing) listing_consider(o, slot);
  for (uint32_t i = 0; i < o->used[slot->kind].count; i++) {
    enum index_id index = o->used[slot->kind].items[i];
    const uint8_t *key = key_of(o, index, slot, scratch, sizeof scratch, &len);
    if (!key) continue;
    uint64_t hash = prefix_hash(index, key, prefix_size(index, slot->current));
    for (struct range *r = o->range_buckets[hash % RANGE_BUCKETS]; r; r = r->next)
      if (r->hash == hash && r->index == index) range_consider(o, r, slot, key, len);
  }
}

bool index_is_queue(enum index_id index) {
  return index == INDEX_execution_eligible || index == INDEX_execution_due ||
         index == INDEX_idempotency_expiry || index == INDEX_requirement_set_by_lane ||
         index == INDEX_kind_key_expiry || index == INDEX_worker_expiry ||
         index == INDEX_execution_blocked_by_route || index == INDEX_budget_due ||
         index == INDEX_budget_dedup_expiry || index == INDEX_budget_ledger_expiry ||
         index == INDEX_execution_blocked || index == INDEX_quota_due ||
         index == INDEX_quota_admission_window || index == INDEX_quota_admission_slots ||
         index == INDEX_submission_due || index == INDEX_submission_refused ||
         index == INDEX_schedule_due || index == INDEX_listener_open ||
         index == INDEX_listener_due || index == INDEX_subject_run_by_topic ||
         index == INDEX_published_by_position || index == INDEX_walk_event_delivery ||
         index == INDEX_notice_due || index == INDEX_execution_queued ||
         index == INDEX_queue_inside || index == INDEX_queue_closed || index == INDEX_limit_due ||
         index == INDEX_step_throttled || index == INDEX_requirement_set_expiry ||
         index == INDEX_execution_ready;
}

static void row_unreadable(struct range *r, const struct ff_error *why) {
  if (!r->unreadable) r->unreadable = why;
}

static bool index_is_of_admission(enum index_id index) {
  return index == INDEX_execution_queued || index == INDEX_queue_inside ||
         index == INDEX_queue_closed || index == INDEX_step_throttled;
}

/* The batch keeps the copy that it loaded first, so its range would lack a row that has joined
 * since. A claim would then delete the node of a waiting run, and no version check would notice.
 * A store that merges repeats these checks when it commits. */
static void reject_if_stale(struct overlay *o, const struct range *r, const struct slot *s,
                            const struct record_head *row) {
  const struct record_head *first = s->stored;
  if (o->merging || s->unreadable || !index_is_of_admission(r->index)) return;
  if (!first || first->version != row->version) o->valid_until = 0;
}

static struct slot *slot_of_row(struct overlay *o, struct range *r, const void *record) {
  struct slot *s = overlay_slot_of_row(o, index_infos[r->index].kind, record);
  if (!s->loaded) overlay_slot_load(o, s, record, NULL);
  else reject_if_stale(o, r, s, record);
  if (s->unreadable) row_unreadable(r, s->unreadable);
  return s;
}

static void consider_for(struct overlay *o, struct range *r, struct slot *slot) {
  uint8_t scratch[512];
  size_t len;
  const uint8_t *key = key_of(o, r->index, slot, scratch, sizeof scratch, &len);
  if (key) range_consider(o, r, slot, key, len);
}

/* A batch can load a range for each of a thousand runs or queues, and change a row in each. The id
 * in the prefix rules out the rows of the other ranges without encoding their keys. */
static void consider_changed_rows(struct overlay *o, struct range *r) {
  const struct index_info *info = &index_infos[r->index];
  const struct field *id = NULL;
  for (unsigned i = 0; i < info->prefix_count; i++)
    if (info->parts[i].field->type == FIELD_UUID) id = info->parts[i].field;
  for (uint32_t i = 0; i < o->dirty_by_kind[info->kind].count; i++) {
    struct slot *slot = o->dirty_by_kind[info->kind].items[i];
    const uint8_t *row = slot->current, *from = r->from;
    if (row && (!id || memcmp(row + id->offset, from + id->offset, sizeof(struct uuid)) == 0))
      consider_for(o, r, slot);
  }
}

void range_load(struct overlay *o, struct range *r, const struct record_scan *scan) {
  const void *const *records = scan->records;
  uint32_t count = scan->count;
  r->asked = true;
  r->complete = scan->complete;
  r->loaded += count;
  for (uint32_t i = 0; i < scan->unreadable_count; i++) {
    overlay_note_unreadable(o, scan->unreadable[i]);
    row_unreadable(r, scan->unreadable[i]);
  }
  if (count) {
    unsigned parts = index_infos[r->index].part_count;
    r->last = records[count - 1];
    size_t len = index_key_size(r->index, r->last, parts);
    uint8_t *key = arena_alloc(o->arena, len);
    index_key_encode(r->index, r->last, parts, key);
    r->last_key = key;
    r->last_key_len = (uint32_t)len;
  }
  /* A row this batch has already changed is judged by its present state, wherever that puts it. */
  for (uint32_t i = 0; i < count; i++) consider_for(o, r, slot_of_row(o, r, records[i]));
  consider_changed_rows(o, r);
}
