/*
 * Rows of the memory store: where they live, which indexes they are in, and groups of writes that
 * take effect whole or not at all.
 *
 * A group is first checked write by write (versions move at once, everything is undone on a
 * conflict), then carried out; nothing can fail in between. Runs under the exclusive lock.
 */
#include "store/memory/impl.h"
#include "record/admission.h"

#include <stdlib.h>

/* ---- keys ---- */

static uint8_t *key_space(struct memory_key *k, size_t len) {
  k->len = len;
  k->ptr = len <= sizeof k->small ? k->small : heap_alloc(len);
  return k->ptr;
}

void memory_key_record(struct memory_key *k, enum record_kind kind, const void *record) {
  record_key_encode(kind, record, key_space(k, record_key_size(kind, record)));
}

void memory_key_index(struct memory_key *k, enum index_id index, const void *record,
                      unsigned parts) {
  index_key_encode(index, record, parts, key_space(k, index_key_size(index, record, parts)));
}

void memory_key_fini(struct memory_key *k) {
  if (k->ptr != k->small) free(k->ptr);
}

/* ---- layout ---- */

static bool can_change(const struct field *f) {
  return f && !(f->flags & (FIELD_KEY | FIELD_FIXED));
}

/* Most indexes are for rare states, and a filter rules them out much faster than index_matches. */
static struct memory_filter filter_of(const struct index_info *info) {
  const struct field *f = info->when_field;
  if (!f) return (struct memory_filter){0};
  bool is_word = f->type == FIELD_TEXT || f->type == FIELD_I64 || f->type == FIELD_U64;
  if (is_word && info->when == INDEX_SET)
    return (struct memory_filter){UINT64_MAX, 1, UINT64_MAX - 1, f->offset};
  if (f->type != FIELD_ENUM && f->type != FIELD_U8) return (struct memory_filter){0};
  uint64_t least = info->when == INDEX_SET ? 1 : info->when_value + (info->when == INDEX_ABOVE);
  uint64_t range = info->when == INDEX_EQ ? 0 : UINT8_MAX - least;
  unsigned shift = f->offset % 8u * 8;
  return (struct memory_filter){(uint64_t)UINT8_MAX << shift, least << shift, range << shift,
                                f->offset / 8u * 8};
}

static bool passes_filter(const struct memory_filter *filter, const void *record) {
  uint64_t word;
  memcpy(&word, (const uint8_t *)record + filter->offset, sizeof word);
  return (word & filter->mask) - filter->least <= filter->range;
}

static void kind_add_index(struct memory_data *d, enum index_id index) {
  const struct index_info *info = &index_infos[index];
  if (info->kind == RECORD_KIND_event) return; /* log.c */
  struct memory_kind *kind = &d->kinds[info->kind];
  if (info->when == INDEX_PRIMARY) { /* the scans below rely on this */
    INVARIANT(info->part_count == record_infos[info->kind].key_count);
    for (unsigned i = 0; i < info->part_count; i++)
      INVARIANT(info->parts[i].field == &record_infos[info->kind].fields[i] &&
                !info->parts[i].descending);
    return;
  }
  if (!index_is_kept(index)) return;
  INVARIANT(kind->index_count < MEMORY_KIND_INDEXES_MAX);
  bool change = can_change(info->when_field);
  for (unsigned i = 0; i < info->part_count; i++)
    change = change || can_change(info->parts[i].field);
  kind->can_change[kind->index_count] = change;
  kind->filters[kind->index_count] = filter_of(info);
  kind->indexes[kind->index_count++] = index;
  btree_init(&d->indexes[index], &d->slab);
}

void memory_rows_init(struct memory_data *d) {
  for (unsigned k = 0; k < RECORD_KIND_COUNT; k++)
    if (k != RECORD_KIND_event) {
      btree_init(&d->primaries[k], &d->slab);
      btree_init(&d->gone[k], &d->slab);
    }
  for (unsigned i = 0; i < INDEX_COUNT; i++) kind_add_index(d, (enum index_id)i);
}

