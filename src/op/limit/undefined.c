/*
 * Undefined limits, and the grace period after an upgrade: see undefined.h.
 */
#include "op/limit/undefined.h"

#include "base/lines.h"
#include "op/limit/capacity.h"
#include "op/limit/limit.h"
#include "op/limit/permit.h"

#define GRACE_MS (INT64_C(7) * 86400000)

/* ---- the grace period ---- */

static const struct setting grace_key = {.name = {GRACE_SETTING, sizeof GRACE_SETTING - 1}};

enum ff_rc grace_begin(struct tx *tx) {
  const struct setting *stored = NULL;
  TRY(tx_get_setting(tx, &grace_key, &stored));
  if (stored) return FF_OK;
  tx_insert_setting(tx, &grace_key)->value =
      arena_printf(tx_arena(tx), "%lld", (long long)(tx_now(tx) + GRACE_MS));
  return FF_OK;
}

static enum ff_rc read_grace(struct tx *tx, uint64_t *ends_at, struct ff_str *names) {
  const struct setting *stored = NULL;
  struct ff_str first;
  TRY(tx_get_setting(tx, &grace_key, &stored));
  *names = stored ? stored->value : (struct ff_str){0};
  if (!lines_next(names, &first) || !parse_u64(first, ends_at)) *ends_at = 0;
  return FF_OK;
}

/* It also lasts while engines of 0.6.0 can share the store, because they ignore undefined names. */
enum ff_rc grace_is_active(struct tx *tx, bool *is_active) {
  uint64_t ends_at = 0;
  *is_active = !tx_has_feature(tx, FEATURE_undefined_names_wait);
  if (*is_active) return FF_OK;
  TRY(read_grace(tx, &ends_at, &(struct ff_str){0}));
  *is_active = tx_now(tx) < (int64_t)ends_at;
  return FF_OK;
}

enum ff_rc grace_list_adopted(struct tx *tx, struct ff_str *lines) {
  return read_grace(tx, &(uint64_t){0}, lines);
}

enum ff_rc grace_note_adopted(struct tx *tx, struct ff_str name) {
  const struct setting *stored = NULL;
  TRY(tx_get_setting(tx, &grace_key, &stored));
  if (!stored || lines_split(tx_arena(tx), stored->value).count > GRACE_NAMES_MAX) return FF_OK;
  tx_edit_setting(tx, stored)->value =
      arena_printf(tx_arena(tx), TEXT_FMT "\n" TEXT_FMT, TEXT_ARG(stored->value), TEXT_ARG(name));
  return FF_OK;
}

/* ---- limits ---- */

static struct named_limit pattern_key(struct tx *tx, struct ff_str name) {
  struct ff_str base = limit_base(name);
  return (struct named_limit){.name = arena_printf(tx_arena(tx), TEXT_FMT ":*", TEXT_ARG(base))};
}

enum ff_rc limit_is_undefined(struct tx *tx, struct ff_str name, bool *is_undefined) {
  const struct named_limit *own = NULL, *pattern = NULL;
  *is_undefined = false;
  if (limit_is_internal(name) || limit_base(name).len != name.len) return FF_OK;
  TRY(tx_get_named_limit(tx, &(struct named_limit){.name = name}, &own));
  if (own && own->defined_at) return FF_OK;
  struct named_limit key = pattern_key(tx, name);
  TRY(tx_get_named_limit(tx, &key, &pattern));
  *is_undefined = !pattern || !pattern->defined_at;
  return FF_OK;
}

enum ff_rc limit_awaits_definition(struct tx *tx, struct ff_str name, bool *awaits) {
  bool has_grace = false;
  TRY(limit_is_undefined(tx, name, awaits));
  if (*awaits) TRY(grace_is_active(tx, &has_grace));
  *awaits &= !has_grace;
  return FF_OK;
}

enum ff_rc limit_ensure_defined(struct tx *tx, struct ff_str name) {
  struct named_limit key = pattern_key(tx, name);
  const struct named_limit *stored = NULL;
  TRY(tx_get_named_limit(tx, &key, &stored));
  if (stored && stored->defined_at) return FF_OK;
  struct named_limit *pattern = limit_edit(tx, key.name, stored);
  pattern->defined_at = tx_now(tx);
  return limit_reconsider(tx, pattern);
}

enum ff_rc limit_adopt(struct tx *tx, struct ff_str name) {
  bool is_undefined = false, was_forwarded = false;
  TRY(limit_is_undefined(tx, name, &is_undefined));
  if (is_undefined) TRY(capacity_report_name(tx, name, &was_forwarded));
  if (!is_undefined || was_forwarded) return FF_OK;
  TRY(limit_ensure_defined(tx, name));
  return grace_note_adopted(tx, name);
}

enum ff_rc limit_adopt_during_grace(struct tx *tx, struct ff_str name) {
  bool is_undefined = false, has_grace = false;
  TRY(limit_is_undefined(tx, name, &is_undefined));
  if (is_undefined) TRY(grace_is_active(tx, &has_grace));
  return has_grace ? limit_adopt(tx, name) : FF_OK;
}
