/*
 * The names of limits and shares: see place.h.
 */
#include "op/values/place.h"

#include "base/error.h"
#include "base/ids/ids.h"

/* ---- checks ---- */

static bool is_name(struct ff_str t) {
  for (size_t i = 0; i < t.len; i++) {
    char c = t.ptr[i];
    bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    if (!letter && c != '_' && c != '-' && c != '.') return false;
  }
  return t.len > 0;
}

/* Keys come from users, and may be any UTF-8 without spaces or control characters. */
static bool is_key(struct ff_str t) {
  for (size_t i = 0; i < t.len; i++)
    if ((unsigned char)t.ptr[i] <= ' ' || t.ptr[i] == 0x7f) return false;
  return t.len > 0 && text_is_utf8(t);
}

static size_t colon_in(struct ff_str name) {
  const char *colon = name.len ? memchr(name.ptr, ':', name.len) : NULL;
  return colon ? (size_t)(colon - name.ptr) : name.len;
}

enum ff_rc limit_name_check(struct ff_str name, const char *field, bool all, struct ff_error *e) {
  size_t colon = colon_in(name);
  bool with_key = colon < name.len;
  struct ff_str key = with_key ? text_of(name.ptr + colon + 1, name.len - colon - 1) : name;
  if (colon > LIMIT_NAME_MAX)
    return error_field(e, FF_CODE_invalid_input, field,
                       "the limit name is %zu bytes long; the maximum is %d", colon,
                       LIMIT_NAME_MAX);
  if (!is_name(text_of(name.ptr, colon)))
    return error_field(e, FF_CODE_invalid_input, field,
                       "invalid limit name \"" TEXT_FMT
                       "\": use letters, digits, '.', '_' and "
                       "'-', optionally followed by a colon and a key, as in openai or tenant:acme",
                       TEXT_ARG(name));
  if (!with_key) return FF_OK;
  if (key.len > LIMIT_KEY_MAX)
    return error_field(e, FF_CODE_invalid_input, field,
                       "the limit key is %zu bytes long; the maximum is %d", key.len,
                       LIMIT_KEY_MAX);
  if (!is_key(key))
    return error_field(e, FF_CODE_invalid_input, field,
                       "invalid limit \"" TEXT_FMT
                       "\": the key must be non-empty UTF-8 without "
                       "spaces or control characters",
                       TEXT_ARG(name));
  if (all || !text_equal_c(key, "*")) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field,
                     "\"" TEXT_FMT "\" matches every key; a run must name a specific key",
                     TEXT_ARG(name));
}

enum ff_rc share_check(struct ff_str share, const char *field, struct ff_error *e) {
  TRY(text_check(share, field, SHARE_MAX_BYTES, e));
  if (is_key(share)) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field,
                     "invalid share \"" TEXT_FMT
                     "\": must be non-empty UTF-8 without spaces or "
                     "control characters",
                     TEXT_ARG(share));
}

/* ---- building ---- */

struct parts {
  struct ff_str items[PLACE_PARTS_MAX];
  uint32_t count;
};

static void add(struct parts *p, struct ff_str part) {
  for (uint32_t i = 0; i < p->count; i++)
    if (text_equal(p->items[i], part)) return;
  p->items[p->count++] = part;
}

static struct ff_str join(const struct parts *p, struct arena *arena) {
  size_t len = p->count;
  for (uint32_t i = 0; i < p->count; i++) len += p->items[i].len;
  char *text = arena_alloc(arena, len + 1), *at = text;
  for (uint32_t i = 0; i < p->count; i++) {
    if (i) *at++ = ' ';
    memcpy(at, p->items[i].ptr, p->items[i].len);
    at += p->items[i].len;
  }
  return text_of(text, (size_t)(at - text));
}

enum ff_rc place_make(struct ff_strs limits, struct ff_str share, struct arena *arena,
                      struct ff_str *out, struct ff_error *e) {
  struct parts p = {.count = 0};
  *out = (struct ff_str){NULL, 0};
  if (limits.count > LIMITS_MAX)
    return error_field(e, FF_CODE_invalid_input, "limits",
                       "got %zu limits, but a run can have at most %d", limits.count, LIMITS_MAX);
  for (size_t i = 0; i < limits.count; i++) {
    TRY(limit_name_check(limits.items[i], "limits", false, e));
    add(&p, text_of(limits.items[i].ptr, colon_in(limits.items[i])));
  }
  if (text_nonempty(share)) {
    TRY(share_check(share, "share", e));
    add(&p, arena_printf(arena, "/" TEXT_FMT, TEXT_ARG(share)));
  }
  for (size_t i = 0; i < limits.count; i++)
    if (colon_in(limits.items[i]) < limits.items[i].len) add(&p, limits.items[i]);
  if (p.count) *out = join(&p, arena);
  return FF_OK;
}

enum ff_rc place_override(struct ff_strs limits, struct ff_str share, struct arena *arena,
                          struct ff_str *place, struct ff_error *e) {
  if (!limits.count && !text_nonempty(share)) return FF_OK;
  if (place->len && !limits.count) limits = place_limits(*place, arena);
  if (place->len && !text_nonempty(share)) share = place_share(*place);
  return place_make(limits, share, arena, place, e);
}

/* ---- reading ---- */

bool place_next(struct ff_str *rest, struct ff_str *part) {
  if (!rest->len) return false;
  const char *blank = memchr(rest->ptr, ' ', rest->len);
  size_t len = blank ? (size_t)(blank - rest->ptr) : rest->len;
  *part = text_of(rest->ptr, len);
  size_t step = blank ? len + 1 : len;
  *rest = text_of(rest->ptr + step, rest->len - step);
  return true;
}