void memory_rows_fini(struct memory_data *d) {
  for (uint32_t i = 0; i < d->slot_chunks; i++) free(d->slots[i]);
  free(d->slots);
  free(d->free_numbers);
  free(d->stages);
}

/* ---- numbers: how store_row names a row ---- */

static struct memory_row **slot_of(const struct memory_data *d, uint32_t number) {
  return &d->slots[(number - 1) / MEMORY_SLOTS_PER_CHUNK][(number - 1) % MEMORY_SLOTS_PER_CHUNK];
}

static uint32_t number_take(struct memory_data *d) {
  if (d->free_count) return d->free_numbers[--d->free_count];
  INVARIANT(d->slot_count < UINT32_MAX);
  if (d->slot_count % MEMORY_SLOTS_PER_CHUNK == 0) {
    if ((d->slot_chunks & (d->slot_chunks - 1)) == 0)
      d->slots =
          heap_realloc(d->slots, (d->slot_chunks ? 2 * d->slot_chunks : 1) * sizeof *d->slots);
    d->slots[d->slot_chunks++] = heap_alloc(MEMORY_SLOTS_PER_CHUNK * sizeof **d->slots);
  }
  return ++d->slot_count;
}

static void number_give(struct memory_data *d, uint32_t number) {
  *slot_of(d, number) = NULL;
  if (d->free_count == d->free_capacity) {
    d->free_capacity = d->free_capacity ? 2 * d->free_capacity : 64;
    d->free_numbers = heap_realloc(d->free_numbers, d->free_capacity * sizeof *d->free_numbers);
  }
  d->free_numbers[d->free_count++] = number;
}

/* ---- rows ---- */

static size_t row_size(const struct memory_data *d, enum record_kind kind) {
  return sizeof(struct memory_row) + d->kinds[kind].index_count * sizeof(struct btree_item *);
}

static struct memory_row *row_new(struct memory_data *d, enum record_kind kind) {
  struct memory_row *row = slab_alloc(&d->slab, row_size(d, kind));
  memset(row, 0, row_size(d, kind));
  row->kind = kind;
  row->number = number_take(d);
  *slot_of(d, row->number) = row;
  return row;
}

static struct btree *tree_of(struct memory_data *d, const struct memory_row *row) {
  return row->gone ? &d->gone[row->kind] : &d->primaries[row->kind];
}

static void row_move(struct memory_data *d, struct memory_row *row, bool gone) {
  struct btree_item *from = row->primary;
  struct btree *tree = tree_of(d, row);
  bool created;
  row->gone = gone;
  row->primary = btree_put(tree_of(d, row), from->key, from->len, &created);
  INVARIANT(created);
  row->primary->value = row;
  btree_remove(tree, from);
}

static void row_free(struct memory_data *d, struct memory_row *row) {
  btree_remove(tree_of(d, row), row->primary);
  number_give(d, row->number);
  slab_free(&d->slab, row, row_size(d, row->kind));
}

static void entry_move(struct memory_data *d, struct memory_row *row, uint32_t i,
                       const void *record) {
  enum index_id index = d->kinds[row->kind].indexes[i];
  struct btree *tree = &d->indexes[index];
  struct btree_item *entry = row->entries[i];
  if (!index_matches(index, record)) {
    if (entry) btree_remove(tree, entry);
    row->entries[i] = NULL;
    return;
  }
  struct memory_key key;
  memory_key_index(&key, index, record, index_infos[index].part_count);
  if (!entry || entry->len != key.len || memcmp(entry->key, key.ptr, key.len) != 0) {
    bool created;
    if (entry) btree_remove(tree, entry);
    row->entries[i] = btree_put(tree, key.ptr, key.len, &created);
    row->entries[i]->value = row;
    INVARIANT(created);
  }
  memory_key_fini(&key);
}

#ifdef FF_DEBUG_PURITY
/* SQL stores leave FIXED fields out of updates: a change of one would be kept here and lost there.
 */
