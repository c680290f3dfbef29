/*
 * Reads the runs that may be stuck: see sample.h.
 */
#include "op/stuck/sample.h"

#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/task/task.h"
#include "op/worker/worker.h"

#include <stdlib.h>

enum {
  WORKERS_EXPECTED = 64,
  HEAD_ROWS = 250,
  RUNNING_ROWS = 500,
  PROBE_ROWS = 20, /* of a range that a backlog has hidden */
  SEEKS_MAX = 8,
  PROBES_MAX = 100
};

/* Returns the last row if the range may have more. */
static const struct execution *add_range(struct stuck_sample *s, enum index_id index,
                                         const struct execution *from, bool after, uint32_t rows) {
  const void *record = NULL;
  struct tx_scan scan;
  enum ff_rc rc = tx_scan_open(s->tx, index, from, after, rows, &scan);
  for (uint32_t i = 0; rc == FF_OK && i < rows; i++) {
    rc = tx_scan_next(&scan, &record);
    if (rc != FF_OK || !record) break;
    VEC_PUSH(tx_arena(s->tx), s->runs, record);
  }
  tx_note(rc, &s->worst);
  return rc == FF_OK ? record : NULL;
}

/* Seeks past each backlog, so that it doesn't hide the runs that sort after it. */
static const struct execution *add_ready(struct stuck_sample *s, enum index_id index) {
  const struct execution *last = add_range(s, index, &(struct execution){0}, false, HEAD_ROWS);
  s->omits_waiting |= last != NULL;
  for (uint32_t i = 0; last && i < SEEKS_MAX; i++) {
    struct execution end = {.lane_id = last->lane_id,
                            .required_capabilities = last->required_capabilities,
                            .queue_id = last->queue_id,
                            .priority = -1};
    last = add_range(s, index, &end, true, PROBE_ROWS);
  }
  return last;
}

static enum ff_rc add_queues_after(struct stuck_sample *s, struct ff_str lane_id) {
  struct tx_scan scan;
  TRY(tx_scan_open(s->tx, INDEX_lane_by_id, &(struct lane){.lane_id = lane_id}, true, PROBES_MAX,
                   &scan));
  for (uint32_t i = 0; i < PROBES_MAX; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    struct execution from = {.lane_id = ((const struct lane *)record)->lane_id,
                             .required_capabilities = TEXT_LIT(""),
                             .priority = INT32_MAX};
    add_range(s, INDEX_execution_eligible_all, &from, true, PROBE_ROWS);
  }
  return FF_OK;
}

/* Returns whether the range may have more rows. */
static bool add_held(struct stuck_sample *s, uint8_t reason) {
  struct execution from = {.blocking_reason = reason};
  bool more = add_range(s, INDEX_execution_held, &from, false, HEAD_ROWS) != NULL;
  s->omits_waiting |= more;
  return more;
}

/* The backlog of a paused task shares its range with the runs that wait for another worker. */
static void add_parked_by_task(struct stuck_sample *s) {
  VEC(struct ff_str) names = {0};
  for (size_t i = 0; i < s->workers.count; i++) {
    struct ff_strs tasks = s->workers.items[i].tasks;
    for (size_t k = 0; k < tasks.count && k < PROBES_MAX; k++)
      VEC_PUSH(tx_arena(s->tx), names, line_pair(tasks.items[k]).key);
  }
  if (!names.count) return;
  struct ff_strs distinct = names_sort_unique(names.items, names.count);
  for (size_t i = 0; i < distinct.count && i < PROBES_MAX; i++) {
    struct execution from = {.execution_kind = distinct.items[i], .task_hold = FF_task_hold_parked};
    add_range(s, INDEX_execution_task_held, &from, false, PROBE_ROWS);
  }
}

