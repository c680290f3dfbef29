/*
 * Parses RFC 3339 times. Digits beyond milliseconds are ignored.
 */
#include "base/time/timestamp.h"

#include "base/time/zone.h"

/* In the pattern, 0 stands for any digit. Letters match in either case. */
static bool matches_at(struct ff_str text, size_t at, const char *pattern) {
  for (; *pattern; pattern++, at++) {
    if (at >= text.len) return false;
    char c = text.ptr[at];
    if (c >= '0' && c <= '9') c = '0';
    if (c != *pattern && !(*pattern >= 'A' && c == *pattern - 'A' + 'a')) return false;
  }
  return true;
}

static int two_digits(struct ff_str text, size_t at) {
  return (text.ptr[at] - '0') * 10 + (text.ptr[at + 1] - '0');
}

static bool parse_offset(struct ff_str text, size_t at, int *minutes) {
  *minutes = 0;
  if (matches_at(text, at, "Z")) return text.len == at + 1;
  if (!matches_at(text, at, "+00:00") && !matches_at(text, at, "-00:00")) return false;
  int hour = two_digits(text, at + 1), minute = two_digits(text, at + 4);
  *minutes = (text.ptr[at] == '-' ? -1 : 1) * (hour * 60 + minute);
  return text.len == at + 6 && hour < 24 && minute < 60;
}

bool timestamp_parse(struct ff_str text, int64_t *ms) {
  static const char pattern[] = "0000-00-00T00:00:00";
  size_t at = sizeof pattern - 1;
  int fraction_ms = 0, offset_minutes;
  if (!matches_at(text, 0, pattern)) return false;
  if (matches_at(text, at, ".0"))
    for (int scale = 100; matches_at(text, ++at, "0"); scale /= 10)
      fraction_ms += (text.ptr[at] - '0') * scale;
  if (!parse_offset(text, at, &offset_minutes)) return false;

  struct date date = {.year = two_digits(text, 0) * 100 + two_digits(text, 2),
                      .month = (uint8_t)two_digits(text, 5),
                      .day = (uint8_t)two_digits(text, 8)};
  int hour = two_digits(text, 11), minute = two_digits(text, 14), second = two_digits(text, 17);
  if (date.year < 1 || date.month < 1 || date.month > 12 || date.day < 1) return false;
  int64_t days = date_to_days(date);
  if (date_of_days(days).day != date.day || hour > 23 || minute > 59 || second > 60) return false;
  *ms = (((days * 24 + hour) * 60 + minute - offset_minutes) * 60 + second) * 1000 + fraction_ms;
  return true;
}
