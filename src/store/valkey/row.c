/*
 * Rows as bytes: the fields that are not default, each its number and its value.
 *
 * Numbers of fields are the schema's in the store (schema.c), so that rows outlive changes of
 * the tables. Reading is strict and bounded: anything unexpected is corruption, never a default.
 */
#include "store/valkey/row.h"

#include "record/difference.h"
#include "record/step_pack.h"
#include "record/worker_instance.h"

/* ---- writing ---- */

#define VARINT_MAX 10u

static uint8_t *varint(uint8_t *at, uint64_t n) {
  for (; n >= 0x80; n >>= 7) *at++ = (uint8_t)(n | 0x80);
  *at++ = (uint8_t)n;
  return at;
}

static uint64_t zigzag(int64_t n) { return (uint64_t)n << 1 ^ (uint64_t)(n >> 63); }

/* Appends what precedes a field of `size` bytes whose number is VALKEY_OVERFLOW or more. */
static void put_wrappers(struct buffer *b, unsigned number, size_t size) {
  uint8_t outer[2 * VARINT_MAX], inner[2 * VARINT_MAX];
  size_t inner_len = 0;
  if (number >= VALKEY_WIDE) inner_len = (size_t)(varint(varint(inner, VALKEY_WIDE), size) - inner);
  uint8_t *outer_end = varint(varint(outer, VALKEY_OVERFLOW), inner_len + size);
  buffer_append(b, outer, (size_t)(outer_end - outer));
  if (inner_len) buffer_append(b, inner, inner_len);
}

/* The number of the field, and its value. */
static void put_field(struct buffer *b, unsigned number, const struct field *f, const void *at) {
  uint8_t room[2 * VARINT_MAX + sizeof(struct uuid)], *end = varint(room, number);
  struct ff_bytes bytes = {NULL, 0}; /* texts and bytes have one layout: pointer, length */
  switch (f->type) {
    case FIELD_U8:
    case FIELD_ENUM: end = varint(end, *(const uint8_t *)at); break;
    case FIELD_U16: end = varint(end, *(const uint16_t *)at); break;
    case FIELD_U32: end = varint(end, *(const uint32_t *)at); break;
    case FIELD_U64: end = varint(end, *(const uint64_t *)at); break;
    case FIELD_I32: end = varint(end, zigzag(*(const int32_t *)at)); break;
    case FIELD_I64:
    case FIELD_IDX: end = varint(end, zigzag(*(const int64_t *)at)); break;
    case FIELD_UUID:
      memcpy(end, at, sizeof(struct uuid));
      end += sizeof(struct uuid);
      break;
    case FIELD_TEXT:
    case FIELD_BYTES:
      memcpy(&bytes, at, sizeof bytes);
      end = varint(end, bytes.len);
      break;
  }
  if (number >= VALKEY_OVERFLOW) put_wrappers(b, number, (size_t)(end - room) + bytes.len);
  buffer_append(b, room, (size_t)(end - room));
  if (bytes.len) buffer_append(b, bytes.ptr, bytes.len);
}

/* A run's fields are stored in this order, so that most updates leave the start of the row unchanged. */
enum run_section { RUN_SUBMITTED, RUN_STATE, RUN_TAIL };

static enum run_section section_of(const struct field *f) {
  switch (f->offset) {
    case offsetof(struct execution, worker_instance_id):
    case offsetof(struct execution, last_mutation_at):
    case offsetof(struct execution, packed_steps):
    case offsetof(struct execution, step_count):
    case offsetof(struct execution, step_bytes):
    case offsetof(struct execution, steps_saved): return RUN_TAIL;
    case offsetof(struct execution, tags): return RUN_SUBMITTED;
    default: return f->flags & (FIELD_FIXED | FIELD_COLD) ? RUN_SUBMITTED : RUN_STATE;
  }
}

static void put_nth_field(const struct valkey_layouts *layouts, enum record_kind kind, unsigned n,
                          const void *record, bool compact, struct buffer *out) {
  const struct field *f = &record_infos[kind].fields[n];
  const void *at = (const uint8_t *)record + f->offset;
  if (compact && f->type == FIELD_TEXT) at = worker_instance_shorten(f, at);
  put_field(out, layouts->kinds[kind].number_of[n], f, at);
}

static bool is_packed_steps(enum record_kind kind, const struct field *f) {
  return kind == RECORD_KIND_execution && f->offset == offsetof(struct execution, packed_steps);
}

/* packed_steps grows at its start, but SETRANGE can only extend the end of a row. The field is therefore repeated with
 * one step each, from the end of the string to its start. Any division would decode correctly. */
static void put_steps_in_pieces(struct buffer *out, unsigned number, const struct field *f,
                                struct ff_str steps) {
  for (size_t end = steps.len, start = end; start-- > 0;) {
    if (start && (steps.ptr[start] != '[' || start + 1 == end || steps.ptr[start + 1] != '"'))
      continue;
    struct ff_str piece = text_of(steps.ptr + start, end - start);
    put_field(out, number, f, &piece);
    end = start;
  }
}

