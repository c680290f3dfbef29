/*
 * Records and the binary protocol: fields to parameters, rows of parameters to arrays of composite
 * values, result columns to records.
 *
 * Reading is strict (CV-8): a column of the wrong size, out of range or with an unknown word is
 * corruption that names the kind and the field, never a default. U64 keeps its two's complement.
 */
#include "record/worker_instance.h"
#include "store/postgres/session.h"
#include "store/sql.h"

Oid postgres_type_oid(const struct field *f) {
  switch (f->type) {
    case FIELD_U8:
    case FIELD_ENUM: return OID_INT2;
    case FIELD_U16:
    case FIELD_I32: return OID_INT4;
    case FIELD_UUID: return OID_UUID;
    case FIELD_TEXT: return OID_TEXT;
    case FIELD_BYTES: return OID_BYTEA;
    default: return OID_INT8;
  }
}

/* ---- writing ---- */

static size_t set_i16(char *at, int16_t n) {
  uint16_t u = __builtin_bswap16((uint16_t)n);
  memcpy(at, &u, sizeof u);
  return sizeof u;
}

static size_t set_i32(char *at, int32_t n) {
  uint32_t u = __builtin_bswap32((uint32_t)n);
  memcpy(at, &u, sizeof u);
  return sizeof u;
}

static size_t set_i64(char *at, int64_t n) {
  uint64_t u = __builtin_bswap64((uint64_t)n);
  memcpy(at, &u, sizeof u);
  return sizeof u;
}

void postgres_put_i32(struct buffer *b, int32_t n) { set_i32(buffer_extend(b, 4), n); }
void postgres_put_i64(struct buffer *b, int64_t n) { set_i64(buffer_extend(b, 8), n); }

void postgres_put_i64_element(struct buffer *b, int64_t n) {
  postgres_put_i32(b, 8);
  postgres_put_i64(b, n);
}

/* Absent texts, and what is at its default in a column that may be NULL. An absent text of a key is
 * stored empty: NULLs would slip through the unique index. */
static bool is_null(const struct field *f, const void *at) {
  switch (f->type) {
    case FIELD_TEXT:
    case FIELD_BYTES: return !((const struct ff_bytes *)at)->ptr && !(f->flags & FIELD_KEY);
    case FIELD_UUID: return (f->flags & FIELD_OPT) && uuid_is_nil(*(const struct uuid *)at);
    default:
      return (f->flags & FIELD_OPT) && field_number(f, at) == (f->type == FIELD_IDX ? -1 : 0);
  }
}

static size_t set_number(char *at, const struct field *f, int64_t n) {
  switch (postgres_type_oid(f)) {
    case OID_INT2: return set_i32(at, 2) + set_i16(at + 4, (int16_t)n);
    case OID_INT4: return set_i32(at, 4) + set_i32(at + 4, (int32_t)n);
    default: return set_i32(at, 8) + set_i64(at + 4, n);
  }
}

/* A value's length and the value; `room` bytes are kept in front of it. A row has dozens: each is one
 * append. Answers where they begin. */
static size_t put_value(struct buffer *b, size_t room, const struct field *f, const void *at) {
  const struct ff_bytes *octets = at; /* a text has the same layout */
  size_t start = b->len;
  bool null = is_null(f, at);
  if (!null && (f->type == FIELD_TEXT || f->type == FIELD_BYTES)) {
    char *out = buffer_extend(b, room + 4 + octets->len) + room;
    out += set_i32(out, (int32_t)octets->len);
    if (octets->len) memcpy(out, octets->ptr, octets->len);
    return start;
  }
  char value[4 + 16];
  size_t len = 20;
  if (null) len = set_i32(value, -1);
  else if (f->type == FIELD_UUID) set_i32(value, 16), memcpy(value + 4, at, 16);
  else len = set_number(value, f, field_number(f, at));
  memcpy(buffer_extend(b, room + len) + room, value, len);
  return start;
}

void postgres_put_field(struct buffer *b, const struct field *f, const void *record) {
  (void)put_value(b, 0, f, field_at(f, record));
}

static bool is_packed_steps(const struct field *f) {
  return f->offset == offsetof(struct execution, packed_steps) &&
         strcmp(f->name, "packed_steps") == 0;
}

/* PostgreSQL doesn't log the unchanged end of a row, which includes the earlier steps only if the
 * padding after them stays the same. Spaces before the JSON array make that padding unnecessary. */
static void put_aligned_steps(struct buffer *b, struct ff_str steps) {
  enum { ALIGNMENT = 8, SHORT_VALUE_MAX = 126 }; /* a short value has a header of 1 byte, not 4 */
  size_t size = steps.len;
  while ((size + (size <= SHORT_VALUE_MAX ? 1 : 4)) % ALIGNMENT) size++;
  postgres_put_i32(b, (int32_t)size);
  memset(buffer_extend(b, size - steps.len), ' ', size - steps.len);
  buffer_append_text(b, steps);
}

