/*
 * See route.h.
 */
#include "wire/route.h"

#include "op/values/values.h"

size_t route_limit_bytes(enum route_limit limit) {
  static const size_t bytes[] = {[ROUTE_LIMIT_C] = 65536,
                                 [ROUTE_LIMIT_M] = 262144,
                                 [ROUTE_LIMIT_L] = 1048576,
                                 [ROUTE_LIMIT_X] = 8388608,
                                 [ROUTE_LIMIT_V] = 67108864};
  return bytes[limit];
}

/* Is an input, a result, the payload of a signal or a worker's command among these fields? */
static bool carries_value(const struct ff_struct *s) {
  if (values_field(s, TEXT_LIT("commands"))) return true;
  for (uint32_t i = 0; i < s->field_count; i++) {
    const struct ff_field *f = &s->fields[i];
    bool is_bytes = f->type == FF_FIELD_BYTES;
    if (is_bytes && (strstr(f->name, "payload") || strcmp(f->name, "result") == 0)) return true;
    if (f->fields && carries_value(f->fields)) return true;
  }
  return false;
}

/* Frames and failure reasons are small, but a batch of 8 MiB of them is larger than that in JSON. */
static bool lists_frames_or_reasons(const struct ff_field *list) {
  return list->fields && (values_field(list->fields, TEXT_LIT("bytes")) ||
                          values_field(list->fields, TEXT_LIT("reason")));
}

/* A waitpoint token is checked only after the body is read, so those calls never get the largest limit. */
enum route_limit route_limit_of_operation(const struct ff_operation *op) {
  if (carries_value(op->args) && !values_field(op->args, TEXT_LIT("waitpoint_token")))
    return ROUTE_LIMIT_V;
  for (uint32_t i = 0; i < op->args->field_count; i++)
    if (op->args->fields[i].type == FF_FIELD_LIST)
      return lists_frames_or_reasons(&op->args->fields[i]) ? ROUTE_LIMIT_V : ROUTE_LIMIT_X;
  return ROUTE_LIMIT_L;
}

/* Takes what stands before the next slash. */
static struct ff_str take_segment(struct ff_str *rest) {
  const char *slash = rest->len ? memchr(rest->ptr, '/', rest->len) : NULL;
  size_t len = slash ? (size_t)(slash - rest->ptr) : rest->len;
  struct ff_str segment = text_of(rest->ptr, len);
  *rest = text_of(rest->ptr + len + (slash != NULL), rest->len - len - (slash != NULL));
  return segment;
}

bool route_matches(const char *template, struct ff_str path) {
  struct ff_str wanted = ff_text(template + 1);
  if (!path.len || path.ptr[0] != '/') return false;
  struct ff_str rest = text_of(path.ptr + 1, path.len - 1);
  size_t slashes = 0;
  for (size_t i = 0; i < path.len; i++) slashes += path.ptr[i] == '/';
  for (const char *p = template; *p; p++) slashes -= *p == '/';
  while (slashes == 0 && (wanted.len || rest.len)) {
    struct ff_str w = take_segment(&wanted), got = take_segment(&rest);
    if (w.len && w.ptr[0] == '{' ? got.len == 0 : !text_equal(w, got)) return false;
  }
  return slashes == 0;
}

bool route_next_param(const char **template, struct ff_str *path, struct ff_str *name,
                      struct ff_str *raw) {
  size_t plain = strcspn(*template, "{");
  if (!(*template)[plain]) return false;
  const char *from = path->ptr + plain, *end = path->ptr + path->len;
  const char *slash = memchr(from, '/', (size_t)(end - from));
  if (!slash) slash = end;
  *raw = text_of(from, (size_t)(slash - from));
  *name = text_of(*template + plain + 1, strcspn(*template + plain + 1, "}"));
  *template = name->ptr + name->len + 1;
  *path = text_of(slash, (size_t)(end - slash));
  return true;
}

struct ff_str route_param(const char *template, struct ff_str path, struct ff_str name,
                          struct arena *arena) {
  struct ff_str found, raw, text;
  while (path.len && route_next_param(&template, &path, &found, &raw))
    if (text_equal(found, name) && route_decode(raw, false, arena, &text)) return text;
  return TEXT_LIT("");
}

bool route_next_query(struct ff_str *query, struct ff_str *name, struct ff_str *value) {
  if (!query->len) return false;
  const char *end = memchr(query->ptr, '&', query->len);
  size_t len = end ? (size_t)(end - query->ptr) : query->len;
  const char *equals = memchr(query->ptr, '=', len);
  *name = text_of(query->ptr, equals ? (size_t)(equals - query->ptr) : len);
  *value = equals ? text_of(equals + 1, len - name->len - 1) : TEXT_LIT("");
  *query = text_of(query->ptr + len + (end != NULL), query->len - len - (end != NULL));
  return true;
}

bool route_decode(struct ff_str raw, bool plus, struct arena *arena, struct ff_str *out) {
  char *text = arena_alloc(arena, raw.len + 1);
  size_t len = 0;
  for (size_t i = 0; i < raw.len; i++) {
    char c = raw.ptr[i];
    if (c == '%') {
      int high = i + 2 < raw.len ? hex_digit_value(raw.ptr[i + 1]) : -1;
      int low = i + 2 < raw.len ? hex_digit_value(raw.ptr[i + 2]) : -1;
      if (high < 0 || low < 0) return false;
      c = (char)(high << 4 | low);
      i += 2;
    } else if (c == '+' && plus) {
      c = ' ';
    }
    text[len++] = c;
  }
  text[len] = '\0';
  *out = text_of(text, len);
  return text_is_utf8(*out);
}
