/*
 * Which times of a schedule have come: what operations are told, as they read no zone rules.
 */
#ifndef ENGINE_BACKGROUND_SCHEDULE_TIMES_H
#define ENGINE_BACKGROUND_SCHEDULE_TIMES_H

#include "base/time/cron.h"
#include "op/schedule/schedule.h"

/* The expression and zone of one schedule, read. */
struct calendar {
  struct cron cron;
  struct zone zone;
  int64_t start_at, end_at; /* inclusive; 0 = no bound */
};
/* The first time behind `after`; 0 = none. */
int64_t calendar_next(const struct calendar *, int64_t after);
/* Sets times, count, older_* and following: those from next_at on that are due by now, by the
 * clock. Of more than SCHEDULE_TIMES_MAX the last ones are listed. */
void calendar_come(const struct calendar *, const struct schedule *, int64_t now, struct arena *,
                   struct fire_schedule_args *out);
/* Sets span, span_count and span_goes_on: the next times of the schedule's backfill. */
void calendar_span(const struct calendar *, const struct schedule *, struct arena *,
                   struct fire_schedule_args *out);

#endif
