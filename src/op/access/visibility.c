/*
 * Which records a limited caller can see (access.h).
 */
#include "base/lines.h"
#include "op/access/access.h"
#include "op/execution/inherited.h"
#include "op/execution/task_and_queue.h"
#include "op/tx/overlay_impl.h"

enum {
  SCANNED_MAX = 200000,  /* rows for one page */
  RUN_LOOKUPS_MAX = 5000 /* steps or signals of one scan whose runs are loaded */
};

/* ---- runs and tasks ---- */

bool caller_sees_run(const struct caller *caller, const struct execution *run) {
  return run && caller_allows_run(caller, run->execution_kind, execution_queue(run));
}

bool access_sees_task(const struct tx *tx, const struct registered_task *task) {
  return task && caller_allows_run(tx_caller(tx), task->name, task->lane_id);
}

enum ff_rc access_default_queue(struct tx *tx, struct ff_str task, struct ff_str *queue) {
  const struct registered_task *registered = NULL;
  if (!caller_owns_task(tx_caller(tx), task) && caller_allows_task(tx_caller(tx), task))
    TRY(task_find(tx, task, &registered));
  *queue = registered ? registered->lane_id : TEXT_LIT("default");
  return FF_OK;
}

enum ff_rc access_sees_task_name(struct tx *tx, struct ff_str task, bool *sees) {
  struct ff_str queue = {NULL, 0};
  TRY(access_default_queue(tx, task, &queue));
  *sees = caller_allows_run(tx_caller(tx), task, queue);
  return FF_OK;
}

/* The runs of a schedule in the queue `default` go to the queue of their task. */
enum ff_rc access_sees_schedule(struct tx *tx, const struct schedule *schedule, bool *sees) {
  if (text_equal_c(schedule->lane_id, "default"))
    return access_sees_task_name(tx, schedule->execution_kind, sees);
  *sees = caller_allows_run(tx_caller(tx), schedule->execution_kind, schedule->lane_id);
  return FF_OK;
}

/* A run that was submitted before its task was registered or moved joins the task's queue when it is claimed. */
enum ff_rc access_may_claim(struct tx *tx, const struct execution *run, bool *allowed) {
  bool follows_task = run->kind_offer && !(run->inherited & INHERITS_FAILED_QUEUE);
  *allowed = access_sees_run(tx, run);
  if (follows_task && (!*allowed || task_is_unapplied(run)))
    return access_sees_task_name(tx, run->execution_kind, allowed);
  return FF_OK;
}

struct ff_strs access_filter_tasks(struct tx *tx, struct ff_strs tasks) {
  struct ff_str *items = ARENA_ARRAY(tx_arena(tx), struct ff_str, tasks.count + 1);
  size_t count = 0;
  for (size_t i = 0; i < tasks.count; i++)
    if (caller_allows_task(tx_caller(tx), tasks.items[i])) items[count++] = tasks.items[i];
  return (struct ff_strs){items, count};
}

/* ---- queues and workers ---- */

/* A caller without a list of queues may use any queue, but only those named after its tasks are its own. */
static bool names_queue(const struct caller *caller, struct ff_str queue) {
  for (size_t i = 0; caller && i < caller->limit_count; i++) {
    struct ff_strs queues = caller->limits[i].queues;
    if (!names_match_all(queues) && names_match(queues, queue)) return true;
  }
  return caller_allows_run(caller, queue, queue);
}

/* `tasks` has a line for each task, as in the records of queues and workers. */
static bool allows_any_task(const struct caller *caller, struct ff_str tasks, struct ff_str queue) {
  for (struct ff_str line; lines_next(&tasks, &line);)
    if (caller_allows_run(caller, line_pair(line).key, queue)) return true;
  return false;
}

bool access_sees_queue(const struct tx *tx, const struct lane *queue) {
  return queue && (names_queue(tx_caller(tx), queue->lane_id) ||
                   allows_any_task(tx_caller(tx), queue->tasks, queue->lane_id));
}

bool access_controls_worker(const struct tx *tx, const struct worker *worker) {
  const struct caller *caller = tx_caller(tx);
  struct ff_str line;
  if (!caller_is_limited(caller)) return true;
  for (struct ff_str rest = worker->tasks; lines_next(&rest, &line);)
    if (!caller_allows_task(caller, line_pair(line).key)) return false;
  for (struct ff_str rest = worker->lanes; lines_next(&rest, &line);)
    if (worker->tasks.len ? !caller_allows_queue(caller, line) : !names_queue(caller, line))
      return false;
  return worker->lanes.len > 0;
}

static bool sees_worker(const struct tx *tx, const struct worker *worker) {
  for (struct ff_str rest = worker->lanes, queue; lines_next(&rest, &queue);)
    if (worker->tasks.len ? allows_any_task(tx_caller(tx), worker->tasks, queue)
                          : names_queue(tx_caller(tx), queue))
      return true;
  return false;
}

