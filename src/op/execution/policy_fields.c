/*
 * See policy_fields.h.
 */
#include "op/execution/policy_fields.h"

#include "op/execution/meant.h"

#include "flowfabric/lifecycle.h"

enum { SHOWN_MAX = 100 };

/* An object's position in the list of paths: the first `len` bytes of `path`, which end in a dot unless `len` is 0. */
struct prefix {
  const char *path;
  size_t len;
};
static const struct prefix top_level = {"", 0};

/* Returns whether the object may have the field. If the field has fields of its own, inner->len is not 0. */
static bool find_field(struct prefix object, struct ff_str name, struct prefix *inner) {
  size_t count;
  const char *const *paths = ff_policy_members(&count);
  for (size_t i = 0; i < count; i++) {
    if (strncmp(paths[i], object.path, object.len) != 0) continue;
    const char *rest = paths[i] + object.len;
    if (!name.len || *rest != *name.ptr) continue;
    if (!text_equal(name, text_of(rest, strcspn(rest, ".")))) continue;
    *inner = (struct prefix){paths[i], rest[name.len] ? object.len + name.len + 1 : 0};
    return true;
  }
  return false;
}

/* Returns a copy of the value without its unknown fields, and sets *first to the path of the first one. */
static struct json *copy_known(const struct json *value, struct prefix at, struct arena *arena,
                               struct ff_str *first) {
  struct json *copy = arena_copy(arena, value, sizeof *value);
  const struct json **link = &copy->first;
  copy->first = NULL;
  copy->count = 0;
  for (const struct json *item = value->first; item; item = item->next) {
    struct prefix inner = at;
    if (value->type == JSON_OBJECT && !find_field(at, item->key, &inner)) {
      if (!first->ptr)
        *first = arena_printf(arena, "%.*s" TEXT_FMT, (int)at.len, at.path, TEXT_ARG(item->key));
      continue;
    }
    struct json *known =
        inner.len ? copy_known(item, inner, arena, first) : arena_copy(arena, item, sizeof *item);
    known->next = NULL;
    *link = known;
    link = &known->next;
    copy->count++;
  }
  return copy;
}

struct ff_str policy_find_unknown(const struct json *policy, struct arena *arena) {
  struct ff_str first = {NULL, 0};
  (void)copy_known(policy, top_level, arena, &first);
  return first;
}

/* Returns NULL unless the policy is an object. */
static const struct json *parse_object(struct ff_str policy, struct arena *arena) {
  const struct json *object;
  bool is_parsed = policy.len && json_parse_nul(policy, arena, &object, &(struct json_error){0});
  return is_parsed && object->type == JSON_OBJECT ? object : NULL;
}

enum ff_rc policy_reject_unknown(struct ff_str policy, struct arena *arena, struct ff_error *e) {
  const struct json *object = parse_object(policy, arena);
  if (!object) return FF_OK;
  struct json given = *object; /* /v1/runs puts its internal field first */
  if (given.first && text_equal_c(given.first->key, POLICY_TASK_DEFAULTS))
    given.first = given.first->next;
  struct ff_str unknown = policy_find_unknown(&given, arena);
  if (!unknown.ptr) return FF_OK;
  struct ff_str meant = meant_policy(unknown);
  if (meant.ptr)
    return error_field(e, FF_CODE_invalid_policy_json, "policy",
                       TEXT_FMT ":unknown; did you mean " TEXT_FMT "?",
                       TEXT_ARG(text_cut(unknown, SHOWN_MAX)), TEXT_ARG(meant));
  return error_field(e, FF_CODE_invalid_policy_json, "policy",
                     TEXT_FMT ":unknown; correct or remove it (see doc/reference/policies.md)",
                     TEXT_ARG(text_cut(unknown, SHOWN_MAX)));
}

struct ff_str policy_remove_unknown(struct ff_str policy, struct arena *arena) {
  struct ff_str first = {NULL, 0};
  const struct json *object = parse_object(policy, arena);
  if (object) object = copy_known(object, top_level, arena, &first);
  if (!first.ptr) return policy;
  struct buffer json;
  buffer_init(&json);
  json_write(&json, object);
  policy = arena_text(arena, buffer_text(&json));
  buffer_fini(&json);
  return policy;
}
