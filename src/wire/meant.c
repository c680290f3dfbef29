/*
 * Compares field names with the known ones. Except for policies, this runs only after an unknown field is found.
 */
#include "wire/meant.h"

#include "flowfabric/lifecycle.h"
#include "op/values/values.h"

enum { NAME_MAX = EDIT_DISTANCE_MAX_LEN, PATH_MAX_BYTES = 160, HEADER_MAX = 160 };

/* ---- similarity ---- */

/* Lowercases a name and removes `_` and `-`. */
static size_t plain(struct ff_str name, char out[NAME_MAX + 1]) {
  size_t len = 0;
  for (size_t i = 0; i < name.len && len < NAME_MAX; i++) {
    char c = name.ptr[i];
    if (c >= 'A' && c <= 'Z') c += 32;
    if (c != '_' && c != '-') out[len++] = c;
  }
  out[len] = '\0';
  return len;
}

size_t meant_distance(struct ff_str name, struct ff_str other) {
  char a[NAME_MAX + 1], b[NAME_MAX + 1];
  size_t a_len = plain(name, a), b_len = plain(other, b);
  if (!a_len || !b_len || name.len > NAME_MAX) return MEANT_NOT;
  size_t found = text_edit_distance(text_of(a, a_len), text_of(b, b_len), true);
  size_t longer = a_len > b_len ? a_len : b_len;
  if (found <= (longer + 2) / 4) return found;
  if (a_len < 4 || b_len < 4) return MEANT_NOT;
  const char *part = a_len < b_len ? strstr(b, a) : strstr(a, b);
  if (part == a || part == b) return 2; /* a prefix, as in `timeout` and `timeout_policy` */
  return part ? NAME_MAX : MEANT_NOT;
}

/* ---- policies: ff_policy_members has the paths ---- */

/* The component of the i-th path that follows `path` ("" or "retry_policy."). Absent if the prefix differs. */
static struct ff_str name_below(struct ff_str path, size_t i) {
  size_t count;
  const char *member = ff_policy_members(&count)[i];
  if (i >= count || strncmp(member, path.ptr, path.len) != 0) return (struct ff_str){NULL, 0};
  return text_of(member + path.len, strcspn(member + path.len, "."));
}

static bool exists_below(struct ff_str path, const struct ff_str *name) {
  size_t count;
  (void)ff_policy_members(&count);
  for (size_t i = 0; i < count; i++) {
    struct ff_str found = name_below(path, i);
    if (found.len && (!name || text_equal(found, *name))) return true;
  }
  return false;
}

/* Unexpected objects are left for the engine to report. */
static struct ff_str unknown_below(const struct json *value, struct ff_str path,
                                   struct arena *arena) {
  bool object = value->type == JSON_OBJECT;
  for (const struct json *m = value->first; m; m = m->next) {
    struct ff_str name = arena_printf(arena, TEXT_FMT TEXT_FMT, TEXT_ARG(path), TEXT_ARG(m->key));
    if (object && !exists_below(path, &m->key)) return name;
    struct ff_str inner = object ? arena_printf(arena, TEXT_FMT ".", TEXT_ARG(name)) : path;
    struct ff_str found = {NULL, 0};
    if (exists_below(inner, NULL)) found = unknown_below(m, inner, arena);
    if (found.ptr) return found;
  }
  return (struct ff_str){NULL, 0};
}

struct ff_str meant_policy_unknown(const struct json *policy, struct arena *arena) {
  return unknown_below(policy, TEXT_LIT(""), arena);
}

/* The part of a path after its last dot. */
static struct ff_str last_name(struct ff_str path) {
  size_t at = path.len;
  while (at && path.ptr[at - 1] != '.') at--;
  return text_of(path.ptr + at, path.len - at);
}

struct ff_str meant_policy(struct ff_str path) {
  struct ff_str name = last_name(path), best = {NULL, 0};
  size_t count, nearest = MEANT_NOT, above = path.len - name.len;
  const char *const *members = ff_policy_members(&count);
  for (size_t i = 0; i < count; i++)
    for (size_t len = 0; members[i][len]; len++) {
      if (members[i][len + 1] != '.' && members[i][len + 1]) continue; /* objects count, too */
      struct ff_str other = text_of(members[i], len + 1);
      size_t found = meant_distance(name, last_name(other));
      if (found == MEANT_NOT) continue;
      bool beside = other.len > above && strncmp(members[i], path.ptr, above) == 0 &&
                    !memchr(members[i] + above, '.', other.len - above);
      found = 2 * found + !beside;
      if (found < nearest) nearest = found, best = other;
    }
  return best;
}

/* ---- ignored fields of a request ---- */

static void put(struct buffer *out, const char *path, struct ff_str name) {
  if (out->len >= HEADER_MAX) return;
  if (out->len) buffer_append_char(out, ',');
  buffer_append_c(out, path);
  for (size_t i = 0; i < name.len && out->len < HEADER_MAX; i++) {
    char c = name.ptr[i];
    buffer_append_char(out, c > ' ' && c <= '~' && c != ',' ? c : '?');
  }
}

static void look_at_policy(const struct json *policy, const char *path, struct arena *arena,
                           struct buffer *out) {
  struct ff_str text = policy->text;
  if (policy->type == JSON_STRING && (!text.len || !json_parse(text, arena, &policy, NULL))) return;
  struct ff_str unknown = meant_policy_unknown(policy, arena);
  if (unknown.ptr) put(out, path, unknown);
}

static void list_unknown_fields(const struct ff_struct *s, const struct json *object,
                                const char *path, struct arena *arena, struct buffer *out) {
  for (const struct json *m = object->first; m && out->len < HEADER_MAX; m = m->next) {
    const struct ff_field *f = values_field(s, m->key);
    char inner[PATH_MAX_BYTES];
    if (!f) {
      put(out, path, m->key);
      continue;
    }
    snprintf(inner, sizeof inner, "%s%s.", path, f->name);
    if (f->type == FF_FIELD_STRUCT && m->type == JSON_OBJECT)
      list_unknown_fields(f->fields, m, inner, arena, out);
    if (f->type == FF_FIELD_TEXT && f->words == FF_FIELD_POLICY)
      look_at_policy(m, inner, arena, out);
    if (f->type != FF_FIELD_LIST || m->type != JSON_ARRAY) continue;
    for (const struct json *item = m->first; item && out->len < HEADER_MAX; item = item->next)
      if (item->type == JSON_OBJECT) list_unknown_fields(f->fields, item, inner, arena, out);
  }
}

struct ff_str meant_ignored(const struct ff_struct *s, const struct json *object,
                            struct arena *arena) {
  struct buffer out;
  struct ff_str text = {NULL, 0};
  buffer_init(&out);
  list_unknown_fields(s, object, "", arena, &out);
  if (out.len) text = arena_text(arena, buffer_text(&out));
  buffer_fini(&out);
  return text;
}
