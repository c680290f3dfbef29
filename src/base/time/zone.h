/*
 * What the clocks of a place show: the zones of the IANA data, from the files of the system.
 *
 * A zone that was read is a value: asking it reads no file and no clock. Times are seconds since the Unix epoch, local
 * times count the same way as if there were no offset.
 */
#ifndef BASE_TIME_ZONE_H
#define BASE_TIME_ZONE_H

#include "base/error.h"

#define DAY_S 86400

/* A day of each year, and a time on it that may lie outside of the day. */
struct zone_date {
  char kind;                /* 'M' the week'th weekday of a month, 'J' a day but 29 February, '0' any */
  uint16_t month, week, day; /* week 5 is the last; day 0 of 'M' is Sunday */
  int32_t time_s;
};

/* How it goes on behind the last change that is listed. */
struct zone_rule {
  bool present, has_summer;
  int32_t standard_s, summer_s; /* east of UTC */
  struct zone_date begins, ends;
};

struct zone {
  size_t count;
  const int64_t *changes;   /* ascending */
  const int32_t *offsets_s; /* count + 1: the first is that before all changes */
  struct zone_rule rule;
};

/* A time in which the clocks are not changed: from <= t < until. Two that follow may have the same offset. */
struct zone_span {
  int64_t from, until; /* INT64_MIN, INT64_MAX: always */
  int32_t offset_s;    /* east of UTC */
};

extern const struct zone zone_utc;

struct zone_span zone_span(const struct zone *zone, int64_t at);

/* The zone of a name; absent and "" is UTC. Errors name the field `zone`. */
enum ff_rc zone_load(struct ff_str name, struct arena *arena, struct zone *out,
                     struct ff_error *error) MUST_USE;
/* The copy inside the program (tool/gen-zones): false when there is no such zone. */
bool zone_of_table(struct ff_str name, struct arena *arena, struct zone *out) MUST_USE;
/* A TZif file of version 2 or later (RFC 8536); false when it is none, or counts leap seconds. */
bool zone_parse(struct ff_bytes file, struct arena *arena, struct zone *out) MUST_USE;
/* A rule as the variable TZ has them: `CET-1CEST,M3.5.0,M10.5.0/3`. */
bool zone_rule_parse(struct ff_str text, struct zone_rule *out) MUST_USE;
/* The span of a rule. */
struct zone_span zone_rule_span(const struct zone_rule *rule, int64_t at);

/* ---- dates: days since 1970-01-01 ---- */
struct date {
  int64_t year;
  unsigned month, day; /* from 1 */
};
int64_t date_to_days(struct date date);
struct date date_of_days(int64_t days);
static inline unsigned date_weekday(int64_t days) { /* 0 is Sunday */
  return (unsigned)(((days + 4) % 7 + 7) % 7);
}
/* The day in which a local time lies. */
static inline int64_t date_day_of(int64_t local) {
  return local / DAY_S - (local % DAY_S < 0);
}

#endif
