/*
 * Duties are an engine's background jobs. A table lists two functions for each: one returns the time until the duty is
 * due, and the other runs it.
 *
 * The service thread, or on a network store the scanner thread, runs those that are due and sleeps until the next. They
 * all work from stored data, so the next engine to open the store finds the work that a crash has left.
 */
#include "engine/background/duties.h"

#include "engine/background/clock_advance.h"
#include "engine/background/dates.h"
#include "engine/background/poll.h"
#include "engine/background/sample.h"
#include "engine/background/scan.h"
#include "engine/background/scan_events.h"
#include "engine/background/scan_flow.h"
#include "engine/background/scan_retention.h"
#include "engine/background/scan_schedule.h"
#include "engine/background/unblock.h"
#include "engine/background/worker_exits.h"
#include "engine/common/clock.h"
#include "engine/composite/cancel_flow.h"
#include "engine/executor/read.h"
#include "engine/executor/settings.h"
#include "engine/executor/state.h"
#include "engine/executor/stats.h"
#include "engine/executor/lanes.h"
#include "engine/executor/warm_up.h"

#define SWEEP_AGAIN_MS 10 /* after a sweep that filled its batch, to keep up with new events */
#define QUIET_MS 3        /* without commits, less up to 1 ms of rounding, before the store does housekeeping */
#define REMOTE_QUIET_MS 100 /* a network store has only memory to free, which is not worth frequent wake-ups */

static int64_t left(int64_t due_at, int64_t now) {
  return due_at == INT64_MAX ? INT64_MAX : due_at - now;
}

/* ---- work that falls due: the index of due times ---- */

/* Sleeps only halfway to a distant due time. If the thread then wakes much too late, the process was stalled, and the
 * owner of a lease that expired meanwhile may have been stalled too. */
static int64_t due_left(const struct engine *e, int64_t now) {
  int64_t ms = left(scan_next(e), now);
  return ms > 2 * TIME_STILL_MS && ms != INT64_MAX && !e->clock ? ms / 2 : ms;
}

static bool run_due(struct engine *e, int64_t now) {
  uint32_t errors = 0;
  return scan_due(e, e->due->scanning, now, false, &errors) > 0;
}

/* ---- unfinished cascades, if the scanners are not running (FK-3) ---- */

static int64_t cascade_left(const struct engine *e, int64_t now) {
  (void)now;
  return !e->due->scanners_started && atomic_load(&e->due->flow_work) ? 0 : INT64_MAX;
}

static bool run_cascades(struct engine *e, int64_t now) {
  uint32_t errors = 0;
  bool any = scan_flow_work(e, now, &errors) > 0;
  if (errors) atomic_store(&e->due->flow_work, false);
  return any;
}

/* ---- members of cancelled flows that still have to be cancelled ---- */

static int64_t cancels_left(const struct engine *e, int64_t now) {
  return left(atomic_load(&e->due->next_cancel), now);
}

static bool run_cancels(struct engine *e, int64_t now) {
  uint32_t errors = 0;
  return scan_cancels(e, false, now, &errors) > 0 || cancels_left(e, now) <= 0;
}

/* ---- due schedules, whose index is in clock time ---- */

static int64_t schedules_left(const struct engine *e, int64_t now) {
  return left(atomic_load(&e->due->next_schedule), now + store_clock_ahead(e));
}

static bool run_schedules(struct engine *e, int64_t now) {
  uint32_t errors = 0;
  return scan_schedules(e, now, &errors) > 0 || schedules_left(e, now) <= 0;
}

/* ---- runs that are blocked for lack of a worker or a budget ---- */

static int64_t unblock_left(const struct engine *e, int64_t now) {
  return left(atomic_load(&e->due->next_unblock), now);
}

static bool run_unblock(struct engine *e, int64_t now) {
  uint32_t errors = 0;
  return scan_unblock(e, now, &errors) > 0;
}

/* ---- expired records: each kind has an expiry index ---- */

static int64_t sweep_left(const struct engine *e, int64_t now) {
  return left(atomic_load(&e->due->next_sweep), now);
}

static bool run_sweep(struct engine *e, int64_t now) {
  uint32_t errors = 0;
  bool more = scan_sweep(e, e->due->scanning, now, &errors) >= SWEEP_BATCH && !errors;
  int64_t usual_ms = interval_shortest_ms(e, SCANNERS_SWEEP, SWEEP_MS);
  atomic_store(&e->due->next_sweep, now + (more ? SWEEP_AGAIN_MS : usual_ms));
  return true;
}

/* ---- dates to adjust after the clock was set ---- */

static int64_t dates_left(const struct engine *e, int64_t now) { return left(dates_due(e), now); }

static bool run_dates(struct engine *e, int64_t now) {
  (void)now;
  return dates_keep(e);
}

/* ---- lanes that this process has used, and that a failover may have lost ---- */

static bool run_lanes(struct engine *e, int64_t now) {
  (void)now;
  lanes_assure(e);
  return true;
}

/* ---- executions counted for the metrics ---- */

static int64_t sample_left(const struct engine *e, int64_t now) {
  return atomic_load(&e->gate.closing) ? INT64_MAX : left(sample_next_page(e), now);
}

static bool run_sample(struct engine *e, int64_t now) {
  sample_go_on(e, now);
  return true;
}

/* ---- statistics that are not stored yet ---- */

static int64_t stats_left(const struct engine *e, int64_t now) {
  return atomic_load(&e->gate.closing) ? INT64_MAX : left(atomic_load(&e->due->next_stats), now);
}

