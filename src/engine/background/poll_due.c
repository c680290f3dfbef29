/*
 * Finds the earliest due times with one probe (poll.h), so that idle scanners read nothing.
 */
#include "engine/background/poll.h"
#include "engine/background/scan.h"
#include "engine/background/scan_events.h"
#include "engine/common/clock.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"

#define SCANNERS_TIMED                                                                \
  (SCANNERS_DUE | SCANNER_BIT(SCANNER_SUBMISSIONS) | SCANNER_BIT(SCANNER_SCHEDULES) | \
   SCANNER_BIT(SCANNER_EVENTS))

/* Every index that scan_due and scan_schedules read must be listed here. */
static const struct due_index {
  enum index_id index;
  uint32_t scanners;
  bool by_clock; /* its times are those of the store's clock */
} due_indexes[] = {
    {INDEX_execution_due, SCANNERS_DUE, false},
    {INDEX_cascade_backlog_due, SCANNERS_CASCADE, false},
    {INDEX_pending_cancel_group_due, SCANNERS_CASCADE, false},
    {INDEX_flow_purge, SCANNER_BIT(SCANNER_PURGE), false},
    {INDEX_budget_due, SCANNER_BIT(SCANNER_BUDGET_RESET), false},
    {INDEX_quota_due, SCANNER_BIT(SCANNER_QUOTAS), false},
    {INDEX_limit_due, SCANNER_BIT(SCANNER_QUOTAS), false},
    {INDEX_notice_due, SCANNER_BIT(SCANNER_QUOTAS), false},
    {INDEX_task_backlog_due, SCANNER_BIT(SCANNER_QUOTAS), false},
    {INDEX_submission_due, SCANNER_BIT(SCANNER_SUBMISSIONS), true},
    {INDEX_schedule_due, SCANNER_BIT(SCANNER_SCHEDULES), true},
    {INDEX_delivery_by_age, SCANNER_BIT(SCANNER_EVENTS), false},
    {INDEX_listener_due, SCANNER_BIT(SCANNER_EVENTS), false},
    {INDEX_published_by_position, SCANNER_BIT(SCANNER_EVENTS), false},
};

enum { PROBES_MAX = ARRAY_LEN(due_indexes) + FF_lifecycle_phase_COUNT };

/* A time in the past would make scan_due go over the work of disabled scanners again. */
static void schedule_scan(struct engine *e, const struct due_index *source, int64_t at,
                          int64_t now) {
  if (at == PROBE_NOTHING) return;
  if (source->scanners == SCANNER_BIT(SCANNER_EVENTS)) {
    if (source->index == INDEX_published_by_position) {
      if (scan_events_has_passed(e, at)) return;
      at = event_expires_at(at);
    }
    scan_events_hint(e, at > now ? at : now);
    return;
  }
  if (source->index == INDEX_schedule_due) {
    schedules_hint(e, at > 0 ? at : 0);
    return;
  }
  if (source->by_clock) at = add_saturating(at, -store_clock_ahead(e));
  (source->index == INDEX_execution_due ? scan_runs_hint : scan_hint)(e, at > now ? at : now);
}

/* While retention rests, expired runs must not start a scan. They share their range with the parents whose children
 * have to be cancelled, so that range is read separately. */
static bool is_about_resting_runs(const struct engine *e, const struct store_probe *probe,
                                  int64_t now) {
  const struct execution *key = probe->key;
  return probe->index == INDEX_execution_due &&
         key->lifecycle_phase == FF_lifecycle_phase_terminal && e->due->purge_from > now &&
         probe->value < e->due->purge_from;
}

int64_t poll_due_until(const struct engine *e, int64_t now) {
  int64_t every_ms = interval_shortest_ms(e, SCANNERS_TIMED, 0);
  return every_ms ? now + 2 * every_ms : 0;
}

void poll_due_times(struct engine *e, int64_t now) {
  struct execution phases[FF_lifecycle_phase_COUNT] = {0}; /* the other indexes have no prefix */
  struct store_probe probes[PROBES_MAX];
  const struct due_index *sources[PROBES_MAX];
  uint32_t count = 0, scanners = 0;
  int64_t began_us = clock_monotonic_us(), every_ms = interval_shortest_ms(e, SCANNERS_TIMED, 0);
  e->due->next_poll = every_ms ? now + every_ms : INT64_MAX;
  int64_t from = scan_poll_from(e, now), until = poll_due_until(e, now);
  for (const struct due_index *d = due_indexes; d < due_indexes + ARRAY_LEN(due_indexes); d++) {
    unsigned ranges = d->index == INDEX_execution_due ? FF_lifecycle_phase_COUNT : 1;
    if (!(d->scanners & e->due->scanning)) continue;
    if (d->index == INDEX_notice_due && !executor_of(e)->owner) continue;
    scanners |= d->scanners & e->due->scanning;
    for (unsigned i = 0; i < ranges; i++) {
      phases[i].lifecycle_phase = (uint8_t)i;
      sources[count] = d;
      probes[count++] =
          (struct store_probe){.is_range = true,
                               .index = d->index,
                               .key = &phases[i],
                               .from = from,
                               .until = from && d->index == INDEX_execution_due ? until : 0};
    }
  }
  bool failed = !reader_probe(e, probes, count);
  bool is_idle = !failed;
  for (uint32_t i = 0; i < count; i++) {
    if (probes[i].index == INDEX_execution_due && probes[i].value <= now) is_idle = false;
    if (!failed && is_about_resting_runs(e, &probes[i], now)) scan_finished_runs(e, now);
    else schedule_scan(e, sources[i], failed ? 0 : probes[i].value, now);
  }
  if (from && is_idle) scan_note_idle_poll(e, from, now);
  if (e->store->traits.backend == FF_backend_postgres) /* its probes check for an old snapshot */
    metric_set(METRIC_store_snapshot_age, 0, 0, (uint64_t)e->store->snapshot_age_ms);
  for (int i = 0; i < SCANNER_COUNT && !failed; i++)
    if (scanners & SCANNER_BIT(i)) count_cycle(e, (enum scanner_id)i, now, began_us);
}
