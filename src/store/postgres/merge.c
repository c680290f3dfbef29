/*
 * Passes a batch's changes to limits, shares and nodes to the function merge_admission (admission.sql).
 */
#include "store/postgres/transaction.h"

enum { LOCKS = 64, KEY_LOCKS_MAX = 32, JSONB_VERSION = 1 };

static void put_value(const struct field *f, const void *record, struct buffer *out) {
  const void *value = (const char *)record + f->offset;
  if (f->type == FIELD_BYTES) {
    const struct ff_bytes *bytes = value;
    buffer_append_c(out, "\"\\\\x");
    for (size_t i = 0; i < bytes->len; i++) {
      uint8_t byte = ((const uint8_t *)bytes->ptr)[i];
      buffer_append_char(out, "0123456789abcdef"[byte >> 4]);
      buffer_append_char(out, "0123456789abcdef"[byte & 15]);
    }
    buffer_append_char(out, '"');
  } else if (f->type == FIELD_U32) { /* a counter can be negative (op/limit/limit.c) */
    buffer_append_i64(out, *(const int32_t *)value);
  } else {
    field_write_json(f, record, out);
  }
}

/* An absent row has the key of `other`, default values and version 0. */
static void put_row(enum record_kind kind, const void *record, const void *other,
                    struct buffer *out) {
  const struct postgres_layout *layout = postgres_layout(kind);
  const struct record_head *row = record ? record : layout->blank;
  buffer_append_c(out, "{\"version\":");
  buffer_append_u64(out, row->version);
  for (unsigned i = 0; i < layout->hot_count; i++) {
    const struct field *f = layout->hot[i];
    bool is_key = f->flags & FIELD_KEY;
    if (!is_key && postgres_default_is_null(f) && field_is_default(f, row)) continue;
    buffer_printf(out, ",\"%s\":", f->name);
    put_value(f, is_key && !record ? other : row, out);
  }
  buffer_append_char(out, '}');
}

/* Whether this changes a limit without a key. If it has keys, it counts all of them together. */
static bool is_total(const struct record_merge *m) {
  const struct named_limit *l = record_merge_row(m);
  return m->kind == RECORD_KIND_named_limit && !memchr(l->name.ptr, ':', l->name.len);
}

static bool has_only_counters(const struct named_limit *l) {
  if (!l) return false;
  struct named_limit counters;
  record_init(RECORD_KIND_named_limit, &counters);
  counters.name = l->name;
  counters.running = l->running;
  counters.open = l->open;
  return record_equal(RECORD_KIND_named_limit, l, &counters);
}

/* Whether the commit can lock single keys and add to stripes (limit_stripes.c), instead of locking whole limits. */
static bool can_use_stripes(const struct record_changes *changes) {
  uint32_t keys = 0;
  for (uint32_t i = 0; i < changes->merge_count; i++) {
    const struct record_merge *m = &changes->merges[i];
    if (m->kind != RECORD_KIND_named_limit) continue;
    struct ff_str name = ((const struct named_limit *)record_merge_row(m))->name;
    if (is_total(m) && !(has_only_counters(m->base) && has_only_counters(m->record))) return false;
    if (name.ptr[name.len - 1] == '*') return false; /* the definition for each key */
    keys += !is_total(m);
  }
  return keys > 0 && keys <= KEY_LOCKS_MAX;
}

/* An object with the changes of `running` and `open` for each name. */
static struct postgres_param put_totals(const struct record_changes *changes, struct buffer *out) {
  buffer_clear(out);
  buffer_append_char(out, JSONB_VERSION);
  buffer_append_char(out, '{');
  for (uint32_t i = 0, written = 0; i < changes->merge_count; i++) {
    if (!is_total(&changes->merges[i])) continue;
    const struct named_limit *base = changes->merges[i].base, *ours = changes->merges[i].record;
    if (written++) buffer_append_char(out, ',');
    field_write_json(&record_infos[RECORD_KIND_named_limit].fields[0], ours, out);
    buffer_printf(out, ":[%d,%d]", (int32_t)(ours->running - base->running),
                  (int32_t)(ours->open - base->open));
  }
  buffer_append_char(out, '}');
  return (struct postgres_param){out->ptr, out->len};
}

static struct postgres_param put_changes(enum record_kind kind,
                                         const struct record_changes *changes, bool omits_totals,
                                         struct buffer *out) {
  const struct record_merge *merges = changes->merges;
  buffer_clear(out);
  buffer_append_char(out, JSONB_VERSION);
  buffer_append_char(out, '[');
  for (uint32_t i = 0, written = 0; i < changes->merge_count; i++) {
    if (merges[i].kind != kind || (omits_totals && is_total(&merges[i]))) continue;
    buffer_append_c(out, written++ ? ",[" : "[");
    put_row(kind, merges[i].base, merges[i].record, out);
    buffer_append_char(out, ',');
    put_row(kind, merges[i].record, merges[i].base, out);
    buffer_append_char(out, ']');
  }
  buffer_append_char(out, ']');
  return (struct postgres_param){out->ptr, out->len};
}

/* The nodes and shares of a lane have one lock, and so do all keys of a limit. Engines of different releases must
 * compute the same number. */
static unsigned lock_of(const struct record_merge *m) {
  struct ff_str name;
  if (m->kind == RECORD_KIND_named_limit) {
    name = ((const struct named_limit *)record_merge_row(m))->name;
    const char *colon = memchr(name.ptr, ':', name.len);
    if (colon) name.len = (size_t)(colon - name.ptr);
  } else if (m->kind == RECORD_KIND_queue) {
    name = ((const struct queue *)record_merge_row(m))->lane_id;
  } else {
    name = ((const struct lane_share *)record_merge_row(m))->lane_id;
  }
  return (unsigned)(hash_mix64(hash_fnv1a64(name.ptr, name.len)) % LOCKS);
}

/* In ascending order, so that transactions can't deadlock. */
static struct postgres_param put_locks(const struct record_changes *changes, bool of_limits,
                                       struct buffer *out) {
  uint64_t locks = 0;
  for (uint32_t i = 0; i < changes->merge_count; i++)
    if ((changes->merges[i].kind == RECORD_KIND_named_limit) == of_limits)
      locks |= UINT64_C(1) << lock_of(&changes->merges[i]);
  buffer_clear(out);
  postgres_put_array(out, OID_INT4, (uint32_t)__builtin_popcountll(locks));
  for (; locks; locks &= locks - 1) {
    postgres_put_i32(out, 4);
    postgres_put_i32(out, __builtin_ctzll(locks));
  }
  return (struct postgres_param){out->ptr, out->len};
}

uint32_t postgres_merge_add(struct postgres_session *c, const struct record_changes *changes) {
  bool uses_stripes = store_is_compact(&c->store->base) && can_use_stripes(changes);
  struct postgres_param params[] = {
      put_locks(changes, false, &c->out[0]),
      put_locks(changes, true, &c->out[4]),
      put_changes(RECORD_KIND_lane_share, changes, false, &c->out[1]),
      put_changes(RECORD_KIND_queue, changes, false, &c->out[2]),
      put_changes(RECORD_KIND_named_limit, changes, uses_stripes, &c->out[3]),
      uses_stripes ? put_totals(changes, &c->out[5]) : (struct postgres_param){NULL, 0},
      postgres_param_i64(c, record_changes_count_runs(changes)),
      postgres_param_i64(c, changes->merged_at)};
  return postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_MERGE), params, ARRAY_LEN(params));
}
