/*
 * See edit_conflict.h.
 */
#include "op/edit_conflict.h"

enum { SHOWN_MAX_BYTES = 64, VALUE_MAX_BYTES = 1024 };

struct ff_str edited_number(struct arena *arena, uint64_t number) {
  return number ? arena_printf(arena, "%llu", (unsigned long long)number) : TEXT_LIT("");
}

static bool is_same(struct ff_str a, struct ff_str b) {
  return a.len == b.len && (!a.len || text_equal(a, b));
}

static enum ff_rc check_field(const char *subject, struct ff_str seen, const struct edited_field *f,
                              struct ff_error *e) {
  if (is_same(seen, f->before) || is_same(f->before, f->after)) return FF_OK;
  struct ff_str now = f->before.len ? text_cut(f->before, SHOWN_MAX_BYTES) : TEXT_LIT("not set");
  return error_set(e, FF_CODE_state_changed,
                   "the %s has changed in the meantime, and " TEXT_FMT " is now " TEXT_FMT
                   "; review it before you change it",
                   subject, TEXT_ARG(f->name), TEXT_ARG(now));
}

enum ff_rc edit_check_conflicts(const char *subject, struct ff_pairs expected,
                                const struct edited_field *fields, size_t count,
                                struct ff_error *e) {
  for (size_t i = 0; i < expected.count; i++) {
    struct ff_pair seen = expected.items[i];
    const struct edited_field *f = fields;
    TRY(text_check(seen.key, "expected", VALUE_MAX_BYTES, e));
    TRY(text_check(seen.value, "expected", VALUE_MAX_BYTES, e));
    while (f < fields + count && !is_same(f->name, seen.key)) f++;
    if (f == fields + count)
      return error_field(e, FF_CODE_invalid_input, "expected",
                         "must name fields that the edit can change, got \"" TEXT_FMT "\"",
                         TEXT_ARG(text_cut(seen.key, SHOWN_MAX_BYTES)));
    TRY(check_field(subject, seen.value, f, e));
  }
  return FF_OK;
}

enum ff_rc edit_check_pause(const char *subject, int64_t seen_paused_at, int64_t paused_at,
                            struct ff_str reason, struct ff_error *e) {
  if (!seen_paused_at || paused_at <= seen_paused_at) return FF_OK;
  return error_set(e, FF_CODE_state_changed,
                   "the %s has been paused again in the meantime%s" TEXT_FMT
                   "%s; review it before you end this pause",
                   subject, reason.len ? " (" : "", TEXT_ARG(text_cut(reason, SHOWN_MAX_BYTES)),
                   reason.len ? ")" : "");
}
