/*
 * See encrypted.h.
 */
#include "op/values/encrypted.h"

#include "base/json/json.h"
#include "op/values/values.h"

enum { HEADER_MAX_BYTES = 16384, DIGESTS_MAX = 16 };

static bool skip_token(struct ff_str *rest, const char *token) {
  size_t at = 0, len = strlen(token);
  while (at < rest->len && rest->ptr[at] && strchr(" \t\r\n", rest->ptr[at])) at++;
  if (rest->len - at < len || memcmp(rest->ptr + at, token, len) != 0) return false;
  *rest = text_of(rest->ptr + at + len, rest->len - at - len);
  return true;
}

static bool skip_to_header(struct ff_str *value) {
  return skip_token(value, "{") && skip_token(value, "\"$jwe\"") && skip_token(value, ":") &&
         skip_token(value, "\"");
}

bool value_is_encrypted(struct ff_str value) { return skip_to_header(&value); }

/* NULL if the value is not encrypted, or if its header is damaged or lacks the field. */
static const struct json *read_header_field(struct arena *arena, struct ff_str value,
                                            const char *name, enum json_type type) {
  const struct json *header = NULL;
  struct ff_bytes decoded;
  if (!skip_to_header(&value)) return NULL;
  const char *end = memchr(value.ptr, '.', value.len);
  if (!end || end - value.ptr > HEADER_MAX_BYTES) return NULL;
  size_t len = (size_t)(end - value.ptr);
  char *base64 = arena_alloc(arena, len + 1);
  for (size_t i = 0; i < len; i++) {
    base64[i] = value.ptr[i];
    if (base64[i] == '-') base64[i] = '+';
    if (base64[i] == '_') base64[i] = '/';
  }
  if (!base64_decode(text_of(base64, len), arena, &decoded)) return NULL;
  if (!json_parse(text_of(decoded.ptr, decoded.len), arena, &header, NULL)) return NULL;
  const struct json *field = json_member(header, name);
  return field && field->type == type ? field : NULL;
}

struct ff_str encrypted_limit_key(struct arena *arena, struct ff_str value, struct ff_str pointer) {
  const struct json *keys = read_header_field(arena, value, "limit_keys", JSON_OBJECT);
  for (const struct json *key = keys ? keys->first : NULL; key; key = key->next)
    if (key->type == JSON_STRING && text_equal(key->key, pointer)) return key->text;
  return (struct ff_str){NULL, 0};
}

struct ff_strs value_identities(struct arena *arena, struct ff_str value) {
  const struct json *digests = read_header_field(arena, value, "digests", JSON_ARRAY);
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, digests ? DIGESTS_MAX : 1);
  size_t count = 0;
  for (const struct json *digest = digests ? digests->first : NULL; digest; digest = digest->next)
    if (digest->type == JSON_STRING && count < DIGESTS_MAX) items[count++] = digest->text;
  if (!count) items[count++] = value;
  return (struct ff_strs){items, count};
}

bool values_are_equal(struct arena *arena, struct ff_str left, struct ff_str right) {
  if (text_equal(left, right)) return true;
  if (!value_is_encrypted(left) || !value_is_encrypted(right)) return false;
  struct ff_strs of_left = value_identities(arena, left), of_right = value_identities(arena, right);
  for (size_t i = 0; i < of_left.count; i++)
    for (size_t k = 0; k < of_right.count; k++)
      if (text_equal(of_left.items[i], of_right.items[k])) return true;
  return false;
}
