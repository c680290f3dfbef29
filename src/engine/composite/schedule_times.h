/*
 * Computes the due times of a schedule. Operations get them as arguments, because they can't read time zone rules.
 */
#ifndef ENGINE_COMPOSITE_SCHEDULE_TIMES_H
#define ENGINE_COMPOSITE_SCHEDULE_TIMES_H

#include "engine/common/base.h"
#include "base/time/cron.h"
#include "op/schedule/schedule.h"

/* The parsed expression and zone of a schedule. */
struct calendar {
  struct cron cron;
  struct zone zone;
  int64_t start_at, end_at; /* inclusive; 0 = no bound */
};
enum ff_rc calendar_read(struct ff_str expression, struct ff_str zone, struct arena *,
                         struct calendar *out, struct ff_error *) MUST_USE;
/* The first time later than `after`, or 0 if there is none. */
int64_t calendar_next(const struct calendar *, int64_t after);
/* Sets times, count, older_* and following, for the times from next_at that are due at the clock time `now`. Lists only
 * the last SCHEDULE_TIMES_MAX of them. */
void calendar_due(const struct calendar *, const struct schedule *, int64_t now, struct arena *,
                  struct fire_schedule_args *out);
/* Sets span, span_count and span_goes_on: the next times of the schedule's backfill. */
void calendar_span(const struct calendar *, const struct schedule *, struct arena *,
                   struct fire_schedule_args *out);

/* Validates the definition in `put`, and computes its next time. */
enum ff_rc schedule_fill_times(struct engine *, struct store_schedule_args *, struct arena *,
                               struct ff_error *) MUST_USE;

#endif
