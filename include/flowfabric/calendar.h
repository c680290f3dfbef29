/*
 * Cron expressions and schedules. An expression such as `30 2 * * *`, `@daily` or `every 90s` defines a series of
 * times, and a schedule starts a run at each of those times.
 *
 * A schedule is a record in the store. Any process that handles the store's due work can fire it. The new run and the
 * schedule's next time are saved in one commit, and the run's ID is derived from the schedule and the time. Each time
 * therefore creates at most one run, however many processes there are. Only a forced backfill repeats a time.
 *
 * Each run has the tags `schedule` (the schedule's name) and `scheduled_for` (the time, such as 2027-03-28T01:00:00Z).
 */
#ifndef FLOWFABRIC_CALENDAR_H
#define FLOWFABRIC_CALENDAR_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

struct ff_calendar_time {
  int64_t at_ms;    /* since the Unix epoch */
  int32_t offset_s; /* offset of local time from UTC at that moment; positive = ahead of UTC */
};

/*
 * Computes the first time after `after_ms` that matches an expression. This function is thread-safe. It reads the
 * system's time zone file on every call.
 *
 * The expression has the five cron fields: minute, hour, day of month, month and day of week. Month and day names are
 * accepted, and 7 also means Sunday. A day matches if either day field matches. If one of the two starts with `*`, both
 * must match. A step can be of any size, and `5/20` runs from 5 to the end of its field. `L` is the last day of the
 * month, `L-2` is two days earlier, `fri#2` is the second Friday, and `fri#L` or `5L` is the last Friday.
 *
 * `@yearly`, `@monthly`, `@weekly`, `@daily` and `@hourly` have their usual cron meanings. An interval such as `every
 * 90s` (units `s`, `m`, `h`, `d`) is counted from the Unix epoch, so every machine computes the same times. See
 * doc/guides/schedules.md for the full syntax.
 *
 * `zone` is an IANA time zone name, such as `Europe/Berlin`, and defaults to UTC. A leading `CRON_TZ=ZONE` or `TZ=ZONE`
 * in the expression also sets the time zone. In that case, `zone` must be absent, UTC or the same zone.
 *
 * The hour field determines what happens at a daylight saving time (DST) transition. If the field is exactly `*`, the
 * expression matches whenever the clock shows a matching time. Otherwise, each local time matches once. A time that
 * occurs twice matches at its first occurrence. A skipped time matches at the end of the gap, unless the gap is longer
 * than 3 hours.
 *
 * Errors: invalid_input, for the field `expression` (also if there is no match within 8 years), `zone` or `after_ms`
 * (which must be between 0 and the end of the year 9999).
 */
FF_API FF_MUST_USE enum ff_rc ff_calendar_next(struct ff_str expression, struct ff_str zone,
                                               int64_t after_ms, struct ff_calendar_time *out,
                                               struct ff_error *error);

/*
 * Creates or replaces the named schedule. Pass the whole definition in every call, because an absent field does not
 * keep its stored value. A new expression or zone takes effect from the time of the call. A paused schedule stays
 * paused, and a run in progress continues.
 *
 * `missed` controls the times at which no process was available to fire the schedule:
 * - latest: creates a run for the most recent missed time.
 * - all: creates runs for the last 1,000 missed times. The runs execute one at a time, oldest first.
 * - none: skips every time that is more than a minute late.
 *
 * `overlap` controls what happens when a time arrives and the previous run hasn't finished:
 * - skip: skips the new time.
 * - queue: waits for the previous run. Only one time can wait, and later times are skipped.
 * - allow: starts the new run concurrently.
 * - cancel: cancels the previous run and starts the new run.
 *
 * Each run is delayed by up to jitter_ms. The delay is derived from the schedule and the time. Jitter is reduced to
 * less than the shortest gap between two times, and get_schedule returns both values.
 *
 * Only the times from start_at to end_at fire, including both. After its last time, a schedule stays
 * listed, and its next_at is 0.
 *
 * Set `dynamic` for the schedules that an application creates in large numbers, such as one for each user. Deploys, the
 * overview and the doctor don't read them. A dynamic schedule needs a task, and cannot replace a schedule that a task's
 * definition declares.
 *
 * Outcomes: created; updated; already_set (the definition is unchanged).
 *
 * Errors: invalid_input (names the field and its valid values), invalid_policy_json, payload_too_large.
 */