static void strip_alignment(struct ff_str *steps) {
  size_t spaces = strspn(steps->ptr, " ");
  if (steps->ptr[spaces] == '[') *steps = text_of(steps->ptr + spaces, steps->len - spaces);
}

void postgres_put_column(struct buffer *b, const struct field *f, const void *record,
                         bool is_compact) {
  const void *at = field_at(f, record);
  if (is_packed_steps(f) && text_starts_with(*(const struct ff_str *)at, "["))
    put_aligned_steps(b, *(const struct ff_str *)at);
  else (void)put_value(b, 0, f, is_compact ? worker_instance_shorten(f, at) : at);
}

struct postgres_param postgres_param_of(struct buffer *b, const struct field *f,
                                        const void *record) {
  buffer_clear(b);
  postgres_put_field(b, f, record);
  bool null = b->len == 4 && (uint8_t)b->ptr[0] == 0xff;
  return (struct postgres_param){null ? NULL : b->ptr + 4, b->len - 4};
}

struct postgres_param postgres_param_copy(struct postgres_session *c, const void *data,
                                          size_t len) {
  return (struct postgres_param){len ? arena_copy(&c->scratch, data, len) : "", len};
}

struct postgres_param postgres_param_i64(struct postgres_session *c, int64_t n) {
  char value[8];
  return postgres_param_copy(c, value, set_i64(value, n));
}

void postgres_put_array(struct buffer *b, Oid element, uint32_t count) {
  postgres_put_i32(b, count ? 1 : 0);
  postgres_put_i32(b, 0);
  postgres_put_i32(b, (int32_t)element);
  if (!count) return;
  postgres_put_i32(b, (int32_t)count);
  postgres_put_i32(b, 1);
}

/* ---- rows of arrays ---- */

static size_t row_open(struct buffer *b, unsigned columns) {
  size_t start = b->len;
  postgres_put_i32(b, 0); /* its length, known at the end */
  postgres_put_i32(b, (int32_t)columns);
  return start;
}

static void row_close(struct buffer *b, size_t start) {
  uint32_t len = __builtin_bswap32((uint32_t)(b->len - start - 4));
  memcpy(b->ptr + start, &len, sizeof len);
}

static void put_column(struct buffer *b, const struct field *f, const void *record, bool compact) {
  const void *at = field_at(f, record);
  size_t start = put_value(b, 4, f, compact ? worker_instance_shorten(f, at) : at);
  set_i32(b->ptr + start, (int32_t)postgres_type_oid(f));
}

static void put_big(struct buffer *b, uint64_t n) {
  char *at = buffer_extend(b, 16);
  at += set_i32(at, OID_INT8);
  at += set_i32(at, 8);
  set_i64(at, (int64_t)n);
}

void postgres_put_cold(struct postgres_session *c, struct buffer *b, enum record_kind kind,
                       const void *record) {
  bool uses_short_keys = store_is_compact(&c->store->base);
  struct ff_str cold = record_cold_encode(kind, record, uses_short_keys, &c->scratch);
  postgres_put_i32(b, cold.ptr ? (int32_t)cold.len : -1);
  if (cold.len) buffer_append_text(b, cold);
}

void postgres_put_row(struct postgres_session *c, struct buffer *b, enum record_kind kind,
                      enum postgres_shape_id shape, const void *record, uint64_t base_version) {
  const struct postgres_layout *l = postgres_layout(kind);
  const struct postgres_shape *s = &l->shapes[shape];
  size_t start = row_open(b, s->count + !l->log + s->cold + postgres_shape_changes(shape));
  bool compact = store_is_compact(&c->store->base);
  for (unsigned i = 0; i < s->count; i++) put_column(b, s->fields[i], record, compact);
  if (!l->log) put_big(b, ((const struct record_head *)record)->version);
  if (s->cold) {
    postgres_put_i32(b, OID_TEXT);
    postgres_put_cold(c, b, kind, record);
  }
  if (postgres_shape_changes(shape)) put_big(b, base_version);
  row_close(b, start);
}

/* ---- reading ---- */

int64_t postgres_get_i64(const char *at) {
  uint64_t u;
  memcpy(&u, at, sizeof u);
  return (int64_t)__builtin_bswap64(u);
}

static bool get_number(const char *at, int len, Oid type, int64_t *out) {
  uint32_t u;
  if (type == OID_INT2 && len == 2) {
    *out = (int16_t)((uint8_t)at[0] << 8 | (uint8_t)at[1]);
  } else if (type == OID_INT4 && len == 4) {
    memcpy(&u, at, sizeof u);
    *out = (int32_t)__builtin_bswap32(u);
  } else if (type == OID_INT8 && len == 8) {
    *out = postgres_get_i64(at);
  } else {
    return false;
  }
  return true;
}

