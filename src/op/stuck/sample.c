/*
 * Reads the runs that may be stuck: see sample.h.
 */
#include "op/stuck/sample.h"

#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/queue.h"
#include "op/step/phase.h"
#include "op/tx/listing.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/worker/worker.h"

#include <stdlib.h>

enum {
  WORKERS_EXPECTED = 64,
  HEAD_ROWS = 250,
  RUNNING_ROWS = 500,
  PROBE_ROWS = 20, /* of a range that a backlog has hidden */
  SEEKS_MAX = 8,
  ANCESTORS_MAX = 8,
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
  s->omits_backlog |= last != NULL;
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

/* Follows the first child of each node down from a task's node. */
static enum ff_rc add_first_path(struct stuck_sample *s, const struct queue *node) {
  while (node) {
    const void *child = NULL;
    struct tx_scan scan;
    add_range(s, INDEX_execution_queued, &(struct execution){.queue_id = node->id}, false,
              PROBE_ROWS);
    TRY(tx_scan_open(s->tx, INDEX_queue_inside, &(struct queue){.around = node->id}, false, 1,
                     &scan));
    TRY(tx_scan_next(&scan, &child));
    node = child;
  }
  return FF_OK;
}

static enum ff_rc add_task_nodes(struct stuck_sample *s, const struct ready_line *root,
                                 uint32_t *probes) {
  struct queue from = {.around = queue_root(tx_arena(s->tx), root->lane_id, root->required)};
  struct tx_scan scan;
  TRY(tx_scan_open(s->tx, INDEX_queue_inside, &from, false, PROBES_MAX, &scan));
  for (; *probes < PROBES_MAX; ++*probes) {
    const void *node = NULL;
    TRY(tx_scan_next(&scan, &node));
    if (!node) break;
    tx_note(add_first_path(s, node), &s->worst);
  }
  return FF_OK;
}

static enum ff_rc add_lines(struct stuck_sample *s, struct ff_str lane_id, uint32_t *probes) {
  struct listed_lines lines;
  TRY(tx_lines(s->tx, lane_id, &lines));
  for (uint32_t i = 0; i < lines.count && *probes < PROBES_MAX; i++, ++*probes) {
    const struct ready_line *line = &lines.items[i].line;
    struct execution from = ready_line_key(line);
    if (line->is_root) tx_note(add_task_nodes(s, line, probes), &s->worst);
    else add_range(s, INDEX_execution_ready, &from, false, PROBE_ROWS);
  }
  return FF_OK;
}

/* A paused backlog stays in the indexes of ready runs. It would hide the other tasks of its lane, and other lanes' runs
 * in the admission tree, so this probes each line and each task's node. */
static enum ff_rc add_behind_pauses(struct stuck_sample *s, uint32_t first_ready) {
  uint32_t probes = 0;
  bool paused = false;
  struct tx_scan scan;
  for (uint32_t i = first_ready; i < s->runs.count && !paused; i++) {
    const struct execution *x = s->runs.items[i];
    tx_note(task_runs_are_paused(s->tx, x->execution_kind, x->kind_offer, &paused), &s->worst);
  }
  if (!paused) return FF_OK;
  tx_note(add_lines(s, TEXT_LIT("default"), &probes), &s->worst);
  TRY(tx_scan_open(s->tx, INDEX_lane_by_id, &(struct lane){0}, false, PROBES_MAX, &scan));
  for (uint32_t i = 0; i < PROBES_MAX; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct lane *lane = record;
    if (!lane) break;
    if (!text_equal_c(lane->lane_id, "default"))
      tx_note(add_lines(s, lane->lane_id, &probes), &s->worst);
  }
  return FF_OK;
}

/* Returns whether the range may have more rows. */
static bool add_held(struct stuck_sample *s, uint8_t reason) {
  struct execution from = {.blocking_reason = reason};
  bool more = add_range(s, INDEX_execution_held, &from, false, HEAD_ROWS) != NULL;
  s->omits_waiting |= more;
  s->omits_held |= more && reason != FF_blocking_reason_paused_by_policy;
  return more;
}

/* Adds the oldest run of each group, so that no backlog hides another. */
static void add_oldest_runs(struct stuck_sample *s, const struct shared_backlog *backlog) {
  for (uint32_t i = 0; i < backlog->count; i++) {
    const struct counted_runs *g = &backlog->groups[i];
    struct execution key = {.partition = g->oldest_partition, .id = g->oldest_id};
    const struct execution *run = NULL;
    if (g->is_paused || g->place > RUN_PARKED) continue;
    if (tx_get_execution(s->tx, &key, &run) == FF_MISS) tx_note(FF_MISS, &s->worst);
    if (run && !run->erasing) VEC_PUSH(tx_arena(s->tx), s->runs, run);
  }
}

/* The parked backlog of a paused task shares its range with the runs that wait for another worker. */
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
  s->omits_waiting = s->omits_held = true;
  return FF_OK;
}