static bool can_divide_steps(const struct execution *run) {
  return run->packed_steps.len && run->packed_steps.len <= STEP_PACK_MAX_BYTES;
}

size_t valkey_row_encode(const struct valkey_layouts *layouts, enum record_kind kind,
                         const void *record, enum valkey_form form, struct buffer *out) {
  const struct record_info *info = &record_infos[kind];
  unsigned state[VALKEY_FIELDS_MAX], tail[VALKEY_FIELDS_MAX], state_count = 0, tail_count = 0;
  unsigned divided = 0;
  bool compact = form != VALKEY_ORDINARY;
  struct field_list set;
  /* An absent text of a key is kept as an empty one, as SQL stores do. */
  for (unsigned i = 0; i < info->key_count; i++)
    put_nth_field(layouts, kind, i, record, compact, out);
  record_list_set_fields(kind, ALL_FIELDS, record, &set);
  for (unsigned n = 0; n < set.count; n++) {
    unsigned i = set.positions[n];
    const struct field *f = &info->fields[i];
    if (i < info->key_count) continue;
    enum run_section section = kind == RECORD_KIND_execution ? section_of(f) : RUN_SUBMITTED;
    if (form == VALKEY_APPENDED_STEPS && is_packed_steps(kind, f) && can_divide_steps(record))
      divided = i;
    else if (section == RUN_STATE) state[state_count++] = i;
    else if (section == RUN_TAIL) tail[tail_count++] = i;
    else put_nth_field(layouts, kind, i, record, compact, out);
  }
  for (unsigned i = 0; i < state_count; i++)
    put_nth_field(layouts, kind, state[i], record, compact, out);
  size_t tail_offset = out->len;
  if (divided)
    put_steps_in_pieces(out, layouts->kinds[kind].number_of[divided], &info->fields[divided],
                        ((const struct execution *)record)->packed_steps);
  for (unsigned i = 0; i < tail_count; i++)
    put_nth_field(layouts, kind, tail[i], record, compact, out);
  const struct ff_bytes *unknown = &((const struct record_head *)record)->unknown;
  if (unknown->len) buffer_append(out, unknown->ptr, unknown->len);
  return tail_offset;
}

/* ---- reading ---- */

struct reader {
  const uint8_t *next, *end;
  struct arena *arena;
};

static bool get_varint(struct reader *r, uint64_t *out) {
  uint64_t n = 0;
  if (r->next < r->end && *r->next < 0x80) { /* nearly all */
    *out = *r->next++;
    return true;
  }
  for (unsigned shift = 0; shift < 64 && r->next < r->end; shift += 7) {
    uint8_t byte = *r->next++;
    if (shift == 63 && byte > 1) return false;
    n |= (uint64_t)(byte & 0x7f) << shift;
    if (byte & 0x80) continue;
    *out = n;
    return byte != 0 || shift == 0; /* one spelling of each number */
  }
  return false;
}

static bool get_unsigned(struct reader *r, uint64_t max, uint64_t *out) {
  return get_varint(r, out) && *out <= max;
}

static bool get_signed(struct reader *r, int64_t min, int64_t max, int64_t *out) {
  uint64_t n;
  if (!get_varint(r, &n)) return false;
  *out = (int64_t)(n >> 1 ^ (0 - (n & 1)));
  return *out >= min && *out <= max;
}

static bool get_octets(struct reader *r, bool text, void *at) {
  uint64_t len;
  if (!get_unsigned(r, (uint64_t)(r->end - r->next), &len) ||
      len > (uint64_t)(r->end - r->next))
    return false;
  struct ff_bytes bytes = {r->next, (size_t)len};
  r->next += len;
  if (text) *(struct ff_str *)at = arena_text(r->arena, text_of(bytes.ptr, bytes.len));
  else *(struct ff_bytes *)at = arena_bytes(r->arena, bytes);
  return true;
}

/* NULL, or what is wrong with it. */
static const char *get_value(struct reader *r, const struct field *f, void *at) {
  static const char bad[] = "cannot be parsed";
  uint64_t u;
  int64_t i;
  switch (f->type) {
    case FIELD_U8:
      if (!get_unsigned(r, UINT8_MAX, &u)) return bad;
      *(uint8_t *)at = (uint8_t)u;
      return NULL;
    case FIELD_ENUM:
      if (!get_unsigned(r, UINT8_MAX, &u)) return bad;
      *(uint8_t *)at = (uint8_t)u;
      return field_has_word(f, u) ? NULL : "unknown value";
    case FIELD_U16:
      if (!get_unsigned(r, UINT16_MAX, &u)) return bad;
      *(uint16_t *)at = (uint16_t)u;
      return NULL;
    case FIELD_U32:
      if (!get_unsigned(r, UINT32_MAX, &u)) return bad;
      *(uint32_t *)at = (uint32_t)u;
      return NULL;
    case FIELD_U64: return get_varint(r, at) ? NULL : bad;
    case FIELD_I32:
      if (!get_signed(r, INT32_MIN, INT32_MAX, &i)) return bad;
      *(int32_t *)at = (int32_t)i;
      return NULL;
    case FIELD_I64:
    case FIELD_IDX: return get_signed(r, INT64_MIN, INT64_MAX, at) ? NULL : bad;
    case FIELD_UUID:
      if (r->end - r->next < (ptrdiff_t)sizeof(struct uuid)) return bad;
      memcpy(at, r->next, sizeof(struct uuid));
      r->next += sizeof(struct uuid);
      return NULL;
    case FIELD_TEXT:
      if (!get_octets(r, true, at)) return bad;
      worker_instance_restore(f, at);
      return NULL;
    case FIELD_BYTES: return get_octets(r, false, at) ? NULL : bad;
  }
  return bad;
}

