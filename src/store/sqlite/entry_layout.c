/*
 * Writes and parses record layout descriptions, and unpacks records that another program packed.
 *
 * Descriptions and packed records come from files, so every size and offset is checked before use.
 */
#include "store/sqlite/entry_layout.h"

#include "base/error.h"

#include <pthread.h>

_Static_assert(FIELD_U8 == 0 && FIELD_UUID == 7 && FIELD_ENUM == 10,
               "descriptions store these numbers: add new field types at the end");

/* The record head is a version and a row locator. Since format 5, `unknown` follows them. */
#define SHORT_HEAD_BYTES 16u

struct stored_field {
  const struct field *field; /* this program's field of the same name */
  uint32_t offset;
};

struct stored_kind {
  uint32_t size; /* 0 if the layout lacks this kind */
  uint32_t head_size, field_count;
  struct stored_field *fields;
};

struct entry_layout {
  struct stored_kind kinds[RECORD_KIND_COUNT];   /* by this program's number */
  enum record_kind by_number[RECORD_KIND_COUNT]; /* by the writer's number */
  uint32_t kind_count;
};

void entry_layout_describe(struct buffer *out) {
  for (unsigned k = 0; k < RECORD_KIND_COUNT; k++) {
    const struct record_info *info = &record_infos[k];
    buffer_printf(out, "%s %u\n", info->name, info->size);
    for (unsigned i = 0; i < info->field_count; i++)
      buffer_printf(out, "%s %d %u\n", info->fields[i].name, (int)info->fields[i].type,
                    info->fields[i].offset);
  }
}

static uint64_t own_id;
static pthread_once_t own_id_once = PTHREAD_ONCE_INIT;

static void compute_own_id(void) {
  struct buffer text;
  buffer_init(&text);
  entry_layout_describe(&text);
  own_id = hash_fnv1a64(text.ptr, text.len);
  buffer_fini(&text);
}

uint64_t entry_layout_id(void) {
  pthread_once(&own_id_once, compute_own_id);
  return own_id;
}

/* ---- parsing ---- */

static bool is_string(enum field_type type) { return type == FIELD_TEXT || type == FIELD_BYTES; }

static uint32_t field_width(enum field_type type) {
  switch (type) {
    case FIELD_U8:
    case FIELD_ENUM: return 1;
    case FIELD_U16: return 2;
    case FIELD_U32:
    case FIELD_I32: return 4;
    case FIELD_U64:
    case FIELD_I64:
    case FIELD_IDX: return 8;
    default: return 16;
  }
}

/* Removes and returns everything up to the next separator. */
static struct ff_str split_off(struct ff_str *rest, char separator) {
  const char *end = rest->len ? memchr(rest->ptr, separator, rest->len) : NULL;
  struct ff_str part = text_of(rest->ptr, end ? (size_t)(end - rest->ptr) : rest->len);
  size_t used = part.len + (end != NULL);
  *rest = text_of(rest->ptr + used, rest->len - used);
  return part;
}

static enum ff_rc malformed(struct ff_error *e) {
  return error_set(e, FF_CODE_corruption,
                   "the record layout of the redo log is corrupt; restore the store from a backup");
}

static enum ff_rc too_new(const char *what, struct ff_str name, struct ff_error *e) {
  if (!text_is_utf8(name) || name.len > 64) return malformed(e);
  return error_set(e, FF_CODE_schema_too_new,
                   "a newer version of FlowFabric left unfinished writes in the redo log, and this "
                   "version does not know their %s \"" TEXT_FMT
                   "\"; open the store with the newer "
                   "version",
                   what, TEXT_ARG(name));
}

static enum ff_rc add_kind(struct entry_layout *layout, struct ff_str name, uint64_t size,
                           struct arena *arena, struct ff_error *e) {
  unsigned k = 0;
  while (k < RECORD_KIND_COUNT && !text_equal_c(name, record_infos[k].name)) k++;
  if (k == RECORD_KIND_COUNT) return too_new("table", name, e);
  if (layout->kinds[k].size || size < SHORT_HEAD_BYTES || size % 8 || size > 8 * PACK_WORDS_MAX)
    return malformed(e);
  layout->kinds[k] = (struct stored_kind){
      .size = (uint32_t)size,
      .fields = ARENA_ARRAY(arena, struct stored_field, record_infos[k].field_count)};
  layout->by_number[layout->kind_count++] = (enum record_kind)k;
  return FF_OK;
}

