/*
 * The world of one batch: slots by key, loading, and the net writes at the end.
 *
 * Knows records, never what an operation means. Single-threaded: one executor owns it.
 */
#include "op/hooks.h"
#include "op/tx/overlay_impl.h"
#include "op/tx/packed_steps.h"
#include "record/admission.h"
#include "record/key_hash.h"

struct overlay *overlay_new(struct arena *arena, const struct op_config *config) {
  struct overlay *o = ARENA_NEW(arena, struct overlay);
  o->arena = arena;
  o->config = config;
  if (config && config->relayed_through) {
    o->relayed_through = ARENA_ARRAY(arena, int64_t, config->shard_count);
    for (uint32_t i = 0; i < config->shard_count; i++)
      o->relayed_through[i] = config->relayed_through[i];
  }
  o->valid_until = INT64_MAX;
  o->table_size = 256;
  o->table = ARENA_ARRAY(arena, struct slot *, o->table_size);
  return o;
}

void overlay_watch(struct overlay *o, const struct overlay_watch *watch) { o->watch = watch; }
void overlay_load_from(struct overlay *o, const struct overlay_source *source) {
  o->source = source;
}

/* ---- slots ---- */

static void table_put(struct slot **table, uint32_t size, struct slot *slot) {
  uint32_t i = (uint32_t)slot->hash & (size - 1);
  while (table[i]) i = (i + 1) & (size - 1);
  table[i] = slot;
}

static void table_grow(struct overlay *o) {
  uint32_t size = o->table_size * 4;
  struct slot **table = ARENA_ARRAY(o->arena, struct slot *, size);
  for (uint32_t i = 0; i < o->table_size; i++)
    if (o->table[i]) table_put(table, size, o->table[i]);
  o->table = table;
  o->table_size = size;
}

static const void *key_record_new(struct overlay *o, enum record_kind kind, const void *from) {
  void *record = arena_alloc(o->arena, record_infos[kind].size);
  record_init(kind, record);
  record_copy_key(kind, from, record);
  return record;
}

static inline struct slot *find_slot(struct overlay *o, enum record_kind kind,
                                     const void *key_record, bool copies_key) {
  uint64_t hash = record_key_hash(kind, key_record);
  for (uint32_t i = (uint32_t)hash & (o->table_size - 1); o->table[i];
       i = (i + 1) & (o->table_size - 1)) {
    struct slot *s = o->table[i];
    if (s->hash == hash && s->kind == kind && record_key_equal(kind, s->key_record, key_record))
      return s;
  }
  if (o->slot_count * 2 >= o->table_size) table_grow(o);
  struct slot *s = ARENA_NEW(o->arena, struct slot);
  s->hash = hash;
  s->kind = kind;
  s->key_record = copies_key ? key_record_new(o, kind, key_record) : key_record;
  table_put(o->table, o->table_size, s);
  o->slot_count++;
  return s;
}

struct slot *overlay_slot(struct overlay *o, enum record_kind kind, const void *key_record) {
  return find_slot(o, kind, key_record, true);
}

struct slot *overlay_slot_of_row(struct overlay *o, enum record_kind kind, const void *row) {
  return find_slot(o, kind, row, false);
}

void overlay_want(struct overlay *o, struct slot *s) {
  s->only_for_deletion = false;
  if (s->loaded || s->wanted) return;
  s->wanted = true;
  VEC_PUSH(o->arena, o->wanted, s);
}

/* ---- loading ---- */

static void wants_gets(struct overlay *o) {
  uint32_t n = o->wanted.count;
  o->gets = ARENA_ARRAY(o->arena, struct record_get, n + 1);
  o->get_slots = arena_alloc(o->arena, (n + 1) * sizeof *o->get_slots);
  o->get_count = 0;
  for (uint32_t i = 0; i < n; i++) {
    struct slot *s = o->wanted.items[i];
    s->wanted = false;
    if (s->loaded) continue; /* a scan brought it meanwhile */
    o->get_slots[o->get_count] = s;
    o->gets[o->get_count++] = (struct record_get){.kind = s->kind,
                                                  .key = s->key_record,
                                                  .likely_absent = s->likely_absent,
                                                  .only_for_deletion = s->only_for_deletion};
  }
  o->wanted.count = 0;
}