static void check_fixed(const struct memory_row *row, const void *record) {
  struct arena arena;
  arena_init(&arena);
  uint8_t *merged = pack_read(row->kind, row->data, &arena);
  uint8_t *copy = arena_copy(&arena, merged, record_infos[row->kind].size);
  for (unsigned i = 0; i < record_infos[row->kind].field_count; i++) {
    const struct field *f = &record_infos[row->kind].fields[i];
    size_t end =
        i + 1 < record_infos[row->kind].field_count ? f[1].offset : record_infos[row->kind].size;
    if (f->flags & (FIELD_KEY | FIELD_FIXED))
      memcpy(copy + f->offset, (const uint8_t *)record + f->offset, end - f->offset);
  }
  INVARIANT(record_equal(row->kind, copy, merged));
  arena_fini(&arena);
}
#else
static void check_fixed(const struct memory_row *row, const void *record) {
  (void)row;
  (void)record;
}
#endif

static void data_free(struct memory_data *d, struct packed *data) {
  if (!data) return;
  d->data_bytes -= data->size;
  slab_free(&d->slab, data, data->size);
}

static struct packed *data_new(struct memory_data *d, enum record_kind kind, const void *record) {
  struct pack_plan plan;
  pack_measure(kind, record, &plan);
  struct packed *data = slab_alloc(&d->slab, plan.size);
  pack_write(kind, record, &plan, data);
  d->data_bytes += plan.size;
  return data;
}

static void row_store(struct memory_data *d, struct memory_row *row, const void *record,
                      struct packed *data) {
  const struct memory_kind *kind = &d->kinds[row->kind];
  if (row->gone) row_move(d, row, false);
  if (row->data) check_fixed(row, record);
  for (uint32_t i = 0; i < kind->index_count; i++) {
    if (row->data && !kind->can_change[i]) continue;
    if (row->entries[i] || passes_filter(&kind->filters[i], record)) entry_move(d, row, i, record);
  }
  data_free(d, row->data);
  row->data = data;
}

static void row_clear(struct memory_data *d, struct memory_row *row) {
  const struct memory_kind *kind = &d->kinds[row->kind];
  for (uint32_t i = 0; i < kind->index_count; i++) {
    if (row->entries[i]) btree_remove(&d->indexes[kind->indexes[i]], row->entries[i]);
    row->entries[i] = NULL;
  }
  data_free(d, row->data);
  row->data = NULL;
}

struct memory_row *memory_row_numbered(const struct memory_data *d, uint32_t number) {
  return *slot_of(d, number);
}

static struct btree_item *find_gone(const struct memory_data *d, enum record_kind kind,
                                    const struct memory_key *key) {
  return d->gone[kind].count ? btree_find(&d->gone[kind], key->ptr, key->len) : NULL;
}

struct memory_row *memory_row_put(struct memory_data *d, enum record_kind kind, const void *key,
                                  bool *created) {
  struct memory_key encoded;
  memory_key_record(&encoded, kind, key);
  struct btree_item *item = find_gone(d, kind, &encoded);
  *created = false;
  if (!item) item = btree_put(&d->primaries[kind], encoded.ptr, encoded.len, created);
  memory_key_fini(&encoded);
  if (!*created) return item->value;
  struct memory_row *row = item->value = row_new(d, kind);
  row->primary = item;
  return row;
}

void memory_row_fill(struct memory_data *d, struct memory_row *row, const void *record) {
  row_store(d, row, record, data_new(d, row->kind, record));
  row->version = ((const struct record_head *)record)->version;
}

void memory_row_drop(struct memory_data *d, struct memory_row *row) {
  row_clear(d, row);
  row_free(d, row);
}

static bool row_has_key(const struct memory_row *row, const struct memory_key *key) {
  return row->primary->len == key->len && memcmp(row->primary->key, key->ptr, key->len) == 0;
}