static struct ff_str filter_lines(struct tx *tx, struct ff_str lines,
                                  bool (*allows)(const struct caller *, struct ff_str)) {
  struct ff_strs all = lines_split(tx_arena(tx), lines);
  struct ff_str *items = ARENA_ARRAY(tx_arena(tx), struct ff_str, all.count + 1);
  size_t count = 0;
  for (size_t i = 0; i < all.count; i++)
    if (allows(tx_caller(tx), line_pair(all.items[i]).key)) items[count++] = all.items[i];
  return lines_join(tx_arena(tx), (struct ff_strs){items, count});
}

const struct worker *access_redact_worker(struct tx *tx, const struct worker *worker) {
  if (access_controls_worker(tx, worker)) return worker;
  struct worker *copy = arena_copy(tx_arena(tx), worker, sizeof *worker);
  copy->tasks = filter_lines(tx, worker->tasks, caller_allows_task);
  copy->lanes = filter_lines(tx, worker->lanes, caller_allows_queue);
  return copy;
}

/* ---- scans ---- */

static enum ff_rc sees_run_of(const struct tx_scan *scan, struct exec_id id, bool *sees) {
  const struct execution *run = NULL;
  *sees = true;
  if (scan->served > RUN_LOOKUPS_MAX) return FF_OK;
  TRY(tx_get_execution(scan->tx, &(struct execution){.partition = id.partition, .id = id.uuid},
                       &run));
  *sees = access_sees_run(scan->tx, run);
  return FF_OK;
}

static enum ff_rc sees_record(const struct tx_scan *scan, const void *record, bool *sees) {
  struct tx *tx = scan->tx;
  const struct range *range = scan->range;
  const struct step *step = record;
  const struct signal *signal = record;
  switch (index_infos[range->index].kind) {
    case RECORD_KIND_execution: *sees = access_sees_run(tx, record); return FF_OK;
    case RECORD_KIND_registered_task: *sees = access_sees_task(tx, record); return FF_OK;
    case RECORD_KIND_lane: *sees = access_sees_queue(tx, record); return FF_OK;
    case RECORD_KIND_worker: *sees = sees_worker(tx, record); return FF_OK;
    case RECORD_KIND_schedule: return access_sees_schedule(tx, record, sees);
    case RECORD_KIND_task_stats:
      return access_sees_task_name(tx, ((const struct task_stats *)record)->task, sees);
    case RECORD_KIND_event_receipt:
      return access_sees_task_name(tx, ((const struct event_receipt *)record)->task, sees);
    case RECORD_KIND_step:
      return sees_run_of(scan, (struct exec_id){step->partition, step->execution_id}, sees);
    case RECORD_KIND_signal:
      return sees_run_of(scan, (struct exec_id){signal->partition, signal->execution_id}, sees);
    default: *sees = false; return FF_OK;
  }
}

/* A cursor would name another caller's record, and a short page would pass for the whole list. */
static enum ff_rc reject_long_scan(struct tx *tx) {
  struct ff_error *error = ARENA_NEW(tx_arena(tx), struct ff_error);
  (void)error_set(error, FF_CODE_invalid_input,
                  "this list would have to read more than %d rows to apply the limits of your "
                  "token; filter it by task",
                  SCANNED_MAX);
  tx->unreadable = error;
  return FF_UNREADABLE;
}

enum ff_rc access_scan_next(struct tx_scan *scan, const void **record) {
  if (!caller_is_limited(tx_caller(scan->tx))) return tx_scan_next(scan, record);
  for (bool sees = false;;) {
    TRY(tx_scan_next(scan, record));
    if (!*record) return FF_OK;
    enum ff_rc rc = sees_record(scan, *record, &sees);
    for (const void *later; rc == FF_MISS && (later = tx_scan_next_loaded(scan));)
      tx_note(sees_record(scan, later, &sees), &rc); /* loads them all in one round */
    if (rc != FF_OK || sees) return rc;
    if (scan->served > SCANNED_MAX) return reject_long_scan(scan->tx);
  }
}

enum ff_rc access_check_duplicate(struct tx *tx, struct exec_id id, struct ff_error *error) {
  const struct execution *run = NULL;
  if (!caller_is_limited(tx_caller(tx)) || uuid_is_nil(id.uuid)) return FF_OK;
  TRY(tx_get_execution(tx, &(struct execution){.partition = id.partition, .id = id.uuid}, &run));
  if (!run || access_sees_run(tx, run)) return FF_OK;
  return error_set(error, FF_CODE_forbidden,
                   "a run outside the limits of your token has this key or ID; choose another");
}
