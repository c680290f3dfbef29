/*
 * See limit_by.h.
 */
#include "op/task/limit_by.h"

#include "base/json/json_scan.h"
#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/values/digest.h"
#include "op/values/encrypted.h"
#include "op/values/place.h"
#include "op/values/secret_tag.h"

enum { POINTER_MAX_BYTES = 256, HASH_DIGITS = 32, LABEL_MAX_BYTES = 256 };

/* Shared by the accepted runs whose key is hidden in an encrypted input. Workers warn about it. */
#define UNKNOWN_KEY "$encrypted"

/* ---- definitions ---- */

static enum ff_rc check_pointer(struct ff_str pointer, struct ff_error *e) {
  TRY(text_check(pointer, "limit_by", POINTER_MAX_BYTES, e));
  bool valid = !pointer.len || pointer.ptr[0] == '/';
  for (size_t i = 0; valid && i < pointer.len; i++) {
    bool escapes = i + 1 < pointer.len && (pointer.ptr[i + 1] == '0' || pointer.ptr[i + 1] == '1');
    valid = (unsigned char)pointer.ptr[i] >= ' ' && (pointer.ptr[i] != '~' || escapes);
  }
  if (valid) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "limit_by",
                     "invalid JSON pointer \"" TEXT_FMT "\"; use a value such as \"/tenant\"",
                     TEXT_ARG(pointer));
}

enum ff_rc limit_by_parse(struct ff_pairs given, size_t other_limits, struct arena *arena,
                          struct ff_str *out, struct ff_error *e) {
  struct ff_str lines[LIMITS_MAX];
  if (given.count + other_limits > LIMITS_MAX)
    return error_field(e, FF_CODE_invalid_input, "limit_by",
                       "limits and limit_by together can have at most %d entries, got %zu",
                       LIMITS_MAX, given.count + other_limits);
  for (size_t i = 0; i < given.count; i++) {
    struct ff_pair entry = given.items[i];
    TRY(limit_name_check(entry.key, "limit_by", false, e));
    if (limit_base(entry.key).len != entry.key.len)
      return error_field(e, FF_CODE_invalid_input, "limit_by",
                         "the limit \"" TEXT_FMT "\" must not have a key; the input supplies it",
                         TEXT_ARG(entry.key));
    TRY(check_pointer(entry.value, e));
    lines[i] =
        arena_printf(arena, TEXT_FMT "\t" TEXT_FMT, TEXT_ARG(entry.key), TEXT_ARG(entry.value));
  }
  *out = lines_join(arena, names_sort_unique(lines, given.count));
  return FF_OK;
}

/* ---- JSON pointers (RFC 6901) ---- */

/* Takes the first token off a pointer that is not empty. */
static struct ff_str next_token(struct arena *arena, struct ff_str *pointer) {
  char *token = arena_alloc(arena, pointer->len);
  size_t len = 0, at = 1;
  for (; at < pointer->len && pointer->ptr[at] != '/'; at++) {
    char c = pointer->ptr[at];
    if (c == '~' && at + 1 < pointer->len) c = pointer->ptr[++at] == '1' ? '/' : '~';
    token[len++] = c;
  }
  *pointer = text_of(pointer->ptr + at, pointer->len - at);
  return text_of(token, len);
}

/* The content of a JSON string. One that cannot be decoded stays as it is written. */
static struct ff_str unquote(struct arena *arena, struct ff_str string) {
  const struct json *parsed = NULL;
  struct json_error problem;
  if (!memchr(string.ptr, '\\', string.len)) return text_of(string.ptr + 1, string.len - 2);
  return json_parse_nul(string, arena, &parsed, &problem) ? parsed->text : string;
}

/* Absent if there is no such item. Of repeated fields, the last one counts, as it does in the SDKs. */
static struct ff_str find_item(struct arena *arena, struct ff_str container, struct ff_str token) {
  struct json_cursor fields = {.text = container}, elements = {.text = container};
  struct ff_str key, item, found = {NULL, 0};
  uint64_t index;
  while (json_next_field(&fields, &key, &item))
    if (text_equal(unquote(arena, key), token)) found = item;
  if (found.ptr || !parse_u64(token, &index)) return found;
  while (json_next_element(&elements, &item))
    if (!index--) return item;
  return found;
}

