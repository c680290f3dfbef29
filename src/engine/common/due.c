/*
 * Schedules background work. A hint can only make a duty's time earlier, and any thread may give one.
 * background/duties.c runs the duties.
 */
#include "engine/common/due.h"

void duty_due(struct engine *e, _Atomic int64_t *next, int64_t at) {
  int64_t seen = atomic_load(next);
  while (at < seen && !atomic_compare_exchange_weak(next, &seen, at)) {
  }
  if (at < seen) duties_wake(e);
}

void scan_runs_hint(struct engine *e, int64_t due_at) { duty_due(e, &e->due->next_due, due_at); }

void scan_hint(struct engine *e, int64_t due_at) {
  if (e->is_remote) duty_due(e, &e->due->next_other_due, due_at);
  scan_runs_hint(e, due_at);
}

void scan_events_hint(struct engine *e, int64_t due_at) {
  if (due_at != INT64_MAX && engine_scans(e, SCANNER_EVENTS))
    duty_due(e, &e->due->next_event, due_at);
}

void schedules_hint(struct engine *e, int64_t clock_at) {
  if (engine_scans(e, SCANNER_SCHEDULES)) duty_due(e, &e->due->next_schedule, clock_at);
}

void unblock_hint(struct engine *e, int64_t at) {
  if (engine_scans(e, SCANNER_UNBLOCK)) duty_due(e, &e->due->next_unblock, at);
}

void cancels_hint(struct engine *e, int64_t at) { duty_due(e, &e->due->next_cancel, at); }