struct memory_row *memory_row_locate(struct memory_data *d, enum record_kind kind,
                                     const void *record) {
  const struct record_head *head = record;
  struct memory_row *row = NULL;
  struct memory_key key;
  memory_key_record(&key, kind, record);
  uint32_t number = (uint32_t)head->store_row;
  if (number > 0 && number <= d->slot_count) row = *slot_of(d, number);
  if (!row || row->kind != kind || !row_has_key(row, &key)) {
    const struct btree_item *item = btree_find(&d->primaries[kind], key.ptr, key.len);
    if (!item) item = find_gone(d, kind, &key);
    row = item ? item->value : NULL;
  }
  memory_key_fini(&key);
  return row;
}

/* ---- groups ---- */

/* Nodes and limits are deleted and created again all the time, and their versions then start over. */
static bool was_replaced(const struct memory_row *row, const struct record_head *loaded) {
  uint64_t generation = loaded->store_row >> MEMORY_GENERATION_SHIFT;
  return row->generation && generation && generation != row->generation;
}

static bool stage_write(struct memory_data *d, const struct record_write *w,
                        struct memory_stage *s) {
  *s = (struct memory_stage){.write = w};
  if (w->kind == RECORD_INSERT) {
    s->row = memory_row_put(d, w->record_kind, w->record, &s->created);
    /* Else it is there, or an earlier write of this group has just deleted it. */
    if (s->row->version != 0) return false;
  } else {
    s->row = memory_row_locate(d, w->record_kind, w->record);
    if (!s->row || s->row->version == 0 || s->row->version != w->base_version) return false;
    if (was_replaced(s->row, w->record)) return false;
  }
  s->former_version = s->row->version;
  s->row->version = w->kind == RECORD_DELETE ? 0 : ((const struct record_head *)w->record)->version;
  if (w->kind != RECORD_DELETE) s->data = data_new(d, w->record_kind, w->record);
  return true;
}

void memory_group_unstage(struct memory_data *d, struct memory_stage *stages, uint32_t count) {
  while (count-- > 0) {
    struct memory_stage *s = &stages[count];
    s->row->version = s->former_version;
    data_free(d, s->data);
    if (s->created) row_free(d, s->row);
  }
}

bool memory_group_stage(struct memory_data *d, const struct store_group *group,
                        struct memory_stage *stages) {
  for (uint32_t i = 0; i < group->changes.write_count; i++)
    if (!stage_write(d, &group->changes.writes[i], &stages[i])) {
      memory_group_unstage(d, stages, i);
      return false;
    }
  return true;
}

void memory_group_enter(struct memory_data *d, struct memory_stage *stages, uint32_t count) {
  bool deletes = false;
  for (uint32_t i = 0; i < count; i++) {
    struct memory_stage *s = &stages[i];
    s->row->stage = i;
    if (!d->keeps_absent && s->write->kind == RECORD_INSERT && record_is_of_admission(s->row->kind))
      s->row->generation = (uint16_t)(d->generations++ % UINT16_MAX + 1);
    if (s->data) {
      row_store(d, s->row, s->write->record, s->data);
    } else {
      deletes = true;
      row_clear(d, s->row);
    }
  }
  for (uint32_t i = 0; deletes && i < count; i++) {
    struct memory_row *row = stages[i].row;
    if (stages[i].data || row->stage != i) continue;
    if (!d->keeps_absent) row_free(d, row);
    else if (!row->gone) row_move(d, row, true);
  }
}

bool memory_group_apply(struct memory_data *d, const struct store_group *group) {
  if (group->changes.write_count > d->stage_capacity) {
    d->stage_capacity = 2 * group->changes.write_count;
    d->stages = heap_realloc(d->stages, d->stage_capacity * sizeof *d->stages);
  }
  if (!memory_group_stage(d, group, d->stages)) return false;
  memory_group_enter(d, d->stages, group->changes.write_count);
  for (uint32_t i = 0; i < group->changes.event_count; i++)
    memory_log_append(d, group->changes.events[i]);
  return true;
}