/* ---- runs ---- */

static struct ff_str find_plain_key(struct arena *arena, struct ff_str pointer,
                                    struct ff_str value) {
  while (value.len && pointer.len) value = find_item(arena, value, next_token(arena, &pointer));
  if (!value.len) return TEXT_LIT("null");
  return value.ptr[0] == '"' ? unquote(arena, value) : value;
}

/* A submitter that doesn't know the task's definition has to name the limit itself. */
static enum ff_rc find_encrypted_key(struct arena *arena, struct ff_pair entry, struct ff_str input,
                                     struct ff_strs named, bool strict, struct ff_str *key,
                                     struct ff_error *e) {
  *key = encrypted_limit_key(arena, input, entry.value);
  for (size_t i = 0; i < named.count && !key->len; i++) {
    struct ff_str name = named.items[i];
    if (name.len > entry.key.len && text_equal(limit_base(name), entry.key))
      *key = text_of(name.ptr + entry.key.len + 1, name.len - entry.key.len - 1);
  }
  if (key->len) return FF_OK;
  *key = TEXT_LIT(UNKNOWN_KEY);
  if (!strict) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "extra_limits",
                     "the task's limit_by cannot read \"" TEXT_FMT
                     "\" in an encrypted input; add \"" TEXT_FMT ":KEY\" to the run's extra limits",
                     TEXT_ARG(entry.value), TEXT_ARG(entry.key));
}

enum ff_rc limit_by_check_encrypted(struct arena *arena, struct ff_str limit_by,
                                    struct ff_str input, struct ff_str place, struct ff_error *e) {
  struct ff_strs named = place_limits(place, arena);
  for (struct ff_str line, key; lines_next(&limit_by, &line);)
    TRY(find_encrypted_key(arena, line_pair(line), input, named, true, &key, e));
  return FF_OK;
}

static struct ff_str derive_limit(struct arena *arena, struct ff_pair entry, struct ff_str value) {
  if (value.len && value.len <= LIMIT_KEY_MAX && !memchr(value.ptr, '\0', value.len)) {
    struct ff_str name =
        arena_printf(arena, TEXT_FMT ":" TEXT_FMT, TEXT_ARG(entry.key), TEXT_ARG(value));
    if (limit_name_check(name, "limit_by", false, NULL) == FF_OK) return name;
  }
  return arena_printf(arena, TEXT_FMT ":sha256-%.*s", TEXT_ARG(entry.key), HASH_DIGITS,
                      sha256_hex(arena, value).ptr);
}

enum ff_rc limit_by_apply(struct tx *tx, struct execution *x, struct ff_str limit_by, bool strict,
                          struct ff_error *e) {
  struct arena *arena = tx_arena(tx);
  struct ff_str all[LIMITS_MAX], added[LIMITS_MAX], input;
  size_t count = 0, added_count = 0;
  struct ff_bytes payload;
  x->derived_limits = (struct ff_str){NULL, 0};
  if (!limit_by.len) return FF_OK;
  TRY(view_payload(tx, x, &payload));
  if (!json_scan_all(text_of(payload.ptr, payload.len), &input, NULL)) input = TEXT_LIT("null");
  struct ff_strs named = place_limits(x->place, arena);
  /* A submitter with an older definition cannot know of the limit, and a deploy must not fail its runs.
   * A TypeScript contract is not such a definition, because it never has limit_by. */
  bool rejects_unknown = strict && (!x->definition.len || text_equal_c(x->definition, "contract"));
  struct ff_str named_lines = lines_join(arena, named);
  for (struct ff_str line; count < LIMITS_MAX && lines_next(&limit_by, &line); count++) {
    struct ff_pair entry = line_pair(line);
    struct ff_str key;
    if (!value_is_encrypted(input)) key = find_plain_key(arena, entry.value, input);
    else TRY(find_encrypted_key(arena, entry, input, named, rejects_unknown, &key, e));
    all[count] = derive_limit(arena, entry, key);
    if (!lines_contain(named_lines, all[count])) added[added_count++] = all[count];
  }
  if (strict && named.count + added_count > LIMITS_MAX)
    return error_field(e, FF_CODE_invalid_input, "limits",
                       "with the task's limit_by, the run would have %zu limits, but can have at "
                       "most %d",
                       named.count + added_count, LIMITS_MAX);
  struct ff_str derived = lines_join(arena, (struct ff_strs){all, count});
  for (size_t i = 0; i < named.count && count < LIMITS_MAX; i++)
    if (!lines_contain(derived, named.items[i])) all[count++] = named.items[i];
  x->derived_limits = lines_join(arena, (struct ff_strs){added, added_count});
  return place_make(names_sort_unique(all, count), place_share(x->place), arena, &x->place, e);
}

