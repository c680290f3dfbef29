/*
 * The cold column: the rarely set fields of a record as one JSON object of those that are not
 * default.
 *
 * Numbers are JSON numbers, uuids and words are text. Reading is strict: anything unexpected is
 * corruption, never a default. Fields of a newer program are kept as they stand.
 */
#include "base/json/json.h"
#include "record/difference.h"

/* Nearly every run of an SDK has these fields, and their names are longer than their values. The keys are stored, so
 * they must never change. */
static const struct {
  enum record_kind kind;
  uint16_t offset;
  char key[2];
} short_keys[] = {
#define SHORT_KEY(kind, field, key) {RECORD_KIND_##kind, offsetof(struct kind, field), key}
    SHORT_KEY(execution, definition, "d"),
    SHORT_KEY(execution, trace, "t"),
    SHORT_KEY(execution, task_retry, "r"),
    SHORT_KEY(execution, no_history, "h"),
    SHORT_KEY(execution, steps_tracked, "o"),
    SHORT_KEY(execution, payload_encoding, "i"),
    SHORT_KEY(execution, result_encoding, "e"),
    SHORT_KEY(execution, idempotency_key, "k"),
    SHORT_KEY(execution, policy_auto_reclaim_delay_ms, "a"),
    SHORT_KEY(execution, shared_policy, "p"),
    SHORT_KEY(execution, step_count, "c"),
    SHORT_KEY(execution, step_bytes, "b"),
    SHORT_KEY(execution, steps_saved, "s"),
    SHORT_KEY(step, result_encoding, "e"),
#undef SHORT_KEY
};

const char *record_short_key(enum record_kind kind, const struct field *f) {
  for (size_t i = 0; i < ARRAY_LEN(short_keys); i++)
    if (short_keys[i].offset == f->offset && short_keys[i].kind == kind) return short_keys[i].key;
  return NULL;
}

/* The fields were written in order, so the search starts after `last`. */
static const struct field *field_of_key(enum record_kind kind, struct ff_str key,
                                        const struct field *last) {
  for (size_t i = 0; key.len == 1 && i < ARRAY_LEN(short_keys); i++) {
    if (short_keys[i].key[0] != key.ptr[0] || short_keys[i].kind != kind) continue;
    const struct field *f =
        last && last->offset < short_keys[i].offset ? last : record_infos[kind].fields;
    while (f->offset != short_keys[i].offset) f++;
    return f;
  }
  return record_field_behind(kind, key, last);
}

/* As a dump prints it, in quotes where JSON wants them. */
void field_write_json(const struct field *f, const void *record, struct buffer *out) {
  bool quoted = f->type == FIELD_UUID || f->type == FIELD_ENUM;
  INVARIANT(f->type != FIELD_BYTES && !(f->flags & FIELD_SECRET));
  if (quoted) buffer_append_char(out, '"');
  field_print(f, record, out);
  if (quoted) buffer_append_char(out, '"');
}

struct ff_str record_cold_encode(enum record_kind kind, const void *record, bool uses_short_keys,
                                 struct arena *arena) {
  const struct record_info *info = &record_infos[kind];
  if (record_cold_is_default(kind, record)) return (struct ff_str){NULL, 0};
  struct buffer out;
  buffer_init(&out);
  struct field_list set;
  record_list_set_fields(kind, COLD_FIELDS, record, &set);
  for (unsigned i = 0; i < set.count; i++) {
    const struct field *f = &info->fields[set.positions[i]];
    buffer_append_c(&out, out.len ? ",\"" : "{\"");
    const char *key = uses_short_keys ? record_short_key(kind, f) : NULL;
    buffer_append_c(&out, key ? key : f->name);
    buffer_append_c(&out, "\":");
    field_write_json(f, record, &out);
  }
  const struct ff_bytes *unknown = &((const struct record_head *)record)->unknown;
  if (unknown->len) {
    buffer_append_char(&out, out.len ? ',' : '{');
    buffer_append(&out, unknown->ptr, unknown->len);
  }
  struct ff_str text = {NULL, 0};
  if (out.len) {
    buffer_append_char(&out, '}');
    text = arena_text(arena, buffer_text(&out));
  }
  buffer_fini(&out);
  return text;
}

static bool read_unsigned(const struct json *value, uint64_t max, uint64_t *out) {
  return json_u64(value, out) && *out <= max;
}

bool field_read_json(const struct field *f, const struct json *value, void *record,
                     struct arena *arena) {
  uint8_t *at = (uint8_t *)record + f->offset;
  uint64_t u = 0;
  int64_t i = 0;
  switch (f->type) {
    case FIELD_U8:
      if (!read_unsigned(value, UINT8_MAX, &u)) return false;
      *at = (uint8_t)u;
      return true;
    case FIELD_U16:
      if (!read_unsigned(value, UINT16_MAX, &u)) return false;
      *(uint16_t *)(void *)at = (uint16_t)u;
      return true;
    case FIELD_U32:
      if (!read_unsigned(value, UINT32_MAX, &u)) return false;
      *(uint32_t *)(void *)at = (uint32_t)u;
      return true;
    case FIELD_U64: return json_u64(value, (uint64_t *)(void *)at);
    case FIELD_I32:
      if (!json_i64(value, &i) || i < INT32_MIN || i > INT32_MAX) return false;
      *(int32_t *)(void *)at = (int32_t)i;
      return true;
    case FIELD_I64:
    case FIELD_IDX: return json_i64(value, (int64_t *)(void *)at);
    case FIELD_UUID:
      return value->type == JSON_STRING && uuid_parse(value->text, (struct uuid *)at);
    case FIELD_TEXT:
      if (value->type != JSON_STRING) return false;
      *(struct ff_str *)(void *)at = arena_text(arena, value->text);
      return true;
    case FIELD_ENUM: {
      if (value->type != JSON_STRING) return false;
      int word = ff_word_parse((enum ff_word_enum)f->words, value->text);
      if (word < 0) return false;
      *at = (uint8_t)word;
      return true;
    }
    case FIELD_BYTES: break;
  }
  return false;
}

static void keep_unknown(const struct json *member, struct buffer *unknown) {
  if (unknown->len) buffer_append_char(unknown, ',');
  json_write_text(unknown, member->key);
  buffer_append_char(unknown, ':');
  json_write(unknown, member);
}

bool record_cold_decode(enum record_kind kind, struct ff_str cold, void *record,
                        struct arena *arena, const char **bad_field) {
  const struct json *object;
  struct json_error error;
  *bad_field = "cold";
  if (!text_present(cold)) return true;
  if (!json_parse(cold, arena, &object, &error) || object->type != JSON_OBJECT) return false;
  struct buffer unknown;
  buffer_init(&unknown);
  const struct field *last = NULL;
  bool ok = true;
  for (const struct json *m = object->first; ok && m; m = m->next) {
    const struct field *f = field_of_key(kind, m->key, last);
    if (!f) {
      keep_unknown(m, &unknown);
      continue;
    }
    last = f;
    ok = f->flags & FIELD_COLD;
    if (!ok) break;
    *bad_field = f->name;
    ok = field_read_json(f, m, record, arena);
    if (ok) *bad_field = "cold";
  }
  struct ff_bytes kept = {unknown.ptr, unknown.len};
  if (ok && kept.len) ((struct record_head *)record)->unknown = arena_bytes(arena, kept);
  buffer_fini(&unknown);
  return ok;
}
