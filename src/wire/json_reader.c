/*
 * The table-driven JSON reader (json_reader.h). Its recursion is bounded by the tables.
 */
#include "wire/json_reader.h"

#include "base/json/json_scan.h"
#include "op/execution/meant.h"
#include "wire/lease_text.h"

#include <inttypes.h>

#define SHOWN_MAX 60

struct reader {
  struct json_cursor json;
  struct arena *arena;
  bool misfit;
  struct ff_error *error;
};

struct list {
  void *items;
  size_t count;
};

/* ---- tokens ---- */

static void skip_value(struct reader *r) {
  struct ff_str raw;
  (void)json_skip_value(&r->json, &raw); /* the cursor records a problem */
}

static bool next_item(struct reader *r, char closing, bool first) {
  return !r->json.problem && json_next_item(&r->json, closing, first);
}

/* ---- misfits ---- */

/* How much of a value an error shows, in whole UTF-8 characters. */
static int shown_length(struct ff_str value) { return (int)text_cut(value, SHOWN_MAX).len; }

static void reject(struct reader *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void reject(struct reader *r, const char *format, ...) {
  char detail[sizeof r->error->detail];
  va_list list;
  if (r->misfit) return;
  va_start(list, format);
  vsnprintf(detail, sizeof detail, format, list);
  va_end(list);
  r->misfit = true;
  (void)error_set(r->error, FF_CODE_invalid_input, "%s", detail);
}

static void reject_raw(struct reader *r, const char *expected, struct ff_str raw) {
  reject(r, "expected %s, got %.*s", expected, shown_length(raw), raw.ptr);
}

static void reject_next(struct reader *r, const char *expected) {
  struct ff_str raw;
  if (json_skip_value(&r->json, &raw)) reject_raw(r, expected, raw);
}

/* The path of a misfit grows from the inside out. */
static void prefix_path(struct reader *r, struct ff_str part) {
  char *field = r->error->field;
  const char *dot = field[0] && field[0] != '[' ? "." : "";
  struct ff_str path = arena_printf(r->arena, "%.*s%s%s", shown_length(part), part.ptr, dot, field);
  size_t len = path.len < sizeof r->error->field ? path.len : sizeof r->error->field - 1;
  memcpy(field, path.ptr, len);
  field[len] = '\0';
  text_make_utf8(field);
}

/* ---- scalars ---- */

static void unescape(struct reader *r, struct ff_str raw, struct ff_str *out) {
  const struct json *parsed = NULL;
  struct json_error problem;
  *out = text_of(raw.ptr + 1, raw.len - 2);
  if (!memchr(out->ptr, '\\', out->len)) return;
  if (json_parse_nul(raw, r->arena, &parsed, &problem)) *out = parsed->text;
  else reject(r, "%s", problem.message);
}

static void read_text(struct reader *r, struct ff_str *out) {
  int first = json_peek(&r->json);
  size_t from = r->json.at;
  if (first != '"') reject_next(r, "a string");
  else if (!r->json.problem && json_skip_string(&r->json))
    unescape(r, text_of(r->json.text.ptr + from, r->json.at - from), out);
}

static bool read_key(struct reader *r, struct ff_str *key) {
  if (json_peek(&r->json) != '"') return json_fail(&r->json, r->json.at, JSON_EXPECTED_STRING);
  read_text(r, key);
  return !r->json.problem && json_skip_colon(&r->json);
}

/* `out` may be a struct ff_bytes, which has the same layout. */
static void read_raw(struct reader *r, void *out) {
  struct ff_str raw;
  if (json_skip_value(&r->json, &raw)) memcpy(out, &raw, sizeof raw);
}

static void read_bool(struct reader *r, bool *out) {
  int c = json_peek(&r->json);
  *out = c == 't';
  if (c == 't' || c == 'f') skip_value(r);
  else reject_next(r, "true or false");
}

static int64_t read_integer(struct reader *r, int64_t min, int64_t max) {
  struct ff_str raw;
  int64_t number = 0;
  if (!json_skip_value(&r->json, &raw)) return 0;
  if (parse_i64(raw, &number) && number >= min && number <= max) return number;
  reject(r, "expected an integer from %" PRId64 " to %" PRId64 ", got %.*s", min, max,
         shown_length(raw), raw.ptr);
  return 0;
}

static void read_lease(struct reader *r, struct ff_handle *out) {
  struct ff_str text = {NULL, 0};
  read_text(r, &text);
  if (text.ptr && !lease_text_parse(text, out))
    reject(r, "expected the lease of a claimed run, got a string of %zu bytes that is not one",
           text.len);
}

/* ---- lists and objects ---- */

static void read_object(struct reader *, const struct read_object *, void *out);

static size_t item_size(const struct read_field *f) {
  switch (f->type) {
    case READ_LEASES: return sizeof(struct ff_handle);
    case READ_OBJECTS: return f->of->size;
    case READ_PAIRS: return sizeof(struct ff_pair);
    default: return sizeof(struct ff_str);
  }
}

static void read_isolated(struct reader *r, const struct read_object *of, void *out) {
  struct ff_error *outer = r->error, inner;
  r->error = &inner;
  read_object(r, of, out);
  r->error = outer;
  const struct ff_error *kept = r->misfit ? arena_copy(r->arena, &inner, sizeof inner) : NULL;
  memcpy((char *)out + of->error_offset, &kept, sizeof kept);
  r->misfit = false;
}

static void read_item(struct reader *r, const struct read_field *f, void *item) {
  switch (f->type) {
    case READ_TEXTS: read_text(r, item); break;
    case READ_VALUES: read_raw(r, item); break;
    case READ_LEASES: read_lease(r, item); break;
    case READ_PAIRS: read_text(r, &((struct ff_pair *)item)->value); break;
    default: (f->of->isolated ? read_isolated : read_object)(r, f->of, item); break;
  }
}

static void *add_item(struct reader *r, struct list *list, size_t *capacity, size_t size) {
  if (list->count == *capacity) {
    *capacity = *capacity ? 4 * *capacity : 4;
    void *items = arena_alloc(r->arena, *capacity * size);
    if (list->count) memcpy(items, list->items, list->count * size);
    list->items = items;
  }
  return memset((char *)list->items + list->count++ * size, 0, size);
}

/* Items beyond the limit are only counted, so a request cannot allocate more than its tables allow. */
static void read_list(struct reader *r, const struct read_field *f, void *out) {
  bool keyed = f->type == READ_PAIRS;
  struct list list = {NULL, 0};
  size_t capacity = 0, seen = 0;
  if (json_peek(&r->json) != (keyed ? '{' : '[')) {
    reject_next(r, keyed ? "an object" : "an array");
    return;
  }
  for (r->json.at++; next_item(r, keyed ? '}' : ']', !seen); seen++) {
    struct ff_str key = {NULL, 0};
    if (keyed && !read_key(r, &key)) return;
    if (r->misfit || seen >= (size_t)f->max) {
      skip_value(r);
      continue;
    }
    void *item = add_item(r, &list, &capacity, item_size(f));
    if (keyed) memcpy(item, &key, sizeof key);
    read_item(r, f, item);
    if (r->misfit) prefix_path(r, keyed ? key : arena_printf(r->arena, "[%zu]", seen));
  }
  if (seen > (size_t)f->max)
    reject(r, "must have at most %" PRId64 " items, got %zu", f->max, seen);
  memcpy(out, &list, sizeof list);
}

static void read_field(struct reader *r, const struct read_field *f, void *out) {
  switch (f->type) {
    case READ_TEXT: read_text(r, out); break;
    case READ_VALUE:
    case READ_JSON: read_raw(r, out); break;
    case READ_BOOL: read_bool(r, out); break;
    case READ_U32:
      *(uint32_t *)out = (uint32_t)read_integer(r, f->min, f->max ? f->max : UINT32_MAX);
      break;
    case READ_I32:
      *(int32_t *)out = (int32_t)read_integer(r, f->min, f->max ? f->max : INT32_MAX);
      break;
    case READ_U64:
      *(uint64_t *)out = (uint64_t)read_integer(r, f->min, f->max ? f->max : INT64_MAX);
      break;
    case READ_I64: *(int64_t *)out = read_integer(r, f->min, f->max ? f->max : INT64_MAX); break;
    case READ_LEASE: read_lease(r, out); break;
    case READ_OBJECT: read_object(r, f->of, out); break;
    default: read_list(r, f, out); break;
  }
}

static const struct read_field *find_field(const struct read_object *of, struct ff_str name) {
  for (const struct read_field *f = of->fields; name.len && f < of->fields + of->field_count; f++)
    if (f->name[0] == name.ptr[0] && text_equal(ff_text(f->name), name)) return f;
  return NULL;
}

static void reject_unknown(struct reader *r, const struct read_object *of, struct ff_str name) {
  const char *meant = NULL;
  size_t nearest = MEANT_NOT;
  for (uint32_t i = 0; i < of->field_count; i++) {
    size_t distance = meant_distance(name, ff_text(of->fields[i].name));
    if (distance < nearest) nearest = distance, meant = of->fields[i].name;
  }
  if (meant) reject(r, "unknown field; did you mean `%s`?", meant);
  else reject(r, "unknown field");
}

static void check_required(struct reader *r, const struct read_object *of,
                           const struct field_set *given) {
  for (uint32_t i = 0; i < of->field_count && !r->misfit; i++) {
    if (!of->fields[i].required || field_set_has(given, i)) continue;
    reject(r, "is required");
    prefix_path(r, ff_text(of->fields[i].name));
  }
}

static void read_object(struct reader *r, const struct read_object *of, void *out) {
  struct field_set seen = {{0}}, given = {{0}};
  if (json_peek(&r->json) != '{') {
    reject_next(r, "an object");
    return;
  }
  r->json.at++;
  for (bool first = true; next_item(r, '}', first); first = false) {
    struct ff_str key = {NULL, 0};
    bool failed_before = r->misfit;
    if (!read_key(r, &key)) return;
    const struct read_field *f = find_field(of, key);
    size_t index = f ? (size_t)(f - of->fields) : 0;
    if (!f && !r->misfit) reject_unknown(r, of, key);
    if (f && field_set_has(&seen, index)) reject(r, "appears more than once");
    if (f) field_set_add(&seen, index);
    if (!f || r->misfit || (json_peek(&r->json) == 'n' && f->type != READ_VALUE)) {
      skip_value(r);
    } else {
      read_field(r, f, (char *)out + f->offset);
      field_set_add(&given, index);
    }
    if (r->misfit && !failed_before) prefix_path(r, key);
  }
  check_required(r, of, &given);
  if (of->notes_given) memcpy((char *)out + of->given_offset, &given, sizeof given);
}

enum read_outcome json_read(struct ff_str text, const struct read_object *of, void *out,
                            struct arena *arena, struct ff_error *e) {
  struct reader r = {.json.text = text, .arena = arena, .error = e};
  struct json_error syntax;
  read_object(&r, of, out);
  if (!r.json.problem && json_expect_end(&r.json)) return r.misfit ? READ_MISFIT : READ_OK;
  json_report(&r.json, &syntax);
  (void)error_set(e, FF_CODE_invalid_input, "the body is not valid JSON: line %zu, column %zu: %s",
                  syntax.line, syntax.column, syntax.message);
  return READ_NOT_JSON;
}
