/*
 * The built-in time zones, for machines that have no zone data.
 *
 * The table has the current rules, and the transitions of recent years that differ from them. zone_data.h chooses
 * between this table and the system's files.
 */
#include "base/time/zone.h"

#define ZONE(name, rule) {name, rule},
static const struct {
  const char *name, *rule;
} rows[] = {
#include "base/time/zones.def"
};
#undef ZONE

/* Parses the transitions that follow a rule: an offset, then `minutes since 1970:offset in minutes`. */
static bool read_changes(struct ff_str text, struct arena *arena, struct zone *out) {
  size_t room = 1;
  int64_t minutes;
  for (size_t i = 0; i < text.len; i++) room += text.ptr[i] == ':';
  int64_t *changes = ARENA_ARRAY(arena, int64_t, room);
  int32_t *offsets_s = ARENA_ARRAY(arena, int32_t, room);
  size_t count = 0, from = 0;
  for (size_t i = 0; i <= text.len; i++) {
    if (i < text.len && text.ptr[i] != ' ' && text.ptr[i] != ':') continue;
    if (!parse_i64(text_of(text.ptr + from, i - from), &minutes)) return false;
    if (i < text.len && text.ptr[i] == ':') changes[count++] = minutes * 60;
    else offsets_s[count] = (int32_t)minutes * 60;
    from = i + 1;
  }
  out->count = count;
  out->changes = changes;
  out->offsets_s = offsets_s;
  return true;
}

bool zone_of_table(struct ff_str name, struct arena *arena, struct zone *out) {
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    if (!text_equal_c(name, rows[i].name)) continue;
    struct ff_str rule = ff_text(rows[i].rule);
    const char *space = memchr(rule.ptr, ' ', rule.len);
    size_t len = space ? (size_t)(space - rule.ptr) : rule.len;
    *out = zone_utc;
    if (!zone_rule_parse(text_of(rule.ptr, len), &out->rule)) return false;
    return !space || read_changes(text_of(space + 1, rule.len - len - 1), arena, out);
  }
  return false;
}
