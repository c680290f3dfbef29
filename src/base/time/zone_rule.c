/*
 * The rule that a time zone follows after the last transition in its file, in the format of the TZ variable.
 */
#include "base/time/zone.h"

#define HOUR_S 3600

/* ---- parsing: each function consumes the start of the text ---- */

static bool skip_char(struct ff_str *text, char c) {
  if (!text->len || *text->ptr != c) return false;
  *text = text_of(text->ptr + 1, text->len - 1);
  return true;
}

static bool take_number(struct ff_str *text, unsigned low, unsigned high, unsigned *out) {
  unsigned value = 0, digits = 0;
  for (; text->len && *text->ptr >= '0' && *text->ptr <= '9' && digits < 4; digits++) {
    value = value * 10 + (unsigned)(*text->ptr - '0');
    skip_char(text, *text->ptr);
  }
  *out = value;
  return digits && value >= low && value <= high;
}

/* An abbreviation: letters, or anything in <>. */
static bool take_name(struct ff_str *text) {
  size_t len = 0;
  if (skip_char(text, '<')) {
    while (text->len && *text->ptr != '>') skip_char(text, *text->ptr);
    return skip_char(text, '>');
  }
  for (; text->len; len++) {
    char letter = (char)(*text->ptr | 0x20);
    if (letter < 'a' || letter > 'z') break;
    skip_char(text, *text->ptr);
  }
  return len >= 3;
}

static bool take_time(struct ff_str *text, unsigned hours_max, int32_t *out) {
  bool negative = skip_char(text, '-');
  unsigned hours, minutes = 0, seconds = 0;
  if (!negative) skip_char(text, '+');
  if (!take_number(text, 0, hours_max, &hours)) return false;
  if (skip_char(text, ':') && !take_number(text, 0, 59, &minutes)) return false;
  if (skip_char(text, ':') && !take_number(text, 0, 59, &seconds)) return false;
  int32_t time_s = (int32_t)(hours * HOUR_S + minutes * 60 + seconds);
  *out = negative ? -time_s : time_s;
  return true;
}

static bool take_date(struct ff_str *text, struct zone_date *out) {
  unsigned month = 0, week = 0, day;
  bool ok = skip_char(text, ',');
  out->kind = skip_char(text, 'M') ? 'M' : skip_char(text, 'J') ? 'J' : '0';
  if (out->kind == 'M')
    ok = ok && take_number(text, 1, 12, &month) && skip_char(text, '.') &&
         take_number(text, 1, 5, &week) && skip_char(text, '.');
  unsigned last = out->kind == 'M' ? 6 : out->kind == 'J' ? 365 : 364;
  if (!ok || !take_number(text, out->kind == 'J', last, &day)) return false;
  out->month = (uint16_t)month, out->week = (uint16_t)week, out->day = (uint16_t)day;
  out->time_s = 2 * HOUR_S;
  return !skip_char(text, '/') || take_time(text, 167, &out->time_s);
}

bool zone_rule_parse(struct ff_str text, struct zone_rule *out) {
  int32_t west_s;
  *out = (struct zone_rule){.present = true};
  if (!take_name(&text) || !take_time(&text, 24, &west_s)) return false;
  out->standard_s = -west_s;
  if (!text.len) return true;
  out->has_summer = true;
  out->summer_s = out->standard_s + HOUR_S;
  if (!take_name(&text)) return false;
  if (text.len && *text.ptr != ',') {
    if (!take_time(&text, 24, &west_s)) return false;
    out->summer_s = -west_s;
  }
  return take_date(&text, &out->begins) && take_date(&text, &out->ends) && !text.len;
}

/* ---- lookups ---- */

static bool is_leap(int64_t year) { return (year % 4 == 0 && year % 100 != 0) || year % 400 == 0; }

/* The local time of a recurring date in the given year. */
static int64_t local_of(const struct zone_date *d, int64_t year) {
  int64_t day;
  if (d->kind == 'M') {
    day = date_to_days((struct date){year, d->month, 1});
    int64_t next = date_to_days((struct date){year + (d->month == 12), d->month % 12 + 1u, 1});
    day += (d->day + 7 - date_weekday(day)) % 7 + (d->week - 1) * 7;
    if (day >= next) day -= 7;
  } else {
    day = date_to_days((struct date){year, 1, 1}) + d->day;
    if (d->kind == 'J') day -= !(is_leap(year) && d->day >= 60);
  }
  return day * DAY_S + d->time_s;
}

struct zone_span zone_rule_span(const struct zone_rule *rule, int64_t at) {
  struct zone_span span = {INT64_MIN, INT64_MAX, rule->standard_s};
  if (!rule->has_summer) return span;
  int64_t year = date_of_days(date_day_of(at)).year;
  for (int64_t y = year - 1; y <= year + 1; y++) {
    int64_t begins = local_of(&rule->begins, y) - rule->standard_s;
    int64_t ends = local_of(&rule->ends, y) - rule->summer_s;
    /* With year-round DST, each summer ends at the instant at which the next begins. */
    if (begins <= at && begins >= span.from) span.from = begins, span.offset_s = rule->summer_s;
    if (ends <= at && ends > span.from) span.from = ends, span.offset_s = rule->standard_s;
    if (begins > at && begins < span.until) span.until = begins;
    if (ends > at && ends < span.until) span.until = ends;
  }
  return span;
}
