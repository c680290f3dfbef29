/*
 * Helpers for the operations on schedules (flowfabric/calendar.h). All times in the record are clock times.
 */
#ifndef OP_SCHEDULE_SCHEDULE_H
#define OP_SCHEDULE_SCHEDULE_H

#include "op/create/create.h"

#include "flowfabric/calendar.h"

enum { SCHEDULE_TIMES_MAX = 1000, SCHEDULE_EVENTS = 20 /* in each group */ };
enum { SCHEDULE_LATE_MS = 60000 }; /* a time that is overdue by more than this was missed */

/* ---- id.c: values derived from names and times ---- */
struct schedule schedule_key(struct arena *, uint32_t partitions, struct ff_str namespace_,
                             struct ff_str name);
/* Each time has one ID, so an existing run is never created again. */
struct uuid schedule_run_id(const struct schedule *, int64_t at);
/* Likewise for run_schedule. The run's ID has the time of the request's version 7 UUID. */
struct uuid schedule_requested_run_id(const struct schedule *, struct uuid request);
/* When the run for that time starts: up to jitter_ms later. Every engine computes the same value. */
int64_t schedule_due_at(const struct schedule *, int64_t at);

/* Converts a time of the record for use in a result. 0 stays 0. */
static inline int64_t schedule_shown(const struct tx *tx, int64_t at) {
  return at ? tx_from_clock(tx, at) : 0;
}

/* The same for the start of that time's run. */
static inline int64_t schedule_shown_start(const struct tx *tx, const struct schedule *s,
                                           int64_t at) {
  return at ? tx_from_clock(tx, schedule_due_at(s, at)) : 0;
}

/* ---- schedule.c ---- */
/* The arguments must begin with the fields size, namespace and name. `prep` receives the key. */
enum ff_rc schedule_prepare(const struct op_config *, const void *args, void *prep, struct arena *,
                            struct ff_error *) MUST_USE;
enum ff_rc schedule_check_name(struct ff_str namespace_, struct ff_str name,
                               struct ff_error *) MUST_USE;
void schedule_declare(struct declare *, const void *args, const void *prep);
/* FF_MISS; schedule_not_found. */
enum ff_rc schedule_load(struct tx *, const void *prep, const struct schedule **,
                         struct ff_error *) MUST_USE;

/* invalid_input if the schedule exists and a task's definition declares it. */
enum ff_rc schedule_check_undeclared(const struct schedule *, struct ff_error *) MUST_USE;

/* Sets *run to the schedule's unfinished run, or to NULL. */
enum ff_rc schedule_running(struct tx *, const struct schedule *,
                            const struct execution **run) MUST_USE;
/* Whether other times are waiting for the run to finish. */
static inline bool schedule_has_more(const struct schedule *s) {
  return text_nonempty(s->waiting) || s->backfill_from || s->backfill_rest_until;
}
/* Marks the run, so that the schedule becomes due when the run finishes. */
void schedule_await(struct schedule *, struct execution *run);
/* A new run, for the time `at`. Reads its lane: FF_MISS, lane_not_accepting. */
enum ff_rc schedule_start(struct tx *, struct schedule *, struct uuid id, int64_t at,
                          struct execution **run, struct ff_error *) MUST_USE;
/* Call before a new expression or zone is assigned. first_at is its first time, or 0 if that is unknown. If a time
 * has not been handled yet, it stays in next_at, and the new times follow from starts_after. The times in between are
 * in earlier_times, which has a line "after, until, zone, expression" for each change, with tabs as separators. */
void schedule_change_times(struct tx *, struct schedule *, int64_t first_at,
                           int64_t changed_at);
/* Whether a withdrawn schedule can still continue where it stopped. */
static inline bool schedule_can_return(const struct schedule *s, int64_t now) {
  enum { RESTART_MS = 600000 };
  return now - s->withdrawn_at < RESTART_MS;
}
/* Call before a withdrawn schedule is defined again. It keeps its state only if it is the same and can return. */
void schedule_reinstate(struct arena *, struct schedule *, bool is_same, int64_t first_at,
                        int64_t now);
/* Computes due_at from next_at, the pause state and the waiting times. */
void schedule_settle(struct schedule *, bool running, int64_t now);

/* Called when a run finishes. Makes its schedule due if times are waiting for that run. */
enum ff_rc schedule_run_ended(struct tx *, struct execution *) MUST_USE;

/* ---- waiting times, stored as comma-separated numbers ---- */
uint32_t waiting_count(struct ff_str waiting);
struct ff_str waiting_add(struct arena *, struct ff_str waiting, const int64_t *times,
                          uint32_t count);
/* Reads the first times, up to `max`, and returns their number. */
uint32_t waiting_read(struct ff_str waiting, int64_t *times, uint32_t max);
/* Without the first `count`; absent when none is left. */
struct ff_str waiting_drop(struct ff_str waiting, uint32_t count);

extern const struct op_code op_code_store_schedule;

bool schedule_belongs_to_task(const struct schedule *);

#endif