static struct record_scan scan_of(const struct range *r) {
  return (struct record_scan){.index = r->index,
                              .from = r->last ? r->last : r->from,
                              .after = r->last ? true : r->after,
                              .backwards = r->backwards,
                              .may_skip_unfinished = r->may_skip_unfinished,
                              .until = r->until,
                              .limit = r->wanted - r->loaded};
}

static void wants_scans(struct overlay *o) {
  uint32_t n = o->ranges.count;
  uint32_t room = n + 1 + o->key_scans.count + (o->merging ? contention_request_count(o) : 0);
  o->scans = ARENA_ARRAY(o->arena, struct record_scan, room);
  o->scan_ranges = ARENA_ARRAY(o->arena, struct range *, room);
  o->scan_count = 0;
  for (uint32_t i = 0; i < n; i++) {
    struct range *r = o->ranges.items[i];
    if (r->complete || r->wanted <= r->loaded) continue;
    o->scan_ranges[o->scan_count] = r;
    o->scans[o->scan_count++] = scan_of(r);
  }
  for (uint32_t i = o->key_scans_loaded; i < o->key_scans.count; i++)
    o->scans[o->scan_count++] = o->key_scans.items[i];
  if (listing_request(o, &o->scans[o->scan_count])) o->scan_count++;
  if (o->merging) contention_add_requests(o);
}

void overlay_wants(struct overlay *o, struct record_get **gets, uint32_t *get_count,
                   struct record_scan **scans, uint32_t *scan_count) {
  o->round++;
  o->missed_first = NULL;
  o->source_fails = false;
  wants_gets(o);
  wants_scans(o);
  *gets = o->gets;
  *get_count = o->get_count;
  *scans = o->scans;
  *scan_count = o->scan_count;
}

void overlay_note_unreadable(struct overlay *o, const struct ff_error *why) {
  VEC_PUSH(o->arena, o->unreadable, why);
}

const struct ff_error *const *overlay_unreadable(struct overlay *o, uint32_t *count) {
  uint32_t told = o->unreadable_told;
  o->unreadable_told = o->unreadable.count;
  *count = o->unreadable.count - told;
  return *count ? o->unreadable.items + told : NULL;
}

/* Anything stored may have been edited by hand: it must never reach an invariant of sealing. */
static const struct ff_error *judge(struct overlay *o, enum record_kind kind, const void *record) {
  struct ff_error why;
  if (!record) return NULL;
  if (hook_check_loaded(kind, record, &why) == FF_OK) return NULL;
  return arena_copy(o->arena, &why, sizeof why);
}

void overlay_slot_load(struct overlay *o, struct slot *s, const void *record,
                       const struct ff_error *unreadable) {
  s->loaded = true;
  s->unreadable = unreadable ? unreadable : judge(o, s->kind, record);
  if (s->unreadable) overlay_note_unreadable(o, s->unreadable);
  else s->stored = s->current = record;
}

void overlay_loaded(struct overlay *o, const struct overlay_time *time) {
  /* One time per batch: an operation that is run again after a further load must decide as before.
   */
  if (o->time.now == 0) o->time = *time;
  for (uint32_t i = 0; i < o->get_count; i++) {
    struct slot *s = o->get_slots[i];
    s->omitted_bytes = o->gets[i].omitted_bytes;
    if (s->omitted_bytes) s->outline = o->gets[i].record;
    else if (!s->loaded) overlay_slot_load(o, s, o->gets[i].record, o->gets[i].unreadable);
  }
  for (uint32_t i = 0; i < o->scan_count && o->scan_ranges[i]; i++)
    range_load(o, o->scan_ranges[i], &o->scans[i]);
  for (uint32_t i = 0; i < o->scan_count && o->listing; i++)
    if (o->scans[i].listing) listing_load(o, o->scans[i].listing);
  for (uint32_t i = 0; i < o->scan_count && o->key_scans.count; i++)
    if (o->scans[i].keys_only) o->key_scans.items[o->key_scans_loaded++] = o->scans[i];
  if (o->merging) contention_loaded(o);
  o->get_count = o->scan_count = 0;
}

static bool load(struct overlay *o, struct record_get *get, struct record_scan *scan) {
  if (!o->source || o->source_fails) return false;
  o->source_fails = !o->source->load(o->source->user, get, scan);
  return !o->source_fails;
}