struct ff_put_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name; /* name: 1 to 256 bytes */
  struct ff_str expression, zone; /* as in ff_calendar_next */
  struct ff_str lane_id, execution_kind;
  struct ff_bytes input_payload; /* as in submit */
  struct ff_str payload_encoding;
  int32_t priority;
  struct ff_str creator_identity;
  struct ff_pairs tags;
  struct ff_str policy FF_POLICY;
  uint8_t missed FF_ENUM(schedule_missed);
  uint8_t overlap FF_ENUM(schedule_overlap);
  uint64_t jitter_ms; /* at most a day */
  struct ff_str source; /* origin of the definition, such as a file, for callers that sync many schedules */
  struct ff_strs extra_limits FF_OMIT_EMPTY; /* as in submit */
  bool dynamic FF_OMIT_EMPTY;
  int64_t start_at FF_OMIT_EMPTY, end_at FF_OMIT_EMPTY; /* 0 = no bound */
};
struct ff_put_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t next_at; /* when the next run starts, including its jitter; 0 = no more times */
};
FF_OPERATION(put_schedule, .summary = "Creates or replaces a schedule", .class = "write",
             .runs_in = "engine", .scopes = "submit", .audit = "always",
             .required = "name expression", .outcomes = "created updated already_set",
             .route = "schedule_definition");

/*
 * Changes the given fields of a schedule, and keeps all others, even if another caller changes them concurrently. The
 * fields mean the same as in put_schedule. An empty zone is UTC, and a start_at or end_at of 0 removes that bound.
 *
 * Outcomes: updated; already_set.
 *
 * Errors: schedule_not_found; state_changed, if the edit would replace another value than the expected one; and those
 * of put_schedule.
 */
struct ff_edit_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
  struct ff_str expression, zone;
  bool has_start_at;
  int64_t start_at;
  bool has_end_at;
  int64_t end_at;
  bool has_jitter_ms;
  uint64_t jitter_ms;
  struct ff_str missed, overlap;
  /* expression, zone, start_at and end_at as the caller saw them; empty = not set */
  struct ff_pairs expected FF_OMIT_EMPTY;
};
struct ff_edit_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t next_at; /* as in put_schedule */
};
FF_OPERATION(edit_schedule, .summary = "Changes some fields of a schedule", .class = "composite",
             .runs_in = "engine", .scopes = "submit", .audit = "always", .required = "name",
             .outcomes = "updated already_set", .route = "schedule_definition");

struct ff_schedule {
  struct ff_str namespace_, name, expression, zone, lane_id, execution_kind;
  struct ff_bytes input_payload; /* input_payload and policy are returned only by get_schedule */
  struct ff_str payload_encoding;
  int32_t priority;
  struct ff_str creator_identity;
  struct ff_pairs tags;
  struct ff_str policy FF_POLICY;
  uint8_t missed FF_ENUM(schedule_missed), overlap FF_ENUM(schedule_overlap);
  uint64_t jitter_ms;
  struct ff_str source;
  int64_t created_at, updated_at;
  int64_t next_at;   /* when the next run starts, including its jitter */
  int64_t paused_at; /* 0 = not paused */
  struct ff_str note;
  struct ff_id execution_id; /* the latest run that later runs wait for */
  int64_t run_at;            /* the scheduled time of that run */
  uint32_t waiting;          /* number of times that are waiting for that run to finish */
  uint64_t run_count;
  uint64_t missed_count, overlap_count, paused_count, refused_count; /* skipped times, by reason */
};
struct ff_schedules {
  const struct ff_schedule *items;
  size_t count;
};
/* A range of skipped times. `reason` is missed, overlap, paused or refused (the queue was not accepting runs). */
struct ff_schedule_skip {
  int64_t at; /* when the skip was detected */
  struct ff_str reason;
  int64_t from, until; /* the first and last skipped times */
  uint32_t count;      /* number of skipped times, capped at 1,000 */
};
struct ff_schedule_skips {
  const struct ff_schedule_skip *items;
  size_t count;
};

/* Returns a schedule and its recently skipped times. Errors: schedule_not_found. */
struct ff_get_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
};
struct ff_get_schedule_result {
  struct ff_memory *memory;
  struct ff_schedule schedule;
  struct ff_schedule_skips skips; /* the last 20, newest first; retained as long as events */
  struct ff_strs extra_limits FF_OMIT_EMPTY;
  bool dynamic FF_OMIT_EMPTY;
  int64_t start_at FF_OMIT_EMPTY, end_at FF_OMIT_EMPTY; /* 0 = no bound */
  uint64_t requested_jitter_ms FF_OMIT_EMPTY;           /* 0 unless schedule.jitter_ms was reduced from it */
  uint64_t revision FF_OMIT_EMPTY;                      /* increases with each change of the definition */
};
FF_OPERATION(get_schedule, .summary = "Returns a schedule and its skipped occurrences",
             .class = "read", .scopes = "read", .required = "name", .route = "schedule");

