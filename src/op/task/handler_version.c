/*
 * See handler_version.h.
 */
#include "op/task/handler_version.h"

#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/task/hold.h"

static struct ff_str list_older(const struct registered_task *task, struct ff_str definition) {
  for (struct ff_str rest = task->definitions, hash; lines_next(&rest, &hash);)
    if (text_equal(hash, definition) && rest.len) return rest;
  return (struct ff_str){0};
}

struct ff_str handler_version_list_outdated(const struct registered_task *task,
                                            const struct execution *failed) {
  return list_older(task, failed->newest_definition);
}

void handler_version_note_claim(struct tx *tx, const struct registered_task *task,
                                const struct execution *x) {
  if (text_equal(x->newest_definition, task->definition)) return;
  if (!list_older(task, task->definition).len) return;
  bool is_rollback = x->newest_definition.len &&
                     lines_contain(list_older(task, x->newest_definition), task->definition);
  if (!is_rollback) tx_edit_execution(tx, x)->newest_definition = task->definition;
}

static bool can_claim(struct roster_entry *entry, const struct registered_task *task,
                      const struct execution *handler) {
  const struct worker *w = entry->worker;
  bool polls =
      lines_contain(w->lanes, task->lane_id) || lines_contain(w->lanes, execution_queue(handler));
  return polls && !w->stopping && hold_has_taker(&(struct roster){entry, 1}, task, handler);
}

enum ff_rc handler_version_defers(struct tx *tx, struct roster *roster, struct ff_str worker,
                                  const struct registered_task *task,
                                  const struct execution *handler, bool *defers) {
  struct ff_str failed_task = task->name, definition;
  *defers = false;
  if (!task_is_failure_handler(task->name)) return FF_OK;
  failed_task.len -= sizeof AFTER_FAILURE_SUFFIX - 1;
  TRY(roster_definition_of(tx, worker, failed_task, &definition));
  if (!lines_contain(handler->outdated_definitions, definition)) return FF_OK;
  if (!roster->items) TRY(roster_load(tx, (struct ff_str){0}, roster));
  for (size_t i = 0; i < roster->count && !*defers; i++) {
    definition = roster_entry_definition(&roster->items[i], failed_task);
    *defers = definition.len && !lines_contain(handler->outdated_definitions, definition) &&
              can_claim(&roster->items[i], task, handler);
  }
  return FF_OK;
}
