/*
 * Computes the due times of a schedule. Operations get them as arguments, because they can't read time zone rules.
 */
#ifndef ENGINE_BACKGROUND_SCHEDULE_TIMES_H
#define ENGINE_BACKGROUND_SCHEDULE_TIMES_H

#include "base/time/cron.h"
#include "op/schedule/schedule.h"

/* The parsed expression and zone of a schedule. */
struct calendar {
  struct cron cron;
  struct zone zone;
  int64_t start_at, end_at; /* inclusive; 0 = no bound */
};
/* The first time later than `after`, or 0 if there is none. */
int64_t calendar_next(const struct calendar *, int64_t after);
/* Sets times, count, older_* and following, for the times from next_at that are due at the clock time `now`. Lists only
 * the last SCHEDULE_TIMES_MAX of them. */
void calendar_due(const struct calendar *, const struct schedule *, int64_t now, struct arena *,
                  struct fire_schedule_args *out);
/* Sets span, span_count and span_goes_on: the next times of the schedule's backfill. */
void calendar_span(const struct calendar *, const struct schedule *, struct arena *,
                   struct fire_schedule_args *out);

#endif
