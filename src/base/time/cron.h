/*
 * Expressions of the calendar, and the times that they name: five fields as cron has them, `@daily`, `every 90s`.
 *
 * A time follows from the expression, the zone and the time before it: no clock is read, and all machines come to the
 * same ones.
 */
#ifndef BASE_TIME_CRON_H
#define BASE_TIME_CRON_H

#include "base/time/zone.h"

#define CRON_YEARS 8 /* what does not come within them never comes */

struct cron {
  int64_t every_s; /* 0: the fields, a bit for each value */
  uint64_t minutes;
  uint64_t nth_weekdays;                  /* bit 8 * weekday + n for `weekday#n`; 0 is the last */
  uint32_t days_before_last;              /* bit n for `L-n` */
  uint32_t hours, days, months, weekdays; /* bit 0 of weekdays is Sunday */
  bool any_hour;                          /* the bare `*` */
  bool either_day;                        /* the day of the month or that of the week is enough */
};

/* Moves a leading `CRON_TZ=ZONE` or `TZ=ZONE` from *expression to *zone. Both then point into the original expression.
 * Fails if *zone already names a different zone than UTC. Call it before cron_parse. */
enum ff_rc cron_split_zone(struct ff_str *expression, struct ff_str *zone,
                           struct ff_error *error) MUST_USE;
/* Errors name the field `expression`, and say which of its five fields is wrong and what it may be. */
enum ff_rc cron_parse(struct ff_str text, struct cron *out, struct ff_error *error) MUST_USE;

/* No two times lie closer together, but for changes of clocks. At most a day. */
int64_t cron_shortest_gap_ms(const struct cron *cron);

/* The first time behind `after_ms`. False when none comes within CRON_YEARS.
 *
 * An hour field other than the bare `*` names hours that people read off a clock: each comes once. What is skipped
 * when clocks are put forward comes at the end of the gap, unless that is longer than 3 hours, and what they show twice
 * comes the first time. Under `*` it comes whenever clocks show it. */
bool cron_next(const struct cron *cron, const struct zone *zone, int64_t after_ms,
               int64_t *next_ms) MUST_USE;

#endif
