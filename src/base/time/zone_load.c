/*
 * Loads time zones by name from the system's files, or from the built-in table if that is newer.
 *
 * A name can never refer to a file outside the zone directory.
 */
#include "base/time/zone.h"
#include "base/time/zone_data.h"
#include "base/time/zones_version.h"

#define NAME_MAX_BYTES 64
#define FILE_MAX_BYTES 65536
#define HISTORY_MAX 1024 /* transitions; no zone has half as many */

/* Accepts letters, digits, `_`, `+` and `-`, in parts separated by single slashes. Files that start with a lowercase
 * letter, such as `localtime`, are not IANA zones and differ between machines. */
static bool is_name(struct ff_str name) {
  char before = '/';
  if (name.ptr[0] < 'A' || name.ptr[0] > 'Z') return false;
  for (size_t i = 0; i < name.len; before = name.ptr[i++]) {
    char c = name.ptr[i], letter = (char)(c | 0x20);
    bool plain = (letter >= 'a' && letter <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
                 c == '+' || c == '-';
    if (!plain && (c != '/' || before == '/')) return false;
  }
  return name.len <= NAME_MAX_BYTES && before != '/';
}

/* Whether the name describes an offset instead of a place, such as CET, EST5EDT, GMT+2 or +02:00. */
static bool is_offset(struct ff_str name) {
  for (size_t i = 0; i < name.len; i++)
    if (name.ptr[i] == '/' || (name.ptr[i] >= 'a' && name.ptr[i] <= 'z')) return false;
  return true;
}

static struct ff_bytes read_file(const char *path, struct arena *arena) {
  FILE *file = fopen(path, "rbe");
  if (!file) return (struct ff_bytes){0};
  uint8_t *bytes = arena_alloc(arena, FILE_MAX_BYTES);
  size_t len = fread(bytes, 1, FILE_MAX_BYTES, file);
  fclose(file);
  return (struct ff_bytes){bytes, len};
}

/* The table has no history, which a backfill may need: transitions before the table starts come from the file. */
static struct zone join_history(const struct zone *file, const struct zone *table,
                                struct arena *arena) {
  int64_t *changes = ARENA_ARRAY(arena, int64_t, HISTORY_MAX + 1 + table->count);
  int32_t *offsets_s = ARENA_ARRAY(arena, int32_t, HISTORY_MAX + 2 + table->count);
  size_t count = 0;
  if (!file->count) return *table;
  offsets_s[0] = file->offsets_s[0];
  for (int64_t at = file->changes[0]; at < ZONES_FROM_S && count < HISTORY_MAX;) {
    struct zone_span span = zone_span(file, at);
    changes[count++] = at;
    offsets_s[count] = span.offset_s;
    at = span.until;
  }
  changes[count++] = ZONES_FROM_S;
  offsets_s[count] = zone_span(table, ZONES_FROM_S).offset_s;
  for (size_t i = 0; i < table->count; i++) {
    changes[count++] = table->changes[i];
    offsets_s[count] = table->offsets_s[i + 1];
  }
  return (struct zone){count, changes, offsets_s, table->rule};
}

enum ff_rc zone_load(struct ff_str name, struct arena *arena, struct zone *out,
                     struct ff_error *error) {
  char path[4096];
  *out = zone_utc;
  if (!name.len || text_equal_c(name, "UTC") || text_equal_c(name, "Etc/UTC")) return FF_OK;
  int shown = name.len < NAME_MAX_BYTES ? (int)name.len : NAME_MAX_BYTES;
  if (is_offset(name))
    return error_field(error, FF_CODE_invalid_input, "zone",
                       "zone: '%.*s' is an abbreviation or offset, which has no daylight saving "
                       "rules; use an IANA name such as Europe/Berlin, or UTC",
                       shown, name.ptr);
  int len = snprintf(path, sizeof path, "%s/" TEXT_FMT, zone_data_folder(), TEXT_ARG(name));
  struct ff_bytes file = {0};
  if (is_name(name) && len > 0 && (size_t)len < sizeof path) file = read_file(path, arena);
  struct zone table;
  if (zone_parse(file, arena, out)) {
    if (zone_data_in_use().built_in && zone_of_table(name, arena, &table))
      *out = join_history(out, &table, arena);
    return FF_OK;
  }
  if (zone_of_table(name, arena, out)) return FF_OK;
  *out = zone_utc;
  return error_field(error, FF_CODE_invalid_input, "zone",
                     "zone: unknown time zone '%.*s'; use an IANA name such as Europe/Berlin, "
                     "or UTC",
                     shown, name.ptr);
}
