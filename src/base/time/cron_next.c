/*
 * Finds the next time that matches a cron expression: see cron.h.
 */
#include "base/time/cron.h"

/* Covers the leap days of 2096 and 2104. */
#define HORIZON_S ((CRON_YEARS * 365 + 2) * (int64_t)DAY_S)
#define GAP_MAX_S (3 * 3600)  /* a longer gap means that a country skipped a day */
#define FAR_S (3 * DAY_S)     /* more than any two UTC offsets can differ */

static unsigned days_left_in_month(struct date date, int64_t days) {
  struct date next = {date.year + (date.month == 12), date.month % 12 + 1, 1};
  return (unsigned)(date_to_days(next) - 1 - days);
}

static bool day_matches(const struct cron *c, int64_t days) {
  struct date date = date_of_days(days);
  if (!(c->months >> date.month & 1)) return false;
  bool day = c->days >> date.day & 1, weekday = c->weekdays >> date_weekday(days) & 1;
  if (c->days_before_last || c->nth_weekdays) {
    unsigned left = days_left_in_month(date, days);
    uint64_t weeks = c->nth_weekdays >> 8 * date_weekday(days);
    day = day || c->days_before_last >> left & 1;
    weekday = weekday || weeks >> (date.day + 6) / 7 & 1 || (left < 7 && weeks & 1);
  }
  return c->either_day ? day || weekday : day && weekday;
}

/* Finds the first local time in [from, until) that matches the fields. */
static bool find_match(const struct cron *c, int64_t from, int64_t until, int64_t *out) {
  int64_t day = date_day_of(from);
  int64_t minute = (from - day * DAY_S + 59) / 60;
  for (; day * DAY_S < until; day++, minute = 0) {
    if (!day_matches(c, day)) continue;
    for (int64_t hour = minute / 60; hour < 24; hour++) {
      uint64_t left = c->hours >> hour & 1 ? c->minutes : 0;
      if (hour == minute / 60) left &= UINT64_MAX << minute % 60;
      if (!left) continue;
      *out = day * DAY_S + hour * 3600 + __builtin_ctzll(left) * 60;
      return *out < until;
    }
  }
  return false;
}

/* Matches whenever the clock shows a matching time, even if that time repeats. */
static bool next_shown(const struct cron *c, const struct zone *zone, int64_t after,
                       int64_t *next) {
  int64_t from = after + 1, end = after + HORIZON_S, local;
  while (from < end) {
    struct zone_span span = zone_span(zone, from);
    int64_t until = span.until < end ? span.until : end + 1;
    if (find_match(c, from + span.offset_s, until + span.offset_s, &local)) {
      *next = local - span.offset_s;
      return true;
    }
    from = until;
  }
  return false;
}

/* The latest local time that clocks have shown by `at`. */
static int64_t latest_shown(const struct zone *zone, int64_t at) {
  struct zone_span span = zone_span(zone, at);
  int64_t latest = at + span.offset_s;
  while (span.from > at - FAR_S) {
    span = zone_span(zone, span.from - 1);
    int64_t last = span.until - 1 + span.offset_s;
    if (last > latest) latest = last;
  }
  return latest;
}

/* Returns when the clock first shows this local time or a later one. If a long gap skips the time, *gap_end is the
 * local time at which the gap ends. */
static int64_t first_shown(const struct zone *zone, int64_t local, int64_t *gap_end) {
  struct zone_span span = zone_span(zone, local - FAR_S);
  int64_t at = local - span.offset_s, gap_s = 0;
  while (at >= span.until) {
    int32_t offset_s = span.offset_s;
    span = zone_span(zone, span.until);
    gap_s = span.offset_s - offset_s;
    at = local - span.offset_s;
    if (at < span.from) at = span.from;
  }
  int64_t shown = at + span.offset_s;
  *gap_end = shown > local && gap_s > GAP_MAX_S ? shown : local;
  return at;
}

/* Matches each local time once. */
static bool next_named(const struct cron *c, const struct zone *zone, int64_t after,
                       int64_t *next) {
  int64_t from = latest_shown(zone, after) + 1, end = from + HORIZON_S, local, gap_end;
  while (find_match(c, from, end, &local)) {
    *next = first_shown(zone, local, &gap_end);
    if (gap_end == local) return true;
    from = gap_end;
  }
  return false;
}

bool cron_next(const struct cron *c, const struct zone *zone, int64_t after_ms, int64_t *next_ms) {
  int64_t after = after_ms / 1000 - (after_ms % 1000 < 0), next;
  if (c->every_s) next = (after / c->every_s + 1) * c->every_s;
  else if (!(c->any_hour ? next_shown : next_named)(c, zone, after, &next)) return false;
  *next_ms = next * 1000;
  return true;
}