static enum ff_rc add_handlers_above(struct stuck_sample *s, const struct execution *x) {
  for (int level = 0; level < ANCESTORS_MAX && !uuid_is_nil(x->parent_id); level++) {
    struct execution parent = {.partition = x->partition, .id = x->parent_id};
    const struct execution *handler = NULL;
    if (tx_get_execution(s->tx, &parent, &x) == FF_MISS) return FF_MISS;
    if (!x || x->lifecycle_phase != FF_lifecycle_phase_terminal) break;
    TRY(after_failure_find(s->tx, x, &handler));
    if (handler && handler->undo_waits.len) VEC_PUSH(tx_arena(s->tx), s->runs, handler);
  }
  return FF_OK;
}

/* Other timers would hide a handler whose undo waits for a paused run, so it is found through that run. */
static void add_blocked_undos(struct stuck_sample *s) {
  static const struct execution paused = {.blocking_reason = FF_blocking_reason_paused_by_operator};
  struct stuck_sample held = {.tx = s->tx};
  add_range(&held, INDEX_execution_held, &paused, false, HEAD_ROWS);
  if (held.worst == FF_MISS) tx_note(FF_MISS, &s->worst);
  for (uint32_t i = 0; i < held.runs.count; i++)
    if (held.runs.items[i]->cancel_asked.len)
      tx_note(add_handlers_above(s, held.runs.items[i]), &s->worst);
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

enum ff_rc stuck_sample_load(struct tx *tx, const struct shared_backlog *backlog,
                             struct stuck_sample *sample) {
  static const struct execution active = {.lifecycle_phase = FF_lifecycle_phase_active};
  static const struct execution runnable = {.lifecycle_phase = FF_lifecycle_phase_runnable};
  static const struct execution suspended = {.lifecycle_phase = FF_lifecycle_phase_suspended};
  static const struct execution throttled = {.wait_status = FF_run_status_throttled};
  struct stuck_sample *s = sample;
  *s = (struct stuck_sample){.tx = tx};
  tx_note(load_workers(s), &s->worst);
  s->omits_running = add_range(s, INDEX_execution_due, &active, false, RUNNING_ROWS) != NULL;
  add_range(s, INDEX_execution_due, &runnable, false, PROBE_ROWS);
  add_range(s, INDEX_execution_due, &suspended, false, PROBE_ROWS);
  s->omits_waiting = s->omits_held =
      add_range(s, INDEX_execution_lease_lost, &active, false, HEAD_ROWS) != NULL;
  uint32_t first_ready = s->runs.count;
  add_ready(s, INDEX_execution_queued_all);
  const struct execution *last = add_ready(s, INDEX_execution_eligible_all);
  if (last) tx_note(add_queues_after(s, last->lane_id), &s->worst);
  if (s->omits_waiting) tx_note(add_behind_pauses(s, first_ready), &s->worst);
  add_held(s, FF_blocking_reason_waiting_for_capable_worker);
  add_held(s, FF_blocking_reason_waiting_for_locality_match);
  add_held(s, FF_blocking_reason_waiting_for_budget);
  add_held(s, FF_blocking_reason_waiting_for_quota);
  if (add_range(s, INDEX_execution_delayed, &throttled, false, HEAD_ROWS))
    s->omits_waiting = s->omits_held = true;
  if (add_held(s, FF_blocking_reason_paused_by_policy)) {
    s->omits_backlog = true;
    add_parked_by_task(s);
  }
  if (s->omits_backlog) add_oldest_runs(s, backlog);
  tx_note(add_incomplete_undos(s), &s->worst);
  add_blocked_undos(s);
  TRY(s->worst);
  sort_runs(s);
  return FF_OK;
}
