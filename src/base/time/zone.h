/*
 * IANA time zones.
 *
 * A loaded zone is a plain value, so lookups read no file and no clock. Times are seconds since the Unix epoch. Local
 * times are counted in the same way, with the offset added.
 */
#ifndef BASE_TIME_ZONE_H
#define BASE_TIME_ZONE_H

#include "base/error.h"

#define DAY_S 86400

/* A day that recurs each year, and a time relative to its start. The time may fall outside the day. */
struct zone_date {
  /* 'M' = nth weekday of a month; 'J' = day of the year without 29 February; '0' = with it. */
  char kind;
  uint16_t month, week, day; /* week 5 is the last; day 0 of 'M' is Sunday */
  int32_t time_s;
};

/* The rule that applies after the last listed transition. */
struct zone_rule {
  bool present, has_summer;
  int32_t standard_s, summer_s; /* east of UTC */
  struct zone_date begins, ends;
};

struct zone {
  size_t count;
  const int64_t *changes;   /* ascending */
  const int32_t *offsets_s; /* count + 1 items; the first applies before any transition */
  struct zone_rule rule;
};

/* A period without a transition: from <= t < until. Adjacent periods may have the same offset. */
struct zone_span {
  int64_t from, until; /* INT64_MIN, INT64_MAX = unbounded */
  int32_t offset_s;    /* east of UTC */
};

extern const struct zone zone_utc;

struct zone_span zone_span(const struct zone *zone, int64_t at);

/* Loads a zone by name. An absent or empty name means UTC. Errors have the field `zone`. */
enum ff_rc zone_load(struct ff_str name, struct arena *arena, struct zone *out,
                     struct ff_error *error) MUST_USE;
/* Loads a zone from the built-in table (tool/gen-zones). Returns false if there is no such zone. */
bool zone_of_table(struct ff_str name, struct arena *arena, struct zone *out) MUST_USE;
/* Parses a TZif file of version 2 or later (RFC 8536). Returns false if it is invalid or counts leap seconds. */
bool zone_parse(struct ff_bytes file, struct arena *arena, struct zone *out) MUST_USE;
/* Parses a rule in the format of the TZ variable, such as `CET-1CEST,M3.5.0,M10.5.0/3`. */
bool zone_rule_parse(struct ff_str text, struct zone_rule *out) MUST_USE;
/* The rule's period that contains `at`. */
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
/* The day that contains a local time. */
static inline int64_t date_day_of(int64_t local) {
  return local / DAY_S - (local % DAY_S < 0);
}

#endif
