/*
 * Strict JSON (RFC 8259, and stricter: CV-1, LM-24): a tree builder and a compact writer.
 *
 * The builder never recurses deeper than JSON_DEPTH_MAX, and takes O(n log n) time for any input.
 * It does not interpret numbers, because only the caller knows their type.
 */
#include "base/json/json.h"

#include "base/eight.h"

#include <math.h>
#include <stdlib.h>

struct builder {
  struct json_cursor cursor;
  struct json_options options;
  struct arena *arena;
  char *store; /* the unused part of one block that holds the text of all strings and numbers */
  struct ff_str duplicate_key;
};

/* ---- duplicate keys ---- */

#define PAIRWISE_MAX 16

static bool reject_duplicate(struct builder *b, struct ff_str key, size_t at) {
  b->duplicate_key = key;
  return json_fail(&b->cursor, at, JSON_DUPLICATE_KEY);
}

/* Whether a field before `end` has the key. */
static bool has_key(const struct json *object, const struct json *end, struct ff_str key) {
  for (const struct json *field = object->first; field != end; field = field->next)
    if (text_equal(field->key, key)) return true;
  return false;
}

int json_compare_fields(const void *a, const void *b) {
  const struct json *left = *(const struct json *const *)a, *right = *(const struct json *const *)b;
  int order = text_compare(left->key, right->key);
  if (order != 0) return order;
  return left->offset < right->offset ? -1 : left->offset > right->offset;
}

/* Sorts large objects instead of hashing them, so that no choice of keys makes it quadratic. */
static const struct json *find_duplicate(const struct json *object, struct arena *arena) {
  const struct json *first = NULL;
  if (object->count <= PAIRWISE_MAX) {
    first = object->first;
    while (first && !has_key(object, first, first->key)) first = first->next;
    return first;
  }
  const struct json **fields = arena_alloc(arena, sizeof(*fields) * object->count);
  size_t count = 0;
  for (const struct json *field = object->first; field; field = field->next)
    fields[count++] = field;
  qsort(fields, count, sizeof(*fields), json_compare_fields);
  for (size_t i = 1; i < count; i++) {
    bool same = text_equal(fields[i - 1]->key, fields[i]->key);
    if (same && (!first || fields[i]->offset < first->offset)) first = fields[i];
  }
  return first;
}

/* ---- values ---- */

static bool read_string(struct builder *b, struct ff_str *text) {
  text->ptr = b->store;
  if (!json_decode_string(&b->cursor, b->options.allow_nul, b->store, &text->len)) return false;
  b->store += text->len + 1;
  return true;
}

static bool read_literal(struct builder *b, struct json *value) {
  if (!json_skip_literal(&b->cursor, &value->type)) return false;
  if (value->type != JSON_NUMBER) return true;
  size_t len = b->cursor.at - value->offset;
  value->text = text_of(memcpy(b->store, b->cursor.text.ptr + value->offset, len), len);
  b->store[len] = '\0';
  b->store += len + 1;
  return true;
}

static bool read_key(struct builder *b, const struct json *object, struct json *field) {
  struct json_cursor *c = &b->cursor;
  size_t max_fields = b->options.max_fields;
  (void)json_peek(c);
  field->key_offset = c->at;
  if (max_fields && object->count == max_fields) return json_fail(c, c->at, JSON_TOO_MANY_FIELDS);
  if (!read_string(b, &field->key)) return false;
  if (max_fields && has_key(object, NULL, field->key))
    return reject_duplicate(b, field->key, field->key_offset);
  return json_skip_colon(c);
}

static bool read_value(struct builder *b, struct json *value, unsigned depth);

static bool read_children(struct builder *b, struct json *parent, unsigned depth) {
  bool is_object = parent->type == JSON_OBJECT;
  const struct json **link = &parent->first;
  for (b->cursor.at++; json_next_item(&b->cursor, is_object ? '}' : ']', !parent->count);) {
    struct json *child = arena_alloc(b->arena, sizeof *child);
    *child = (struct json){0};
    if ((is_object && !read_key(b, parent, child)) || !read_value(b, child, depth)) return false;
    *link = child;
    link = &child->next;
    parent->count++;
  }
  if (b->cursor.problem) return false;
  if (!is_object || b->options.allow_duplicate_keys || b->options.max_fields) return true;
  const struct json *duplicate = find_duplicate(parent, b->arena);
  return !duplicate || reject_duplicate(b, duplicate->key, duplicate->offset);
}

/* `depth` is the number of arrays and objects around the value. */
static bool read_value(struct builder *b, struct json *value, unsigned depth) {
  int first = json_peek(&b->cursor);
  value->offset = b->cursor.at;
  if (b->options.max_levels && depth == b->options.max_levels)
    return json_fail(&b->cursor, value->offset, JSON_TOO_DEEP);
  if (first == '"') {
    value->type = JSON_STRING;
    return read_string(b, &value->text);
  }
  if (first != '{' && first != '[') return read_literal(b, value);
  if (depth == JSON_DEPTH_MAX) return json_fail(&b->cursor, value->offset, JSON_TOO_DEEP);
  value->type = first == '{' ? JSON_OBJECT : JSON_ARRAY;
  return read_children(b, value, depth + 1);
}

bool json_parse_with(struct ff_str text, struct json_options options, struct arena *arena,
                     const struct json **out, struct json_error *error) {
  struct builder b = {.cursor.text = text, .options = options, .arena = arena};
  /* This is enough, because a separator or a closing quote pays for each NUL except the last. */
  b.store = arena_alloc(arena, text.len + 1);
  struct json *root = ARENA_NEW(arena, struct json);
  *out = read_value(&b, root, 0) && json_expect_end(&b.cursor) ? root : NULL;
  if (*out || !error) return *out != NULL;
  json_report(&b.cursor, error);
  error->twice = b.duplicate_key;
  return false;
}

