/*
 * Work by the calendar: which times an expression names (`30 2 * * *`, `@daily`, `every 90s`), and schedules, which
 * start a run at each.
 *
 * A schedule is a record in the store. Any process that does due work there starts its runs: the run and the next time
 * are one commit, and the id of a run follows from schedule and time, so that there is one for each time, however many
 * processes look. Runs have the tags `schedule` (its name) and `scheduled_for` (the time, as 2027-03-28T01:00:00Z).
 */
#ifndef FLOWFABRIC_CALENDAR_H
#define FLOWFABRIC_CALENDAR_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

struct ff_calendar_time {
  int64_t at_ms;    /* since the Unix epoch */
  int32_t offset_s; /* local time there is then this much ahead of UTC */
};

/* The first time behind `after_ms`.
 *
 * The expression has the five fields of cron: minute, hour, day of month, month, day of week; with names of months and
 * days, and 7 for Sunday, too. A day of the month or one of the week is enough, unless one of the two begins with `*`.
 * `@yearly`, `@monthly`, `@weekly`, `@daily` and `@hourly` stand for the usual ones. `every 90s` (`s`, `m`, `h`, `d`)
 * counts from the epoch, so that it comes to the same times on every machine.
 *
 * A step may be of any size, and `5/20` runs from 5 to the end of its field. A leading `CRON_TZ=ZONE` or `TZ=ZONE` sets
 * the time zone; `zone` must then be absent, UTC or the same zone. doc/reference/cron.md has the full syntax.
 *
 * The zone has a name of the IANA, as `Europe/Berlin`; absent is UTC. Where clocks are changed, an hour field other
 * than the bare `*` names hours that come once each: a time that a gap skips comes at its end (not when the gap is
 * longer than 3 hours), a time that clocks show twice comes the first time. Under `*` it comes whenever clocks show it.
 *
 * Errors: invalid_input (field `expression`: also when nothing comes within 8 years; `zone`; `after_ms` is 0 to the end
 * of the year 9999). Any thread; reads the system's file of the zone each time. */
FF_API FF_MUST_USE enum ff_rc ff_calendar_next(struct ff_str expression, struct ff_str zone,
                                               int64_t after_ms, struct ff_calendar_time *out,
                                               struct ff_error *error);

/* Makes the schedule of that name, or changes it. outcome: created, updated, already_set (it is just like this).
 *
 * Another expression or zone counts from this moment. Each call gives the whole schedule: an absent member does not
 * keep its stored value. A pause goes on, and so does a run. `missed` says what becomes of times at which no process
 * was there: the latest of them runs, all do (the last 1,000, the oldest first, one behind the other), or none but what
 * is found within a minute. `overlap` says what becomes of a time while the run before it goes on: it is skipped, waits
 * (one does, others are skipped), runs beside it, or cancels it. With jitter_ms a run starts later by up to so much,
 * which follows from schedule and time. Jitter is cut to less than the shortest gap between two times; get_schedule
 * shows what counts.
 *
 * Errors: invalid_input (the field that is wrong, and what it may be), invalid_policy_json, payload_too_large. */
struct ff_put_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name; /* name: 1 to 256 bytes */
  struct ff_str expression, zone; /* as ff_calendar_next has them */
  struct ff_str lane_id, execution_kind;
  struct ff_bytes input_payload; /* as of submit */
  struct ff_str payload_encoding;
  int32_t priority;
  struct ff_str creator_identity;
  struct ff_pairs tags;
  struct ff_str policy;
  uint8_t missed;     /* enum ff_schedule_missed */
  uint8_t overlap;    /* enum ff_schedule_overlap */
  uint64_t jitter_ms; /* at most a day */
  struct ff_str source; /* where it comes from, for callers that keep many in line: a file */
};
struct ff_put_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t next_at; /* without jitter; 0: none comes any more */
};
FF_OPERATION(put_schedule);

struct ff_schedule {
  struct ff_str namespace_, name, expression, zone, lane_id, execution_kind;
  struct ff_bytes input_payload; /* of get_schedule alone, as policy */
  struct ff_str payload_encoding;
  int32_t priority;
  struct ff_str creator_identity;
  struct ff_pairs tags;
  struct ff_str policy;
  uint8_t missed, overlap;
  uint64_t jitter_ms;
  struct ff_str source;
  int64_t created_at, updated_at;
  int64_t next_at;   /* the next time that the expression names */
  int64_t paused_at; /* 0: it is not */
  struct ff_str note;
  struct ff_id execution_id; /* the latest run that others wait for */
  int64_t run_at;            /* its time */
  uint32_t waiting;          /* times whose runs wait for it */
  uint64_t run_count;
  uint64_t missed_count, overlap_count, paused_count, refused_count; /* times that made no run, by reason */
};
struct ff_schedules {
  const struct ff_schedule *items;
  size_t count;
};
/* Times that made no run. reason: missed, overlap, paused, or refused (its lane takes no work). */
struct ff_schedule_skip {
  int64_t at; /* when that was found */
  struct ff_str reason;
  int64_t from, until; /* the first and the last of them */
  uint32_t count;      /* up to 1,000 are counted */
};
struct ff_schedule_skips {
  const struct ff_schedule_skip *items;
  size_t count;
};

/* Errors: schedule_not_found. */
struct ff_get_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
};
struct ff_get_schedule_result {
  struct ff_memory *memory;
  struct ff_schedule schedule;
  struct ff_schedule_skips skips; /* the last 20, the latest first, as long as events are kept */
};
FF_OPERATION(get_schedule);

/* By name. limit 0 = 100, above 1,000 acts as 1,000. */
struct ff_list_schedules_args {
  uint32_t size;
  struct ff_str namespace_; /* absent = of all */
  struct ff_str cursor;
  uint32_t limit;
};
struct ff_list_schedules_result {
  struct ff_memory *memory;
  struct ff_schedules schedules;
  struct ff_str next_cursor; /* absent on the last page */
};
FF_OPERATION(list_schedules);

/* A run that has begun goes on. outcome: updated, already_set (it was paused; the note is the new one). Errors:
 * schedule_not_found. */
struct ff_pause_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
  struct ff_str note; /* at most 1,024 bytes */
};
struct ff_pause_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(pause_schedule);

/* With make_up the times of the pause run now: the last 1,000, the oldest first, one behind the other. outcome:
 * resumed, already_satisfied (it was not paused). Errors: schedule_not_found. */
struct ff_resume_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
  bool make_up;
};
struct ff_resume_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(resume_schedule);

/* Starts a run at once, also of a schedule that is paused or has one under way. outcome: created. Errors:
 * schedule_not_found, lane_not_accepting. */
struct ff_run_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
};
struct ff_run_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id;
};
FF_OPERATION(run_schedule);

/* Makes the runs of the times from <= t < until that the store does not have, the oldest first, one behind the other:
 * a run that was purged is made again. A pause stops them. outcome: accepted. Errors: schedule_not_found, invalid_input
 * (`until` lies ahead; another span is under way). */
struct ff_backfill_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
  int64_t from, until;
};
struct ff_backfill_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(backfill_schedule);

/* Its runs stay. outcome: deleted, already_satisfied (there is none). */
struct ff_delete_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
};
struct ff_delete_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(delete_schedule);

#ifdef __cplusplus
}
#endif
#endif
