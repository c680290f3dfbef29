/*
 * Finds the tasks whose runs can belong to a queue although they are stored in `default`.
 *
 * Once finished, such a run has the queue of the definition that was applied to it, which may be an earlier one.
 * A failure handler can have any queue.
 */
#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/query/query.h"
#include "op/worker/deploy.h"

enum { TASKS_EXPECTED = 128, DEFINITIONS_READ_MAX = 5000 };

static enum ff_rc may_have_used_queue(struct tx *tx, const struct registered_task *task,
                                      struct ff_strs hashes, struct ff_str queue, bool *may) {
  enum ff_rc worst = FF_OK;
  *may = text_equal(task->lane_id, queue) || hashes.count >= TASK_DEFINITIONS_KEPT ||
         task_is_failure_handler(task->name);
  for (size_t i = 0; i < hashes.count && !*may; i++) {
    struct task_definition key = {.name = task->name, .definition = hashes.items[i]};
    const struct task_definition *stored = NULL;
    if (text_equal(key.definition, task->definition)) continue;
    tx_note(tx_get_task_definition(tx, &key, &stored), &worst);
    *may = stored && text_equal(stored->lane_id, queue);
  }
  return worst;
}

enum ff_rc queue_find_kind_parts(struct tx *tx, struct ff_str queue, uint64_t *parts) {
  static_assert(KIND_PARTS <= 64, "one bit for each part");
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  *parts = 1; /* the runs that were stored before there were parts */
  TRY(tx_scan_open(tx, INDEX_walk_registered_task, &(struct registered_task){0}, false,
                   TASKS_EXPECTED, &scan));
  for (size_t read = 0; read < DEFINITIONS_READ_MAX;) {
    const void *record = NULL;
    bool may = false;
    TRY(tx_scan_next(&scan, &record));
    if (!record) return worst;
    const struct registered_task *task = record;
    struct ff_strs hashes = lines_split(tx_arena(tx), task->definitions);
    tx_note(may_have_used_queue(tx, task, hashes, queue, &may), &worst);
    if (may) *parts |= UINT64_C(1) << execution_kind_part(task->name);
    read += hashes.count;
  }
  *parts = 0;
  return FF_OK;
}
