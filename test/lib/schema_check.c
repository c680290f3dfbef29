/*
 * The part of JSON Schema that the server's OpenAPI document uses; anything else in it is a failure,
 * so that nothing is passed over.
 */
#include "test/lib/schema_check.h"

#include "base/json/json.h"
#include "wire/openapi.h"

struct check {
  const struct json *document;
  char *why;
  size_t size;
};

static bool wrong(const struct check *c, const char *what, struct ff_str where) {
  snprintf(c->why, c->size, "%s `" TEXT_FMT "`", what, TEXT_ARG(where));
  return false;
}

static const struct json *must(const struct json *object, const char *name) {
  const struct json *member = json_member(object, name);
  INVARIANT(member);
  return member;
}

/* "#/components/schemas/NAME" */
static const struct json *resolve(const struct check *c, const struct json *ref) {
  char name[128];
  snprintf(name, sizeof name, TEXT_FMT, TEXT_ARG(ref->text));
  const struct json *at = c->document;
  for (char *part = name + 2, *end; *part; part = end) {
    end = part + strcspn(part, "/");
    if (*end) *end++ = '\0';
    at = must(at, part);
  }
  return at;
}

static bool fits(const struct check *c, const struct json *schema, const struct json *value);

static bool has_type(const struct json *value, struct ff_str type) {
  int64_t i;
  uint64_t u;
  switch (value->type) {
    case JSON_OBJECT: return text_equal_c(type, "object");
    case JSON_ARRAY: return text_equal_c(type, "array");
    case JSON_STRING: return text_equal_c(type, "string");
    case JSON_TRUE:
    case JSON_FALSE: return text_equal_c(type, "boolean");
    case JSON_NUMBER:
      return text_equal_c(type, "number") ||
             (text_equal_c(type, "integer") && (json_i64(value, &i) || json_u64(value, &u)));
    case JSON_NULL: return text_equal_c(type, "null");
  }
  return false;
}

static bool is_listed(const struct json *words, struct ff_str text) {
  for (const struct json *w = words->first; w; w = w->next)
    if (text_equal(w->text, text)) return true;
  return false;
}

static bool member_fits(const struct check *c, const struct json *schema, const struct json *m) {
  char key[128];
  snprintf(key, sizeof key, TEXT_FMT, TEXT_ARG(m->key));
  const struct json *properties = json_member(schema, "properties");
  const struct json *own = properties ? json_member(properties, key) : NULL;
  if (!own) own = json_member(schema, "additionalProperties");
  if (own && own->type == JSON_OBJECT) return fits(c, own, m);
  return !properties || wrong(c, "not described", m->key);
}

static bool object_fits(const struct check *c, const struct json *schema,
                        const struct json *value) {
  const struct json *required = json_member(schema, "required");
  const struct json *most = json_member(schema, "maxProperties");
  if (most && value->count != 1) return wrong(c, "not one member", value->key);
  for (const struct json *r = required ? required->first : NULL; r; r = r->next) {
    const struct json *m = value->first;
    while (m && !text_equal(m->key, r->text)) m = m->next;
    if (!m) return wrong(c, "missing", r->text);
  }
  for (const struct json *m = value->first; m; m = m->next)
    if (!member_fits(c, schema, m)) return false;
  return true;
}

static bool fits(const struct check *c, const struct json *schema, const struct json *value) {
  const struct json *ref = json_member(schema, "$ref"), *any = json_member(schema, "anyOf");
  if (ref) return fits(c, resolve(c, ref), value);
  for (const struct json *s = any ? any->first : NULL; s; s = s->next)
    if (fits(c, s, value)) return true;
  if (any) return false;
  if (!schema->count) return true; /* any JSON */
  if (!has_type(value, must(schema, "type")->text)) return wrong(c, "another type", value->key);
  const struct json *words = json_member(schema, "enum");
  if (words && !is_listed(words, value->text)) return wrong(c, "no such word", value->text);
  if (value->type == JSON_OBJECT) return object_fits(c, schema, value);
  for (const struct json *v = value->type == JSON_ARRAY ? value->first : NULL; v; v = v->next)
    if (!fits(c, must(schema, "items"), v)) return false;
  return true;
}

static const struct json *document(void) {
  static const struct json *parsed;
  static struct arena arena;
  static struct buffer text;
  struct json_error e;
  if (parsed) return parsed;
  arena_init(&arena);
  buffer_init(&text);
  openapi_write(&text);
  if (!json_parse(buffer_text(&text), &arena, &parsed, &e)) {
    fprintf(stderr, "openapi.json: column %zu: %s\n", e.column, e.message);
    INVARIANT(!"the document is no JSON");
  }
  return parsed;
}

/* The method of a path, NULL when the document has none. */
static const struct json *described(const struct check *c, const char *method, const char *path) {
  char name[8];
  size_t len = 0;
  for (; method[len] && len + 1 < sizeof name; len++) name[len] = (char)(method[len] | 0x20);
  name[len] = '\0';
  return json_member(json_member(must(c->document, "paths"), path), name);
}

bool schema_check_answer(const char *method, const char *path, int status, struct ff_str body,
                         char *why, size_t size) {
  struct check c = {document(), why, size};
  struct json_error e;
  struct arena arena;
  const struct json *value;
  char number[12];
  snprintf(number, sizeof number, "%d", status);
  const struct json *item = described(&c, method, path);
  if (!item) return status == 404 || status == 405 || wrong(&c, "no such route", ff_text(path));
  const struct json *responses = must(item, "responses");
  const struct json *response = json_member(responses, number);
  if (!response && status < 400) return wrong(&c, "no such status", ff_text(number));
  if (!response) response = resolve(&c, must(must(responses, "default"), "$ref"));
  const struct json *type = json_member(json_member(response, "content"), "application/json");
  if (!type) return true; /* no body, or no JSON */
  arena_init(&arena);
  bool ok = json_parse(body, &arena, &value, &e) || wrong(&c, "no JSON:", body);
  ok = ok && fits(&c, must(type, "schema"), value);
  arena_fini(&arena);
  return ok;
}