bool json_parse(struct ff_str text, struct arena *arena, const struct json **out,
                struct json_error *error) {
  return json_parse_with(text, (struct json_options){0}, arena, out, error);
}

bool json_parse_nul(struct ff_str text, struct arena *arena, const struct json **out,
                    struct json_error *error) {
  return json_parse_with(text, (struct json_options){.allow_nul = true}, arena, out, error);
}

bool json_parse_last_wins(struct ff_str text, struct arena *arena, const struct json **out,
                          struct json_error *error) {
  struct json_options options = {.allow_nul = true, .allow_duplicate_keys = true};
  return json_parse_with(text, options, arena, out, error);
}

/* ---- access ---- */

const struct json *json_member(const struct json *object, const char *name) {
  if (object == NULL || object->type != JSON_OBJECT) return NULL;
  struct ff_str wanted = ff_text(name);
  for (const struct json *m = object->first; m != NULL; m = m->next)
    if (text_equal(m->key, wanted)) return m;
  return NULL;
}

bool json_u64(const struct json *value, uint64_t *out) {
  return value != NULL && value->type == JSON_NUMBER && parse_u64(value->text, out);
}

bool json_i64(const struct json *value, int64_t *out) {
  return value != NULL && value->type == JSON_NUMBER && parse_i64(value->text, out);
}

/* The exponent written behind 'e', held near ±10^9: beyond every text's number of digits, far from
 * overflow. */
static int64_t read_exponent(struct ff_str t) {
  int64_t value = 0;
  bool negative = t.len > 0 && t.ptr[0] == '-';
  for (size_t i = t.len > 0 && (t.ptr[0] == '-' || t.ptr[0] == '+') ? 1 : 0; i < t.len; i++)
    if (value < 1000000000) value = value * 10 + (t.ptr[i] - '0');
  return negative ? -value : value;
}

/* strtod follows the locale of the embedding program; without a point in the text ("1.5" as
 * "15e-1") it cannot. */
bool json_double(const struct json *value, double *out) {
  if (value == NULL || value->type != JSON_NUMBER) return false;
  struct buffer plain;
  buffer_init(&plain);
  int64_t exponent = 0, fraction = 0;
  bool behind_point = false;
  for (size_t i = 0; i < value->text.len; i++) {
    char c = value->text.ptr[i];
    if (c == 'e' || c == 'E') {
      exponent = read_exponent(text_of(value->text.ptr + i + 1, value->text.len - i - 1));
      break;
    }
    if (c == '.') {
      behind_point = true;
      continue;
    }
    buffer_append_char(&plain, c);
    if (behind_point) fraction++;
  }
  buffer_printf(&plain, "e%lld", (long long)(exponent - fraction));
  double number = strtod(plain.ptr, NULL);
  buffer_fini(&plain);
  if (!isfinite(number)) return false;
  *out = number;
  return true;
}

/* ---- writing ---- */

/* Marks the bytes that need an escape. The text is valid UTF-8 already. */
static uint64_t odd_to_write(uint64_t eight) {
  return eight_below(eight, ' ') | eight_equal(eight, '"') | eight_equal(eight, '\\');
}

void json_write_text(struct buffer *out, struct ff_str text) {
  static const char digits[] = "0123456789abcdef";
  size_t from = 0, plain = eight_span(text.ptr, text.len, odd_to_write);
  if (plain == text.len) { /* nearly always */
    char *at = buffer_extend(out, text.len + 2);
    at[0] = at[text.len + 1] = '"';
    if (text.len) memcpy(at + 1, text.ptr, text.len);
    return;
  }
  buffer_append_char(out, '"');
  for (size_t i = plain; i < text.len; i++) {
    unsigned char b = (unsigned char)text.ptr[i];
    if (b >= 0x20 && b != '"' && b != '\\') continue;
    buffer_append(out, text.ptr + from, i - from);
    from = i + 1;
    if (b < 0x20) {
      char escape[6] = {'\\', 'u', '0', '0', digits[b >> 4], digits[b & 15]};
      buffer_append(out, escape, sizeof(escape));
    } else {
      char escape[2] = {'\\', (char)b};
      buffer_append(out, escape, sizeof(escape));
    }
  }
  if (from < text.len) buffer_append(out, text.ptr + from, text.len - from);
  buffer_append_char(out, '"');
}

static void write_children(struct buffer *out, const struct json *value) {
  bool object = value->type == JSON_OBJECT;
  buffer_append_char(out, object ? '{' : '[');
  for (const struct json *child = value->first; child != NULL; child = child->next) {
    if (child != value->first) buffer_append_char(out, ',');
    if (object) {
      json_write_text(out, child->key);
      buffer_append_char(out, ':');
    }
    json_write(out, child);
  }
  buffer_append_char(out, object ? '}' : ']');
}

/* Recurses no deeper than json_parse did. */
void json_write(struct buffer *out, const struct json *value) {
  switch (value->type) {
  case JSON_NULL: buffer_append_c(out, "null"); break;
  case JSON_FALSE: buffer_append_c(out, "false"); break;
  case JSON_TRUE: buffer_append_c(out, "true"); break;
  case JSON_NUMBER: buffer_append_text(out, value->text); break;
  case JSON_STRING: json_write_text(out, value->text); break;
  case JSON_ARRAY:
  case JSON_OBJECT: write_children(out, value); break;
  }
}

void json_append_field(struct buffer *out, const struct json *field) {
  if (out->len > 1) buffer_append_char(out, ',');
  json_write_text(out, field->key);
  buffer_append_char(out, ':');
  json_write(out, field);
}