/*
 * Lists schedules, sorted by name. `limit` is the page size: 0 = 100, and values above 1,000 act as 1,000. With a
 * filter, a page can be short although more follow.
 */
struct ff_list_schedules_args {
  uint32_t size;
  struct ff_str namespace_; /* absent = all namespaces */
  struct ff_str cursor;
  uint32_t limit;
  struct ff_str task; /* only the schedules of this task */
  struct ff_str omit; /* `dynamic` leaves out dynamic schedules */
  struct ff_str contains; /* a part of the schedule's name or task */
  struct ff_str only;     /* `failing`: its last run failed or timed out, or it is orphaned */
  bool with_last_runs FF_OMIT_EMPTY;
};
struct ff_list_schedules_result {
  struct ff_memory *memory;
  struct ff_schedules schedules;
  struct ff_str next_cursor; /* absent on the last page */
  struct ff_strs orphaned;   /* the schedules on this page whose task no running worker defines (task.h) */
  /* with_last_runs: for each schedule, the status of the run `execution_id`, or an empty string if there is none */
  struct ff_strs last_statuses FF_OMIT_EMPTY;
};
FF_OPERATION(list_schedules, .summary = "Lists schedules, ordered by name", .class = "read",
             .scopes = "read", .route = "all");

/*
 * Pauses a schedule. A run that has already started continues.
 *
 * Outcomes: updated; already_set (the schedule was already paused, and keeps its note).
 *
 * Errors: schedule_not_found.
 */
struct ff_pause_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
  struct ff_str note; /* at most 1,024 bytes */
};
struct ff_pause_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(pause_schedule, .summary = "Pauses a schedule so that it starts no runs",
             .class = "write", .scopes = "submit", .audit = "always", .required = "name",
             .outcomes = "updated already_set", .route = "schedule");

/*
 * Resumes a paused schedule. With make_up, also creates runs for the last 1,000 times that fell in the pause. Those
 * runs execute one at a time, oldest first.
 *
 * Outcomes: resumed; already_satisfied (the schedule was not paused).
 *
 * Errors: schedule_not_found; state_changed (the schedule has been paused again since `paused_at`).
 */
struct ff_resume_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
  bool make_up;
  int64_t paused_at FF_OMIT_EMPTY; /* as the caller saw it; 0 = any pause */
};
struct ff_resume_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(resume_schedule, .summary = "Resumes a schedule and optionally catches up on its runs",
             .class = "write", .scopes = "submit", .audit = "always", .required = "name",
             .outcomes = "resumed already_satisfied", .route = "schedule");

/*
 * Starts a run immediately, even if the schedule is paused or has a run in progress. A call that repeats a `request_id`
 * returns the same run and starts nothing, for as long as that run is stored.
 *
 * Outcome: created.
 *
 * Errors: schedule_not_found, lane_not_accepting.
 */
struct ff_run_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
  struct ff_str request_id; /* a new version 7 UUID for each intended run */
};
struct ff_run_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id;
  bool duplicate FF_OMIT_EMPTY; /* an earlier call with this request_id started the run */
};
FF_OPERATION(run_schedule, .summary = "Starts a run of a schedule immediately", .class = "write",
             .scopes = "submit", .audit = "always", .required = "name", .outcomes = "created",
             .route = "schedule");

/*
 * Creates a run for each scheduled time in the range `from <= t < until` that has never fired, because it was skipped
 * or precedes the schedule. The runs execute one at a time, oldest first. Pausing the schedule stops them.
 *
 * Outcome: accepted.
 *
 * Errors: schedule_not_found; invalid_input (`until` is in the future, or another backfill is in progress).
 */
struct ff_backfill_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
  int64_t from, until;
  bool force FF_OMIT_EMPTY; /* also repeat the times that have fired, unless their runs are still stored */
};
struct ff_backfill_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(backfill_schedule,
             .summary = "Creates the missing runs of a schedule for a past period",
             .class = "write", .scopes = "submit", .audit = "always", .required = "name from until",
             .outcomes = "accepted", .route = "schedule");

/* Deletes a schedule, but not its runs. Outcomes: deleted; already_satisfied (no such schedule). */
struct ff_delete_schedule_args {
  uint32_t size;
  struct ff_str namespace_, name;
  bool keep_declared FF_OMIT_EMPTY; /* fail with invalid_input if a task's definition declares the schedule */
};
struct ff_delete_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(delete_schedule, .summary = "Deletes a schedule without affecting its runs",
             .class = "write", .scopes = "submit", .audit = "always", .required = "name",
             .outcomes = "deleted already_satisfied", .route = "schedule_definition");

#ifdef __cplusplus
}
#endif
#endif
