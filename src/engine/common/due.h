/*
 * When background work is due. Lower levels set these times to request work from the duties (background/duties.h). A
 * duty that only schedules itself keeps its time in its own state.
 *
 * Any thread may give a hint, with any lock. A hint only makes a time earlier. A scanner resets its time before it
 * reads the store, so that it loses no concurrent hint.
 */
#ifndef ENGINE_COMMON_DUE_H
#define ENGINE_COMMON_DUE_H

#include "engine/common/interval.h"
#include "engine/common/thread.h"

struct due_times {
  /* The threads that run the duties on a local store and on a network store. */
  struct background_thread *local_runner, *remote_runner;
  int64_t intervals_ms[SCANNER_COUNT]; /* 0 if the scanner is disabled */
  uint32_t scanning;                   /* the set of enabled scanners */
  _Atomic bool scanners_started;       /* never reset */
  _Atomic bool is_cold;                /* the scanners wait for the engine's warm-up (executor/warm_up.h) */
  /* In store time. INT64_MAX means that nothing is due. */
  _Atomic int64_t next_due, next_sweep, next_unblock, next_cancel, next_event, next_poll,
      next_stats;
  _Atomic int64_t next_other_due; /* next_due without the due times of runs */
  _Atomic int64_t purge_from;    /* retention rests until then, so that it deletes many runs together */
  _Atomic int64_t next_schedule; /* in clock time */
  /* In engine time. */
  _Atomic int64_t next_worker_check; /* 0 if there is no local process to watch */
  _Atomic int64_t next_offset_check; /* of the clock's offset */
  _Atomic int64_t next_commit_check; /* when a ping next asks the store whether commits finish */
  _Atomic int64_t saved_step; /* the latest change of the clock whose offset is saved */
  _Atomic bool flow_work;     /* a cascade may be unfinished */
  _Atomic bool housekeeping;  /* the store may have work for an idle moment */
  _Atomic bool claim_poll;    /* the waiting claims need a poll */
};

static inline bool engine_scans(const struct engine *e, enum scanner_id scanner) {
  return e->due->scanning & SCANNER_BIT(scanner);
}
static inline bool engine_is_cold(const struct engine *e) { return e->due->is_cold; }
/* Call this after a duty has become due earlier than before. */
static inline void duties_wake(struct engine *e) {
  background_wake(e->is_remote ? e->due->remote_runner : e->due->local_runner);
}

/* Lowers *next to `at` if that is earlier, and then wakes the duties. */
void duty_due(struct engine *, _Atomic int64_t *next, int64_t at);
void scan_hint(struct engine *, int64_t due_at);
/* The same for the due time of a run, which needs no scan of budgets, limits, flows and submissions. */
void scan_runs_hint(struct engine *, int64_t due_at);
void scan_events_hint(struct engine *, int64_t due_at);
void unblock_hint(struct engine *, int64_t at);
void cancels_hint(struct engine *, int64_t at);
void schedules_hint(struct engine *, int64_t clock_at);

#endif
