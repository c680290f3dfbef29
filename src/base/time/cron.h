/*
 * Cron expressions and the times that they match: five cron fields, `@daily` or `every 90s`.
 *
 * The next time depends only on the expression, the time zone and the previous time. No clock is read, so all machines
 * compute the same times.
 */
#ifndef BASE_TIME_CRON_H
#define BASE_TIME_CRON_H

#include "base/time/zone.h"

#define CRON_YEARS 8 /* an expression with no match in this many years never matches */

struct cron {
  int64_t every_s; /* 0 = use the fields below, which have a bit for each value */
  uint64_t minutes;
  uint64_t nth_weekdays;                  /* bit 8 * weekday + n for `weekday#n`; 0 is the last */
  uint32_t days_before_last;              /* bit n for `L-n` */
  uint32_t hours, days, months, weekdays; /* bit 0 of weekdays is Sunday */
  bool any_hour;                          /* the bare `*` */
  bool either_day;                        /* either day field may match */
};

/* Moves a leading `CRON_TZ=ZONE` or `TZ=ZONE` from *expression to *zone. Both then point into the original expression.
 * Fails if *zone already names a different zone than UTC. Call it before cron_parse. */
enum ff_rc cron_split_zone(struct ff_str *expression, struct ff_str *zone,
                           struct ff_error *error) MUST_USE;
/* Errors have the field `expression`, and name the invalid cron field and its valid values. */
enum ff_rc cron_parse(struct ff_str text, struct cron *out, struct ff_error *error) MUST_USE;

/* A lower bound on the gap between two matches, ignoring DST transitions. At most a day. */
int64_t cron_shortest_gap_ms(const struct cron *cron);

/* Finds the first match after `after_ms`. Returns false if there is none within CRON_YEARS.
 *
 * If the hour field is exactly `*`, the expression matches whenever the clock shows a matching time. Otherwise, each
 * local time matches once. A repeated time matches at its first occurrence. A skipped time matches at the end of the
 * gap, unless the gap is longer than 3 hours. */
bool cron_next(const struct cron *cron, const struct zone *zone, int64_t after_ms,
               int64_t *next_ms) MUST_USE;

#endif