enum ff_rc limit_by_remove(struct arena *arena, struct execution *x, struct ff_error *e) {
  struct ff_str kept[PLACE_PARTS_MAX];
  size_t count = 0;
  if (!x->derived_limits.len) return FF_OK;
  struct ff_strs limits = place_limits(x->place, arena);
  for (size_t i = 0; i < limits.count; i++)
    if (!lines_contain(x->derived_limits, limits.items[i])) kept[count++] = limits.items[i];
  x->derived_limits = (struct ff_str){NULL, 0};
  return place_make((struct ff_strs){kept, count}, place_share(x->place), arena, &x->place, e);
}

/* ---- hashed keys ---- */

bool limit_key_is_hashed(struct ff_str limit) {
  size_t base = limit_base(limit).len;
  return limit.len == base + strlen(":sha256-") + HASH_DIGITS &&
         text_starts_with(text_of(limit.ptr + base, limit.len - base), ":sha256-");
}

struct ff_str limit_for_value(struct arena *arena, struct ff_str limit, struct ff_str value) {
  return derive_limit(arena, (struct ff_pair){.key = limit_base(limit)}, value);
}

/* Cuts a long value between two characters, and replaces control characters. */
static struct ff_str write_label(struct arena *arena, struct ff_str name, struct ff_str value) {
  size_t len = value.len < LABEL_MAX_BYTES ? value.len : LABEL_MAX_BYTES;
  while (len && len < value.len && (value.ptr[len] & 0xc0) == 0x80) len--;
  char *shown = arena_zalloc(arena, len + 1);
  for (size_t i = 0; i < len; i++)
    shown[i] = (unsigned char)value.ptr[i] < ' ' ? (char)' ' : value.ptr[i];
  return arena_printf(arena, TEXT_FMT ":%s%s", TEXT_ARG(name), shown, len < value.len ? "…" : "");
}

enum ff_rc limit_by_find_label(struct tx *tx, const struct execution *x, struct ff_str limit,
                               struct ff_str *label) {
  struct arena *arena = tx_arena(tx);
  const struct registered_task *task = NULL;
  const struct task_definition *definition = NULL;
  struct ff_bytes payload;
  struct ff_str input;
  if (x->erasing || !x->execution_kind.len) return FF_OK;
  if (x->tags.len && tags_mark_secret(tags_decode(arena, x->tags))) return FF_OK;
  TRY(task_find(tx, x->execution_kind, &task));
  if (!task) return FF_OK;
  struct task_definition key = {.name = task->name, .definition = task->definition};
  TRY(tx_get_task_definition(tx, &key, &definition));
  if (!definition) return FF_OK;
  TRY(view_payload(tx, x, &payload));
  if (!json_scan_all(text_of(payload.ptr, payload.len), &input, NULL) || value_is_encrypted(input))
    return FF_OK;
  for (struct ff_str rest = definition->limit_by, line; lines_next(&rest, &line);) {
    struct ff_pair entry = line_pair(line);
    struct ff_str value = find_plain_key(arena, entry.value, input);
    if (text_is_utf8(value) && text_equal(derive_limit(arena, entry, value), limit))
      *label = write_label(arena, entry.key, value);
  }
  return FF_OK;
}