struct ff_str part_of_kind(struct ff_str kind, struct arena *arena) {
  return arena_printf(arena, "=%016llx", (unsigned long long)hash_fnv1a64(kind.ptr, kind.len));
}

struct ff_str part_of_task_in_queue(struct ff_str task, struct arena *arena) {
  return arena_printf(arena, "==%016llx", (unsigned long long)hash_fnv1a64(task.ptr, task.len));
}

struct ff_str part_of_handler(struct ff_str task, struct ff_str queue, struct arena *arena) {
  return arena_printf(arena, "=%016llx%016llx",
                      (unsigned long long)hash_fnv1a64(task.ptr, task.len),
                      (unsigned long long)hash_fnv1a64(queue.ptr, queue.len));
}

static uint64_t parse_hash(struct ff_str part, size_t index) {
  enum { DIGITS = 16 };
  size_t start = 1 + part_is_task_in_queue(part) + index * DIGITS;
  uint64_t hash = 0;
  for (size_t i = start; i < part.len && i < start + DIGITS; i++)
    hash = hash << 4 | (uint8_t)(part.ptr[i] <= '9' ? part.ptr[i] - '0' : part.ptr[i] - 'a' + 10);
  return hash;
}

uint64_t part_task_hash(struct ff_str part) { return parse_hash(part, 0); }

uint64_t part_queue_hash(struct ff_str part) { return parse_hash(part, 1); }

struct ff_str part_of_budgets(struct ff_str budget_ids, struct arena *arena) {
  return arena_printf(arena, "$" TEXT_FMT, TEXT_ARG(budget_ids));
}

struct ff_str place_around(struct ff_str place) {
  while (place.len && place.ptr[place.len - 1] != ' ') place.len--;
  if (place.len) place.len--;
  return place;
}

static bool names(struct ff_str place, struct ff_str name) {
  for (struct ff_str part; place_next(&place, &part);)
    if (!part_is_share(part) && text_equal(part_name(part), name)) return true;
  return false;
}

struct ff_str place_of_child(struct ff_str place, struct ff_str parents, struct arena *arena) {
  struct parts p = {.count = 0};
  for (struct ff_str part; place_next(&place, &part);) {
    bool marked = !part_is_share(part) && !part_is_parents(part) && names(parents, part);
    p.items[p.count++] = marked ? arena_printf(arena, "^" TEXT_FMT, TEXT_ARG(part)) : part;
  }
  return p.count ? join(&p, arena) : (struct ff_str){NULL, 0};
}

/* Whether the place contains a key of the limit `name`. */
static bool has_key(struct ff_str place, struct ff_str name) {
  for (struct ff_str part; place_next(&place, &part);) {
    struct ff_str other = part_name(part);
    if (part_is_share(part) || other.len <= name.len || other.ptr[name.len] != ':') continue;
    if (memcmp(other.ptr, name.ptr, name.len) == 0) return true;
  }
  return false;
}

struct ff_strs place_limits(struct ff_str place, struct arena *arena) {
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, PLACE_PARTS_MAX), whole = place;
  size_t count = 0;
  for (struct ff_str part; place_next(&place, &part);)
    if (!part_is_share(part) && !has_key(whole, part_name(part))) items[count++] = part_name(part);
  return (struct ff_strs){items, count};
}

bool place_has_same_limits(struct ff_str place, struct ff_str other, struct arena *arena) {
  struct ff_strs own = place_limits(place, arena), others = place_limits(other, arena);
  size_t shared = 0;
  for (size_t i = 0; i < own.count; i++)
    for (size_t k = 0; k < others.count; k++) shared += text_equal(own.items[i], others.items[k]);
  return shared == own.count && shared == others.count;
}

struct ff_str place_share(struct ff_str place) {
  for (struct ff_str part; place_next(&place, &part);)
    if (part_is_share(part)) return part_name(part);
  return TEXT_LIT("");
}

struct ff_str place_after_share(struct ff_str place) {
  for (struct ff_str part; place_next(&place, &part);)
    if (part_is_share(part)) break;
  return place;
}

struct ff_str place_of_queue(struct ff_str place, struct ff_str task_part, unsigned outer_keys,
                             struct ff_str budget_ids, struct arena *arena) {
  struct parts p = {.count = 0};
  bool shared = false;
  if (task_part.len) p.items[p.count++] = task_part;
  for (struct ff_str part; place_next(&place, &part);) {
    bool keyed = !part_is_share(part) && colon_in(part) < part.len;
    if (keyed && !shared) p.items[p.count++] = TEXT_LIT("/");
    shared |= keyed || part_is_share(part);
    if (part_is_share(part))
      for (struct ff_str keys = place, key; place_next(&keys, &key); outer_keys >>= 1)
        if (outer_keys & 1) add(&p, key);
    add(&p, part);
  }
  if (budget_ids.len && !shared) p.items[p.count++] = TEXT_LIT("/");
  if (budget_ids.len) p.items[p.count++] = part_of_budgets(budget_ids, arena);
  return join(&p, arena);
}

bool place_has_one_share(struct ff_str place) {
  for (struct ff_str part; place_next(&place, &part);)
    if (part_is_share(part)) return true;
  return false;
}

struct ff_str limit_base(struct ff_str name) { return text_of(name.ptr, colon_in(name)); }

bool limit_of_each(struct ff_str name, struct arena *arena, struct ff_str *out) {
  size_t colon = colon_in(name);
  if (colon == name.len) return false;
  char *text = arena_alloc(
      arena, colon + sizeof ":*"); /* avoids printf, because each claim calls this often */
  memcpy(text, name.ptr, colon);
  memcpy(text + colon, ":*", sizeof ":*");
  *out = text_of(text, colon + 2);
  return true;
}
