/*
 * See task_changes.h.
 */
#include "op/worker/task_changes.h"

#include "base/lines.h"
#include "op/task/follow.h"
#include "op/task/follow_backlog.h"
#include "op/task/task.h"

enum { FORMER_QUEUES_MAX = 16 };

/* Runs stay in a former queue while a worker serves it with a definition that names it. That worker may belong to a
 * second deployment with a queue of its own, instead of to the previous version. */
static enum ff_rc is_still_served(struct tx *tx, const struct roster *roster, struct ff_str task,
                                  struct ff_str queue, bool *is_served) {
  enum ff_rc worst = FF_OK;
  *is_served = false;
  for (const struct roster_entry *w = roster->items; w < roster->items + roster->count; w++) {
    struct task_definition key = {.name = task, .definition = roster_entry_definition(w, task)};
    const struct task_definition *own = NULL;
    if (!key.definition.len || !lines_contain(w->worker->lanes, queue)) continue;
    tx_note(tx_get_task_definition(tx, &key, &own), &worst);
    *is_served |= own && text_equal(own->lane_id, queue);
  }
  return worst;
}

static enum ff_rc update_former_queues(struct tx *tx, const struct roster *roster,
                                       const struct registered_task *before,
                                       struct registered_task *task) {
  struct arena *arena = tx_arena(tx);
  struct ff_str lines[FORMER_QUEUES_MAX], rest = before->former_queues;
  size_t count = 0;
  enum ff_rc worst = FF_OK;
  if (!text_equal(before->lane_id, task->lane_id))
    rest =
        lines_prepend(arena, rest, arena_printf(arena, TEXT_FMT "\t0", TEXT_ARG(before->lane_id)));
  for (struct ff_str line; count < FORMER_QUEUES_MAX && lines_next(&rest, &line);) {
    struct ff_str queue = line_pair(line).key;
    int64_t left_at = task_left_queue_at(before, queue);
    bool is_served = false;
    if (text_equal(queue, task->lane_id)) continue;
    tx_note(is_still_served(tx, roster, task->name, queue, &is_served), &worst);
    if (is_served) left_at = 0;
    else if (!left_at) left_at = tx_now(tx);
    lines[count++] = arena_printf(arena, TEXT_FMT "\t%lld", TEXT_ARG(queue), (long long)left_at);
  }
  task->former_queues = lines_join(arena, (struct ff_strs){lines, count});
  return worst;
}

enum ff_rc task_record_changes(struct tx *tx, const struct roster *roster,
                               const struct registered_task *before, struct registered_task *task) {
  bool is_of_other_app = before->app.len && task->app.len && !text_equal(before->app, task->app);
  if (!before->definition.len || is_of_other_app) {
    task->former_queues = (struct ff_str){0};
    task->limits_changed_at = 0;
    return FF_OK;
  }
  TRY(update_former_queues(tx, roster, before, task));
  if (!task_has_same_limits(before, task, tx_arena(tx))) task->limits_changed_at = tx_now(tx);
  /* Home has no runs. Each shard begins when it gets its copy of the task. */
  return config_is_home(tx_config(tx)) ? FF_OK : follow_backlog_begin(tx, before, task);
}