/* Reads packed_steps, or the piece that precedes those read so far (put_steps_in_pieces). */
static const char *get_steps(struct reader *r, const struct field *f, struct ff_str *steps) {
  struct ff_str rest = *steps;
  const char *problem = get_value(r, f, steps);
  if (problem || !rest.len) return problem;
  size_t len = steps->len + rest.len;
  if (!steps->len || len > STEP_PACK_MAX_BYTES) return "cannot be parsed";
  char *joined = arena_alloc(r->arena, len + 1);
  memcpy(joined, steps->ptr, steps->len);
  memcpy(joined + steps->len, rest.ptr, rest.len);
  joined[len] = '\0';
  *steps = text_of(joined, len);
  return NULL;
}

/* Reads the number of the next field, from inside its wrappers if it has any. */
static bool get_number(struct reader *r, uint64_t *number) {
  uint64_t wrapped_bytes;
  if (!get_varint(r, number)) return false;
  if (*number != VALKEY_OVERFLOW) return true;
  if (!get_varint(r, &wrapped_bytes) || !get_varint(r, number)) return false;
  return *number != VALKEY_WIDE || (get_varint(r, &wrapped_bytes) && get_varint(r, number));
}

/* Steps over a value of that shape. */
static bool pass_value(struct reader *r, enum valkey_shape shape) {
  uint64_t n = sizeof(struct uuid);
  if (shape != VALKEY_SHAPE_UUID && !get_varint(r, &n)) return false;
  if (shape == VALKEY_SHAPE_NUMBER) return true;
  if (n > (uint64_t)(r->end - r->next)) return false;
  r->next += n;
  return true;
}

/* Fields that are not known here go back into the row with its next write. */
static void keep_unknown(struct record_head *record, const uint8_t *from, const uint8_t *to,
                         struct arena *arena) {
  struct ff_bytes *all = &record->unknown;
  size_t more = (size_t)(to - from);
  uint8_t *bytes = arena_alloc(arena, all->len + more);
  if (all->len) memcpy(bytes, all->ptr, all->len);
  memcpy(bytes + all->len, from, more);
  *all = (struct ff_bytes){bytes, all->len + more};
}

enum ff_rc valkey_row_decode(const struct valkey_layouts *layouts, enum record_kind kind,
                             uint64_t version, struct ff_str body, struct arena *arena,
                             const void **out, struct ff_error *e) {
  const struct record_info *info = &record_infos[kind];
  const struct valkey_layout *l = &layouts->kinds[kind];
  struct record_head *record = arena_alloc(arena, info->size);
  struct reader r = {(const uint8_t *)body.ptr, (const uint8_t *)body.ptr + body.len, arena};
  unsigned keys = 0;
  record_init(kind, record);
  if (info->tag != RECORD_TAG_LOG && (version == 0 || version > INT64_MAX))
    return store_corrupt(kind, record, "version", "out of range", e);
  record->version = version;
  while (r.next < r.end) {
    uint64_t number;
    const uint8_t *from = r.next;
    if (!get_number(&r, &number) || number >= l->field_count)
      return store_corrupt(kind, record, "row", "unknown field", e);
    if (l->field_of[number] >= VALKEY_FIELDS_MAX) {
      if (!pass_value(&r, (enum valkey_shape)(l->field_of[number] - VALKEY_FIELDS_MAX)))
        return store_corrupt(kind, record, "row", "a field cannot be parsed", e);
      keep_unknown(record, from, r.next, arena);
      continue;
    }
    const struct field *f = &info->fields[l->field_of[number]];
    void *at = (uint8_t *)record + f->offset;
    const char *problem = is_packed_steps(kind, f) ? get_steps(&r, f, at) : get_value(&r, f, at);
    if (problem) return store_corrupt(kind, record, f->name, problem, e);
    keys += (f->flags & FIELD_KEY) != 0;
  }
  if (info->tag != RECORD_TAG_LOG && keys != info->key_count)
    return store_corrupt(kind, record, "row", "the key is incomplete", e);
  *out = record;
  return FF_OK;
}

struct ff_str valkey_event_body(struct ff_str row) {
  size_t prefix = 0;
  if (row.len >= VALKEY_EVENT_HEAD)
    prefix = VALKEY_EVENT_HEAD + ((size_t)(uint8_t)row.ptr[8] << 8 | (uint8_t)row.ptr[9]);
  return prefix && row.len >= prefix ? text_of(row.ptr + prefix, row.len - prefix)
                                     : text_of(NULL, 0);
}