static bool run_stats(struct engine *e, int64_t now) {
  (void)now;
  stats_write(e);
  return true;
}

/* ---- the store's housekeeping, while there are no commits ---- */

struct tidying {
  int64_t tidy_at;         /* engine time */
  uint64_t tidied_batches; /* counts.batches at the last check */
};

const struct module tidying_module = {.state_size = sizeof(struct tidying)};

static int64_t tidy_left(const struct engine *e, int64_t now) {
  (void)now;
  return atomic_load(&e->due->housekeeping) ? modules_of(e)->tidying->tidy_at - engine_now(e)
                                            : INT64_MAX;
}

static bool run_tidy(struct engine *e, int64_t now) {
  struct tidying *tidying = modules_of(e)->tidying;
  uint64_t batches = atomic_load(&e->counts->batches);
  bool quiet = batches == tidying->tidied_batches;
  (void)now;
  tidying->tidied_batches = batches;
  tidying->tidy_at = engine_now(e) + (e->is_remote ? REMOTE_QUIET_MS : QUIET_MS);
  struct batch *slot = quiet ? slot_take(e) : NULL;
  if (!slot) return false;
  bool more = false;
  e->store->vtable->idle(slot->writer, &more);
  if (!more) arena_fini(&slot->arena); /* it retains the memory of the largest batch */
  atomic_store(&e->due->housekeeping, more);
  slot_give(slot);
  return true;
}

/* ---- what other engines have written to a network store (poll.h) ---- */

static int64_t due_poll_left(const struct engine *e, int64_t now) {
  return e->is_remote ? left(e->due->next_poll, now) : INT64_MAX;
}

static bool run_due_poll(struct engine *e, int64_t now) {
  poll_due_times(e, now);
  return true;
}

static int64_t claim_poll_left(const struct engine *e, int64_t now) {
  (void)now;
  return e->due->claim_poll ? 0 : INT64_MAX;
}

static bool run_claim_poll(struct engine *e, int64_t now) {
  (void)now;
  poll_claims(e);
  return true;
}

/* ---- the table ---- */

enum when {
  LOOKS = 1,   /* only if the scanners are running (`no_scanners`) */
  BY_HAND = 2, /* in a manual engine, too */
  STOPS = 4,   /* a test clock does not pass the time at which it is due */
  REAL = 8,    /* it is due by engine time */
};
static const struct duty {
  int64_t (*left_ms)(const struct engine *,
                     int64_t now);           /* due if <= 0; INT64_MAX if there is no work */
  bool (*run)(struct engine *, int64_t now); /* returns whether it made progress */
  unsigned when;
} duties[] = {
    {warm_up_left_ms, warm_up_run, REAL},
    {settings_left_ms, settings_follow, REAL},
    {lanes_left_ms, run_lanes, REAL},
    {local_workers_left_ms, local_workers_check, REAL},
    {dates_left, run_dates, LOOKS | BY_HAND},
    {due_poll_left, run_due_poll, LOOKS},
    {due_left, run_due, LOOKS | BY_HAND | STOPS},
    {cascade_left, run_cascades, BY_HAND | STOPS},
    {cancels_left, run_cancels, LOOKS | BY_HAND | STOPS},
    {schedules_left, run_schedules, LOOKS | BY_HAND | STOPS},
    {scan_events_left_ms, scan_events_page, LOOKS | BY_HAND | STOPS},
    {unblock_left, run_unblock, LOOKS | BY_HAND},
    {sweep_left, run_sweep, LOOKS},
    {scan_retention_left_ms, scan_retention_page, LOOKS},
    {claim_poll_left, run_claim_poll, REAL},
    {readers_trim_left_ms, readers_trim, REAL},
    {tidy_left, run_tidy, REAL},
    {sample_left, run_sample, 0},
    {stats_left, run_stats, 0},
};

static bool is_ours(const struct engine *e, const struct duty *d) {
  if (d->when & LOOKS && (!e->due->scanners_started || engine_is_cold(e))) return false;
  return d->when & BY_HAND || !e->options.manual;
}

bool duties_run(struct engine *e, int64_t now) {
  bool any = false;
  for (size_t i = 0; i < ARRAY_LEN(duties); i++) {
    const struct duty *d = &duties[i];
    bool did = is_ours(e, d) && d->left_ms(e, now) <= 0 && d->run(e, now);
    if (did && e->clock && d->when & STOPS) test_clock_stopped(e, now);
    any |= did;
    if (any && e->options.manual) return true;
  }
  return any;
}

int64_t duties_left_ms(const struct engine *e, int64_t now) {
  int64_t least = INT64_MAX;
  for (size_t i = 0; i < ARRAY_LEN(duties); i++) {
    int64_t ms = is_ours(e, &duties[i]) ? duties[i].left_ms(e, now) : INT64_MAX;
    if (e->clock && ms > 0 && !(duties[i].when & REAL))
      continue; /* sleeping doesn't advance a test clock */
    if (ms < least) least = ms;
  }
  return least;
}

int64_t duties_stop_ms(const struct engine *e, int64_t now) {
  int64_t least = INT64_MAX;
  for (size_t i = 0; i < ARRAY_LEN(duties); i++) {
    bool stops = duties[i].when & STOPS && is_ours(e, &duties[i]);
    int64_t ms = stops ? duties[i].left_ms(e, now) : INT64_MAX;
    if (ms < least) least = ms;
  }
  return least;
}