bool overlay_has(struct overlay *o, struct slot *s) {
  struct record_get get = {.kind = s->kind, .key = s->key_record};
  if (!load(o, &get, NULL)) {
    overlay_want(o, s);
    return false;
  }
  overlay_slot_load(o, s, get.record, get.unreadable);
  return true;
}

bool overlay_has_more(struct overlay *o, struct range *r) {
  struct record_scan scan = scan_of(r);
  if (!load(o, NULL, &scan)) return false;
  range_load(o, r, &scan);
  return true;
}

bool overlay_has_lines(struct overlay *o) {
  struct record_scan scan;
  if (!o->source || !listing_request(o, &scan) || !load(o, NULL, &scan)) return false;
  listing_load(o, scan.listing);
  return true;
}

void overlay_declare(struct overlay *o, const struct op_code *code, const void *args,
                     const void *prep) {
  struct declare d = {o};
  if (code->declare) code->declare(&d, args, prep);
}

const struct op_config *declare_config(const struct declare *d) { return d->overlay->config; }

void declare_get(struct declare *d, enum record_kind kind, const void *key) {
  overlay_want(d->overlay, overlay_slot(d->overlay, kind, key));
}

void declare_get_absent(struct declare *d, enum record_kind kind, const void *key) {
  struct slot *slot = overlay_slot(d->overlay, kind, key);
  slot->likely_absent = true;
  overlay_want(d->overlay, slot);
}

void declare_absent_execution(struct declare *d, struct exec_id id) {
  declare_get_absent(d, RECORD_KIND_execution,
                     &(struct execution){.partition = id.partition, .id = id.uuid});
}

void declare_scan(struct declare *d, enum index_id index, const void *from, bool after,
                  uint32_t expect) {
  range_find(d->overlay, index, from, after, false)->wanted += expect ? expect : 1;
}

void declare_scan_until(struct declare *d, enum index_id index, const void *from, bool after,
                        int64_t until) {
  range_find(d->overlay, index, from, after, false)->until = until;
}

void declare_scan_backwards(struct declare *d, enum index_id index, const void *from, bool after,
                            uint32_t expect) {
  range_find(d->overlay, index, from, after, true)->wanted += expect ? expect : 1;
}

const struct overlay_count *overlay_counts(const struct overlay *o, uint32_t *count) {
  *count = o->counts.count;
  return o->counts.items;
}

const struct stats_sample *overlay_samples(const struct overlay *o, uint32_t *count) {
  *count = o->samples.count;
  return o->samples.items;
}

/* ---- the net writes ---- */

/* Answers how many writes the slot makes: two at most. */
static uint32_t collect_slot(const struct slot *s, bool ids_repeat, struct record_write *out) {
  uint64_t base = s->stored ? ((const struct record_head *)s->stored)->version : 0;
  bool deletes = s->stored && (!s->current || s->replaced), updates = s->stored && !deletes;
  uint32_t count = 0;
  if (deletes)
    out[count++] = (struct record_write){
        .kind = RECORD_DELETE, .record_kind = s->kind, .record = s->stored, .base_version = base};
  if (s->current && !s->is_packed)
    out[count++] = (struct record_write){.kind = updates ? RECORD_UPDATE : RECORD_INSERT,
                                         .record_kind = s->kind,
                                         .record = s->current,
                                         .base_version = updates ? base : 0,
                                         .surely_new = s->unread && !deletes && !ids_repeat};
  return count;
}

bool overlay_collect(struct overlay *o, bool ids_repeat, struct record_changes *out) {
  packed_steps_collect(o);
  struct record_write *writes = arena_alloc(o->arena, (2 * o->dirty.count + 1) * sizeof *writes);
  *out = (struct record_changes){.writes = writes,
                                 .events = o->events.items,
                                 .event_count = o->events.count,
                                 .valid_until = o->valid_until};
  for (uint32_t i = 0; i < o->dirty.count; i++)
    if (!o->merging || !record_is_of_admission(o->dirty.items[i]->kind))
      out->write_count += collect_slot(o->dirty.items[i], ids_repeat, writes + out->write_count);
  if (o->merging) contention_collect(o, out);
  return o->wrote;
}