static enum ff_rc add_field(struct entry_layout *layout, struct ff_str name, uint64_t type,
                            uint64_t offset, struct ff_error *e) {
  if (layout->kind_count == 0) return malformed(e);
  enum record_kind k = layout->by_number[layout->kind_count - 1];
  struct stored_kind *kind = &layout->kinds[k];
  const struct field *field = record_field(k, name);
  if (!field || (uint64_t)field->type != type) return too_new("field", name, e);
  uint32_t first_free = SHORT_HEAD_BYTES;
  if (kind->field_count) {
    const struct stored_field *last = &kind->fields[kind->field_count - 1];
    first_free = last->offset + field_width(last->field->type);
  }
  if (kind->field_count == record_infos[k].field_count || offset < first_free ||
      offset > kind->size - field_width(field->type) || (is_string(field->type) && offset % 8))
    return malformed(e);
  if (kind->field_count == 0) kind->head_size = (uint32_t)offset;
  kind->fields[kind->field_count++] = (struct stored_field){field, (uint32_t)offset};
  return FF_OK;
}

enum ff_rc entry_layout_parse(struct ff_str description, struct arena *arena,
                              const struct entry_layout **out, struct ff_error *e) {
  struct entry_layout *layout = ARENA_NEW(arena, struct entry_layout);
  while (description.len) {
    struct ff_str line = split_off(&description, '\n'), name = split_off(&line, ' ');
    uint64_t size_or_type, offset;
    if (!parse_u64(split_off(&line, ' '), &size_or_type)) return malformed(e);
    if (line.len == 0) TRY(add_kind(layout, name, size_or_type, arena, e));
    else if (parse_u64(line, &offset)) TRY(add_field(layout, name, size_or_type, offset, e));
    else return malformed(e);
  }
  *out = layout;
  return FF_OK;
}

enum record_kind entry_layout_kind(const struct entry_layout *layout, unsigned stored_kind) {
  return stored_kind < layout->kind_count ? layout->by_number[stored_kind] : RECORD_KIND_COUNT;
}

/* ---- unpacking ---- */

static bool has_unknown(const struct stored_kind *kind) {
  return kind->head_size >= sizeof(struct record_head);
}

/* Sets the writer's struct to its defaults, and marks the words that are pointers to strings. */
static void prepare_struct(const struct stored_kind *kind, uint64_t *words, bool *is_pointer) {
  is_pointer[offsetof(struct record_head, unknown) / 8] = has_unknown(kind);
  for (uint32_t i = 0; i < kind->field_count; i++) {
    const struct stored_field *stored = &kind->fields[i];
    if (is_string(stored->field->type)) is_pointer[stored->offset / 8] = true;
    if (stored->field->type == FIELD_IDX) memset((uint8_t *)words + stored->offset, 0xff, 8);
  }
}

static bool is_stored(const struct packed *packed, uint32_t word) {
  return packed->words[word / 64] >> (word % 64) & 1;
}

/* Rebuilds the struct as the writer had it in memory. */
static bool expand_struct(const struct stored_kind *kind, const struct packed *packed,
                          uint64_t *words) {
  bool is_pointer[PACK_WORDS_MAX] = {false};
  uint32_t word_count = kind->size / 8, next = (word_count + 63) / 64;
  uint32_t body = packed->size - (uint32_t)sizeof *packed;
  if (packed->texts_size > body) return false;
  uint32_t available = (body - packed->texts_size) / 8;
  if (next > available) return false;
  prepare_struct(kind, words, is_pointer);
  for (uint32_t w = 0; w < word_count; w++) {
    if (is_pointer[w] || !is_stored(packed, w)) continue;
    if (next == available) return false;
    words[w] = packed->words[next++];
  }
  const char *end = (const char *)packed + packed->size, *text = end - packed->texts_size;
  for (uint32_t w = 0; w < word_count; w++) {
    if (!is_pointer[w]) continue;
    uint64_t length = words[w + 1];
    if (!is_stored(packed, w)) {
      if (length) return false;
      continue;
    }
    if (length >= (uint64_t)(end - text)) return false;
    memcpy(&words[w], &text, sizeof text);
    text += length + 1;
  }
  return true;
}

void *entry_layout_unpack(const struct entry_layout *layout, enum record_kind kind,
                          const struct packed *packed, struct arena *arena) {
  const struct stored_kind *stored = &layout->kinds[kind];
  uint64_t words[PACK_WORDS_MAX] = {0};
  if (!stored->size || !expand_struct(stored, packed, words)) return NULL;
  uint8_t *record = arena_alloc(arena, record_infos[kind].size);
  record_init(kind, record);
  memcpy(record, words, has_unknown(stored) ? sizeof(struct record_head) : SHORT_HEAD_BYTES);
  for (uint32_t i = 0; i < stored->field_count; i++) {
    const struct field *field = stored->fields[i].field;
    memcpy(record + field->offset, (const uint8_t *)words + stored->fields[i].offset,
           field_width(field->type));
  }
  return record;
}