/* The columns of a row: of a result, or of a record in one of its columns. */
struct cells {
  const PGresult *r;
  int row, column;
  const char *at, *end; /* in the record */
};
struct cell {
  const char *value; /* NULL = NULL */
  size_t len;
};

static struct cell next_cell(struct cells *c) {
  struct cell cell = {NULL, 0};
  if (!c->at) {
    int column = c->column++;
    if (!PQgetisnull(c->r, c->row, column))
      cell = (struct cell){PQgetvalue(c->r, c->row, column),
                           (size_t)PQgetlength(c->r, c->row, column)};
    return cell;
  }
  uint32_t len;
  if (c->end - c->at < 8) return cell;
  memcpy(&len, c->at + 4, sizeof len); /* behind its type */
  len = __builtin_bswap32(len);
  c->at += 8;
  if (len == UINT32_MAX || len > (size_t)(c->end - c->at)) return cell;
  cell = (struct cell){c->at, len};
  c->at += len;
  return cell;
}

/* NULL when the column was good, else what is wrong with it. */
static const char *load_field(struct cell cell, const struct field *f, void *record,
                              struct arena *arena) {
  void *at = (uint8_t *)record + f->offset;
  bool text = f->type == FIELD_TEXT || f->type == FIELD_BYTES;
  if (!cell.value)
    return (f->flags & FIELD_OPT) || (text && !(f->flags & FIELD_KEY)) ? NULL : "is NULL";
  if (f->type == FIELD_TEXT) {
    *(struct ff_str *)at = arena_text(arena, text_of(cell.value, cell.len));
    worker_instance_restore(f, at);
    if (is_packed_steps(f)) strip_alignment(at);
    return NULL;
  }
  if (f->type == FIELD_BYTES) {
    *(struct ff_bytes *)at = arena_bytes(arena, (struct ff_bytes){cell.value, cell.len});
    return NULL;
  }
  if (f->type == FIELD_UUID) {
    if (cell.len != 16) return "not 16 bytes";
    memcpy(at, cell.value, 16);
    return NULL;
  }
  int64_t n;
  if (!get_number(cell.value, (int)cell.len, postgres_type_oid(f), &n)) return "wrong type";
  return sql_load_number(f, n, at);
}

/* The hot fields whose bit is set. */
static enum ff_rc load_fields(struct cells *cells, enum record_kind kind, uint64_t which,
                              void *record, struct arena *arena, struct ff_error *e) {
  const struct postgres_layout *l = postgres_layout(kind);
  for (unsigned i = 0; i < l->hot_count; i++) {
    const char *problem =
        which >> i & 1 ? load_field(next_cell(cells), l->hot[i], record, arena) : NULL;
    if (problem) return store_corrupt(kind, record, l->hot[i]->name, problem, e);
  }
  return FF_OK;
}

enum ff_rc postgres_row_load(const PGresult *r, int row, int column, enum record_kind kind,
                             bool fresh, struct arena *arena, const void **out,
                             struct ff_error *e) {
  const struct postgres_layout *l = postgres_layout(kind);
  void *record = arena_copy(arena, l->blank, record_infos[kind].size);
  struct record_head *head = record;
  struct cells cells = {.r = r, .row = row, .column = column};
  if (!l->log) {
    struct cell version = next_cell(&cells);
    int64_t n = version.value ? postgres_get_i64(version.value) : 0;
    if (n <= 0) return store_corrupt(kind, record, "version", "out of range", e);
    head->version = (uint64_t)n;
  }
  enum ff_rc rc = load_fields(&cells, kind, fresh ? l->fresh : UINT64_MAX, record, arena, e);
  struct cell rest = {NULL, 0};
  if (fresh && !rc) rest = next_cell(&cells);
  if (rest.value) {
    cells.at = rest.value + 4; /* behind the number of its columns */
    cells.end = rest.value + rest.len;
    rc = load_fields(&cells, kind, ~l->fresh, record, arena, e);
    cells.at = NULL;
  }
  if (rc) return rc;
  if (l->log) {
    struct cell earlier_tags = next_cell(&cells);
    int64_t count;
    if (get_number(earlier_tags.value, (int)earlier_tags.len, OID_INT2, &count))
      head->store_row = (uint64_t)count;
  }
  struct cell cold = {NULL, 0};
  if (record_infos[kind].has_cold) cold = next_cell(&cells);
  const char *bad = "cold";
  if (cold.value && !record_cold_decode(kind, text_of(cold.value, cold.len), record, arena, &bad))
    return store_corrupt(kind, record, bad, "cannot be parsed", e);
  *out = record;
  return FF_OK;
}