static enum ff_rc add_incomplete_undos(struct stuck_sample *s) {
  struct tx_scan scan;
  if (!tx_has_feature(s->tx, FEATURE_incomplete_undos)) return FF_OK;
  TRY(tx_scan_open(s->tx, INDEX_walk_incomplete_undo, &(struct incomplete_undo){0}, false,
                   HEAD_ROWS, &scan));
  for (uint32_t i = 0; i < HEAD_ROWS; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct incomplete_undo *undo = record;
    if (!undo) return FF_OK;
    struct execution key = {.partition = undo->partition, .id = undo->execution_id};
    const struct execution *handler = NULL;
    if (tx_get_execution(s->tx, &key, &handler) == FF_MISS) tx_note(FF_MISS, &s->worst);
    if (handler) VEC_PUSH(tx_arena(s->tx), s->runs, handler);
  }
  s->omits_waiting = true;
  return FF_OK;
}

static enum ff_rc load_workers(struct stuck_sample *s) {
  VEC(struct roster_entry) live = {0};
  struct tx_scan scan;
  TRY(tx_scan_open(s->tx, INDEX_worker_by_key, &(struct worker){0}, false, WORKERS_EXPECTED,
                   &scan));
  for (uint32_t i = 0; i < WORKERS_EXAMINED_MAX; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    struct roster_entry entry = {.worker = record};
    if (!worker_is_live(entry.worker, tx_now(s->tx))) continue;
    if (entry.worker->tasks.len) entry.tasks = lines_split(tx_arena(s->tx), entry.worker->tasks);
    VEC_PUSH(tx_arena(s->tx), live, entry);
  }
  s->workers = (struct roster){live.items, live.count};
  return FF_OK;
}

int stuck_compare_routes(const struct execution *a, const struct execution *b) {
  int order = text_compare(a->execution_kind, b->execution_kind);
  if (!order) order = text_compare(execution_queue(a), execution_queue(b));
  if (!order) order = !a->kind_offer - !b->kind_offer;
  return order ? order : text_compare(a->required_capabilities, b->required_capabilities);
}

static int compare_runs(const void *left, const void *right) {
  const struct execution *a = *(const struct execution *const *)left;
  const struct execution *b = *(const struct execution *const *)right;
  int order = stuck_compare_routes(a, b);
  if (!order) order = a->partition - b->partition;
  return order ? order : uuid_compare(a->id, b->id);
}

static void sort_runs(struct stuck_sample *s) {
  const struct execution **runs = s->runs.items;
  uint32_t count = 0;
  if (!s->runs.count) return;
  qsort(runs, s->runs.count, sizeof *runs, compare_runs);
  for (uint32_t i = 0; i < s->runs.count; i++) {
    if (count && !compare_runs(&runs[count - 1], &runs[i])) continue;
    runs[count++] = runs[i];
    if (runs[i]->ownership_state == FF_ownership_state_leased)
      VEC_PUSH(tx_arena(s->tx), s->running, runs[i]);
  }
  s->runs.count = count;
}

enum ff_rc stuck_sample_load(struct tx *tx, struct stuck_sample *sample) {
  static const struct execution active = {.lifecycle_phase = FF_lifecycle_phase_active};
  static const struct execution runnable = {.lifecycle_phase = FF_lifecycle_phase_runnable};
  static const struct execution suspended = {.lifecycle_phase = FF_lifecycle_phase_suspended};
  struct stuck_sample *s = sample;
  *s = (struct stuck_sample){.tx = tx};
  tx_note(load_workers(s), &s->worst);
  s->omits_running = add_range(s, INDEX_execution_due, &active, false, RUNNING_ROWS) != NULL;
  add_range(s, INDEX_execution_due, &runnable, false, PROBE_ROWS);
  add_range(s, INDEX_execution_due, &suspended, false, PROBE_ROWS);
  s->omits_waiting = add_range(s, INDEX_execution_lease_lost, &active, false, HEAD_ROWS) != NULL;
  add_ready(s, INDEX_execution_queued_all);
  const struct execution *last = add_ready(s, INDEX_execution_eligible_all);
  if (last) tx_note(add_queues_after(s, last->lane_id), &s->worst);
  add_held(s, FF_blocking_reason_waiting_for_capable_worker);
  add_held(s, FF_blocking_reason_waiting_for_locality_match);
  add_held(s, FF_blocking_reason_waiting_for_budget);
  if (add_held(s, FF_blocking_reason_paused_by_policy)) add_parked_by_task(s);
  tx_note(add_incomplete_undos(s), &s->worst);
  TRY(s->worst);
  sort_runs(s);
  return FF_OK;
}
