/*
 * Parses TZif files, and finds a time zone's offset at a given time.
 */
#include "base/time/zone.h"

#define HEADER 44
/* The range that RFC 8536 expects every reader to accept. */
#define OFFSET_MIN (-89999)
#define OFFSET_MAX 93599

static const int32_t no_offset;
const struct zone zone_utc = {.offsets_s = &no_offset};

struct zone_span zone_span(const struct zone *zone, int64_t at) {
  size_t low = 0, high = zone->count;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    if (zone->changes[middle] <= at) low = middle + 1;
    else high = middle;
  }
  int64_t from = low ? zone->changes[low - 1] : INT64_MIN;
  if (low < zone->count) return (struct zone_span){from, zone->changes[low], zone->offsets_s[low]};
  if (!zone->rule.present) return (struct zone_span){from, INT64_MAX, zone->offsets_s[low]};
  struct zone_span span = zone_rule_span(&zone->rule, at);
  if (span.from < from) span.from = from;
  return span;
}

/* ---- files ---- */

struct block {
  const uint8_t *at;
  uint64_t universal, standard, leaps, changes, types, letters; /* how many of each */
};

static uint64_t number(const uint8_t *at, unsigned size) {
  uint64_t value = 0;
  for (unsigned i = 0; i < size; i++) value = value << 8 | at[i];
  return value;
}

/* Reads the header at `at`. Returns the size of its data block, in which times have `wide` bytes, or 0 if the header
 * is invalid or the block doesn't fit. */
static uint64_t read_header(const uint8_t *at, const uint8_t *end, unsigned wide,
                            struct block *out) {
  if (end - at < HEADER || memcmp(at, "TZif", 4) != 0 || at[4] < '2') return 0;
  *out =
      (struct block){at + HEADER,        number(at + 20, 4), number(at + 24, 4), number(at + 28, 4),
                     number(at + 32, 4), number(at + 36, 4), number(at + 40, 4)};
  uint64_t size = out->changes * (wide + 1) + out->types * 6 + out->letters +
                  out->leaps * (wide + 4) + out->standard + out->universal;
  return size <= (uint64_t)(end - out->at) ? size : 0;
}

static bool read_changes(const struct block *b, struct arena *arena, struct zone *out) {
  const uint8_t *types = b->at + b->changes * 8, *offsets = types + b->changes;
  int64_t *changes = ARENA_ARRAY(arena, int64_t, b->changes);
  int32_t *offsets_s = ARENA_ARRAY(arena, int32_t, b->changes + 1);
  for (uint64_t i = 0; i <= b->changes; i++) {
    unsigned type = i ? types[i - 1] : 0;
    if (type >= b->types) return false;
    offsets_s[i] = (int32_t)(uint32_t)number(offsets + (size_t)type * 6, 4);
    if (offsets_s[i] < OFFSET_MIN || offsets_s[i] > OFFSET_MAX) return false;
    if (i) changes[i - 1] = (int64_t)number(b->at + (i - 1) * 8, 8);
    if (i > 1 && changes[i - 1] <= changes[i - 2]) return false;
  }
  *out = (struct zone){.count = b->changes, .changes = changes, .offsets_s = offsets_s};
  return true;
}

bool zone_parse(struct ff_bytes file, struct arena *arena, struct zone *out) {
  if (!file.len) return false;
  const uint8_t *at = file.ptr, *end = at + file.len;
  struct block old, block;
  uint64_t size = read_header(at, end, 4, &old); /* the legacy 32-bit block */
  if (!size) return false;
  at = old.at + size;
  size = read_header(at, end, 8, &block);
  if (!size || block.leaps || !read_changes(&block, arena, out)) return false;
  at = block.at + size;
  const uint8_t *line_end =
      at < end && *at == '\n' ? memchr(at + 1, '\n', (size_t)(end - at - 1)) : NULL;
  if (!line_end) return false;
  struct ff_str rule = text_of((const char *)at + 1, (size_t)(line_end - at - 1));
  return !rule.len || zone_rule_parse(rule, &out->rule);
}

/* ---- dates: the calendar repeats after 400 years; a year that begins in March ends with the leap day ---- */

#define DAYS_OF_400_YEARS 146097
#define DAYS_TO_1970 719468 /* from 1 March of the year 0 */

int64_t date_to_days(struct date date) {
  int64_t year = date.year - (date.month <= 2);
  int64_t era = year / 400 - (year % 400 < 0), of_era = year - era * 400;
  int64_t of_year = (153 * (date.month + (date.month > 2 ? -3 : 9)) + 2) / 5 + date.day - 1;
  return era * DAYS_OF_400_YEARS + of_era * 365 + of_era / 4 - of_era / 100 + of_year -
         DAYS_TO_1970;
}

struct date date_of_days(int64_t days) {
  days += DAYS_TO_1970;
  int64_t era = days / DAYS_OF_400_YEARS - (days % DAYS_OF_400_YEARS < 0);
  int64_t of_era = days - era * DAYS_OF_400_YEARS;
  int64_t year = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
  int64_t of_year = of_era - (365 * year + year / 4 - year / 100);
  unsigned month = (unsigned)((5 * of_year + 2) / 153); /* 0 is March */
  struct date date = {year + era * 400 + (month >= 10), month < 10 ? month + 3 : month - 9,
                      (unsigned)(of_year - (153 * month + 2) / 5 + 1)};
  return date;
}
