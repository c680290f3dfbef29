/*
 * The scan of a changed task's runs: see follow_backlog.h.
 */
#include "op/task/follow_backlog.h"

#include "base/lines.h"
#include "op/task/follow.h"
#include "op/task/hold.h"
#include "op/task/task.h"

enum {
  PAGE_RUNS = 500,
  PAGE_INPUT_BYTES = 16 << 20, /* of the inputs that limit_by reads */
  UNKNOWN_INPUT_BYTES = 1 << 20,
  FIRST_WINDOW_MS = 15 * 60000,
  OLDEST_WINDOW = 12, /* it begins centuries ago */
  RACE_WINDOW = UINT8_MAX
};

/* ---- windows ---- */

static int64_t window_start(int64_t changed_at, uint8_t window) {
  if (window == RACE_WINDOW) return changed_at - TASK_CHANGE_RACE_MS;
  return changed_at - ((int64_t)FIRST_WINDOW_MS << 2 * window);
}

/* The first time after the window. */
static int64_t window_end(int64_t changed_at, uint8_t window) {
  if (window == 0 || window == RACE_WINDOW) return changed_at + TASK_CHANGE_RACE_MS + 1;
  return window_start(changed_at, (uint8_t)(window - 1));
}

static void enter_window(struct task_backlog *backlog, uint8_t window) {
  backlog->follow_window = window;
  backlog->follow_created_at = 0;
  backlog->follow_partition = 0;
  backlog->follow_id = (struct uuid){{0}};
}

static enum ff_rc leave_window(struct tx *tx, struct task_backlog *backlog) {
  struct execution from = {.kind_part = execution_kind_part(backlog->name)};
  const void *oldest = NULL;
  struct tx_scan scan;
  if (backlog->follow_window == RACE_WINDOW) {
    backlog->follow_since = 0;
    enter_window(backlog, 0);
    return FF_OK;
  }
  enum ff_rc rc = tx_scan_open(tx, INDEX_execution_created, &from, false, 1, &scan);
  if (rc == FF_OK) rc = tx_scan_next(&scan, &oldest);
  if (rc == FF_MISS) return rc;
  int64_t start = window_start(backlog->follow_since, backlog->follow_window);
  bool has_older =
      rc != FF_OK || (oldest && ((const struct execution *)oldest)->created_at < start);
  bool continues = has_older && backlog->follow_window < OLDEST_WINDOW;
  enter_window(backlog, continues ? (uint8_t)(backlog->follow_window + 1) : RACE_WINDOW);
  return FF_OK;
}

/* ---- pages ---- */

struct input_sizes {
  size_t bytes;
  uint32_t loaded, missing;
};

/* Inputs that are not loaded yet count with the average size of the others. */
static bool has_room_after(struct tx *tx, const struct execution *x, struct input_sizes *sizes) {
  struct ff_bytes input = {0};
  if (view_payload(tx, x, &input) == FF_MISS) sizes->missing++;
  else sizes->loaded++;
  sizes->bytes += input.len;
  size_t average = sizes->loaded ? sizes->bytes / sizes->loaded : UNKNOWN_INPUT_BYTES;
  return sizes->bytes + sizes->missing * average < PAGE_INPUT_BYTES;
}

/* Fails with FF_UNREADABLE only if the scan can't continue. */
static enum ff_rc visit_page(struct tx *tx, const struct registered_task *task,
                             struct task_backlog *backlog, bool *is_last) {
  int64_t start = window_start(backlog->follow_since, backlog->follow_window);
  int64_t end = window_end(backlog->follow_since, backlog->follow_window);
  struct execution from = {
      .kind_part = execution_kind_part(task->name),
      .created_at = uuid_is_nil(backlog->follow_id) ? start : backlog->follow_created_at,
      .partition = backlog->follow_partition,
      .id = backlog->follow_id};
  struct input_sizes sizes = {0};
  struct tx_scan scan;
  bool is_loaded = true, has_room = true;
  TRY(tx_scan_open(tx, INDEX_execution_created, &from, true, PAGE_RUNS, &scan));
  for (uint32_t seen = 0; seen < PAGE_RUNS && has_room; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    *is_last = !x || x->created_at >= end;
    if (!x || *is_last) break;
    backlog->follow_created_at = x->created_at;
    backlog->follow_partition = x->partition;
    backlog->follow_id = x->id;
    if (!text_equal(x->execution_kind, task->name)) continue;
    if (task->limit_by.len && execution_has_payload_record(x) &&
        task_limits_may_be_outdated(task, x))
      has_room = has_room_after(tx, x, &sizes);
    /* A corrupt run must not hold up the others. */
    is_loaded &= task_follow(tx, task, x) != FF_MISS;
  }
  return is_loaded ? FF_OK : FF_MISS;
}

/* ---- the scan ---- */

static bool has_left_a_queue(const struct registered_task *before,
                             const struct registered_task *after) {
  for (struct ff_str rest = after->former_queues, line; lines_next(&rest, &line);)
    if (!lines_contain(before->former_queues, line) &&
        task_left_queue_at(after, line_pair(line).key))
      return true;
  return false;
}

enum ff_rc follow_backlog_begin(struct tx *tx, const struct registered_task *before,
                                const struct registered_task *after) {
  struct task_backlog *backlog;
  bool has_new_limits =
      after->limits_changed_at && (after->limits_changed_at != before->limits_changed_at ||
                                   !task_has_same_limits(before, after, tx_arena(tx)));
  if (!has_new_limits && !has_left_a_queue(before, after)) return FF_OK;
  TRY(hold_edit_backlog(tx, after->name, &backlog));
  backlog->follow_since = tx_now(tx);
  enter_window(backlog, 0);
  return hold_check_task_by(tx, after->name, tx_now(tx));
}

static int64_t next_page_at(struct tx *tx, const struct task_backlog *backlog) {
  int64_t races_end_at = backlog->follow_since + TASK_CHANGE_RACE_MS;
  bool waits = backlog->follow_window == RACE_WINDOW && races_end_at > tx_now(tx);
  return waits ? races_end_at : tx_now(tx);
}

enum ff_rc follow_backlog_continue(struct tx *tx, const struct registered_task *task) {
  struct task_backlog *backlog;
  bool is_last = false;
  TRY(hold_edit_backlog(tx, task->name, &backlog));
  if (!backlog->follow_since) return FF_OK;
  /* A scan would omit the runs that this operation has already changed. */
  bool has_changed_runs = tx_next_staged(tx, RECORD_KIND_execution, &(uint32_t){0}) != NULL;
  if (!has_changed_runs && next_page_at(tx, backlog) <= tx_now(tx)) {
    enum ff_rc rc = visit_page(tx, task, backlog, &is_last);
    if (rc == FF_MISS) return rc;
    if (is_last || rc != FF_OK) TRY(leave_window(tx, backlog));
  }
  if (!backlog->follow_since) return FF_OK;
  return hold_check_task_by(tx, task->name, next_page_at(tx, backlog));
}
